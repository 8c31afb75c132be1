package engine

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/topics/event"
)

// Fault records that a move went wrong because of a broker or a namespace. Health checks may still pass.
type Fault struct {
	Bundle string `json:"bundle"`
	At     int64  `json:"at"`    // Unix ms
	Times  int    `json:"times"` // how many backoffs it has caused; each doubles the next
	// Unreachable means that the broker loaded the bundle, but its clients could not reach it.
	Unreachable bool `json:"unreachable,omitempty"`
	// Failing means that the broker was evacuated, and Bundle left it.
	Failing bool `json:"failing,omitempty"`
}

const (
	firstProbation = time.Minute // short, because the cause may not be this broker
	// firstUnreachable is longer, because the cause is certain and every retry interrupts clients.
	firstUnreachable = 10 * time.Minute
	// firstFailing lies between them: the cause is certain, but a restarted neighbor or a raised quota ends it.
	firstFailing   = 5 * time.Minute
	longestBackoff = 512 * time.Minute
	faultMemory    = 24 * time.Hour
)

// backoff returns when a backoff that doubles with each fault ends, in Unix ms; 0 if there was no fault.
func (f Fault) backoff(first time.Duration) int64 {
	if f.At == 0 {
		return 0
	}
	return f.At + min(first<<min(max(f.Times-1, 0), 9), longestBackoff).Milliseconds()
}

// again returns the fault after another move has shown it at a time in Unix ms. Times grows only once the backoff has
// ended, so that moves that failed together count once.
func (f Fault) again(bundle string, at int64, first time.Duration) Fault {
	if at >= f.backoff(first) {
		f.Times++
	}
	f.Bundle, f.At = bundle, at
	return f
}

func (f Fault) firstProbation() time.Duration {
	switch {
	case f.Unreachable:
		return firstUnreachable
	case f.Failing:
		return firstFailing
	}
	return firstProbation
}

// until is when the broker can receive bundles again, in Unix ms.
func (f Fault) until() int64 { return f.backoff(f.firstProbation()) }

// noteFault puts the broker that an outcome names as faulty on probation, at a time in Unix ms.
func (s *State) noteFault(out *Outcome, at int64) {
	if out.Faulty != "" {
		s.blame(out.Faulty, Fault{Unreachable: out.Unreachable}, out.Decision.Bundle, at)
	}
}

// blame puts a broker on probation for a kind of fault. If a probation of another kind is in force, the kind with the
// longer initial probation applies.
func (s *State) blame(broker string, kind Fault, bundle string, at int64) {
	faults := map[string]Fault{}
	maps.Copy(faults, s.Faults)
	maps.DeleteFunc(faults, func(_ string, f Fault) bool { return at-f.At > faultMemory.Milliseconds() })
	f := faults[broker]
	if f.firstProbation() < kind.firstProbation() || f.firstProbation() > kind.firstProbation() && at >= f.until() {
		f = kind
	}
	faults[broker], s.Faults = f.again(bundle, at, f.firstProbation()), faults
}

// probation returns a broker's probation at a time in Unix ms. A restart of the broker ends it.
func (s *State) probation(b *balance.Broker, now int64) balance.Probation {
	f := s.Faults[b.ID]
	if now >= f.until() || b.StartedAt > f.At {
		return balance.Probation{}
	}
	return balance.Probation{Bundle: f.Bundle, Until: f.until(), Unreachable: f.Unreachable, Failing: f.Failing}
}

// Avoided returns the brokers that are drained, or whose probation has not run out at a time in Unix ms.
func (s *State) Avoided(now int64) []string {
	brokers := slices.Collect(maps.Keys(s.Drains))
	for id, f := range s.Faults {
		if now < f.until() {
			brokers = append(brokers, id)
		}
	}
	return brokers
}

// WithProbations returns the snapshot with the probations that are in force.
func (s *State) WithProbations(snap *balance.Snapshot) *balance.Snapshot {
	if len(s.Faults) == 0 {
		return snap
	}
	return placement.WithHealth(snap, func(b *balance.Broker, h *balance.Health) {
		h.Probation = s.probation(b, snap.Now)
	})
}

func (e *Engine) withProbations(look *cluster.Look) *cluster.Look {
	if look == nil {
		return nil
	}
	out := *look
	out.Snapshot = e.state.WithProbations(look.Snapshot)
	return &out
}

// skipMovesToFaulty drops the queued moves to a broker that has just been put on probation.
func (e *Engine) skipMovesToFaulty(out Outcome) {
	if _, blamed := e.state.Faults[out.Faulty]; !blamed || e.stopped {
		return
	}
	why := fmt.Sprintf("not started: %s did not serve %s", out.Faulty, out.Decision.Bundle)
	if out.Unreachable {
		why = fmt.Sprintf("not started: the clients of %s could not reach %s", out.Decision.Bundle, out.Faulty)
	}
	for _, t := range e.state.Queue {
		if t.Decision.Destination == out.Faulty && e.queued(t) {
			e.conclude(t, Outcome{Decision: t.Decision, Result: Skipped, Why: why})
		}
	}
}

// A bundle can end up on a broker that clients cannot reach, with no client check to return it: as an orphan, by
// Pulsar's own assignment, or as a canary whose leader has failed. Once a canary has shown the fault, a rescue moves
// it away.

// mostRescues limits the rescues that one cycle tries to plan for a broker.
const mostRescues = 16

// planRescues plans the rescues. The mover skips one if it finds clients connected after all.
func (e *Engine) planRescues(p *planning) {
	if e.o.Manager == nil || p.Review != nil || p.looked.Yielded {
		return
	}
	for i, id := range p.snap.BrokerIDs() {
		stranded := e.stranded(p.snap, i)
		for _, bundle := range stranded[:min(len(stranded), mostRescues)] {
			d := plan.Decision{Bundle: bundle, Source: id, Label: "Success", PulsarReason: "Overloaded",
				Intent: plan.Intent{Kind: plan.Rescue, Urgency: plan.Urgent},
				Why:    outcome.Rescues.Because(plan.S("source", id))}
			if d, blocked := e.toLeastUtilized(p, d); blocked.IsZero() {
				p.Plan.Decisions, p.snap = append(p.Plan.Decisions, d), withMoves(p.snap, []plan.Decision{d})
			}
		}
	}
}

// stranded returns the bundles without clients on a broker that is on probation as unreachable, except those that are
// moving or must not move. It returns none if a bundle that arrived after the fault has clients, who evidently reach
// the broker.
func (e *Engine) stranded(snap *balance.Snapshot, broker int) (bundles []string) {
	source := &snap.Brokers[broker]
	if _, drained := e.state.Drains[source.ID]; drained || !e.state.probation(source, snap.Now).Unreachable {
		return nil
	}
	for _, i := range source.Bundles {
		b := &snap.Bundles[i]
		_, pinned := snap.Pinned[b.Namespace]
		switch served := measuredClients(b); {
		case served && b.OwnerSince > e.state.Faults[source.ID].At:
			return nil
		case served, pinned, !event.IsOrdinary(b.Name), snap.Stays[b.Name], !Fragile(snap, b.Name).IsZero():
		case !slices.ContainsFunc(e.state.Queue, func(t Task) bool { return t.Decision.Bundle == b.Name }):
			bundles = append(bundles, b.Name)
		}
	}
	return bundles
}
