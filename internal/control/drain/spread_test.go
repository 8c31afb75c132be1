package drain_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestADrainSpreadsNamespaces(t *testing.T) {
	for name, tc := range map[string]struct {
		holders  [2]int  // of the other bundles of t/a and t/b
		extra    float64 // MB/s on broker 2
		zones    []string
		noSpread bool
		want     []int // destinations of t/a and t/b
	}{
		"by broker":    {holders: [2]int{1, 2}, extra: 1, want: []int{2, 1}},
		"switched off": {holders: [2]int{1, 2}, extra: 1, noSpread: true, want: []int{1, 2}},
		"by zone": {holders: [2]int{3, 4}, extra: 1, zones: []string{"x", "x", "y", "x", "y"},
			want: []int{2, 1}},
		"balance comes before": {holders: [2]int{1, 2}, extra: 45, want: []int{1, 1}},
	} {
		c := loadtest.New(8, 8, 8, 8, 8).Add("t/a", 0, 20, 4).Add("t/b", 0, 19.5, 4).
			Add("t/a", tc.holders[0], 20, 4).Add("t/b", tc.holders[1], 20, 4).
			Add("t/rest", 1, 40, 4).Add("t/rest", 2, 40+tc.extra, 4).Add("t/rest", 3, 100, 4).Add("t/rest", 4, 100, 4)
		snap := c.Snapshot()
		for i, zone := range tc.zones {
			snap.Brokers[i].Zone = zone
		}
		var got []int
		for _, d := range drain.Of(drain.Input{Snapshot: snap, Broker: loadtest.ID(0), NoSpread: tc.noSpread}).Decisions {
			got = append(got, snap.BrokerIndex(d.Destination))
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: destinations %v, want %v", name, got, tc.want)
		}
	}
}
