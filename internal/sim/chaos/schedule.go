package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// Schedule is everything that a run depends on. Its times count from the start of Ballast.
type Schedule struct {
	Seed      uint64        `yaml:"seed"`                // of the bundles' sizes, the latencies and the engine's draws
	Latencies uint64        `yaml:"latencies,omitempty"` // another number gives other latencies and draws of Pulsar
	Duration  time.Duration `yaml:"duration"`
	Cluster   Cluster       `yaml:"cluster"`
	Events    []Event       `yaml:"events"` // ordered by At

	// Breaks names the checks that it is known to fail, in order. A committed schedule must fail exactly those.
	Breaks []string `yaml:"breaks,omitempty,flow"`
}

// Cluster is a cluster before its first event. Broker N starts with the namespaces of the tenant team-N.
type Cluster struct {
	Manager     string   `yaml:"manager"` // Modular or Extensible
	Brokers     []Broker `yaml:"brokers"`
	Utilization float64  `yaml:"utilization"` // of the average broker, as a fraction

	// ReportedMbit is the NIC speed that all brokers report; 0 = each reports that of its link.
	ReportedMbit float64 `yaml:"reportedMbit,omitempty"`
	// LinkQueue is what a full link adds to a round trip; 0 = it drops packets instead.
	LinkQueue time.Duration `yaml:"linkQueue,omitempty"`
	// Quorum is the write quorum of every team's orders; 0 = the brokers' default, which is 1.
	Quorum int `yaml:"quorum,omitempty"`
	// RealCPU makes CPU concave in traffic, and noisy on each broker and on all together.
	RealCPU bool `yaml:"realCPU,omitempty"`
	// Bursty makes every team's orders four times as busy for a few seconds, once or twice a minute.
	Bursty bool `yaml:"bursty,omitempty"`
	// Policies isolates team-1 and team-2 on their two brokers, and keeps the feeds of the last two teams apart.
	Policies bool `yaml:"policies,omitempty"`
	// Fragile lists the teams with an exclusive producer that a move would fence; see fragileTopic.
	Fragile []int `yaml:"fragile,omitempty,flow"`
	// Consent makes the operator accept that harm in every drain and move.
	Consent bool `yaml:"consent,omitempty"`
}

// Broker is the true size of a broker.
type Broker struct {
	Cores    float64 `yaml:"cores"`
	LinkMbit float64 `yaml:"linkMbit"` // Mbit/s in each direction
}

// Event is something that happens to the cluster or to Ballast. Its kind says which fields matter.
type Event struct {
	At     time.Duration `yaml:"at"`
	Kind   string        `yaml:"kind"`
	For    time.Duration `yaml:"for,omitempty"`
	Broker int           `yaml:"broker,omitempty"` // the number of a broker or of its team, from 1
	Size   float64       `yaml:"size,omitempty"`   // a fraction
}

// The load managers.
const (
	Modular    = "Modular"
	Extensible = "Extensible"
)

func (e Event) end() time.Duration { return e.At + e.For }

func (e Event) isOutage() bool { return e.Kind == storageOutage || e.Kind == metadataOutage }

// String describes the event in a sentence.
func (e Event) String() string {
	text := strings.NewReplacer("{n}", fmt.Sprint(e.Broker), "{size}", percent(e.Size)).Replace(kindOf(e).tells)
	if e.For > 0 {
		text += fmt.Sprintf(", for %v", e.For)
	}
	return text
}

// lastFault returns when the last event ends.
func (s Schedule) lastFault() (at time.Duration) {
	for _, e := range s.Events {
		at = max(at, e.end())
	}
	return at
}

// Encode returns the schedule as YAML, with each broker and each event on one line.
func (s Schedule) Encode() ([]byte, error) {
	var root yaml.Node
	if err := root.Encode(s); err != nil {
		return nil, fmt.Errorf("encode the schedule: %w", err)
	}
	flowItems(&root)
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(&root), encoder.Close()); err != nil {
		return nil, fmt.Errorf("encode the schedule: %w", err)
	}
	return text.Bytes(), nil
}

func flowItems(n *yaml.Node) {
	for _, child := range n.Content {
		if n.Kind == yaml.SequenceNode && child.Kind == yaml.MappingNode {
			child.Style = yaml.FlowStyle
		}
		flowItems(child)
	}
}
