package engine

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// agreementWindow is how long an observation counts in the agreement.
const agreementWindow = 24 * time.Hour

// observe compares the moves of Pulsar's own balancer with the plan for the same data. It also reports them to the
// strategy, which must know of recent unloads whoever made them.
func (e *Engine) observe(p *planning, look *cluster.Look) {
	if e.o.Explain == nil {
		return
	}
	if b := look.Balanced; b != nil {
		moves := make([]extensible.Move, len(b.Moves))
		for i, m := range b.Moves {
			moves[i] = extensible.Move(m)
		}
		seen := e.o.Explain.Explain(b.Before, e.remembered(), moves)
		e.agreement.Add(seen, p.At)
		p.Observed = &seen
		for _, m := range seen.Moves {
			d := plan.Decision{Action: plan.Transfer, Bundle: m.Move.Bundle, Source: m.Move.Source,
				Destination: m.Move.Destination, Label: extensible.Success, PulsarReason: extensible.Admin}
			e.state.Moved = append(e.state.Moved, Moved{Decision: d, At: seen.At})
		}
	}
	score := e.agreement.Score(p.At)
	p.Agreement = &score
}

// Explaining is an Explainer for any load manager. It compares only which bundles leave which brokers. Destinations
// are ignored, because Modular and Simple clusters choose them at lookup time, and at random.
type Explaining struct{ Manager balance.Manager }

// Explain implements Explainer. A strategy's state can make it wait, so it also plans once from an empty state.
func (x Explaining) Explain(snap *balance.Snapshot, state balance.State,
	moves []extensible.Move) extensible.Observation {
	trace := &plan.Trace{}
	draw := func() balance.Rand { return rand.New(rand.NewPCG(uint64(snap.Now), 0)) }
	now, _ := x.Manager.Shed(snap, state, draw(), trace)
	eager, _ := x.Manager.Shed(snap, x.Manager.NewState(), draw(), &plan.Trace{})
	for _, p := range []*plan.Plan{&now, &eager} {
		p.Decisions = slices.Clone(p.Decisions)
		for i := range p.Decisions {
			p.Decisions[i].Destination = ""
		}
	}
	return extensible.Compare(snap, &now, &eager, trace, moves)
}
