package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// Schedule is everything that a run depends on. Its times count from the start of Ballast.
type Schedule struct {
	Seed     uint64        `yaml:"seed"` // of the bundles' sizes, the latencies and the engine's draws
	Duration time.Duration `yaml:"duration"`
	Cluster  Cluster       `yaml:"cluster"`
	Events   []Event       `yaml:"events"` // ordered by At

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
	// Policies isolates team-1 and team-2 on their two brokers, and keeps the feeds of the last two teams apart.
	Policies bool `yaml:"policies,omitempty"`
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

// Parse reads a schedule as Encode writes it. One that has nothing but a seed and Breaks is drawn from the seed.
func Parse(text []byte) (Schedule, error) {
	var s Schedule
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&s); err != nil {
		return s, fmt.Errorf("read the schedule: %w", err)
	}
	if s.Duration == 0 && s.Cluster.Manager == "" && len(s.Events) == 0 {
		drawn := Draw(s.Seed)
		drawn.Breaks = s.Breaks
		s = drawn
	}
	return s, s.check()
}

// check returns everything that is wrong with a schedule.
func (s Schedule) check() error {
	var errs []error
	demand := func(holds bool, format string, args ...any) {
		if !holds {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	c := s.Cluster
	demand(s.Duration > 0, "duration is %v: it must be positive", s.Duration)
	demand(c.Manager == Modular || c.Manager == Extensible, "manager is %q: use %s or %s", c.Manager, Modular, Extensible)
	demand(c.Utilization > 0, "utilization is %v: it must be positive", c.Utilization)
	demand(len(c.Brokers) >= 2, "brokers has %d entries: list at least 2", len(c.Brokers))
	demand(!c.Policies || len(c.Brokers) >= policyBrokers, "policies need at least %d brokers", policyBrokers)
	for i, b := range c.Brokers {
		demand(b.Cores > 0 && b.LinkMbit > 0, "broker %d is %+v: cores and linkMbit must be positive", i+1, b)
	}
	for i, e := range s.Events {
		k := kindOf(e)
		if demand(k != nil, "the event at %v has the kind %q: use one of %s", e.At, e.Kind, kindNames()); k == nil {
			return errors.Join(errs...)
		}
		demand(!k.hasBroker() || e.Broker >= 1 && e.Broker <= len(c.Brokers),
			"the %s at %v has the broker %d: use 1 to %d", e.Kind, e.At, e.Broker, len(c.Brokers))
		demand(k.size == span{} || e.Size > 0, "the %s at %v needs a size", e.Kind, e.At)
		demand(k.seconds == span{} || e.For > 0, "the %s at %v needs a for", e.Kind, e.At)
		demand(i == 0 || s.Events[i-1].At <= e.At, "the %s at %v is out of order: sort the events by at", e.Kind, e.At)
		demand(!slices.ContainsFunc(s.Events[:i], e.collides), "the %s at %v needs %s, which an earlier event occupies",
			e.Kind, e.At, e.occupies())
	}
	return errors.Join(errs...)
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
