package incidentlog

import (
	"maps"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics/event"
)

var (
	foreignMove = plan.Code{ID: "MOVED_OUTSIDE_BALLAST",
		Template: "moved from {from} to {to}, and not by Ballast: Pulsar or an operator unloaded it"}
	orphaned = plan.Code{ID: "MOVED_WITH_BROKER", Template: "moved from {from} to {to}, because {from} left the cluster"}
)

const (
	// ownLife is how long a bundle's changes of owner count as part of Ballast's own move. Load reports lag by a minute.
	ownLife = 90 * time.Second
	// maxForeign is how many moves a record lists.
	maxForeign = 200
)

// Foreign finds the moves that a leader sees and has not made. The zero value is ready.
type Foreign struct {
	owners map[string]string    // the last known, by bundle
	own    map[string]time.Time // by bundle: when Ballast was last moving it
}

// Stepped takes in a step of an engine, and returns the records to be stored. They have no epoch, so they change no
// leader's state.
func (f *Foreign) Stepped(e *engine.Engine, now time.Time, in engine.Event, out engine.Effects) (all []engine.Record) {
	if _, elected := in.(engine.Elected); elected || f.own == nil { // another leader's moves are not foreign
		f.owners, f.own = map[string]string{}, map[string]time.Time{}
	}
	for _, task := range e.State().Begun {
		f.own[task.Decision.Bundle] = now
	}
	for _, r := range out.Store {
		if r.Outcome != nil {
			f.own[r.Outcome.Decision.Bundle] = now
		}
	}
	for _, cy := range out.Planned {
		if moves := f.See(cy.Snapshot, now); len(moves) > 0 && cy.Mode == engine.Govern {
			listed := moves[:min(len(moves), maxForeign)]
			all = append(all, engine.Record{Version: engine.RecordVersion, Kind: engine.KindSeen, At: now.UnixMilli(),
				Instance: e.Options().Instance, Seq: cy.N, Cycle: cy.N, LeftOut: listed, LeftOutMore: len(moves) - len(listed)})
		}
	}
	return all
}

// See returns the clients' bundles that have another owner than before. The snapshot may be nil.
func (f *Foreign) See(snap *balance.Snapshot, now time.Time) (moves []plan.LeftOut) {
	if snap == nil {
		return nil
	}
	maps.DeleteFunc(f.own, func(_ string, at time.Time) bool { return now.Sub(at) > ownLife })
	if f.owners == nil || len(f.owners) > 2*len(snap.Bundles)+1000 { // split and deleted bundles pile up
		f.owners = map[string]string{}
	}
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		from := f.owners[b.Name]
		if b.Owner == "" || b.Owner == from || !event.IsOrdinary(b.Name) {
			continue
		}
		f.owners[b.Name] = b.Owner
		if _, own := f.own[b.Name]; from == "" || own {
			continue
		}
		code := foreignMove
		if snap.BrokerIndex(from) < 0 {
			code = orphaned
		}
		moves = append(moves, plan.LeftOut{Bundle: b.Name, Broker: from, Other: b.Owner,
			Why: code.Because(plan.S("from", from), plan.S("to", b.Owner))})
	}
	return moves
}
