package balance

import (
	"testing"

	"github.com/ballast-lb/ballast/topics/event"
)

func TestExplained(t *testing.T) {
	traffic := func(known bool, bytes float64) Bundle {
		return Bundle{Known: known, Stats: event.NamespaceBundleStats{MsgThroughputIn: bytes / 2,
			MsgThroughputOut: bytes / 2}}
	}
	carried := []BrokerLoad{{Data: event.BrokerLoadData{MsgThroughputIn: 60}},
		{Data: event.BrokerLoadData{MsgThroughputOut: 40}}}
	for _, x := range []struct {
		name  string
		snap  *Snapshot
		known int
		share float64
	}{
		{"a look that failed", nil, 0, 0},
		{"nobody carries anything", &Snapshot{Bundles: []Bundle{traffic(false, 0)}}, 0, 1},
		{"a part", &Snapshot{Load: carried, Bundles: []Bundle{traffic(true, 75), traffic(false, 25)}}, 1, 0.75},
		{"bundles measured later than brokers", &Snapshot{Load: carried, Bundles: []Bundle{traffic(true, 110)}}, 1, 1},
	} {
		if known, share := x.snap.Explained(); known != x.known || share != x.share {
			t.Errorf("%s: %d bundles explain %v, want %d and %v", x.name, known, share, x.known, x.share)
		}
	}
}

func TestIndexFollowsChangedBundles(t *testing.T) {
	before := (&Snapshot{Bundles: []Bundle{{Name: "a"}, {Name: "b"}}}).Index()
	after := *before
	after.Bundles[0].Name = "c" // in place
	if after.Index(); after.BundleIndex("c") != 0 || after.BundleIndex("a") != -1 || before.BundleIndex("a") != 0 {
		t.Error("a renamed bundle needs a table of its own")
	}
	if after.Bundles = nil; after.Index().BundleIndex("b") != -1 {
		t.Error("a removed bundle is still indexed")
	}
}
