package status

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestNotesAreSaidOnce(t *testing.T) {
	snap := loadtest.New(8, 8, 8).Add("t/n", 0, 90, 4).Snapshot()
	snap.Brokers[0].Estimated, snap.Brokers[2].Estimated = true, true
	snap.Brokers[1].Stale = plan.Reason{Code: "LATE", Text: "late"}
	want := []string{loadtest.ID(1) + ": no load data: late",
		"2 brokers: no load report yet, so utilization is estimated from metrics"}
	if got := LoadOf(&engine.Cycle{Snapshot: snap}).Notes(); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestBundlesShowTheLeadersSamples(t *testing.T) {
	const bundle = "t/n/0x00000000_0xffffffff"
	snap := &balance.Snapshot{Bundles: []balance.Bundle{{Name: bundle, Known: true,
		Stats: event.NamespaceBundleStats{MsgThroughputIn: 10}}}}
	for covered, want := range map[bool]float64{false: 25, true: 10} {
		snap.History = &loadstate.History{Surges: map[string]loadstate.Surge{bundle: {Traffic: [3]float64{25},
			Covered: covered}}}
		if got := float64(BundleRow(snap, 0).Now.MsgThroughputIn); got != want {
			t.Errorf("covered by statistics: %v; %v bytes/s, want %v", covered, got, want)
		}
	}
}

// A broker's own sums are from before a move for up to a minute.
func TestARowFollowsTheOwnersOfBundles(t *testing.T) {
	snap := loadtest.New(8, 8).Add("t/n", 0, 90, 1).Snapshot()
	b := snap.Bundles[0]
	rows := LoadOf(&engine.Cycle{Snapshot: snap.WithOwners(map[string]string{b.Name: loadtest.ID(1)})}).Rows()
	if rows[0].Now.MsgThroughputIn != 0 || float64(rows[1].Now.MsgThroughputIn) != b.Stats.MsgThroughputIn ||
		*rows[0].Owned != 0 || *rows[1].Owned != 1 {
		t.Errorf("they carry %v and %v", rows[0].Now, rows[1].Now)
	}
}
