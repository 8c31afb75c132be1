package whatif_test

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

// live is a snapshot of a simulated cluster with the figures of all bundles.
func live(t *testing.T, seed uint64) *balance.Snapshot {
	t.Helper()
	c, err := simulate.New(simulate.DemoCluster(seed))
	if err != nil {
		t.Fatal(err)
	}
	c.Run(5 * time.Minute)
	return c.Snapshot()
}

var goal = sizing.Goal{Target: 0.7}

func rnd() *rand.Rand { return rand.New(rand.NewPCG(1, 1)) }

func manager() *extensible.Manager { return extensible.New(nil, nil, extensible.Options{}) }

func sum(list []whatif.Broker) (bundles int, throughput float64) {
	for _, b := range list {
		bundles += b.Bundles
		throughput += b.Throughput
	}
	return bundles, throughput
}

func TestOf(t *testing.T) {
	for seed := range uint64(3) {
		snap := live(t, seed)
		before, err := json.Marshal(snap.Load)
		if err != nil {
			t.Fatal(err)
		}
		lost := snap.Brokers[0].ID
		s := whatif.Scenario{Lose: []string{lost}, Add: 2, Traffic: 1.5}
		if err := whatif.Check(snap, s); err != nil {
			t.Fatal(err)
		}
		p := whatif.Of(snap, s, manager(), 0.85, 3, rnd())
		if after, _ := json.Marshal(snap.Load); string(after) != string(before) {
			t.Error("the snapshot was changed")
		}
		nb, nt := sum(p.Before)
		ab, at := sum(p.After)
		if ab+len(p.Nowhere) != nb || len(p.Nowhere) > 0 {
			t.Errorf("%d bundles before, %d after, %d nowhere", nb, ab, len(p.Nowhere))
		}
		if math.Abs(at-nt*1.5) > nt*1e-9 {
			t.Errorf("throughput %v became %v, want x1.5", nt, at)
		}
		if len(p.After) != len(p.Before)+1 || !p.After[len(p.After)-1].New || !p.Before[0].Lost {
			t.Errorf("brokers after: %+v", p.After)
		}
		for _, b := range p.After {
			if b.ID == lost {
				t.Errorf("%s is still there", lost)
			}
		}
		if p.Moved != p.Before[0].Bundles {
			t.Errorf("%d bundles moved, the lost broker had %d", p.Moved, p.Before[0].Bundles)
		}
		if len(p.Losses) != len(p.After) {
			t.Errorf("%d losses of %d brokers", len(p.Losses), len(p.After))
		}
		for _, l := range p.Losses {
			if l.Highest < p.Then.Average-1e-9 || l.OK != (l.Highest <= 0.85) || l.On == l.Broker {
				t.Errorf("loss of %s: %+v", l.Broker, l)
			}
		}
		full := whatif.Of(snap, whatif.Scenario{Traffic: p.Now.AsItIs, Brief: true}, manager(), 0.85, 3, rnd())
		if math.Abs(full.Then.Highest-0.85) > 1e-3 {
			t.Errorf("headroom is %+v, but with that growth %+v", p.Now, full.Then)
		}
		again := whatif.Of(snap, s, manager(), 0.85, 3, rnd())
		a, _ := json.Marshal(p)
		b, _ := json.Marshal(again)
		if string(a) != string(b) {
			t.Error("the same input gives another projection")
		}
	}
}

// Nothing assumed: the cluster as it is, and what would be planned.
func TestOfNothing(t *testing.T) {
	snap := live(t, 1)
	p := whatif.Of(snap, whatif.Scenario{}, manager(), 0.85, 3, rnd())
	a, _ := json.Marshal(p.Before)
	b, _ := json.Marshal(p.After)
	if string(a) != string(b) || p.Now != p.Then || p.Moved != 0 {
		t.Errorf("it changed:\n%s\n%s", a, b)
	}
	if len(p.Plan.Decisions) == 0 {
		t.Errorf("a cluster that begins uneven: nothing is planned: %s", p.Plan.Outcome)
	}
}

// Bundles that only the lost broker may take are named.
func TestNowhere(t *testing.T) {
	snap := live(t, 1)
	ns := snap.Bundles[len(snap.Bundles)-1].Namespace
	snap.Policies = policy.New([]policy.Isolation{{Name: "p", Namespaces: []string{ns},
		Primary: []string{"pulsar-broker-0"}, AutoFailover: policy.AutoFailover{MinLimit: 1, UsageThreshold: 100}}},
		nil, nil, nil)
	own := 0
	for _, b := range snap.Bundles {
		if b.Namespace == ns && b.Owner == snap.Brokers[0].ID {
			own++
		}
	}
	p := whatif.Of(snap, whatif.Scenario{Lose: []string{snap.Brokers[0].ID}}, manager(), 0.85, 3, rnd())
	if own == 0 || len(p.Nowhere) != own || p.Nowhere[0].Why.Code != whatif.Nowhere.ID {
		t.Errorf("%d bundles are nowhere, want %d", len(p.Nowhere), own)
	}
}

