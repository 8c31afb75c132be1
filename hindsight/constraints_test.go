package hindsight_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/modular"
)

// bundlesAfter executes the first plan for a snapshot and returns the number of bundles on each broker.
func (t *town) bundlesAfter(snap *balance.Snapshot, trace *plan.Trace) []int {
	p, _ := manager().Shed(snap, nil, nil, trace)
	t.carryOut(p)
	counts := make([]int, t.brokers)
	for _, at := range t.owner {
		counts[at]++
	}
	return counts
}

func TestAntiAffinityGroupMovesAndStaysApart(t *testing.T) {
	domains := []policy.Domain{{Name: "a", Brokers: []string{"b000:8080", "b002:8080"}},
		{Name: "b", Brokers: []string{"b001:8080", "b003:8080"}}}
	for name, c := range map[string]struct {
		domains []policy.Domain
		want    []int
	}{
		"free brokers":    {nil, []int{6, 2, 6, 6}},
		"failure domains": {domains, []int{9, 2, 9, 0}},
		"no free broker":  {nil, []int{18, 2}},
	} {
		for _, class := range []string{modular.Class, extensible.Class} {
			w := evenTown(len(c.want), 20/len(c.want)).at(0.25)
			clear(w.owner)
			w.owner[0], w.owner[1] = 1, 1
			snap, trace := w.look(), new(plan.Trace)
			snap.Bundles[0].Namespace, snap.Bundles[1].Namespace = "t/green", "t/green"
			snap.Settings.LoadManagerClassName, snap.Settings.FailureDomainsEnabled = class, c.domains != nil
			snap.Policies = policy.New(nil, map[string]string{"t/n": "g", "t/green": "g"}, c.domains, nil)
			if got := w.bundlesAfter(snap, trace); !slices.Equal(got, c.want) {
				t.Errorf("%s, %s: bundles per broker are %v, want %v", name, class, got, c.want)
			}
			if w.brokers == 2 && (len(trace.Entries) != 18 || trace.Entries[0].Why.Code != "IN_ANTI_AFFINITY_GROUP") {
				t.Errorf("%s: the trace is %v", name, trace.Entries)
			}
		}
	}
}

func TestTopicLimitAndSlowBroker(t *testing.T) {
	for name, c := range map[string]struct {
		limit   int64
		latency float64
		want    []int
	}{
		"no constraint":         {1000, 5, []int{8, 9, 8}},
		"at the limit":          {100, 5, []int{12, 1, 12}},
		"room for four bundles": {112, 5, []int{10, 5, 10}},
		"slow":                  {1000, 900, []int{12, 1, 12}},
	} {
		w := evenTown(3, 8).at(0.2)
		clear(w.owner)
		w.owner, w.bytes, w.topics = append(w.owner, 1), append(w.bytes, 0), append(w.topics, 100)
		snap := w.look()
		snap.Settings.LoadBalancerBrokerMaxTopics = c.limit
		for i, latency := range []float64{5, c.latency, 5} {
			snap.Brokers[i].PublishLatency = latency
		}
		if got := w.bundlesAfter(snap, nil); !slices.Equal(got, c.want) {
			t.Errorf("%s: bundles per broker are %v, want %v", name, got, c.want)
		}
	}
}

func TestCountsAreSpreadWithAWideTolerance(t *testing.T) {
	for name, c := range map[string]struct {
		topics      int64
		consumers   int32
		third, want int // bundles on the third broker
	}{
		"quiet topics":     {100, 0, 0, 16},
		"connections":      {1, 500, 0, 16},
		"within tolerance": {100, 0, 12, 12},
		"too few":          {3, 3, 0, 0},
	} {
		w := evenTown(3, 20)
		for i := range w.owner {
			if w.owner[i], w.bytes[i], w.topics[i] = i%2, 0, c.topics; i < c.third {
				w.owner[i] = 2
			}
		}
		for range 2 { // the second plan changes nothing
			snap := w.look()
			for i := range snap.Bundles {
				snap.Bundles[i].Stats.ConsumerCount = c.consumers
			}
			if got := w.bundlesAfter(snap, nil); got[2] != c.want || got[0] != got[1] {
				t.Errorf("%s: bundles per broker are %v, want %d on the third", name, got, c.want)
			}
		}
	}
}

