package source

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Rates are what counters grew by. A bundle that was loaded meanwhile, that lost a topic, or whose counters began anew
// is left to the next reading.
func TestRatesFromCounters(t *testing.T) {
	topic := func(name string, in float64) cluster.TopicCount {
		return cluster.TopicCount{Topic: "persistent://t/" + name, MsgIn: in, BytesIn: 100 * in, MsgOut: 2 * in,
			BytesOut: 200 * in}
	}
	snap := (&balance.Snapshot{Brokers: []balance.Broker{{ID: "a:1", Bundles: []int{0, 1, 2, 3, 4}}}}).Index()
	for _, ns := range []string{"grows", "joined", "loaded", "lost", "reset"} {
		snap.Bundles = append(snap.Bundles, balance.Bundle{Name: "t/" + ns + "/0x00000000_0xffffffff"})
	}
	served := ranges(snap)
	before := &counter{at: 1_000,
		bundles: tallies([]cluster.TopicCount{topic("grows/x", 50), topic("grows/y", 7), topic("joined/x", 5),
			topic("lost/x", 5), topic("lost/y", 5), topic("reset/x", 500), topic("elsewhere/x", 9)}, served)}
	now := tallies([]cluster.TopicCount{topic("grows/x", 150), topic("grows/y", 7), topic("joined/x", 5),
		topic("joined/y", 20),
		topic("loaded/x", 900), topic("lost/x", 50), topic("reset/x", 10), topic("elsewhere/x", 90)}, served)
	m := grown("a:1", before, now, 11_000)
	got := map[string]event.NamespaceBundleStats{}
	for _, b := range m.bundles {
		got[event.NamespaceOf(b.BundleName)] = b.Stats
	}
	want := map[string]event.NamespaceBundleStats{
		"t/grows":  {MsgRateIn: 10, MsgThroughputIn: 1000, MsgRateOut: 20, MsgThroughputOut: 2000, Topics: 2},
		"t/joined": {MsgRateIn: 2, MsgThroughputIn: 200, MsgRateOut: 4, MsgThroughputOut: 400, Topics: 2},
	}
	if diff := cmp.Diff(want, got); diff != "" || m.at != 11_000 || m.over != 10_000 {
		t.Errorf("at %d over %d ms (-want +got):\n%s", m.at, m.over, diff)
	}
}

// grows is a cluster in which one topic has 10 messages a second, wherever it is. Its brokers take a while to say so.
type grows struct {
	cluster.Cluster
	at    string
	since time.Time
}

func (g *grows) Counters(_ context.Context, broker string) (cluster.Counters, error) {
	time.Sleep(time.Second)
	if broker != g.at {
		return cluster.Counters{}, nil
	}
	n := 10 * time.Since(g.since).Seconds()
	return cluster.Counters{Topics: []cluster.TopicCount{{Topic: "persistent://t/n/x", MsgIn: n}}}, nil
}

// The first look counts the traffic of that moment, once. It also tells who serves a bundle, where reports do not yet.
func TestFirstLookCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bundle = "t/n/0x00000000_0xffffffff"
		snap := (&balance.Snapshot{Brokers: []balance.Broker{{ID: "a:1", Bundles: []int{0}}, {ID: "b:1", Bundles: []int{1}}},
			Bundles: []balance.Bundle{{Name: bundle, Owner: "a:1"}, {Name: "t/o/0x00000000_0xffffffff", Owner: "b:1"}}}).Index()
		quiet := slog.New(slog.DiscardHandler)
		v := &Reported{last: snap, verified: map[string]evidence{},
			counters: newCounters(&grows{at: "b:1", since: time.Now()}, settings.Defaults(), false, true, quiet)}
		if !v.counters.begin(t.Context(), &cluster.Look{Snapshot: snap}) {
			t.Error("nothing was counted")
		}
		counted := v.counters.measured()
		var rates []float64
		for _, m := range counted {
			for _, b := range m.bundles {
				rates = append(rates, b.Stats.MsgRateIn)
			}
		}
		if !slices.Equal(rates, []float64{10}) {
			t.Errorf("counted %v messages/s, want 10 of one bundle", rates)
		}
		v.witness(counted)
		if got := v.verified[bundle].owner; got != "b:1" {
			t.Errorf("%s is taken to be at %q, want b:1, where its traffic is", bundle, got)
		}
		if v.counters.begin(t.Context(), &cluster.Look{Snapshot: snap}) {
			t.Error("it was counted again")
		}
		for range 50 { // nobody looks any more, as where another process leads
			time.Sleep(countEvery)
			v.counters.round(t.Context(), snap)
		}
		if n := len(v.counters.measured()); n == 0 || n > 2*len(snap.Brokers) {
			t.Errorf("%d readings of %d brokers are held, want the newest", n, len(snap.Brokers))
		}
	})
}
