package hindsight_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/topics/event"
)

// fill gives each of some brokers equal bundles of a namespace.
func fill(c *loadtest.Cluster, namespace string, each int, mb float64, brokers ...int) *loadtest.Cluster {
	for _, broker := range brokers {
		for range each {
			c.Add(namespace, broker, mb, 4)
		}
	}
	return c
}

func equalBrokers(n int) *loadtest.Cluster { return loadtest.New(slices.Repeat([]float64{8}, n)...) }

// planned returns a preview of a snapshot, and the snapshot after its moves.
func planned(snap *balance.Snapshot, spread hindsight.Spread) (plan.Plan, *balance.Snapshot) {
	m, owners := manager(), map[string]string{}
	m.Rules.Spread, snap.Preview = spread, true
	p, _ := m.Shed(snap, m.NewState(), nil, nil)
	for _, d := range p.Decisions {
		owners[d.Bundle] = d.Destination
	}
	return p, snap.WithOwners(owners)
}

// held counts the bundles of a namespace, or with "" the MB/s of all, by broker or by zone.
func held(snap *balance.Snapshot, namespace string, byZone bool) (most float64) {
	sums := map[string]float64{}
	for _, b := range snap.Bundles {
		key := b.Owner
		if byZone {
			key = snap.Brokers[snap.BrokerIndex(b.Owner)].Zone
		}
		if b.Namespace == namespace {
			sums[key]++
		} else if namespace == "" {
			sums[key] += (b.Stats.MsgThroughputIn + b.Stats.MsgThroughputOut) / 1e6
		}
		most = max(most, sums[key])
	}
	return most
}

func TestScaleOutSpreadsTheBusiestNamespace(t *testing.T) {
	for _, mb := range []float64{12, 16, 24} {
		c := fill(fill(equalBrokers(4), "shop/orders", 2, mb, 0, 1, 2), "shop/logs", 16, 6, 0, 1, 2)
		if _, after := planned(c.Snapshot(), hindsight.SpreadOff); held(after, "shop/orders", false) < 4 {
			t.Errorf("%v MB/s: the namespace is not concentrated even without spreading", mb)
		}
		p, after := planned(c.Snapshot(), hindsight.SpreadPrefer)
		if n, fair := held(after, "shop/orders", false), (6*mb+48*6)/4; n > 3 || held(after, "", false) > 1.07*fair {
			t.Errorf("%v MB/s: a broker has %v of 6 bundles, and one %v MB/s: %v", mb, n, held(after, "", false), moves(p))
		}
	}
}

func TestScaleOutSpreadsOverZones(t *testing.T) {
	snap := fill(fill(equalBrokers(6), "shop/orders", 2, 16, 0, 1, 2, 3), "shop/logs", 16, 6, 0, 1, 2, 3).Snapshot()
	for i := range snap.Brokers {
		snap.Brokers[i].Zone = fmt.Sprint(i / 2)
	}
	if p, after := planned(snap, hindsight.SpreadPrefer); held(after, "shop/orders", true) > 4 || len(p.Decisions) == 0 {
		t.Errorf("a zone has %v of 8 bundles: %v", held(after, "shop/orders", true), moves(p))
	}
}

func TestScaleOutSpreadsPartitions(t *testing.T) {
	const topic = "persistent://shop/all/orders"
	for spread, concentrated := range map[hindsight.Spread]bool{hindsight.SpreadOff: true, hindsight.SpreadPrefer: false} {
		c, busy, quiet := equalBrokers(4), 0, 0
		for _, r := range ranges(64) {
			if slices.ContainsFunc([]int{0, 1, 2, 3, 4, 5}, func(n int) bool {
				return r.Contains(event.TopicHash(fmt.Sprint(topic, "-partition-", n)))
			}) {
				c.Add("shop/all", busy%3, 16, 4)
				busy++
			} else {
				c.Add("shop/all", quiet%3, 5, 4)
				quiet++
			}
			c.Bundles[len(c.Bundles)-1].Name = "shop/all/" + r.String()
		}
		snap := c.Snapshot()
		snap.Partitioned = []balance.PartitionedTopic{{Name: topic, Namespace: "shop/all", Partitions: 6}}
		_, after := planned(snap, spread)
		if found := placement.WorstConcentrations(after, loadmodel.Of(after)); len(found) > 0 != concentrated {
			t.Errorf("with %v: %+v", spread, found)
		}
	}
}

func TestMovesPreferTheDestinationWithLessOfTheNamespace(t *testing.T) {
	for name, background := range map[string]float64{"balance": 0, "overload": 80} {
		c := fill(equalBrokers(3), "t/a", 1, 20, 0, 1)
		fill(fill(c, "t/b", 1, 21, 2), "t/rest", 1, 50+background/4, 1, 2)
		fill(c, "t/large", 1, 100+background, 0).Add("t/a", 0, 0.1, 1).Add("t/a", 0, 40, 400)
		if p, _ := planned(c.Snapshot(), hindsight.SpreadPrefer); !slices.ContainsFunc(p.Decisions,
			func(d plan.Decision) bool { return d.Bundle == c.Bundles[0].Name && d.Destination == loadtest.ID(2) }) {
			t.Errorf("%s: %v", name, moves(p))
		}
	}
}

