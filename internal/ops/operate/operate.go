// Package operate gives a cluster the orders of its operators: to move, unload and split bundles, to drain brokers, to
// switch the load manager. An order is checked against the cluster as it is, carried out by the process that leads, and
// followed to its end. Where none leads, this process does for as long as that takes.
package operate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/topics"
)

// Session is a connection to a cluster through which orders are given.
type Session struct {
	*connect.Cluster
	alone chan struct{} // holds one while this process leads for an order

	keeps bool  // see KeepView
	kept  *Live // guarded by alone; nil until this process has had to lead
}

// KeepView makes the session keep its view of the cluster from one order to the next, until end is called. Without a
// leader, only that view knows where bundles have just moved and what they carry: their new owners report them up to a
// minute late, and their old owners forget them when they restart.
func (s *Session) KeepView() (end func()) {
	s.keeps = true
	return func() {
		if s.kept != nil {
			s.kept.End()
		}
		s.keeps, s.kept = false, nil
	}
}

// On gives orders to a cluster.
func On(c *connect.Cluster) *Session { return &Session{Cluster: c, alone: make(chan struct{}, 1)} }

// Live is a cluster that is followed, with a look at it, on which orders are checked.
type Live struct {
	*Session
	Views     source.View
	Look      *cluster.Look
	Warnings  []plan.LeftOut     // what an order would do harm to
	Predicted []drain.Prediction // by the dry run of a drain
	Draining  string             // the broker whose drain is planned; "" = it is another operation
	Orders    engine.State       // the pauses and drains that hold; Do reads them before it builds a plan
	stop      func()
	unadopted bool // the leader's load model could not be read

	topic     *NamedTopic // that has selected the bundle
	overloads []Harm      // of a planned drain

	slowOwners []string // brokers that have not confirmed a bundle promptly
}

// readTime is how long load reports and the ownership topic may take to be read.
const readTime = 30 * time.Second

// Live follows the cluster until it can be looked at. Load that was not heard is estimated.
func (s *Session) Live(ctx context.Context) (*Live, error) { return s.LiveFor(ctx, nil) }

// LiveFor is Live for an operation that needs only some brokers to answer, so that a hanging one among the others does
// not delay it. A nil needs stands for all brokers.
func (s *Session) LiveFor(ctx context.Context, needs func(broker string) bool) (*Live, error) {
	return s.live(ctx, connect.Following{Estimate: true, Needs: needs})
}

// LiveWithDelay is Live with observations that also measure whether clients are waiting.
func (s *Session) LiveWithDelay(ctx context.Context) (*Live, error) {
	return s.live(ctx, connect.Following{Estimate: true, Delay: true, Thorough: true})
}

func (s *Session) live(ctx context.Context, o connect.Following) (*Live, error) {
	seen, err := inspect.Observe(ctx, s.Cluster, inspect.ObserveOptions{Following: o, Wait: readTime})
	if err != nil {
		return nil, err
	}
	return &Live{Session: s, Views: seen.Views, Look: seen.Look, Orders: seen.Orders, stop: seen.Stop,
		unadopted: seen.Unread != nil}, nil
}

// Gate judges whether the next broker may be restarted, from fresh observations.
func (l *Live) Gate(ctx context.Context, q inspect.Question) (*drain.Opening, error) {
	keeper := inspect.NewGatekeeper(l.Cluster, l.Views)
	keeper.Unadopted = l.unadopted
	return keeper.Judge(ctx, func() (*cluster.Look, error) { return l.Views.Look(ctx, time.Now()) }, q)
}

// Present observes the cluster once, from the view of a running leader if there is one, and returns the dry run of a
// cycle. The result follows nothing: it is for an answer that changes nothing, and needs no End.
func (s *Session) Present(ctx context.Context) (*Live, *engine.Cycle, error) {
	orders, err := s.Ordered(ctx)
	if err != nil {
		return nil, nil, err
	}
	cy, err := inspect.Present(ctx, s.Cluster, inspect.PlanOptions{Estimate: true, Orders: orders})
	if err != nil {
		return nil, nil, err
	}
	return &Live{Session: s, Orders: orders, Look: &cluster.Look{Snapshot: cy.Snapshot, Frozen: cy.Frozen}}, cy, nil
}

