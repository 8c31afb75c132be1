package drain_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// isolated has primary b-0, secondary b-1, and four bundles of the policy's namespace on one broker.
func isolated(owner int, mb float64) (*balance.Snapshot, *policy.View) {
	c := loadtest.New(8, 8, 8)
	for range 4 {
		c.Add("pay/cards", owner, mb, 8)
	}
	snap := c.Snapshot()
	snap.Policies = policy.New([]policy.Isolation{{Name: "pay", Namespaces: []string{"pay/.*"}, Primary: []string{"b-0"},
		Secondary: []string{"b-1"}, AutoFailover: policy.AutoFailover{MinLimit: 1}}}, nil, nil, nil)
	return snap, snap.Policies.Over(snap.PolicyBrokers())
}

func allowedTo(snap *balance.Snapshot, view *policy.View, moves []plan.Decision, broker int) (n int) {
	for _, d := range guard.Check(snap, moves, view, guard.State{}, guard.Limits{}).Run {
		if d.Destination == loadtest.ID(broker) {
			n++
		}
	}
	return n
}

func TestFailback(t *testing.T) {
	fresh := func(s *balance.Snapshot) { s.Brokers[0].StartedAt = s.Now - 10_000 }
	for name, c := range map[string]struct {
		owner       int
		mb          float64 // 200 fill a broker
		change      func(*balance.Snapshot)
		maintenance bool
		want        int
	}{
		"from the secondary":            {owner: 1, mb: 10, want: 4},
		"as many as fit":                {owner: 1, mb: 46, want: 3},
		"the primary has just started":  {owner: 1, mb: 10, change: fresh},
		"overload does not wait":        {owner: 1, mb: 46, change: fresh, want: 1},
		"maintenance":                   {owner: 1, mb: 10, maintenance: true},
		"overload in maintenance":       {owner: 1, mb: 46, maintenance: true, want: 1},
		"left behind by a new policy":   {owner: 2, mb: 10},
		"left behind, with an overload": {owner: 2, mb: 46, want: 1},
		"unhealthy primary": {owner: 1, mb: 46,
			change: func(s *balance.Snapshot) { s.Brokers[0].Unhealthy = "500" }},
		"excluded namespace": {owner: 1, mb: 46,
			change: func(s *balance.Snapshot) { s.Settings.LoadBalancerSheddingExcludedNamespaces = []string{"pay/cards"} }},
	} {
		snap, view := isolated(c.owner, c.mb)
		if c.change != nil {
			c.change(snap)
		}
		if moves := drain.Failback(snap, view, nil, c.maintenance); len(moves) != c.want ||
			allowedTo(snap, view, moves, 0) != c.want {
			t.Errorf("%s: got %v, want %d moves to the primary", name, moves, c.want)
		}
	}
}

func TestDrainOfTheLastPrimaryUsesTheSecondary(t *testing.T) {
	snap, view := isolated(0, 10)
	in := drain.Input{Snapshot: snap, Policies: view, Broker: loadtest.ID(0)}
	p := drain.Of(in)
	if allowedTo(snap, view, p.Decisions, 1) != 4 {
		t.Errorf("got %+v", p)
	}
	drained := snap.WithOwners(map[string]string{p.Decisions[0].Bundle: loadtest.ID(1)})
	if moves := drain.Failback(drained, view, []string{in.Broker}, false); moves != nil {
		t.Errorf("bundles return during the drain: %v", moves)
	}
	if in.Remains = true; len(drain.Of(in).Stay) != 4 {
		t.Error("the secondary takes over from a primary that keeps serving")
	}
}

func TestDrainWaitsForAHealthyBroker(t *testing.T) {
	snap, view := isolated(0, 10)
	snap.Brokers[1].Unhealthy = "500"
	p := drain.Of(drain.Input{Snapshot: snap, Policies: view, Broker: loadtest.ID(0)})
	if p.Empty() || len(p.Waiting) != 4 || p.Waiting[0].Why.Code != "DRAIN_NO_HEALTHY_BROKER" {
		t.Errorf("got %+v", p)
	}
}

func TestDrainPrefersLaterVersionsUpToTheOverloadThreshold(t *testing.T) {
	c := loadtest.New(8, 8, 8).Add("t/n", 1, 20, 1).Add("t/n", 2, 105, 1)
	for range 10 {
		c.Add("t/n", 0, 10, 1)
	}
	snap := c.Snapshot()
	snap.Settings.PreferLaterVersions = true
	snap.Brokers[0].Version, snap.Brokers[1].Version, snap.Brokers[2].Version = "4.0.0", "4.0.0", "4.2.4"
	if got := received(snap, 0); got != [3]int{0, 4, 6} {
		t.Errorf("received %v, want six on the upgraded broker, which is then at 83%%", got)
	}
}