// Brokers that are drained get nothing: neither of one that is lost, nor by what would be planned then.
func TestDrained(t *testing.T) {
	snap := live(t, 1)
	drained := snap.Brokers[1].ID
	p := whatif.Of(snap, whatif.Scenario{Lose: []string{snap.Brokers[0].ID}, Drained: []string{drained}}, manager(), 0.85,
		3, rnd())
	if p.Moved != p.Before[0].Bundles || p.After[0].ID != drained || p.After[0].Bundles != p.Before[1].Bundles {
		t.Errorf("%d of %d bundles moved; the drained broker had %d and would have %d", p.Moved, p.Before[0].Bundles,
			p.Before[1].Bundles, p.After[0].Bundles)
	}
	for _, d := range p.Plan.Decisions {
		if d.Destination == drained {
			t.Errorf("%s would move to a drained broker", d.Bundle)
		}
	}
}

func TestCheck(t *testing.T) {
	snap := live(t, 1)
	var all []string
	for _, b := range snap.Brokers {
		all = append(all, b.ID)
	}
	for want, s := range map[string]whatif.Scenario{
		"not a registered broker": {Lose: []string{"x:1"}},
		"lost twice":              {Lose: []string{all[0], all[0]}},
		"no broker is left":       {Lose: all},
		"-1 brokers are added: it must be from 0 to 1000":        {Add: -1},
		"100000000 brokers are added: it must be from 0 to 1000": {Add: 100_000_000},
		"traffic is multiplied":                                  {Traffic: -1},
		"multiplied by NaN":                                      {Traffic: math.NaN()},
	} {
		if err := whatif.Check(snap, s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: error is %v, want %q in it", s, err, want)
		}
	}
	if err := whatif.Check(snap, whatif.Scenario{Lose: all, Add: 1}); err != nil {
		t.Error(err)
	}
}

// New brokers are planned for at once, whatever the strategy waits for when real ones come.
func TestNewBrokersAreFilled(t *testing.T) {
	snap := live(t, 1)
	snap.Now += time.Hour.Milliseconds()
	m := hindsight.New(manager(), hindsight.DefaultRules())
	p := whatif.Of(snap, whatif.Scenario{Add: 2, Brief: true}, m, 0.85, 0, rnd())
	filled := map[string]bool{}
	for _, d := range p.Plan.Decisions {
		filled[d.Destination] = true
	}
	if !filled["new-1:8080"] || !filled["new-2:8080"] || p.Losses != nil {
		t.Errorf("%s; losses %v", p.Plan.Outcome.Text, p.Losses)
	}
}

// What an even cluster has room for counts the size of brokers, and says how many are missing.
func TestHeadroomOfUnequalBrokers(t *testing.T) {
	snap := loadtest.New(2, 8, 8).Add("t/n", 0, 5, 1).Add("t/n", 1, 180, 1).Add("t/n", 2, 175, 1).Snapshot()
	h := whatif.Of(snap, whatif.Scenario{Brief: true}, manager(), 0.4, 0, rnd()).Now
	if math.Abs(h.IfEven-0.5) > 1e-9 || h.Missing != 3 { // 14.4 of 18 cores are used, and 36 are needed
		t.Errorf("%+v, want half the traffic or 3 more brokers", h)
	}
}

func TestBackgroundCPUNeitherGrowsNorMoves(t *testing.T) {
	c := loadtest.New(8, 8, 8)
	for i := range 30 {
		c.Add("t/n", i%3, 4, 1)
	}
	c.Background[0] = 320
	snap := loadmodel.Reconciled(c.Snapshot())
	busy := snap.History.Brokers[loadtest.ID(0)]
	busy.Background, busy.BackgroundSince, busy.Attributed = 320, c.Now, 0 // as moves have shown
	snap.History.Brokers[loadtest.ID(0)], snap.History.Bundles = busy, nil
	grown := whatif.Of(snap, whatif.Scenario{Traffic: 2, Goal: goal}, manager(), 0.85, 0, rnd())
	if math.Abs(grown.After[0].Usage-0.8) > 1e-6 || grown.Recommended == nil || grown.Recommended.Brokers != 4 {
		t.Errorf("with twice the traffic: %+v, %+v; want 80%% and 4 brokers", grown.After[0], grown.Recommended)
	}
	lost := whatif.Of(snap, whatif.Scenario{Lose: []string{loadtest.ID(0)}},
		hindsight.New(manager(), hindsight.DefaultRules()), 0.85, 0, rnd())
	if math.Abs(lost.Then.Average-0.3) > 1e-6 {
		t.Errorf("without the busy host the mean is %v, want 0.3", lost.Then.Average)
	}
}

