package splitplan_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/splitplan"
	"github.com/ballast-lb/ballast/topics/event"
)

const parent = "t/n/0x00000000_0x00001000"

// rig has one bundle of 100 MB/s on the first broker and 40 MB/s on the second, so 30 MB/s should move.
type rig struct {
	splitplan.Planner
	snap   *balance.Snapshot
	topics []float64 // MB/s, at hashes 0x100, 0x200, ...
	listed []string
	err    error
	reads  int
	trace  plan.Trace
}

func newRig() *rig {
	return &rig{snap: loadtest.New(8, 8).Add("t/n", 0, 100, 5).Add("t/other", 1, 40, 50).Snapshot(),
		topics: []float64{45, 5, 20, 20, 10}, listed: []string{parent}}
}

func (r *rig) Bundles(context.Context, string) ([]string, error) { return r.listed, nil }

func (r *rig) TopicLoads(context.Context, string) (loads []cluster.TopicLoad, err error) {
	r.reads++
	for i, mb := range r.topics {
		loads = append(loads, cluster.TopicLoad{Namespace: "t/n", Hash: uint32(i+1) << 8,
			Stats: loadtest.New().Add("t/n", 0, mb, 1).Bundles[0].Stats})
	}
	return loads, r.err
}

// run plans every 5 s and returns the first splits.
func (r *rig) run(t *testing.T, seconds int, stuck bool) []plan.Decision {
	for range seconds / 5 {
		r.snap.Now += 5000
		snap := r.Observe(r.snap, r.Wanted.Read(t.Context(), r))
		view := snap.Policies.Over([]policy.Broker{{ID: loadtest.ID(0), PersistentTopics: true},
			{ID: loadtest.ID(1), PersistentTopics: true}})
		if splits := r.Splits(snap, view, harms, stuck, &r.trace); splits != nil {
			return splits
		}
	}
	return nil
}

// split replaces the parent with parts that have no statistics yet.
func (r *rig) split(boundary string) *balance.Snapshot {
	r.listed = []string{"t/n/0x00000000_" + boundary, "t/n/" + boundary + "_0x00001000"}
	r.snap = r.snap.WithOwners(map[string]string{parent: "", r.listed[0]: loadtest.ID(0), r.listed[1]: loadtest.ID(0)})
	return r.Observe(r.snap, nil)
}

func TestSplitsAtTheBalancingBoundaryAndMovesThePart(t *testing.T) {
	r := newRig()
	if r.run(t, 55, true) != nil || r.run(t, 300, false) != nil || r.run(t, 55, true) != nil || r.reads > 0 {
		t.Fatal("acted on an imbalance that did not last")
	}
	splits := r.run(t, 15, true)
	if len(splits) != 1 || !slices.Equal(splits[0].Boundaries, []string{"0x00000380"}) || splits[0].UnloadAfter {
		t.Fatalf("splits: %+v", splits)
	}
	snap := r.split("0x00000380")
	moves := r.Moves(snap)
	if got, _ := loadmodel.Of(snap).Apply(moves).Imbalance(); len(moves) != 1 || moves[0].Topics != 2 || got > 1.001 {
		t.Fatalf("imbalance is %.3f after %+v", got, moves)
	}
	r.snap = r.snap.WithOwners(map[string]string{moves[0].Bundle: moves[0].Destination})
	if r.Moves(r.snap) != nil || r.run(t, 300, false) != nil || r.Observe(r.snap, nil) != r.snap {
		t.Error("the planner is still active after the cluster is balanced")
	}
}