func TestMovingOnlyToSpreadIsOptIn(t *testing.T) {
	c := fill(fill(equalBrokers(4), "shop/orders", 6, 16, 3), "shop/logs", 16, 6, 0, 1, 2)
	if p, _ := planned(c.Snapshot(), hindsight.SpreadPrefer); len(p.Decisions) > 0 {
		t.Errorf("by default: %v", moves(p))
	}
	p, after := planned(c.Snapshot(), hindsight.SpreadMove)
	if held(after, "shop/orders", false) != 3 || held(after, "", false) > 1.07*96 ||
		p.Outcome.Code != "SPREADS_CONCENTRATIONS" {
		t.Errorf("%s: %v", p.Outcome, moves(p))
	}
	c.Bundles = after.Bundles
	m := manager()
	m.Rules.Spread = hindsight.SpreadMove
	for st, minutes := m.NewState(), 0; minutes < 30; minutes, c.Now = minutes+1, c.Now+minute {
		for i := range c.Bundles {
			c.Bundles[i].MeasuredAt, c.Bundles[i].OwnerSince = c.Now, 0
		}
		p, st = m.Shed(c.Snapshot(), st, nil, nil)
		for _, d := range p.Decisions {
			if b := &c.Bundles[after.BundleIndex(d.Bundle)]; b.Namespace == "shop/orders" {
				t.Fatalf("after %d minutes: %v", minutes, moves(p))
			}
		}
	}
}

// zonedTown has nine brokers in three zones. Each call plans one cycle without some of them, 10s after the last.
func zonedTown(changes ...func(*balance.Snapshot)) (cycle func(absent []int) plan.Plan) {
	w, m := evenTown(9, 24), manager()
	st := m.NewState()
	return func(absent []int) (p plan.Plan) {
		for i, at := range w.owner {
			for k := i / 9; slices.Contains(absent, at); k++ {
				at = k * 7 % 9
			}
			w.owner[i] = at
		}
		snap := w.look()
		for i := range snap.Brokers {
			snap.Brokers[i].Zone = fmt.Sprint(i % 3)
		}
		for _, i := range slices.Backward(absent) {
			snap.Brokers = slices.Delete(snap.Brokers, i, i+1)
		}
		snap = snap.Index()
		for _, change := range changes {
			change(snap)
		}
		p, st = m.Shed(snap, st, nil, nil)
		w.now += 10_000
		return p
	}
}

func TestAReturningZoneIsFilledPromptly(t *testing.T) {
	for name, tc := range map[string]struct {
		absences [][]int // one after the other
		seconds  int
	}{
		"a zone":                      {[][]int{{0, 3, 6}}, 20},
		"a zone, broker by broker":    {[][]int{{0}, {3}, {6}}, 240},
		"one zone after another":      {[][]int{{0, 3, 6}, {1, 4, 7}}, 240},
		"brokers of different zones":  {[][]int{{0, 1, 2}}, 240},
		"two of three brokers in one": {[][]int{{0, 3}}, 240},
	} {
		cycle := zonedTown()
		cycle(nil)
		for _, absent := range tc.absences {
			cycle(nil)
			cycle(absent)
		}
		waited := 0
		for ; waited < 600 && len(cycle(nil).Decisions) == 0; waited += 10 {
		}
		if waited != tc.seconds {
			t.Errorf("%s: the first plan came after %ds, want %ds", name, waited, tc.seconds)
		}
	}
}

// Clients catch up after an outage, which samples take for a surge. That delays any other rebalance, but is no reason
// to say that no move would help, which would split bundles.
func TestASurgeDelaysARebalanceButNotAReturningZone(t *testing.T) {
	surging := func(snap *balance.Snapshot) {
		b := &snap.Bundles[1]
		snap.History = loadmodel.Reconcile(nil, snap)
		snap.History.Surges = map[string]loadstate.Surge{b.Name: {At: snap.Now,
			Traffic: [3]float64{b.Stats.MsgThroughputIn, b.Stats.MsgThroughputOut, b.Stats.MsgRateIn + b.Stats.MsgRateOut}}}
	}
	for want, absent := range map[int][]int{20: {0, 3, 6}, 600: {0, 3}} {
		cycle, waited := zonedTown(surging), 0
		cycle(nil)
		cycle(absent)
		for ; waited < 600; waited += 10 {
			if p := cycle(nil); len(p.Decisions) > 0 {
				break
			} else if p.Outcome.Code == "NO_MOVE_HELPS" {
				t.Fatalf("%v: after %ds, the outcome is %v", absent, waited, p.Outcome)
			}
		}
		if waited != want {
			t.Errorf("%v: waited for %ds, want %ds", absent, waited, want)
		}
	}
}

// A broker that is filled before the rest of its zone has joined gets too much, and its bundles then have a cooldown.
func TestAReturningZoneIsFilledTogether(t *testing.T) {
	for name, tc := range map[string]struct {
		minutes int     // of the outage
		absent  [][]int // afterwards, for 40s each; the last entry lasts
		seconds int
	}{
		"one by one":            {1, [][]int{{3, 6}, {6}, nil}, 80 + 20},
		"after a long outage":   {9, [][]int{{3, 6}, {6}, nil}, 80 + 20},
		"one broker stays away": {9, [][]int{{3, 6}, {6}}, 40 + 60},
	} {
		cycle := zonedTown()
		cycle(nil)
		for range 6 * tc.minutes {
			cycle([]int{0, 3, 6})
		}
		waited := 0
		for waited < 600 && len(cycle(tc.absent[min(waited/40, len(tc.absent)-1)]).Decisions) == 0 {
			waited += 10
		}
		if waited != tc.seconds {
			t.Errorf("%s: the first plan came after %ds, want %ds", name, waited, tc.seconds)
		}
	}
}
