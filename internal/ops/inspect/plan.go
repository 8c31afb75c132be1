package inspect

import (
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
)

// PlanOptions configures Plan.
type PlanOptions struct {
	Estimate bool          // estimate brokers that have not published their load from their metrics
	Wait     time.Duration // maximum time to wait for every broker to publish its load
	Orders   engine.State  // pause and drains in force
	Expected int           // expected number of brokers; 0 if unknown
	// Sketch lets Present skip the anti-affinity groups of a cluster with many namespaces, unless they can matter.
	Sketch bool
	// TrafficOnly lets it skip them in any case, and the probes: only the bundles' owners and traffic are shown.
	TrafficOnly bool

	loadOnly bool // the moves are not shown
}

// costRounds is how often a dry run plans again after finding costs in the bundles that it chose.
const costRounds = 4

// Plan observes the cluster once and returns a dry run of one cycle. hits is the number of consecutive cycles that the
// strategy needs before it acts. Beside an error, the cycle has what was observed, or else says why nothing was.
func Plan(ctx context.Context, c *connect.Cluster, o PlanOptions) (cy *engine.Cycle, hits int, err error) {
	end, sketch := time.Now().Add(o.Wait), o.Sketch || o.TrafficOnly
	seen, err := Observe(ctx, c, ObserveOptions{Orders: &o.Orders, Wait: o.Wait,
		Following: connect.Following{Estimate: o.Estimate, Delay: !o.TrafficOnly, Reports: o.Orders.Reports,
			Sketch: sketch}})
	if err != nil {
		return unobserved(err), 0, err
	}
	defer seen.Stop()
	for look, again := seen.Look, false; ; again = true {
		if left := time.Until(end); again || left > 0 && !allReported(look) {
			if look, err = source.Until(ctx, seen.Views, cluster.SystemClock{}, left, allReported); err != nil {
				return unobserved(err), 0, err
			}
			look = AsLeader(look, o.Orders)
		}
		cy, hits, err = preview(ctx, c, seen.Views, look, o)
		// Groups only forbid destinations, so they change no more than moves and what the loss of a zone would do.
		zoned := slices.ContainsFunc(look.Snapshot.Brokers, func(b balance.Broker) bool { return b.Zone != "" })
		if err != nil || o.TrafficOnly || !zoned && len(cy.Plan.Decisions) == 0 || !c.Complete(seen.Views) {
			return cy, hits, err
		}
	}
}

// preview is the dry run of Plan on one observation.
func preview(ctx context.Context, c *connect.Cluster, views source.View, look *cluster.Look,
	o PlanOptions) (cy *engine.Cycle, hits int, err error) {
	look.Snapshot = spotChecked(ctx, c, views, look.Snapshot)
	x := engine.Looked{Began: time.Now(), Look: look}
	options, _, err := c.Engine(engine.Advise)
	if err == nil {
		x.Config, err = c.Admin.RuntimeConfig(ctx)
	}
	if err != nil { // as with an unknown strategy
		return &engine.Cycle{At: look.Snapshot.Now, Snapshot: look.Snapshot, Blind: look.Blind, Frozen: look.Frozen}, 0, err
	}
	cy, hits = engine.Preview(options, x, o.Orders)
	if !o.loadOnly && len(cy.Verdict.Run)+len(cy.TopicsWanted.Brokers) > 0 { // a leader would check destinations now
		look.Snapshot = c.WithPartitions(ctx, c.Checked(ctx, views, look.Snapshot, brokerwatch.Inquiry{Latency: true}))
		cy, hits = engine.Preview(options, x, o.Orders)
	}
	for round, search := 0, c.Checks().Preview(); ; round++ {
		if x.Topics == nil {
			if x.Topics = cy.TopicsWanted.Read(ctx, c.Admin); x.Topics != nil {
				cy, hits = engine.Preview(options, x, o.Orders)
			}
		}
		if o.loadOnly {
			break
		}
		snap, added, incomplete := search(ctx, look.Snapshot, cy.Verdict.Run)
		if !added || round == costRounds {
			snap = snap.WithCosts(o.Orders.Costs.All()...)
			engine.Warn(snap, cy.Plan.Decisions)
			engine.Warn(snap, cy.Verdict.Run)
			cy.Plan.Advice = append(cy.Plan.Advice, incomplete...)
			break
		}
		look.Snapshot = snap
		cy, hits = engine.Preview(options, x, o.Orders)
	}
	if registered := len(cy.Snapshot.Brokers); registered < o.Expected {
		cy.LeftOut = append(cy.LeftOut, plan.LeftOut{Why: doctor.Fewer.Because(plan.N("count", registered),
			plan.N("lately", o.Expected))})
	}
	return cy, hits, nil
}

func unobserved(err error) *engine.Cycle {
	return &engine.Cycle{At: time.Now().UnixMilli(),
		Blind: []plan.Reason{engine.NoLook.Because(plan.S("error", err.Error()))}}
}

// allReported says whether a look may be decided on and every broker told its load itself.
func allReported(l *cluster.Look) bool {
	return len(l.Frozen) == 0 && len(l.Missing) == 0 &&
		!slices.ContainsFunc(l.Snapshot.Brokers, func(b balance.Broker) bool { return b.Estimated })
}

// Present is Plan for a command that shows the load. The costs of its moves are not looked up.
func Present(ctx context.Context, c *connect.Cluster, o PlanOptions) (*engine.Cycle, error) {
	o.loadOnly = true
	cy, _, err := Plan(ctx, c, o)
	return cy, err
}
