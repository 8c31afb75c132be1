package engine

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// Fault records that a broker received a bundle and did not serve it. Its health check may still pass.
type Fault struct {
	Bundle string `json:"bundle"`
	At     int64  `json:"at"`    // Unix ms
	Times  int    `json:"times"` // how many probations it has had
}

const (
	firstProbation = time.Minute // short, because the cause may not be this broker; it doubles with each further fault
	faultMemory    = 24 * time.Hour
)

// until is when the broker can receive bundles again, in Unix ms.
func (f Fault) until() int64 {
	return f.At + (firstProbation << min(max(f.Times-1, 0), 9)).Milliseconds()
}

// noteFault takes in an outcome at a time in Unix ms.
func (s *State) noteFault(out *Outcome, at int64) {
	if out.Faulty == "" {
		return
	}
	faults := map[string]Fault{}
	maps.Copy(faults, s.Faults)
	maps.DeleteFunc(faults, func(_ string, f Fault) bool { return at-f.At > faultMemory.Milliseconds() })
	f := faults[out.Faulty]
	if at >= f.until() { // moves that failed together count once
		f.Times++
	}
	f.Bundle, f.At = out.Decision.Bundle, at
	faults[out.Faulty], s.Faults = f, faults
}

// withFaults returns an observation in which the brokers on probation are unhealthy. A restart ends a probation.
func (e *Engine) withFaults(look *cluster.Look) *cluster.Look {
	if look == nil || len(e.state.Faults) == 0 {
		return look
	}
	out, snap := *look, *look.Snapshot
	out.Snapshot, snap.Brokers = &snap, slices.Clone(snap.Brokers)
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if f, ok := e.state.Faults[b.ID]; ok && snap.Now < f.until() && b.StartedAt <= f.At && b.Unhealthy == "" {
			b.Unhealthy = f.describe()
		}
	}
	return &out
}

func (f Fault) describe() string {
	return fmt.Sprintf("it did not serve %s after a move, and receives nothing until %s, its restart or ballast resume",
		f.Bundle, clockTime(f.until()))
}

// onProbation returns the brokers that are unhealthy only because of withFaults.
func (e *Engine) onProbation(snap *balance.Snapshot) (ids []string) {
	for i := range snap.Brokers {
		if f, ok := e.state.Faults[snap.Brokers[i].ID]; ok && snap.Brokers[i].Unhealthy == f.describe() {
			ids = append(ids, snap.Brokers[i].ID)
		}
	}
	return ids
}

// withoutProbation undoes withFaults.
func (e *Engine) withoutProbation(snap *balance.Snapshot) *balance.Snapshot {
	out := *snap
	out.Brokers = slices.Clone(snap.Brokers)
	for _, id := range e.onProbation(snap) {
		out.Brokers[snap.BrokerIndex(id)].Unhealthy = ""
	}
	return &out
}

// skipMovesToFaulty drops the queued moves to a broker that has just failed to serve a bundle.
func (e *Engine) skipMovesToFaulty(out Outcome) {
	for _, t := range e.state.Queue {
		if out.Faulty != "" && t.Decision.Destination == out.Faulty && !e.stopped {
			e.conclude(t, Outcome{Decision: t.Decision, Result: Skipped,
				Why: fmt.Sprintf("not started: %s did not serve %s", out.Faulty, out.Decision.Bundle)})
		}
	}
}
