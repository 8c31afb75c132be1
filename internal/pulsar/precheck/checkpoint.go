package precheck

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/admission"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// factsLife is how long the facts that were gathered for a move serve its first request.
const factsLife = 5 * time.Second

// checkpoint stands between a Service and its mover and view.
//
// It gathers a move's facts before the mover prepares the move, because the unloads of a wave must be sent together.
// The mover then has every request admitted. Facts that were used or are old are gathered again.
type checkpoint struct {
	leader.Mover
	cluster.Viewer
	checks     *checks
	cluster    cluster.Cluster
	unserved   func() []balance.MoveCost
	overloaded atomic.Pointer[[]string]        // brokers, in the last plan with moves
	moves      atomic.Pointer[[]plan.Decision] // of that plan
	advised    atomic.Pointer[engine.Cycle]    // the latest plan that is not executed, until its moves are checked
	gathered   sync.Map                        // bundle to a channel with its facts, until the move's first request
}

// orders are the pause and the drains in force. They are safe for concurrent use.
type orders struct {
	mu     sync.Mutex
	pause  *engine.Pause
	drains map[string]engine.DrainOrder
}

func (o *orders) get() (*engine.Pause, map[string]engine.DrainOrder) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.pause, o.drains
}

// install makes a Service check its moves. One that starts none previews each plan before its next observation.
func (k *checks) install(s *leader.Service) {
	p := &checkpoint{Mover: s.Mover, Viewer: s.Viewer, checks: k, cluster: s.Cluster,
		unserved: func() []balance.MoveCost { return nil }}
	if m, ok := s.Mover.(*mover.Mover); ok {
		m.AdmitWith(p.admit)
		m.Checked = p.Run
		p.unserved = m.Unserved
	}
	s.Mover, s.Viewer = p, p
	planned, stepped := s.Planned, s.Stepped
	s.Planned = func(cy *engine.Cycle) {
		p.planned(cy)
		if planned != nil {
			planned(cy)
		}
	}
	s.Stepped = func(e *engine.Engine, now time.Time, event engine.Event, out engine.Effects) {
		p.stepped(e.State(), event)
		if stepped != nil {
			stepped(e, now, event, out)
		}
	}
}

func (p *checkpoint) planned(cy *engine.Cycle) {
	if len(cy.Verdict.Run) > 0 {
		p.overloaded.Store(new(overloadedIn(cy.Snapshot)))
		p.moves.Store(new(slices.Clone(cy.Verdict.Run)))
	}
	if cy.Mode != engine.Govern {
		p.advised.Store(cy)
		return
	}
	if p.checks.transactions != nil {
		p.checks.transactions.checkAhead(cy.Snapshot)
	}
	p.checks.survey.start(cy.Snapshot)
}

// stepped takes in the operators' orders. The findings of the previous leader are a new one's last known facts.
func (p *checkpoint) stepped(state engine.State, event engine.Event) {
	if _, elected := event.(engine.Elected); elected {
		for _, c := range state.Costs.All() {
			if searched(c) {
				p.checks.found.add([]balance.MoveCost{p.checks.marked(c)})
			}
		}
	}
	o := &p.checks.orders
	o.mu.Lock()
	defer o.mu.Unlock()
	o.pause, o.drains = state.Pause, state.Drains
}

func overloadedIn(snap *balance.Snapshot) (brokers []string) {
	if snap == nil {
		return nil
	}
	m := loadmodel.Of(snap)
	for i := range snap.Brokers {
		if m.Overloaded(i) {
			brokers = append(brokers, snap.Brokers[i].ID)
		}
	}
	return brokers
}

// urgency also counts a move as relief if it was planned for balance, but its source is overloaded.
func (p *checkpoint) urgency(d plan.Decision) cluster.Urgency {
	planned, overloaded := d.Purpose().Urgency, p.overloaded.Load()
	switch {
	case d.Ordered(), planned == plan.Routine && (overloaded == nil || !slices.Contains(*overloaded, d.Source)):
		return cluster.Routine
	case planned == plan.Delayed, cluster.ContactWith(p.cluster, d.Source).Delay >= cluster.Lagging:
		return cluster.Delayed
	}
	return cluster.Overloaded
}

// Look implements cluster.Viewer.
func (p *checkpoint) Look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	look, err := p.Viewer.Look(ctx, now)
	if err != nil || look.Snapshot == nil {
		return look, err
	}
	if cy := p.advised.Swap(nil); cy != nil {
		_ = p.checks.preview(ctx, look.Snapshot, cy.Verdict.Run) // the next plan shows what was found
	}
	if s := p.checks.survey; s != nil && !s.leads() {
		s.start(look.Snapshot) // a former leader's pass sends nothing, and forgets what is gone
	}
	marked := *look
	marked.Snapshot = look.Snapshot.WithCosts(append(p.checks.found.recent(now), p.unserved()...)...)
	return &marked, nil
}

