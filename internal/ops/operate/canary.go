package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	canaryTopics     = 8 // of a bundle, whose clients are counted
	canaryCandidates = 8 // bundles that are examined for one broker
	canaryMoves      = 2 // of those, how many may be moved
	// reportWait is how long a canary waits for its destination's load data. The restart gate has its own view of the
	// cluster, and can hear of a restarted broker sooner than the process that moves the bundle.
	reportWait = time.Minute
	// refillWait is how long a rollout waits for the first move of a leader that refills the broker anyway.
	refillWait = 5 * time.Second
)

// ErrNoClients means that a bundle's clients did not reconnect when it moved to a broker.
var ErrNoClients = errors.New("did not reconnect")

// Canary is a bundle with clients, which can show whether they reach a broker.
type Canary struct {
	Bundle     string
	Topics     []string // some of those with clients
	Throughput float64  // bytes/s, in and out
	Leaving    bool     // its owner is drained next, so it has to move in any case
}

// Canaries lists a broker's bundles that have clients, the smallest first. Its statistics are up to a minute old.
func (s *Session) Canaries(ctx context.Context, broker string) ([]Canary, error) {
	topics, err := s.Admin.TopicStats(ctx, broker)
	byBundle := map[string]Canary{}
	for _, t := range topics {
		if !event.IsOrdinary(t.Bundle) || t.Producers+t.Consumers == 0 ||
			strings.Contains(t.Topic, "://"+event.NamespaceOf(t.Bundle)+"/__") { // their clients are brokers
			continue
		}
		c := byBundle[t.Bundle]
		c.Bundle, c.Throughput = t.Bundle, c.Throughput+t.MsgThroughputIn+t.MsgThroughputOut
		if len(c.Topics) < canaryTopics {
			c.Topics = append(c.Topics, t.Topic)
		}
		byBundle[t.Bundle] = c
	}
	return slices.SortedFunc(maps.Values(byBundle), func(a, b Canary) int {
		return cmp.Or(cmp.Compare(a.Throughput, b.Throughput), cmp.Compare(a.Bundle, b.Bundle))
	}), err
}

// TryBroker orders the first suitable candidate to a broker as the engine's canary, and returns it once its clients
// have followed, or "" if no candidate could tell. Otherwise it moves back, and the error wraps ErrNoClients.
// The candidate stays where it is if a leader's move has shown the same.
func (s *Session) TryBroker(ctx context.Context, broker string, candidates []Canary, o Order) (string, error) {
	if len(candidates) == 0 {
		return "", nil
	}
	undrained := time.Now().Add(-refillWait)
	l, end, err := s.current(ctx)
	if err != nil {
		return "", err
	}
	defer end()
	candidates = l.allowedOn(broker, candidates)
	if len(candidates) > 0 && leaderProves(ctx, broker, undrained, candidates[0], l.Orders, s.Ordered) {
		return candidates[0].Bundle, nil
	}
	examined, moves := 0, 0
	var lost error
	unloadable := map[string]bool{} // namespaces, which another canary would only harm again
	for _, c := range candidates {
		namespace := event.NamespaceOf(c.Bundle)
		if unloadable[namespace] {
			continue
		}
		if examined++; examined > canaryCandidates || moves == canaryMoves {
			break
		}
		source, err := s.Admin.OwnerOf(ctx, c.Bundle)
		if err != nil {
			return "", err
		}
		if source == "" || source == broker || !l.harmless(ctx, c, source, broker) {
			continue
		}
		out, err := l.moveNow(ctx, c, broker, o)
		if err != nil {
			return "", err
		}
		if out == nil {
			continue
		}
		passed, failed, gone := verdict(out, broker)
		if passed {
			return c.Bundle, nil
		}
		if failed != nil {
			return "", failed
		}
		moves, lost, unloadable[namespace] = moves+1, cmp.Or(gone, lost), out.Unloadable
	}
	return "", cmp.Or(ctx.Err(), lost)
}

// leaderProves reports whether a leader has brought clients of a canary's namespace to a broker since a time. After a
// rollout's last restart the leader refills the broker at once, and one more bundle would leave it imbalanced. The
// broker's start time is no substitute for that time: it can be unknown, or still be that of the old process.
func leaderProves(ctx context.Context, broker string, since time.Time, c Canary, orders engine.State,
	read func(context.Context) (engine.State, error)) bool {
	for end := time.Now().Add(refillWait); ; {
		arrival := orders.Arrivals[broker]
		if arrival.At > since.UnixMilli() && arrival.Namespace == event.NamespaceOf(c.Bundle) {
			return true
		}
		refills := orders.Strategy != "" && orders.Pause == nil && len(orders.Drains)+orders.Guard.More == 0
		if !refills || time.Now().After(end) || (cluster.SystemClock{}).Sleep(ctx, time.Second/4) != nil {
			return false
		}
		var err error
		if orders, err = read(ctx); err != nil {
			return false // the rollout's own canary decides
		}
	}
}

// current returns a fresh observation with the orders, from the kept view if there is one.
func (s *Session) current(ctx context.Context) (l *Live, end func(), err error) {
	if s.kept == nil {
		if l, err = s.Live(ctx); err != nil {
			return nil, nil, err
		}
	} else {
		l = &Live{Session: s, Views: s.kept.Views, stop: func() {}}
		if l.Look, err = connect.Read(ctx, l.Views, readTime); err != nil {
			return nil, nil, err
		}
	}
	if l.Orders, err = s.Ordered(ctx); err != nil {
		l.End()
	}
	return l, l.End, err
}