func TestCountsNeverCauseSkew(t *testing.T) {
	w, st := evenTown(3, 10).at(0.3), manager().NewState()
	for i := 0; i < len(w.owner); i += 3 {
		w.topics[i] = 1000
	}
	if moved := w.run(&st, 3, nil); len(moved) > 0 {
		t.Errorf("%d busy bundles move, to an imbalance of %.2f", len(moved), w.most())
	}
}

func TestFullPeersAreNamedAsTheObstacle(t *testing.T) {
	w := evenTown(3, 4).at(0.3)
	clear(w.owner)
	w.owner, w.bytes, w.topics = append(w.owner, 1, 2), append(w.bytes, 0, 0), append(w.topics, 100, 100)
	snap := w.look()
	snap.Settings.LoadBalancerBrokerMaxTopics = 100
	if p, _ := manager().Shed(snap, nil, nil, nil); p.Outcome.Code != "BROKERS_CANNOT_RECEIVE" {
		t.Errorf("all traffic is on one broker: %s", p.Outcome)
	}
}

func TestLastingOverloadOutsideBundlesIsRelievedOnce(t *testing.T) {
	w, st := evenTown(3, 10).at(0.16), manager().NewState()
	for i := range 30 {
		snap := w.look()
		for _, b := range snap.Brokers {
			b.Load.BandwidthOut.Usage, b.Load.BandwidthOut.Limit = b.Load.MsgThroughputOut*8/1000, 1.25e6
		}
		nic := &snap.Brokers[0].Load.BandwidthOut
		nic.Usage += 0.75 * nic.Limit
		var p plan.Plan
		p, st = manager().Shed(snap, st, nil, nil)
		if (len(p.Decisions) > 0) != (i == 4) || i > 4 && nic.Usage > 0.85*nic.Limit {
			t.Fatalf("minute %d, NIC at %.2f: %s", i, nic.Usage/nic.Limit, p.Outcome)
		}
		w.carryOut(p)
		w.now += minute
	}
}

func TestReasonsUseTheLoadModelsFairShare(t *testing.T) {
	w := evenTown(3, 8).at(0.2)
	clear(w.owner)
	w.owner, w.bytes, w.topics = append(w.owner, 1), append(w.bytes, 0), append(w.topics, 100)
	snap := w.look()
	snap.Settings.LoadBalancerBrokerMaxTopics = 100
	p, _ := manager().Shed(snap, nil, nil, nil)
	if share := loadmodel.Of(snap).Share(0); share != 3 || !strings.Contains(p.Outcome.Text, "from 3.00x to 1.50x") ||
		!strings.Contains(p.Decisions[0].Why.Text, "had 3.00x") {
		t.Errorf("the share is %v, but the plan says %q and %q", share, p.Outcome, p.Decisions[0].Why)
	}
}

func TestSpareBrokerGoesToTheGroupMemberThatNeedsItMost(t *testing.T) {
	for _, class := range []string{modular.Class, extensible.Class} {
		c := loadtest.New(8, 8, 8)
		for range 16 {
			c.Add("t/blue", 0, 12, 4)
		}
		for range 10 {
			c.Add("t/green", 1, 14, 4) // larger bundles gain more per move
		}
		snap := c.Snapshot()
		snap.Settings.LoadManagerClassName = class
		snap.Policies = policy.New(nil, map[string]string{"t/blue": "g", "t/green": "g"}, nil, nil)
		p, _ := manager().Shed(snap, nil, nil, nil)
		if got := loadmodel.Of(snap).Apply(p.Decisions).Utilization(0); got > 0.6 {
			t.Errorf("%s: the overloaded broker ends at %.2f", class, got)
		}
	}
}

func TestOverloadedGroupMembersGetASpareBrokerEach(t *testing.T) {
	c := loadtest.New(8, 8, 8, 8)
	for range 16 {
		c.Add("t/blue", 0, 11.5, 4).Add("t/green", 1, 11.25, 4).Add("t/n", 2, 7, 4).Add("t/n", 3, 7, 4)
	}
	snap := c.Snapshot()
	snap.Policies, snap.Maintenance = policy.New(nil, map[string]string{"t/blue": "g", "t/green": "g"}, nil, nil), true
	p, _ := manager().Shed(snap, nil, nil, nil)
	for i := range snap.Brokers {
		if got := loadmodel.Of(snap).Apply(p.Decisions).Utilization(i); got > 0.85 {
			t.Errorf("broker %d ends at %.2f", i, got)
		}
	}
}
