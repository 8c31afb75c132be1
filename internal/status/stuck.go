package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// maxStuck is how many stuck topics Now lists.
const maxStuck = 50

// StuckTopic is a topic that makes no progress although its clients are ready.
type StuckTopic struct {
	Topic  string              `json:"topic"`
	Broker string              `json:"broker"` // ID
	Kind   loadstate.StuckKind `json:"kind"`
	Since  int64               `json:"since"` // Unix ms
	Text   string              `json:"text"`  // its symptom and what happens next, in a sentence
	// NeedsRestart means that Ballast's remedies have failed, so that its broker has to be restarted.
	NeedsRestart bool `json:"needsRestart,omitempty"`
}

// Stuck returns the stuck topics. There are none in an outage, which explains any topic's standstill.
func (l *Load) Stuck() []stuck.Finding {
	all := stuck.All(l.snap)
	if len(all) > 0 && !l.Outage().IsZero() {
		return nil
	}
	return all
}

// stopped reports whether a broker has stopped serving a topic, so that its load data lacks that traffic.
func (l *Load) stopped() bool { return slices.ContainsFunc(l.Stuck(), stuck.Finding.OfBroker) }

func (l *Load) stuckTopics() (out []StuckTopic) {
	all := l.Stuck()
	for _, f := range all[:min(len(all), maxStuck)] {
		out = append(out, StuckTopic{Topic: f.Topic, Broker: f.Broker, Kind: f.Kind, Since: f.Since,
			Text: l.about(l.snap.BrokerIndex(f.Broker), f.Reason()) + ".", NeedsRestart: f.Next == f.Restart()})
	}
	return out
}

func (l *Load) stuckStatement() (s statement) {
	all := l.Stuck()
	if len(all) == 0 {
		return s
	}
	first, broker := all[0], l.names.Short(all[0].Broker)
	s.state = fmt.Sprintf("Topic %s is stuck on %s.", first.Name(), broker)
	if s.next = sentence(strings.ReplaceAll(first.Advice(), first.Broker, broker)); len(all) > 1 {
		s.state = fmt.Sprintf("%d topics are stuck, including %s on %s.", len(all), first.Name(), broker)
	}
	s.next += " Run ballast doctor for details."
	for _, t := range l.stuckTopics()[:min(len(all), maxFindings)] {
		s.why = append(s.why, t.Text)
	}
	return s
}
