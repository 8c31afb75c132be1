package sizing_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/topics/event"
)

var goal = sizing.Goal{Target: 0.7}

// cluster has six brokers that each reach 70% at 140 MB/s.
func cluster(bundles int, mb float64) *loadtest.Cluster {
	c := loadtest.New(8, 8, 8, 8, 8, 8)
	for i := range bundles {
		c.Add("t/n", i%6, mb, 10)
	}
	return c
}

func TestNeeded(t *testing.T) {
	isolate := func(primary string) func(*balance.Snapshot) {
		return func(s *balance.Snapshot) {
			s.Policies = policy.New([]policy.Isolation{{Name: "p", Namespaces: []string{"t/n"}, Primary: []string{primary},
				AutoFailover: policy.AutoFailover{MinLimit: 1}}}, nil, nil, nil)
		}
	}
	failover := func(primary, secondary string, minLimit int) func(*balance.Snapshot) {
		return func(s *balance.Snapshot) {
			s.Policies = policy.New([]policy.Isolation{{Name: "p", Namespaces: []string{"t/n"}, Primary: []string{primary},
				Secondary: []string{secondary}, AutoFailover: policy.AutoFailover{MinLimit: minLimit}}}, nil, nil, nil)
		}
	}
	memory := func(s *balance.Snapshot) {
		s.Settings.LoadBalancerDirectMemoryResourceWeight = 1
		for i := range s.Brokers {
			s.Brokers[i].Load.DirectMemory = event.ResourceUsage{Usage: 75, Limit: 100}
		}
	}
	for _, tc := range []struct {
		name    string
		cluster *loadtest.Cluster
		change  func(*balance.Snapshot)
		want    int
		code    string
	}{
		{"idle", cluster(60, 0), nil, 2, "SIZE_FITS"},
		{"480 MB/s in small bundles", cluster(240, 2), nil, 5, "SIZE_FITS"},
		{"480 MB/s in large bundles", cluster(6, 80), nil, 7, "SIZE_FITS"},
		{"oversized bundle", cluster(60, 2).Add("t/n", 0, 160, 1), nil, 3, "SIZE_LARGE_BUNDLE"},
		{"the largest broker is lost", cluster(240, 2),
			func(s *balance.Snapshot) { s.Brokers[1].Load.CPU.Limit = 6400 }, 5, "SIZE_FITS"},
		{"topic limit", cluster(60, 0),
			func(s *balance.Snapshot) { s.Settings.LoadBalancerBrokerMaxTopics = 200 }, 4, "SIZE_FITS"},
		{"isolated on high ordinals", cluster(60, 1), isolate("b-[345]"), 5, "SIZE_FITS"},
		{"a policy that new brokers match", cluster(240, 2), isolate("b-[3-9]"), 8, "SIZE_FITS"},
		{"a policy that they do not", cluster(240, 2), isolate("b-[01]"), 6, "SIZE_UNREACHABLE"},
		{"the only secondary is the last broker", cluster(60, 1), failover("b-0", "b-5", 1), 6, "SIZE_FITS"},
		{"a secondary replaces one of two primaries", cluster(60, 4), failover("b-[01]", "b-[34]", 2), 4, "SIZE_FITS"},
		{"one primary is left, so no secondary serves", cluster(60, 4), failover("b-[01]", "b-[34]", 1), 6,
			"SIZE_UNREACHABLE"},
		{"only failover would help", cluster(60, 4), failover("b-0", "b-[34]", 1), 6, "SIZE_UNREACHABLE"},
		{"oversized bundles that can be split", loadtest.New(8, 8, 8).Add("t/n", 0, 180, 24).Add("t/n", 1, 180, 24),
			nil, 4, "SIZE_LARGE_BUNDLE"},
		{"high memory allows a scale-out", cluster(540, 2), memory, 9, "SIZE_FITS"},
		{"high memory prevents a scale-in", cluster(60, 1), memory, 6, "SIZE_FITS"},
		{"anti-affinity", cluster(6, 1).Add("t/a", 1, 1, 1).Add("t/b", 2, 1, 1), func(s *balance.Snapshot) {
			s.Policies = policy.New(nil, map[string]string{"t/n": "g", "t/a": "g", "t/b": "g"}, nil, nil)
		}, 3, "SIZE_FITS"},
		{"the last broker serves no persistent topics", cluster(5, 1).Add("t/n", 0, 600, 30),
			func(s *balance.Snapshot) { s.Brokers[5].PersistentTopics = false }, 7, "SIZE_LARGE_BUNDLE"},
		{"a broker is not reporting", cluster(60, 1), func(s *balance.Snapshot) { s.Brokers[2].Load = nil }, 0, ""},
		{"bundles miss traffic", cluster(60, 1),
			func(s *balance.Snapshot) { s.Brokers[2].Load.MsgThroughputOut *= 9 }, 0, ""},
		{"unreadable policies", cluster(60, 1),
			func(s *balance.Snapshot) { s.Policies = policy.New(nil, nil, nil, map[string]string{"": "503"}) }, 0, ""},
	} {
		snap := tc.cluster.Snapshot()
		if tc.change != nil {
			tc.change(snap)
		}
		if r, ok := sizing.Needed(snap, 1, goal); r.Brokers != tc.want || r.Why.Code != tc.code ||
			ok != (tc.want > 0) {
			t.Errorf("%s: %d brokers (%s), want %d (%s)", tc.name, r.Brokers, r.Why, tc.want, tc.code)
		}
	}
}

