package drain_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// lowestPeak tries every assignment of the bundles and returns the lowest peak of traffic per core.
func lowestPeak(bundles, carried, cores []float64) float64 {
	if len(bundles) == 0 {
		peak := 0.0
		for i := range carried {
			peak = max(peak, carried[i]/cores[i])
		}
		return peak
	}
	best := math.Inf(1)
	for i := range carried {
		carried[i] += bundles[0]
		best = min(best, lowestPeak(bundles[1:], carried, cores))
		carried[i] -= bundles[0]
	}
	return best
}

func TestDrainIsWithinTenPercentOfTheBestPlacement(t *testing.T) {
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		cores := []float64{8, 8, float64(int(4) << rnd.IntN(3))}[:2+rnd.IntN(2)]
		c, carried := loadtest.New(append(slices.Clone(cores), 8, 8)...), make([]float64, len(cores))
		for i := range cores {
			carried[i] = 40 * rnd.Float64()
			c.Add("t/n", i, carried[i], rnd.Int64N(200))
		}
		var leaving []float64
		for i := range 1 + rnd.IntN(8) {
			leaving = append(leaving, 1+20*rnd.Float64())
			c.Add("t/n", len(cores)+rnd.IntN(2), leaving[i], rnd.Int64N(100))
		}
		best, snap, moved := lowestPeak(leaving, carried, cores), c.Snapshot(), 0
		draining := snap.BrokerIDs()[len(cores):]
		for _, id := range draining {
			moves := drain.Of(drain.Input{Snapshot: snap, Broker: id, With: draining, Points: 0.05}).Decisions
			for i, d := range moves {
				if slices.Contains(draining, d.Destination) || i > 0 && d.Throughput > moves[i-1].Throughput {
					t.Fatalf("seed %d: %v must go to serving brokers, busiest first", seed, pairs(moves))
				}
				carried[snap.BrokerIndex(d.Destination)] += d.Throughput / 1e6
				snap, moved = snap.WithOwners(map[string]string{d.Bundle: d.Destination}), moved+1
			}
		}
		if got := lowestPeak(nil, carried, cores); moved != len(leaving) || got > 1.1*best {
			t.Errorf("seed %d: %d of %d bundles moved, peak is %.3f times the best", seed, moved, len(leaving), got/best)
		}
	}
}

// received counts the bundles that each of three brokers receives when the first is drained.
func received(snap *balance.Snapshot, points float64) (n [3]int) {
	for _, d := range drain.Of(drain.Input{Snapshot: snap, Broker: snap.Brokers[0].ID, Points: points}).Decisions {
		n[snap.BrokerIndex(d.Destination)]++
	}
	return n
}

