package source_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// minutes publishes reports for some minutes in which only one broker lists a bundle, or with "" none. It returns the
// bundle's owner in the last observation.
func (r *reported) minutes(v *source.Reported, n int, bundle, listedBy string) string {
	r.t.Helper()
	for range 4 * n {
		r.pass(15 * time.Second)
		for _, id := range []string{a, b, c} {
			d, err := r.LoadReport(r.t.Context(), id)
			check(r.t, err)
			d.Local.LastStats = slices.DeleteFunc(d.Local.LastStats,
				func(s event.NamedBundleStats) bool { return s.Bundle == bundle })
			if id == listedBy {
				d.Local.LastStats = append(d.Local.LastStats, event.NamedBundleStats{Bundle: bundle,
					Stats: event.NamespaceBundleStats{MsgThroughputIn: 1e5, MsgRateIn: 100, Topics: 3}})
			}
			payload, err := json.Marshal(d)
			check(r.t, err)
			r.send(topics.LocalBrokerData, id, payload)
		}
		r.look(v)
	}
	snap := r.look(v).Snapshot
	return snap.Bundles[snap.BundleIndex(bundle)].Owner
}

func TestOwnerOfAnUnlistedBundle(t *testing.T) {
	r := modularCluster(t, nil)
	v := r.views(nil, nil)
	bundles, err := r.Bundles(t.Context(), ns)
	check(t, err)
	for i, step := range []struct {
		minutes        int
		listedBy, want string
	}{
		{2, a, a},
		{1, "", a},
		{2, "", ""}, // its topics were deleted
		{4, a, a},
		{1, "", a},
		{1, a, a}, // now the broker's statistics are known to have gaps
		{6, "", a},
		{5, "", ""},
	} {
		if got := r.minutes(v, step.minutes, bundles[0], step.listedBy); got != step.want {
			t.Fatalf("step %d: the owner is %q, want %q", i, got, step.want)
		}
	}
}

func TestLateStatisticsDoNotUndoAMove(t *testing.T) {
	r := modularCluster(t, nil)
	v := r.views(nil, nil)
	bundles, err := r.Bundles(t.Context(), ns)
	check(t, err)
	moved := bundles[0]
	r.minutes(v, 1, moved, a)
	check(t, r.Unload(t.Context(), moved, b))
	r.pass(2 * time.Second)
	_, err = v.Owner(t.Context(), moved)
	check(t, err)
	for minute := range 15 {
		if got := r.minutes(v, 1, moved, a); got != b {
			t.Fatalf("after %dm of late statistics the owner is %q", minute+1, got)
		}
	}
	check(t, r.Unload(t.Context(), moved, c)) // by someone else
	if got := r.minutes(v, 3, moved, c); got != c {
		t.Errorf("after another move the owner is %q", got)
	}
}