// allowedOn returns the candidates that policies allow on a broker, and that have no known cost or fault.
func (l *Live) allowedOn(broker string, candidates []Canary) []Canary {
	snap := inspect.AsLeader(l.Look, l.Orders).Snapshot
	to := snap.BrokerIndex(broker)
	rules := placement.New(snap, loadmodel.NewScale(snap), engine.PolicyView(snap))
	return slices.DeleteFunc(slices.Clone(candidates), func(c Canary) bool {
		i, namespace := snap.BundleIndex(c.Bundle), event.NamespaceOf(c.Bundle)
		excluded := !policy.Unmanaged(namespace, snap.Settings.LoadBalancerSheddingExcludedNamespaces).IsZero()
		costly := len(snap.CostsOf(c.Bundle)) > 0 || snap.Pinned[namespace].Code == engine.Unloadable.ID
		if i < 0 || to < 0 || costly || !c.Leaving && (excluded || l.LosesCommits()) {
			return true
		}
		verdict := rules.Policy(i)
		return !verdict.Frozen.IsZero() || verdict.Brokers != nil && !verdict.Brokers[to].Allowed
	})
}

// harmless reports whether the checks before an automatic move find that this one costs its clients only a reconnect.
func (l *Live) harmless(ctx context.Context, c Canary, from, to string) bool {
	move := []plan.Decision{{Action: plan.Transfer, Bundle: c.Bundle, Source: from, Destination: to}}
	if found, _ := l.Checks().Harms(ctx, move); len(found) > 0 {
		return false
	}
	snap, _, _ := l.Checks().Preview()(ctx, l.Look.Snapshot, move)
	return len(snap.CostsOf(c.Bundle)) == 0
}

// moveNow moves a canary and returns the outcome, or nil if the move was refused.
func (l *Live) moveNow(ctx context.Context, c Canary, to string, o Order) (*engine.Outcome, error) {
	bundle := c.Bundle
	o.Execute = true
	out, err := onceReporting(ctx, to, func() (*Result, error) {
		look, err := connect.Read(ctx, l.Views, readTime)
		if err != nil {
			return nil, err
		}
		l.Look = look
		return l.Do(ctx, o, func(l *Live) ([]plan.Decision, []plan.LeftOut, error) {
			return l.Move(ctx, bundle, "the destination", to, engine.AsCanary(o.Why(), c.Topics))
		})
	})
	if overtaken(err) {
		l.Logger.Info("the leader is moving "+bundle+" itself", "why", err)
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, r := range out.Refused {
		l.Logger.Warn("cannot move "+bundle+" to "+to, "code", r.Why.Code, "why", r.Why.String())
	}
	if len(out.Outcomes) == 0 || out.Outcomes[0].Result == engine.Skipped {
		return nil, nil
	}
	return &out.Outcomes[0], nil
}

// overtaken reports whether the leader refused a move because it has moved the bundle, or is moving it. It rebalances
// as soon as a rollout undrains a broker. Its answer is a text that ends with the reason code.
func overtaken(err error) bool {
	return err != nil && slices.ContainsFunc([]plan.Code{guard.SourceChanged, guard.InFlight, engine.UnderWay},
		func(c plan.Code) bool { return strings.HasSuffix(err.Error(), "("+c.ID+")") })
}

// onceReporting repeats a move while it is refused because its destination has no load data. After reportWait that is
// an error: skipping the canary would pass a broker that was never tried.
func onceReporting(ctx context.Context, to string, move func() (*Result, error)) (*Result, error) {
	missing := guard.Missing.Because(plan.S("brokers", to)).String()
	for end := time.Now().Add(reportWait); ; {
		out, err := move()
		byLeader := err != nil && strings.HasSuffix(err.Error(), missing+" ("+guard.Missing.ID+")")
		locally := err == nil &&
			slices.ContainsFunc(out.Refused, func(r guard.Refusal) bool { return r.Why.String() == missing })
		if !byLeader && !locally {
			return out, err
		}
		if time.Now().After(end) {
			return nil, fmt.Errorf("%s can receive no bundle, because it has reported no load within %s", to,
				units.Duration(reportWait))
		}
		if err := (cluster.SystemClock{}).Sleep(ctx, time.Second); err != nil {
			return nil, err
		}
	}
}

// verdict says whether a canary's outcome shows that clients reach a broker, or that they do not. Without either, lost
// is set if it has lost its clients.
func verdict(out *engine.Outcome, broker string) (passed bool, failed, lost error) {
	switch bundle := out.Decision.Bundle; {
	case out.Faulty == broker:
		failed = fmt.Errorf("the clients of %s %w to %s: %s", bundle, ErrNoClients, broker, out.Why)
	case out.Arrived > 0 && out.Owner == broker:
		passed = true
	case len(out.Absent) > len(engine.Silent(*out)) && out.Owner == broker: // it could not be moved back
		failed = fmt.Errorf("the clients of %s %w to %s: %s", bundle, ErrNoClients, broker, out.Why)
	case len(out.Absent) > len(engine.Silent(*out)):
		lost = fmt.Errorf("the clients of %s %w to any broker: %s", bundle, ErrNoClients, out.Why)
	}
	return passed, failed, lost
}
