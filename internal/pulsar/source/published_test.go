package source_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

func look(t *testing.T, w *world) *cluster.Look {
	t.Helper()
	l, err := w.views.Look(t.Context(), w.Now())
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func frozen(l *cluster.Look) []string {
	var out []string
	for _, why := range l.Frozen {
		out = append(out, why.Code)
	}
	return out
}

func TestLostOwnershipEventsAreReadAgain(t *testing.T) {
	w := followed(t, nil)
	e := w.Embedded
	bundle := w.bundles(t)[0]
	look(t, w) // what the topic holds so far
	e.Log().SetFaults(topics.Faults{Deliver: func(m topics.Message) topics.Delivery {
		if m.Topic == topics.ServiceUnitState {
			return topics.Lose
		}
		return topics.Deliver
	}})
	if err := e.Unload(t.Context(), bundle, c); err != nil {
		t.Fatal(err)
	}
	if got := w.owner(t, bundle); got != a {
		t.Fatalf("the lost events arrived: the owner is %q", got)
	}
	if diff := cmp.Diff([]string{source.LostEvents.ID}, frozen(look(t, w))); diff != "" {
		t.Errorf("while they are lost (-want +got):\n%s", diff)
	}
	e.Log().SetFaults(topics.Faults{})
	if diff := cmp.Diff([]string(nil), frozen(look(t, w))); diff != "" {
		t.Errorf("after reading again (-want +got):\n%s", diff)
	}
	if got := w.owner(t, bundle); got != c {
		t.Errorf("the owner is %q, want %s", got, c)
	}
}

func TestWhatFreezes(t *testing.T) {
	corrupt := func(payload string) func(*testing.T, *world) {
		return func(t *testing.T, w *world) {
			err := w.With(t.Context(), func(cl *simulate.Cluster) {
				if err := cl.Corrupt(b, topics.BrokerLoadData, []byte(payload)); err != nil {
					t.Error(err)
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			if err := w.Sleep(t.Context(), 2*time.Minute); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, tc := range []struct {
		name  string
		do    func(*testing.T, *world)
		stale string   // of the broker that it is about
		want  []string // of the whole cluster
	}{
		{name: "nothing", do: func(*testing.T, *world) {}},
		{name: "a figure that is no number", do: corrupt(`{"weightedMaxEMA":"NaN","maxResourceUsage":0.5}`),
			stale: source.StaleUnusable.ID},
		{name: "a negative figure", do: corrupt(`{"weightedMaxEMA":0.5,"msgThroughputIn":-1}`),
			stale: source.StaleUnusable.ID},
		{name: "garbage keeps the last report", do: corrupt(`{"cpu":`)},
		{name: "a broker that was never heard", stale: source.StaleUnpublished.ID, do: func(t *testing.T, w *world) {
			err := w.With(t.Context(), func(cl *simulate.Cluster) {
				if err := cl.AddBroker(simulate.Broker{ID: "d:8080", Cores: 2}); err != nil {
					t.Error(err)
				}
				if err := cl.Mute("d:8080", true); err != nil {
					t.Error(err)
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			if err := w.Sleep(t.Context(), 30*time.Second); err != nil {
				t.Fatal(err)
			}
		}},
		{name: "a broker that does not answer", stale: cluster.StaleNoAnswer.ID, do: func(t *testing.T, w *world) {
			err := w.With(t.Context(), func(cl *simulate.Cluster) {
				if err := cl.Freeze(b); err != nil {
					t.Error(err)
				}
			})
			if err != nil {
				t.Fatal(err)
			}
		}},
		{name: "a topic of load data that cannot be read",
			do: func(_ *testing.T, w *world) { w.Log().Disconnect(topics.TopBundles) }},
		{name: "the ownership topic cannot be read", want: []string{source.Blind.ID}, do: func(_ *testing.T, w *world) {
			w.Log().Disconnect(topics.ServiceUnitState)
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := followed(t, nil)
			tc.do(t, w)
			l := look(t, w)
			if diff := cmp.Diff(tc.want, frozen(l)); diff != "" {
				t.Errorf("frozen (-want +got):\n%s", diff)
			}
			for _, why := range l.Frozen {
				if why.Text == "" {
					t.Errorf("%s has no sentence", why.Code)
				}
			}
			stale := ""
			for _, broker := range l.Snapshot.Brokers {
				if !broker.Stale.IsZero() {
					stale += broker.Stale.Code
				}
				if known := broker.Load != nil; known != broker.Stale.IsZero() {
					t.Errorf("%s: load is known: %v, stale: %v", broker.ID, known, broker.Stale)
				}
			}
			if stale != tc.stale {
				t.Errorf("stale is %q, want %q", stale, tc.stale)
			}
		})
	}
}

// Garbage is skipped, counted and visible; the last good report stays.
func TestGarbageIsCounted(t *testing.T) {
	w := followed(t, nil)
	e := w.Embedded
	for topic, key := range map[string]string{topics.BrokerLoadData: b, topics.TopBundles: b,
		topics.ServiceUnitState: w.bundles(t)[0]} {
		pub, err := e.Log().Publisher(t.Context(), topic, topics.PublishOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for _, payload := range []string{`{"state":7}`, `[`, "\x00\xff"} {
			if _, err := pub.Publish(t.Context(), key, []byte(payload)); err != nil {
				t.Fatal(err)
			}
		}
	}
	l := look(t, w)
	if l.Snapshot.LoadIndex(b) < 0 {
		t.Error("the last good report is gone")
	}
	want := map[string]float64{topics.BrokerLoadData: 3, topics.TopBundles: 2, topics.ServiceUnitState: 3}
	if diff := cmp.Diff(want, skipped(t, w)); diff != "" {
		t.Errorf("skipped (-want +got):\n%s", diff)
	}
}

func TestEstimatesFillInAndAreMarked(t *testing.T) {
	w := followed(t, nil)
	e := w.Embedded
	err := e.With(t.Context(), func(cl *simulate.Cluster) {
		if err := cl.AddBroker(simulate.Broker{ID: "d:8080", Cores: 2}); err != nil {
			t.Error(err)
		}
		if err := cl.Mute("d:8080", true); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Sleep(t.Context(), 30*time.Second); err != nil {
		t.Fatal(err)
	}
	w.views.Estimate(true)
	l := look(t, w)
	if len(l.Missing) > 0 || len(l.Frozen) > 0 {
		t.Fatalf("missing %q, frozen %q", l.Missing, frozen(l))
	}
	for _, br := range l.Snapshot.Brokers {
		if want := br.ID == "d:8080"; br.Estimated != want {
			t.Errorf("%s: estimated is %v", br.ID, br.Estimated)
		}
		// Its metrics have percentages alone. Taken for limits they made it the smallest broker of all, which gets nothing.
		like := l.Snapshot.Brokers[0].Load
		for i, u := range []event.ResourceUsage{br.Load.CPU, br.Load.BandwidthIn, br.Load.BandwidthOut} {
			if want := []event.ResourceUsage{like.CPU, like.BandwidthIn, like.BandwidthOut}[i]; u.Limit != want.Limit {
				t.Errorf("%s: resource %d has the limit %v, want %v as the others", br.ID, i, u.Limit, want.Limit)
			}
		}
	}
}

// A broker whose clock is an hour off is as fresh as its last report is by our clock.
func TestAgesCountFromHearing(t *testing.T) {
	w := followed(t, nil)
	e := w.Embedded
	err := e.With(t.Context(), func(cl *simulate.Cluster) {
		if err := cl.Skew(b, -time.Hour); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Sleep(t.Context(), 2*time.Minute); err != nil {
		t.Fatal(err)
	}
	l := look(t, w)
	at := l.Snapshot.LoadIndex(b)
	if at < 0 {
		t.Fatal("no load data")
	}
	if age := l.Snapshot.Now - l.Snapshot.Load[at].Data.UpdatedAt; age < 0 || age > 90_000 {
		t.Errorf("its load data is %d ms old", age)
	}
}

// Brokers repeat tombstones, and send them for keys that are not there.
func TestTombstonesOfNothing(t *testing.T) {
	w := followed(t, nil)
	e := w.Embedded
	look(t, w)
	for _, topic := range []string{topics.BrokerLoadData, topics.TopBundles, topics.ServiceUnitState} {
		pub, err := e.Log().Publisher(t.Context(), topic, topics.PublishOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range []string{b, b, "never:1", "never/heard/0x00000000_0xffffffff"} {
			if _, err := pub.Publish(t.Context(), key, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	if l := look(t, w); len(l.Missing) > 0 || l.Snapshot.LoadIndex(b) < 0 {
		t.Errorf("what a broker took back counts no more: missing %q", l.Missing)
	}
}

// Brokers publish their load only now and then: who wants to have heard all of them waits, for a time at most.
func TestUntilEveryBrokerWasHeard(t *testing.T) {
	w := opened(t, nil)
	heard := func(l *cluster.Look) bool { return len(l.Missing) == 0 }
	for _, x := range []struct {
		wait time.Duration
		want bool
	}{{0, false}, {5 * time.Minute, true}} {
		begun := w.Now()
		l, err := source.Until(t.Context(), w.views, w, x.wait, heard)
		if err != nil || heard(l) != x.want || w.Now().Sub(begun) > x.wait {
			t.Errorf("waited %v of %v: not heard are %v, %v", w.Now().Sub(begun), x.wait, l.Missing, err)
		}
	}
}