func TestRecommendationFollowsLastingLoad(t *testing.T) {
	var r sizing.Recommender
	elapsed := int64(0)
	for _, phase := range []struct {
		name          string
		minutes, want int
		mb            float64
	}{
		{"after a start", 15, 6, 240},
		{"15 minutes later", 5, 3, 240},
		{"a burst", 1, 5, 480},
		{"after the burst", 14, 5, 240},
		{"just under the boundary", 60, 5, 410},
		{"clearly under it", 14, 5, 360},
		{"for 15 minutes", 1, 4, 360},
		{"a spike that needs 7, but overloads nobody", 3, 6, 800},
		{"between two spikes", 1, 6, 360},
		{"the second spike", 3, 6, 800},
		{"has lasted", 1, 7, 800},
	} {
		for range phase.minutes {
			c := cluster(240, phase.mb/240)
			c.Now, elapsed = c.Now+elapsed, elapsed+60_000
			if got, _ := r.Next(c.Snapshot(), goal); got.Brokers != phase.want {
				t.Fatalf("%s: %d brokers (%s), want %d", phase.name, got.Brokers, got.Why, phase.want)
			}
		}
	}
	if _, ok := r.Next(nil, goal); ok {
		t.Error("a recommendation without data")
	}
}

func TestRecommendationFollowsAnOverloadInTheNextCycle(t *testing.T) {
	var r sizing.Recommender
	r.Next(cluster(240, 1).Snapshot(), goal)
	c := cluster(240, 4.5) // 90%
	c.Now += 5000
	if got, _ := r.Next(c.Snapshot(), goal); got.Brokers != 9 {
		t.Errorf("%d brokers (%s), want 9", got.Brokers, got.Why)
	}
}

func TestNoScaleInIsRecommendedDuringACatchUp(t *testing.T) {
	var r sizing.Recommender
	var got sizing.Recommendation
	c := cluster(240, 1)
	for range 40 {
		c.Now += 30_000
		got, _ = r.Next(c.Snapshot(), goal)
	}
	if got.Brokers >= got.Current {
		t.Fatalf("the calm cluster needs %d of its %d brokers", got.Brokers, got.Current)
	}
	c.Now += 30_000
	var tracker loadmodel.Tracker
	snap := c.Snapshot()
	tracker.NoteOutage(c.Now)
	tracker.Observe(snap)
	if got, _ = r.Next(snap, goal); got.Brokers != got.Current {
		t.Errorf("%d of %d brokers are recommended: %s", got.Brokers, got.Current, got.Why)
	}
}

func BenchmarkNeeded(b *testing.B) {
	c := loadtest.New(slices.Repeat([]float64{8}, 1000)...)
	for i := range 100_000 {
		c.Add("t/n", i%1000, float64(i%7)/4, 10)
	}
	snap := c.Snapshot()
	for b.Loop() {
		sizing.Needed(snap, 1, goal)
	}
}