func TestDrainWeighsLoadAndTopics(t *testing.T) {
	for _, tc := range []struct {
		name         string
		each, points float64
		want         [3]int
	}{
		{"busy bundles follow load", 6, 0.05, [3]int{0, 0, 10}},
		{"idle bundles follow topics", 0, 0, [3]int{0, 10, 0}},
		{"light bundles follow topics", 0.1, 0, [3]int{0, 10, 0}},
		{"2% of load is traded for topics", 0.9, 0, [3]int{0, 2, 8}},
		{"5% beyond the topic limit", 0.9, 0.05, [3]int{0, 5, 5}},
	} {
		c := loadtest.New(8, 8, 8).Add("t/busy", 1, 100, 1).Add("t/quiet", 2, 30, 500)
		for range 10 {
			c.Add("t/n", 0, tc.each, 10)
		}
		if got := received(c.Snapshot(), tc.points); got != tc.want {
			t.Errorf("%s: received %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestDrainAvoidsOverloadBeforeImbalance(t *testing.T) {
	c := loadtest.New(8, 8, 8).Add("t/n", 1, 100, 1).Add("t/n", 2, 100, 1)
	for range 12 {
		c.Add("t/n", 0, 9.9, 1)
	}
	c.Background[1] = 80 // too little to count as load, but an equal split would end at 89%
	if got := received(c.Snapshot(), 0.05); got != [3]int{0, 5, 7} {
		t.Errorf("received %v, want 5 and 7", got)
	}
}

func TestDrainSpreadsUnmeasuredBundles(t *testing.T) {
	c := loadtest.New(8, 8, 8)
	for i := range 30 {
		c.Add("t/n", i%3, 1, 2)
	}
	snap := c.Snapshot()
	for i := 12; i < 30; i++ {
		snap.Bundles[i].Known, snap.Bundles[i].Stats = false, balance.Bundle{}.Stats
	}
	if got := received(snap, 0.05); got != [3]int{0, 5, 5} {
		t.Errorf("received %v, want 5 each", got)
	}
}

func TestDrainUsesUnfitBrokersOnlyAsALastResort(t *testing.T) {
	for name, spoil := range map[string]func(*balance.Snapshot){
		"slow":          func(s *balance.Snapshot) { s.Brokers[1].PublishLatency, s.Brokers[2].PublishLatency = 5, 900 },
		"not reporting": func(s *balance.Snapshot) { s.Brokers[2].Load = nil },
		"topic limit":   func(s *balance.Snapshot) { s.Settings.LoadBalancerBrokerMaxTopics = 105 },
		"anti-affinity": func(s *balance.Snapshot) {
			s.Policies = policy.New(nil, map[string]string{"t/a": "g", "t/c": "g"}, nil, nil)
		},
	} {
		snap := loadtest.New(8, 8, 8).Add("t/a", 0, 10, 10).Add("t/b", 1, 50, 10).Add("t/c", 2, 1, 100).Snapshot()
		spoil(snap)
		if got := received(snap, 0); got != [3]int{0, 1, 0} {
			t.Errorf("%s: received %v, want the bundle on the busier broker", name, got)
		}
		p := drain.Of(drain.Input{Snapshot: snap, Broker: snap.Brokers[0].ID, Others: []string{snap.Brokers[1].ID}})
		v := guard.Check(snap, p.Decisions, nil, guard.State{}, guard.Limits{})
		if len(p.Decisions) != 1 || (len(v.Run) == 1) == (name == "not reporting") {
			t.Errorf("%s, no alternative: %+v", name, v)
		}
	}
}

func TestDrainUsesASlowBrokerBeforeItOverloadsAnother(t *testing.T) {
	c := loadtest.New(8, 8, 8).Add("t/b", 1, 1, 10).Add("t/c", 2, 1, 10)
	c.Cores[0] = 16
	for range 7 {
		c.Add("t/a", 0, 40, 1)
	}
	snap := c.Snapshot()
	snap.Brokers[1].PublishLatency, snap.Brokers[2].PublishLatency = 5, 900
	if got := received(snap, 0); got != [3]int{0, 4, 3} { // each bundle takes 20%
		t.Errorf("received %v, want the healthy broker to take what fits, and the slow one the rest", got)
	}
}

func TestASlowSourceDoesNotPreventExchanges(t *testing.T) {
	c := loadtest.New(16, 8, 8).Add("t/b", 1, 1, 1).Add("t/b", 2, 1, 1)
	for _, size := range []float64{78, 78, 52, 52, 52} {
		c.Add("t/a", 0, size, 1)
	}
	snap := c.Snapshot()
	snap.Brokers[0].PublishLatency, snap.Brokers[1].PublishLatency, snap.Brokers[2].PublishLatency = 900, 5, 5
	if p := drain.Of(drain.Input{Snapshot: snap, Broker: snap.Brokers[0].ID}); len(p.Decisions) != 5 || len(p.Hot) > 0 {
		t.Errorf("%d moves, and %+v; both destinations can stay below 80%%", len(p.Decisions), p.Hot)
	}
}

func TestASlowBrokerDoesNotRaiseTheOverloadOfATightDrain(t *testing.T) {
	peak := func(latency float64) (highest float64) {
		c := loadtest.New(32, 8, 8, 8).Add("t/b", 1, 105, 10).Add("t/b", 2, 105, 10).Add("t/b", 3, 105, 10)
		for _, size := range []float64{5, 5, 4, 4, 3, 3, 3} {
			c.Add("t/a", 0, 9*size, 1)
		}
		snap := c.Snapshot()
		for i, x := range []float64{5, 5, 5, latency} {
			snap.Brokers[i].PublishLatency = x
		}
		for _, x := range drain.Of(drain.Input{Snapshot: snap, Broker: snap.Brokers[0].ID}).After {
			highest = max(highest, x.After)
		}
		return highest
	}
	if healthy, slow := peak(5), peak(900); healthy <= 0.85 || slow > healthy+0.001 {
		t.Errorf("the busiest destination ends at %.3f with a slow broker, and at %.3f without", slow, healthy)
	}
}

func TestIdleDrainOnABusyHostRunsInOneCycle(t *testing.T) {
	c := loadtest.New(2, 2, 2).Add("pulsar/system", 0, 0.25, 9)
	for i := range 1980 {
		c.Add("t/n", i%3, 0, 3)
	}
	c.Background = []float64{180, 175, 185}
	snap := c.Snapshot()
	p := drain.Of(drain.Input{Snapshot: snap, Broker: snap.Brokers[0].ID})
	limits, err := guard.FromSettings(settings.DefaultBallast(), snap.Settings, "Hindsight", 2*time.Minute, nil)
	if err != nil {
		t.Fatal(err)
	}
	if v := guard.Check(snap, p.Decisions, nil, guard.State{}, limits); len(v.Run) != 660 || len(p.Hot) > 0 {
		t.Errorf("%d of 660 moves allowed; overloaded: %v", len(v.Run), p.Hot)
	}
}

func TestAnOverloadingDrainAsksForABrokerOnlyIfThatHelps(t *testing.T) {
	for peer, want := range map[float64]bool{10: false, 110: true} { // MB/s, of 200 that fill a NIC
		c := loadtest.New(80, 80, 80)
		c.NIC = []float64{8e5, 8e5, 8e5}
		snap := c.Add("t/a", 0, 150, 8).Add("t/a", 1, 25+peer, 8).Add("t/a", 2, 25+peer, 8).Snapshot()
		hot := drain.Of(drain.Input{Snapshot: snap, Broker: loadtest.ID(0)}).Hot
		if len(hot) != 1 || strings.Contains(hot[0].Why.Text, "add a broker") != want {
			t.Errorf("beside peers of %v MB/s, the drain warns %+v", 25+peer, hot)
		}
	}
}