func TestStatisticsReplaceTheExpectedTrafficOfAPart(t *testing.T) {
	r := newRig()
	r.run(t, 70, true)
	r.split("0x00000380")
	split, part := r.snap.Now, r.snap.BundleIndex(r.listed[0])
	for _, c := range []struct {
		after int64
		mb    float64
	}{{30_000, 70}, {65_000, 10}} {
		r.snap.Now = split + c.after
		b := &r.snap.Bundles[part]
		b.Stats, b.Known, b.MeasuredAt = loadtest.New().Add("t/n", 0, 10, 3).Bundles[0].Stats, true, r.snap.Now
		snap := r.Observe(r.snap, nil)
		if got := loadmodel.TrafficOf(&snap.Bundles[snap.BundleIndex(b.Name)].Stats).Bytes() / 1e6; got != c.mb {
			t.Errorf("with statistics of %d ms after the split, it has %v MB/s, want %v", c.after, got, c.mb)
		}
	}
}

func TestAPresumedLimitCausesNoSplit(t *testing.T) {
	for kind, want := range map[loadstate.LimitKind]int{loadstate.LimitMeasured: 1, loadstate.LimitPresumed: 0} {
		r := newRig()
		r.snap = loadmodel.Reconciled(r.snap)
		for id, b := range r.snap.History.Brokers {
			b.Delay.Limit = loadstate.ObservedLimit{Kind: kind, Resource: loadmodel.BandwidthOut, Value: 600_000, Reported: 1e7}
			r.snap.History.Brokers[id] = b
		}
		if splits := r.run(t, 70, true); len(splits) != want {
			t.Errorf("%s: the splits are %+v", kind, splits)
		}
	}
}

func TestABriefChangeOfOutcomeDoesNotRestartTheWait(t *testing.T) {
	r := newRig()
	if r.run(t, 40, true) != nil || r.run(t, 15, false) != nil || r.run(t, 15, true) == nil {
		t.Error("want a split after 70s")
	}
}

func TestConcurrentSplitByPulsarCancelsTheMove(t *testing.T) {
	r := newRig()
	if r.run(t, 70, true) == nil {
		t.Fatal("no split was planned")
	}
	if snap := r.split("0x00000800"); snap != r.snap || r.Moves(snap) != nil || r.run(t, 300, true) != nil {
		t.Error("the planner acts on parts that do not exist")
	}
}

func TestNeighborsAreSplitOffAHotTopic(t *testing.T) {
	r := newRig()
	r.snap, r.topics = loadtest.New(8, 8).Add("t/n", 0, 196, 5).Add("t/other", 1, 20, 5).Snapshot(),
		[]float64{120, 19, 19, 19, 19}
	splits := r.run(t, 15, true)
	if len(splits) != 1 || r.trace.Entries[0].Why.Code != "SPLIT_HOT_TOPIC" {
		t.Fatalf("splits %+v, trace %+v", splits, r.trace.Entries)
	}
	snap := r.split(splits[0].Boundaries[0])
	if got := loadmodel.Of(snap).Apply(r.Moves(snap)).Utilization(0); got < 0.59 || got > 0.61 {
		t.Errorf("the broker ends at %.2f, want the hot topic's 0.60", got)
	}
}