// Run implements leader.Mover.
func (p *checkpoint) Run(ctx context.Context, d plan.Decision) engine.Outcome {
	ctx, checked := cluster.WithUrgency(ctx, p.urgency(d)), d.Waiving(p.checks.accepted(d.Bundle)...)
	if d.SplitsSegment() {
		return p.split(ctx, checked)
	}
	g := p.gather(ctx, checked, true)
	if refused := p.judge(ctx, checked, g); refused != nil && ctx.Err() == nil { // or else the mover says why it stops
		refused.Decision, refused.Costs = d, slices.Concat(g.learned, refused.Costs)
		return *refused
	}
	p.checks.watchClients(ctx, checked)
	if moves := p.moves.Load(); moves != nil {
		if next, ok := following(d, *moves); ok && p.urgency(next) == cluster.Routine {
			p.checks.harms.searchEarly(next)
		}
	}
	facts := make(chan *gathered, 1)
	facts <- g
	out := p.runWith(ctx, g.warn(checked), facts)
	out.Costs = append(out.Costs, g.learned...)
	return out
}

// split gathers the facts of a segment's split while the mover places the empty bundles of its halves. Both take
// seconds on a saturated broker, and the facts would be too old after one had followed the other.
func (p *checkpoint) split(ctx context.Context, d plan.Decision) engine.Outcome {
	var g *gathered
	var checks sync.WaitGroup
	facts := make(chan *gathered, 1)
	checks.Go(func() {
		g = p.gather(ctx, d, true)
		facts <- g
	})
	out := p.runWith(ctx, d, facts)
	checks.Wait()
	if out.Result != engine.Skipped { // what has not started harms nobody
		out.Decision = g.warn(d)
	}
	out.Costs = append(out.Costs, g.learned...)
	return out
}

// runWith runs the mover, whose first request waits for the facts.
func (p *checkpoint) runWith(ctx context.Context, d plan.Decision, facts <-chan *gathered) engine.Outcome {
	p.gathered.Store(d.Bundle, facts)
	defer p.gathered.CompareAndDelete(d.Bundle, facts)
	return p.Mover.Run(ctx, d)
}

// warn returns a decision with a warning for each harm among the facts.
func (g *gathered) warn(d plan.Decision) plan.Decision {
	warnings := engine.DescribeCosts(slices.DeleteFunc(slices.Clone(g.Costs), func(c balance.MoveCost) bool {
		return c.Harm() == "" || admission.Spares(d, c)
	}))
	if g.risksCommits {
		warnings = append(warnings, advise.CommitsCanBeLost.Because())
	}
	known := d.Warnings
	d.Warnings = slices.Clip(known)
	for _, why := range warnings {
		if !slices.ContainsFunc(known, func(k plan.Reason) bool { return k.Code == why.Code }) {
			d.Warnings = append(d.Warnings, why)
		}
	}
	return d
}

// admit is the mover's gate.
func (p *checkpoint) admit(ctx context.Context, d plan.Decision) *engine.Outcome {
	if stored, ok := p.gathered.LoadAndDelete(d.Bundle); ok {
		if g := <-stored.(<-chan *gathered); p.checks.clock.Now().Sub(g.at) <= factsLife || cluster.InWave(ctx) {
			return p.judge(ctx, d, g)
		}
	}
	return p.judge(ctx, d, p.gather(ctx, d, false))
}

// gather reads the facts that take requests. It stops once they forbid the move. Transactions are checked only for
// the first request, because the mover's procedure depends on the result.
func (p *checkpoint) gather(ctx context.Context, d plan.Decision, first bool) *gathered {
	k, g := p.checks, new(gathered)
	g.SourceFails = k.sourceFails(d.Source) || cluster.ContactWith(p.cluster, d.Source).Hangs
	steps := []func(context.Context, plan.Decision, *gathered){k.checkLosses, k.checkHarms}
	if first {
		steps = append(steps, k.checkTransactions)
	}
	for _, step := range append(steps, k.confirmPolicies, k.checkDestination, k.prepareSplit, k.protectReaders) {
		if g.refused = p.judge(ctx, d, g); g.refused != nil || ctx.Err() != nil {
			break
		}
		step(ctx, withUrgency(ctx, d), g)
	}
	g.at = k.clock.Now()
	return g
}

// withUrgency returns a decision that is as urgent as its move has turned out to be. A remedy is never in a hurry.
func withUrgency(ctx context.Context, d plan.Decision) plan.Decision {
	d.Intent = d.Purpose()
	if d.Intent.Urgency == plan.Routine && cluster.UrgencyOf(ctx) != cluster.Routine && !d.Ordered() &&
		!d.Is(plan.Remedy) {
		d.Intent.Urgency = plan.Urgent
	}
	return d
}

// judge completes the facts with what this process knows now, and returns the outcome of a move that is not admitted.
func (p *checkpoint) judge(ctx context.Context, d plan.Decision, g *gathered) *engine.Outcome {
	if g.refused != nil {
		return g.refused
	}
	d, facts := withUrgency(ctx, d), g.Facts
	pause, drains := p.checks.orders.get()
	if pause != nil {
		facts.Pause = because("paused: " + pause.Reason)
	}
	if _, draining := drains[d.Destination]; draining {
		facts.Policy = because("not started: " + d.Destination + " is now draining")
	}
	facts.Costs = slices.Clip(facts.Costs)
	for _, c := range p.unserved() {
		if c.Concerns(d.Bundle) {
			facts.Costs = append(facts.Costs, c)
		}
	}
	why := admission.Admit(d, facts)
	if why.IsZero() {
		return nil
	}
	out := &engine.Outcome{Result: engine.Skipped, Why: why.String()}
	if refusing := admission.Refusing(d, facts); len(refusing) > 0 && refusing[0].Reason().Code == why.Code {
		out.Why, out.Costs = why.Code+": "+why.String(), refusing
		p.checks.found.add(refusing)
	}
	return out
}