// An estimated broker reports percentages. The NIC is its bottleneck here, at 20%.
func TestEstimatedLoadScalesWithTraffic(t *testing.T) {
	c := loadtest.New(64, 64, 64, 64)
	for i := range 40 {
		c.Add("t/n", i%4, 50, 1)
	}
	snap := c.Snapshot()
	for i := range snap.Brokers {
		d := snap.Brokers[i].Load
		for _, u := range []*event.ResourceUsage{&d.CPU, &d.BandwidthIn, &d.BandwidthOut} {
			*u = event.ResourceUsage{Usage: 100 * u.Usage / u.Limit, Limit: 100}
		}
		d.CPU.Usage, snap.Brokers[i].Estimated, snap.Load[i].Estimated = 5, true, true
	}
	m := hindsight.New(manager(), hindsight.DefaultRules())
	for _, tc := range []struct {
		whatif.Scenario
		mean float64
	}{
		{whatif.Scenario{}, 0.2},
		{whatif.Scenario{Traffic: 1.5}, 0.3},
		{whatif.Scenario{Add: 1}, 0.16},
		{whatif.Scenario{Lose: []string{loadtest.ID(0)}}, 0.267},
	} {
		p := whatif.Of(snap, tc.Scenario, m, 0.85, 0, rnd())
		if math.Abs(p.Then.Average-tc.mean) > 0.015 || p.Then.Highest > 0.31 || !p.Losses[0].OK {
			t.Errorf("%+v: %+v, %+v; want a mean of %v", tc.Scenario, p.Then, p.Losses[0], tc.mean)
		}
	}
}

// Four of six brokers each serve one bundle at 90%.
func TestSplits(t *testing.T) {
	for name, tc := range map[string]struct {
		topics, maxBundles int64
		want               float64 // 0 = splits do not help
	}{
		"many topics":       {24, 128, 0.6},
		"two topics":        {2, 128, 0},
		"one topic":         {1, 128, 0},
		"no further bundle": {24, 4, 0},
	} {
		c := loadtest.New(8, 8, 8, 8, 8, 8)
		for i := range 4 {
			c.Add("t/n", i, 180, tc.topics)
		}
		snap := c.Snapshot()
		snap.Settings.LoadBalancerNamespaceMaximumBundles = tc.maxBundles
		s := whatif.Of(snap, whatif.Scenario{Brief: true}, manager(), 0.85, 0, rnd()).Splits
		if (s == nil) != (tc.want == 0) || s != nil && (math.Abs(s.Highest-tc.want) > 0.04 || s.Bundles != 4) {
			t.Errorf("%s: %+v, want %v", name, s, tc.want)
		}
	}
}

func TestMemoryDoesNotLimitGrowth(t *testing.T) {
	snap := loadtest.New(8, 8).Add("t/n", 0, 40, 1).Add("t/n", 1, 40, 1).Snapshot()
	snap.Settings.LoadBalancerDirectMemoryResourceWeight = 1
	for i := range snap.Brokers {
		snap.Brokers[i].Load.DirectMemory = event.ResourceUsage{Usage: 75, Limit: 100}
	}
	h := whatif.Of(snap, whatif.Scenario{Brief: true}, manager(), 0.8, 0, rnd()).Now
	if h.Highest != 0.75 || math.Abs(h.AsItIs-4) > 1e-6 || math.Abs(h.IfEven-4) > 1e-6 {
		t.Errorf("%+v, want 75%% and room for 4x", h)
	}
}

// Six brokers at 49% serve idle clients: their traffic explains almost none of it.
func TestUnexplainedCPUMovesWithTheBundles(t *testing.T) {
	c := loadtest.New(8, 8, 8, 8, 8, 8)
	for i := range 60 {
		c.Add("t/n", i%6, 0.04, 15)
		c.Background[i%6] = 390
	}
	s := whatif.Scenario{Lose: []string{loadtest.ID(0), loadtest.ID(1), loadtest.ID(2)}, Goal: goal, Brief: true}
	p := whatif.Of(c.Snapshot(), s, hindsight.New(manager(), hindsight.DefaultRules()), 0.85, 0, rnd())
	if math.Abs(p.Then.Average-0.98) > 0.03 || p.Recommended.Brokers != 6 || p.Unexplained.Code != "USAGE_UNEXPLAINED" {
		t.Errorf("%+v, %+v, %v; want 98%% on three brokers, six recommended, and a caveat", p.Then, p.Recommended,
			p.Unexplained)
	}
}