func TestNoSplit(t *testing.T) {
	for _, tc := range []struct {
		name, code string
		change     func(*rig)
	}{
		{"hot topic", "SPLIT_HOT_TOPIC", func(r *rig) { r.topics = []float64{94, 2, 2, 2} }},
		{"a topic that overloads any broker", "SPLIT_HOT_TOPIC", func(r *rig) {
			r.snap = loadtest.New(8, 8).Add("t/n", 0, 188, 3).Add("t/other", 1, 20, 5).Snapshot()
			r.topics = []float64{180, 4, 4}
		}},
		{"one topic", "", func(r *rig) { r.snap.Bundles[0].Stats.Topics = 1 }},
		{"unowned bundles reach the limit", "SPLIT_BUNDLE_LIMIT", func(r *rig) {
			r.listed, r.snap.Settings.LoadBalancerNamespaceMaximumBundles = append(r.listed, "t/n/0x00001000_0xffffffff"), 2
		}},
		{"no statistics", "SPLIT_NO_STATISTICS", func(r *rig) { r.topics, r.err = nil, errors.New("503") }},
		{"already split", "", func(r *rig) { r.listed = []string{"t/n/0x00000000_0x00000800"} }},
		{"being split", "", func(r *rig) { r.snap.Bundles[0].State = event.Splitting }},
		{"excluded", "", func(r *rig) { r.snap.Settings.LoadBalancerSheddingExcludedNamespaces = []string{"t/n"} }},
		{"destination is full", "", func(r *rig) { r.snap.Settings.LoadBalancerBrokerMaxTopics = 50 }},
		{"destination is slow", "", func(r *rig) {
			r.snap.Brokers[0].PublishLatency, r.snap.Brokers[1].PublishLatency = 5, 900
		}},
		{"anti-affinity", "", func(r *rig) {
			r.snap.Policies = policy.New(nil, map[string]string{"t/n": "g", "t/other": "g"}, nil, nil)
		}},
		{"isolation", "", func(r *rig) {
			r.snap.Policies = policy.New([]policy.Isolation{{Name: "p", Namespaces: []string{"t/n"},
				Primary: []string{"b-0"}, AutoFailover: policy.AutoFailover{MinLimit: 1}}}, nil, nil, nil)
		}},
		{"whole bundles would do", "", func(r *rig) {
			r.snap = loadtest.New(8, 8).Add("t/n", 0, 100, 5).Add("t/a", 0, 15, 1).Add("t/a", 0, 15, 1).
				Add("t/b", 1, 70, 1).Snapshot()
		}},
		{"1.08x its share", "SPLIT_GAIN_TOO_SMALL", func(r *rig) {
			r.snap = loadtest.New(8, 8).Add("t/n", 0, 100, 5).Add("t/other", 1, 85, 50).Snapshot()
			r.topics = []float64{7, 23, 25, 25, 20}
		}},
		{"idle", "", func(r *rig) { r.snap = loadtest.New(8, 8).Add("t/n", 0, 0.05, 5).Snapshot() }},
	} {
		r, code := newRig(), ""
		tc.change(r)
		splits := r.run(t, 600, true)
		if len(r.trace.Entries) > 0 {
			code = r.trace.Entries[0].Why.Code
		}
		if splits != nil || code != tc.code || r.reads > 10 {
			t.Errorf("%s: splits %+v, reason %q, %d reads in ten minutes", tc.name, splits, code, r.reads)
		}
	}
}

func TestCostlyPartStays(t *testing.T) {
	r := newRig()
	r.snap = r.snap.WithCosts(balance.MoveCost{Kind: balance.CostAckHoles, Scope: "t/n/0x00000480_0x00001000"})
	r.topics = []float64{28, 22, 20, 20, 10} // without the cost, the last two would move
	splits := r.run(t, 70, true)
	if len(splits) != 1 {
		t.Fatalf("splits: %+v", splits)
	}
	if moves := r.Moves(r.split(splits[0].Boundaries[0])); len(moves) != 1 || moves[0].Bundle != r.listed[0] ||
		moves[0].Topics != 1 {
		t.Errorf("moves: %+v", moves)
	}
}

func TestBundleThatWasSlowTwiceIsSplitOnlyInAnOverload(t *testing.T) {
	for mb, want := range map[float64]int{100: 0, 196: 1} {
		r := newRig()
		r.snap = loadtest.New(8, 8).Add("t/n", 0, mb, 5).Add("t/other", 1, 40, 50).Snapshot().WithCosts(
			balance.MoveCost{Kind: balance.CostSlowLoad, Scope: parent, Broker: "a"},
			balance.MoveCost{Kind: balance.CostSlowLoad, Scope: parent, Broker: "b"})
		if splits := r.run(t, 70, true); len(splits) != want {
			t.Errorf("%v MB/s: splits %+v", mb, splits)
		}
	}
}