// Kept reads what Ballast keeps on topics, for an answer that changes nothing: where it cannot be read, as the broker
// is dead that has it, the answer goes on without it, and unknown is logged.
func Kept[T any](ctx context.Context, s *Session, unknown string,
	read func(context.Context, topics.Log) (T, error)) (T, error) {
	kept, err := read(ctx, s.Topics)
	if err != nil && ctx.Err() == nil {
		s.Logger.Warn(unknown, "error", err)
		err = nil
	}
	return kept, err
}

// Ordered are the operators' orders that hold, for an answer that changes nothing.
func (s *Session) Ordered(ctx context.Context) (engine.State, error) {
	return Kept(ctx, s, "cannot read pauses and drains: this plan does not allow for them", inspect.Orders)
}

// Vetted returns the snapshot with the brokers' health, latency and losses, and adds their faults to the Warnings.
// It asks the given brokers, or all.
func (l *Live) Vetted(ctx context.Context, brokers ...string) *balance.Snapshot {
	snap := l.Checked(ctx, l.Views, l.Look.Snapshot, brokerwatch.Inquiry{Brokers: brokers, Latency: true})
	snap = inspect.AsLeader(&cluster.Look{Snapshot: snap}, l.Orders).Snapshot
	l.Warnings = append(l.Warnings, placement.Assess(snap, loadmodel.NewScale(snap)).Faults()...)
	return snap
}

// Doubt returns an entry if a snapshot from Vetted may lack bundles of a broker. A dry run cannot ask the broker: that
// can hang one which is receiving bundles.
func (l *Live) Doubt(snap *balance.Snapshot, id string) []plan.LeftOut {
	var why string
	switch at := snap.BrokerIndex(id); {
	case at >= 0 && !snap.Brokers[at].Stale.IsZero():
		why = snap.Brokers[at].Stale.Readable()
	case at >= 0 && !snap.Brokers[at].CurrentHealth().IsZero() && !l.Extensible():
		why = "it is unhealthy, and its load report omits the bundles that it cannot load; --execute moves those too"
	default:
		return nil
	}
	return []plan.LeftOut{{Broker: id, Why: drain.NotTold.Because(plan.S("broker", id), plan.S("error", why))}}
}

// End ends following the cluster.
func (l *Live) End() { l.stop() }

// Order says how something is to be done.
type Order struct {
	Execute bool // it is done, not only planned
	By      string
	Reason  string
	Wait    time.Duration // until the cluster may be judged
	Apart   bool          // the parts of a split go to other brokers

	Accept []plan.Waiver // harms to clients that the operator accepts
}

var operatorAsked = plan.Code{ID: "OPERATOR_ASKED", Template: "an operator asked for it: {reason}"}

// Why is the reason of the order's decisions.
func (o *Order) Why() plan.Reason {
	reason := cmp.Or(o.Reason, "no reason given")
	return operatorAsked.Because(plan.S("reason", reason))
}

// Result is what came of an order.
type Result struct {
	Plan     []plan.Decision  `json:"plan"` // what may run
	Refused  []guard.Refusal  `json:"refused,omitempty"`
	LeftOut  []plan.LeftOut   `json:"leftOut,omitempty"`
	Advice   []plan.LeftOut   `json:"advice,omitempty"` // what can be promised of destinations
	Harms    []Harm           `json:"harms,omitempty"`  // that have stopped it, or kept bundles from moving
	Topic    *NamedTopic      `json:"topic,omitempty"`
	Executed bool             `json:"executed"`
	Outcomes []engine.Outcome `json:"outcomes,omitempty"`
	Paused   bool             `json:"paused,omitempty"` // moves were paused, which does not hold for orders
	Gone     bool             `json:"gone,omitempty"`   // a draining broker left the registry
	Millis   int64            `json:"millis,omitempty"` // how long a drain was followed

	Predicted []drain.Prediction `json:"predicted,omitempty"` // by the dry run of a drain
	Meanwhile []plan.Decision    `json:"meanwhile,omitempty"` // the leader's other moves while a drain was followed
}

