package loadmodel_test

import (
	"math"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// seal is the end of the only segment in a bundle, which was measured to have so many MB/s.
type seal struct {
	bundle    int
	megabytes float64
	to        []int
}

// segments is three brokers with a bundle of 10 MB/s each.
type segments struct {
	*loadtest.Cluster
	tracker loadmodel.Tracker
}

func newSegments() *segments {
	s := &segments{Cluster: loadtest.New(8, 8, 8).Add("t/n", 0, 10, 1).Add("t/n", 1, 10, 1).Add("t/n", 2, 10, 1)}
	for i := range s.Bundles {
		s.Bundles[i].MeasuredAt = s.Now
	}
	s.Now += 20_000
	s.tracker.Observe(s.Snapshot())
	return s
}

// hear returns the snapshot in which a seal that was published at a time in Unix ms has just been heard.
func (s *segments) hear(x seal, published int64) *balance.Snapshot {
	s.Now += 1000
	h := loadstate.Handover{Bundle: s.Bundles[x.bundle].Name, Age: 5000,
		Traffic: [3]float64{5e5 * x.megabytes, 5e5 * x.megabytes, 1000 * x.megabytes}}
	for _, to := range x.to {
		name, _ := event.ParseBundle(s.Bundles[to].Name)
		h.To = append(h.To, name.Range.Lower)
	}
	snap := s.Snapshot()
	snap.Brokers[x.bundle].Sample = &loadstate.TrafficSample{At: published, Handovers: []loadstate.Handover{h}}
	snap.Brokers[x.bundle].SampleHeard = s.Now
	s.tracker.Observe(snap)
	return snap
}

func requireMegabytes(t *testing.T, snap *balance.Snapshot, want [3]float64) {
	t.Helper()
	for broker := range want {
		if got := loadmodel.Of(snap).Traffic(broker).Bytes() / 1e6; math.Abs(got-want[broker]) > 0.1 {
			t.Errorf("broker %d has %.1f MB/s, want %v", broker, got, want[broker])
		}
	}
}

func TestHandoverCountsTrafficOnce(t *testing.T) {
	for name, c := range map[string]struct {
		seals []seal
		want  [3]float64
	}{
		"a split":                          {[]seal{{0, 0, []int{1, 2}}}, [3]float64{0, 15, 15}},
		"a measurement outranks the past":  {[]seal{{0, 4, []int{1, 2}}}, [3]float64{0, 12, 12}},
		"a merge into another bundle":      {[]seal{{0, 10, []int{2}}, {1, 10, []int{2}}}, [3]float64{0, 0, 30}},
		"a merge into the first's bundle":  {[]seal{{0, 10, []int{0}}, {1, 10, []int{0}}}, [3]float64{20, 0, 10}},
		"a merge into the second's bundle": {[]seal{{0, 10, []int{1}}, {1, 10, []int{1}}}, [3]float64{0, 20, 10}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSegments()
			var snap *balance.Snapshot
			for _, x := range c.seals {
				snap = s.hear(x, s.Now)
			}
			requireMegabytes(t, snap, c.want)
		})
	}
}

// A new leader adopts the history of the old one, which heard the same sample a little earlier.
func TestHandoverIsNotRepeated(t *testing.T) {
	s, x := newSegments(), seal{0, 10, []int{1, 2}}
	published := s.Now
	s.hear(x, published)
	requireMegabytes(t, s.hear(x, published), [3]float64{0, 15, 15})
}
