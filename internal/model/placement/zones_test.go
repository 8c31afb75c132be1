package placement_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

func TestZoneSourcesInOrderOfPrecedence(t *testing.T) {
	brokers := []balance.Broker{{ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "d"}}
	placement.ZoneSources{Overrides: map[string]string{"a": "file"},
		Domains: []policy.Domain{{Name: "early", Brokers: []string{"b"}}, {Name: "late", Brokers: []string{"a", "b"}}},
		Nodes:   map[string]string{"a": "node", "b": "node", "c": "node"}}.Assign(brokers)
	for i, want := range []string{"file", "late", "node", ""} {
		if brokers[i].Zone != want {
			t.Errorf("%s is in %q, want %q", brokers[i].ID, brokers[i].Zone, want)
		}
	}
}

func TestZoneNamesHaveNoControlCharacters(t *testing.T) {
	for name, want := range map[string]string{"a\n\x1b[31m\tb": `a\n\x1b[31m\tb`, `Zürich "1"`: `Zürich "1"`} {
		brokers := []balance.Broker{{ID: "a"}}
		placement.ZoneSources{Domains: []policy.Domain{{Name: name, Brokers: []string{"a"}}}}.Assign(brokers)
		if brokers[0].Zone != want {
			t.Errorf("the zone is %q, want %q", brokers[0].Zone, want)
		}
	}
}

func TestConcentrations(t *testing.T) {
	c := loadtest.New(8, 8, 8, 8, 8, 8)
	for i := range 6 {
		c.Add("t/broker", 0, 2, 1).Add("t/zone", i%2*3, 10, 1).Add("t/even", i, 10, 1).Add("t/idle", 1, 0, 1)
		c.Add("t/hot", i, float64(1+20*(i/5)), 1)
	}
	c.Add("t/single", 2, 30, 5).Bundles[30].Name = "t/single/0x00000000_0xffffffff"
	snap := c.Snapshot()
	for i := range snap.Brokers {
		snap.Brokers[i].Zone = string(rune('a' + i%3))
	}
	snap.Partitioned = []balance.PartitionedTopic{{Name: "persistent://t/single/p", Namespace: "t/single", Partitions: 4},
		{Name: "persistent://t/deleted/p", Namespace: "t/deleted", Partitions: 4}}
	var got []string
	for _, x := range placement.WorstConcentrations(snap, loadmodel.Of(snap)) {
		got = append(got, x.Text)
	}
	if want := []string{"zone a serves 100% of the traffic of t/zone (6 of 6 bundles)",
		"b-2:8080 serves 4 of 4 partitions of persistent://t/single/p",
		"b-0:8080 serves 100% of the traffic of t/broker (6 of 6 bundles)"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
