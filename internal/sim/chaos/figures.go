package chaos

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Figures are what a run shows beside its violations. Those of several runs add up.
type Figures struct {
	Waiting        float64 // topic-seconds with a wait
	ControlWaiting float64 // the same, in the mean of the control runs
	Moves          int     // of clients' bundles, by Ballast

	// SafeRestarts counts the questions to the gate, after the faults, about a broker that the others can replace.
	SafeRestarts, OpenGates int
}

func (t *trace) figures() Figures {
	f := Figures{Waiting: t.waiting().topicSeconds}
	for _, c := range t.controls {
		f.ControlWaiting += c.topicSeconds / float64(len(t.controls))
	}
	for _, m := range t.moves {
		if m.Cause == simulate.Asked && m.Topics > 0 {
			f.Moves++
		}
	}
	due := t.recovered() + statisticsLag
	for _, cy := range t.cycles {
		ids := cy.Snapshot.BrokerIDs()
		if cy.at < due || len(ids) == 0 {
			continue
		}
		due = cy.at + gateEvery
		if next := ids[int(cy.at/gateEvery)%len(ids)]; t.canSpare(next, cy.at) {
			f.SafeRestarts++
			if t.gateIsOpen(cy, next) {
				f.OpenGates++
			}
		}
	}
	return f
}

// recovered returns when the last event is over, and so is any wait that is longer than a burst explains.
func (t *trace) recovered() time.Duration {
	const burstWait = 10 * time.Second
	for _, f := range slices.Backward(t.between(t.lastFault(), t.Duration)) {
		if f.has(func(b bundle) bool { return b.wait > burstWait }) {
			return f.at
		}
	}
	return t.lastFault()
}

// canSpare reports whether the others of a broker's pool would have had room for its clients in the last minute.
func (t *trace) canSpare(id string, at time.Duration) bool {
	var mean float64
	frames := t.between(at-statisticsPeriod, at)
	for i := range frames {
		mean += t.utilization(&frames[i], t.Cluster.pool(id), id, roomy) / float64(len(frames))
	}
	return mean > 0 && mean <= roomy
}