// Do plans with build, checks the plan as the guard does, and has it carried out where the order says so. Nothing is
// executed if any decision needs consent: see Result.Err. There is a result beside an error where some of it was done.
func (l *Live) Do(ctx context.Context, o Order,
	build func(*Live) ([]plan.Decision, []plan.LeftOut, error)) (*Result, error) {
	if err := l.trust(ctx, o.Wait); err != nil {
		return nil, err
	}
	var err error
	if l.Orders, err = l.Ordered(ctx); err != nil {
		return nil, err
	}
	l.Look = inspect.AsLeader(l.Look, l.Orders)
	decisions, left, err := build(l)
	if err != nil {
		return nil, err
	}
	for i := range decisions {
		decisions[i] = decisions[i].Waiving(o.Accept...)
		decisions[i].AllowTopicLoss = slices.Contains(o.Accept, plan.TopicLoss) // for a leader of release 1.4
	}
	out := l.check(ctx, o, decisions)
	out.LeftOut, out.Predicted, out.Topic = left, l.Predicted, l.topic
	if o.Execute && len(out.Plan) > 0 && len(out.Harms) == 0 {
		var refused []guard.Refusal
		if refused, err = l.carryOut(ctx, o, out); !out.Executed {
			return nil, err
		}
		out.Refused = append(out.Refused, refused...)
		out.Plan = slices.DeleteFunc(slices.Clone(out.Plan), func(d plan.Decision) bool {
			return slices.ContainsFunc(refused, func(r guard.Refusal) bool { return r.Decision.Bundle == d.Bundle })
		})
		out.Plan = inOrder(out.Plan, out.Outcomes)
		for _, x := range out.Outcomes {
			if x.Result == engine.Skipped {
				out.Harms = append(out.Harms, harmsOf(x.Decision, x.Costs)...)
			}
		}
		if o.Apart && err == nil && !decisions[0].SplitsSegment() { // its halves are placed anyway
			err = interrupted(ctx, l.apart(ctx, o, out), true, "the bundle was split, but its parts may still be on "+
				"one broker: see ballast bundles, and finish with ballast move")
		}
	}
	return out, err
}

// check searches the bundles of some decisions for harms, and has the guard judge the decisions.
func (l *Live) check(ctx context.Context, o Order, decisions []plan.Decision) *Result {
	out := new(Result)
	var found []balance.MoveCost
	var warnings []plan.LeftOut
	if l.Draining != "" { // Modular load reports omit a bundle that holds only transaction coordinators
		out.Harms, warnings = l.DrainHarms(ctx, o.Accept, l.Draining)
		out.Harms = append(out.Harms, l.overloads...)
	} else {
		unloads := slices.Clone(decisions)
		for i := range unloads { // the parts of a split can leave in a second step
			unloads[i].UnloadAfter = unloads[i].UnloadAfter || o.Apart
		}
		var others []plan.LeftOut
		found, others = l.Checks().Harms(ctx, unloads)
		out.Harms, warnings = judge(unloads, found)
		warnings = append(warnings, others...)
	}
	snap := engine.WithHarms(l.Look.Snapshot, found...)
	engine.Warn(snap, decisions)
	verdict := l.Orders.CheckManual(snap, decisions)
	out.Plan, out.Refused, out.Advice = verdict.Run, verdict.Refused, slices.Concat(l.Warnings, warnings)
	out.Advice = append(out.Advice, engine.Warnings(out.Plan, out.Advice)...)
	out.Advice = slices.DeleteFunc(out.Advice, func(x plan.LeftOut) bool {
		return slices.ContainsFunc(out.Harms, func(h Harm) bool { return h.Why.Text == x.Why.Text })
	})
	return out
}

// trust waits until the look may be decided on.
func (l *Live) trust(ctx context.Context, wait time.Duration) error {
	if len(l.Look.Frozen) == 0 {
		return nil
	}
	l.Logger.Info("waiting for a consistent view of the cluster", "code", l.Look.Frozen[0].Code, "why",
		l.Look.Frozen[0].String(), "most", wait)
	look, err := source.Trusted(ctx, l.Views, cluster.SystemClock{}, wait)
	if err == nil {
		l.Look = look
	}
	return err
}

// inOrder are the decisions of a plan in the order in which they ended, and then those that did not.
func inOrder(ds []plan.Decision, ended []engine.Outcome) []plan.Decision {
	var out []plan.Decision
	for _, x := range ended {
		out = append(out, x.Decision)
	}
	for _, d := range ds {
		if !slices.ContainsFunc(out, func(o plan.Decision) bool { return o.Bundle == d.Bundle && o.Action == d.Action }) {
			out = append(out, d)
		}
	}
	return out
}
