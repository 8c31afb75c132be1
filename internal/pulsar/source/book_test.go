package source_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/sim/benchstate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// fewReported is a process on a cluster whose brokers publish only their heaviest bundle.
func fewReported(t *testing.T) *world {
	t.Helper()
	return followed(t, map[string]string{bundlesReported: "1"})
}

// The traffic of bundles that no broker publishes is asked for.
func TestEveryBundleIsKnown(t *testing.T) {
	w := fewReported(t)
	s := look(t, w).Snapshot
	if len(s.Bundles) < 4 {
		t.Fatalf("%d bundles", len(s.Bundles))
	}
	for _, b := range s.Bundles {
		if !b.Known || b.Namespace == ns && b.Stats.MsgRateIn == 0 || b.MeasuredAt == 0 || b.MeasuredOver != 60_000 ||
			b.OwnerSince == 0 || b.OwnerSince > s.Now-100_000 {
			t.Errorf("%+v", b)
		}
	}
}

// What a bundle carried before a move counts until its new owner has served it for a whole minute.
func TestFiguresOfBeforeAMoveStay(t *testing.T) {
	w := fewReported(t)
	name := w.bundles(t)[0]
	before := look(t, w).Snapshot
	was := before.Bundles[before.BundleIndex(name)]
	if err := w.Unload(t.Context(), name, c); err != nil {
		t.Fatal(err)
	}
	moved := w.Now().UnixMilli()
	for range 30 {
		s := look(t, w).Snapshot
		b := s.Bundles[s.BundleIndex(name)]
		if b.Owner != c || b.OwnerSince < was.OwnerSince || b.OwnerSince > moved {
			t.Fatalf("it is not at its new owner: %+v", b)
		}
		switch {
		case b.MeasuredAt > was.MeasuredAt && b.MeasuredAt < moved+60_000:
			t.Fatalf("figures of %d ms after the move count", b.MeasuredAt-moved)
		case b.MeasuredAt <= was.MeasuredAt && b.Stats != was.Stats:
			t.Fatalf("the old figures changed: %+v, was %+v", b.Stats, was.Stats)
		case b.MeasuredAt > was.MeasuredAt:
			return
		}
		if err := w.Sleep(t.Context(), 30*time.Second); err != nil {
			t.Fatal(err)
		}
	}
	t.Error("its new owner's figures never counted")
}

// The half of a split segment arrives in a bundle that was moved while it was empty.
func TestFirstFiguresCountForABundleThatWasEmpty(t *testing.T) {
	w := followed(t, nil)
	const topic = "topic://" + ns + "/clicks"
	change := func(f func(*simulate.Cluster), then time.Duration) (rate float64) {
		if err := errors.Join(w.With(t.Context(), f), w.Sleep(t.Context(), then)); err != nil {
			t.Fatal(err)
		}
		for _, b := range look(t, w).Snapshot.Bundles {
			rate += b.Stats.MsgRateIn
		}
		return rate
	}
	if rate := change(func(x *simulate.Cluster) {
		for len(x.BundleTruths()) > 0 {
			x.DeleteTopics(ns)
		}
	}, 20*time.Minute); rate != 0 {
		t.Fatalf("%v messages/s are left", rate)
	}
	for _, name := range w.bundles(t) {
		to := map[bool]string{false: c, true: a}[w.owner(t, name) == c]
		if err := w.Unload(t.Context(), name, to); err != nil {
			t.Fatal(err)
		}
	}
	if rate := change(func(x *simulate.Cluster) {
		if err := x.AddScalable(topic, simulate.Messages(1000, 1000)); err != nil {
			t.Error(err)
		}
	}, 70*time.Second); rate < 900 {
		t.Errorf("%v messages/s are known after one statistics pass, want 1000", rate)
	}
}

// A snapshot is made from the one before, which does not change, and is what one made anew would be.
func TestSnapshotsGoOn(t *testing.T) {
	w := followed(t, nil)
	names := w.bundles(t)
	bundles := func(s *balance.Snapshot) (out []balance.Bundle) { return append(out, s.Bundles...) }
	served := func(s *balance.Snapshot) map[string][]int {
		out := map[string][]int{}
		for i := range s.Brokers {
			out[s.Brokers[i].ID] = append([]int{}, s.Brokers[i].Bundles...)
		}
		return out
	}
	for step, do := range []func() error{
		func() error { return nil },
		func() error { return w.Unload(t.Context(), names[0], c) },
		func() error { return w.Unload(t.Context(), names[len(names)-1], b) },
		func() error { return w.Split(t.Context(), names[1], "range_equally_divide", nil, false) },
		func() error { return w.Sleep(t.Context(), time.Minute) },
		func() error { return w.Unload(t.Context(), names[2], c) },
	} {
		last := look(t, w).Snapshot
		kept, lists := bundles(last), served(last)
		if err := do(); err != nil {
			t.Fatal(err)
		}
		next := look(t, w).Snapshot
		if diff := cmp.Diff(kept, last.Bundles) + cmp.Diff(lists, served(last)); diff != "" {
			t.Errorf("step %d changed the snapshot of before:\n%s", step, diff)
		}
		fresh := source.NewPublished(source.PublishedOptions{Cluster: w.Embedded, Log: w.Log(), Settings: settings.Defaults(),
			Version: "4.2.4", Stepwise: true, Logger: quiet})
		if err := fresh.Open(t.Context()); err != nil {
			t.Fatal(err)
		}
		l, err := fresh.Look(t.Context(), w.Now())
		if err != nil {
			t.Fatal(err)
		}
		if err := fresh.Close(); err != nil {
			t.Fatal(err)
		}
		traffic := cmpopts.IgnoreFields(balance.Bundle{}, "Stats", "Known", "MeasuredAt", "MeasuredOver", "OwnerSince")
		if diff := cmp.Diff(l.Snapshot.Bundles, next.Bundles, traffic) + cmp.Diff(served(l.Snapshot),
			served(next)); diff != "" {
			t.Errorf("step %d (-anew +gone on):\n%s", step, diff)
		}
	}
}

// prompt is a cluster that answers at once.
type prompt struct {
	cluster.Cluster
	brokers []balance.Broker
}

func (prompt) Name(context.Context) (string, error)                { return "crowd", nil }
func (p prompt) Brokers(context.Context) ([]balance.Broker, error) { return p.brokers, nil }
func (p prompt) Leader(context.Context) (string, error)            { return p.brokers[0].ID, nil }
func (prompt) Policies(context.Context) (*policy.Set, error) {
	return policy.New(nil, nil, nil, nil), nil
}
func (prompt) BundleStats(context.Context, string) ([]event.NamedBundleStats, error) {
	return nil, nil
}

// BenchmarkLook is one look at 1,000 brokers with 100,000 bundles, of which none or 1 % moved since the last.
func BenchmarkLook(b *testing.B) {
	state := benchstate.New(1, 1000, 100_000, 0)
	snap := state.Extensible(len(state.Bundles))
	log := topics.NewMemory(topics.MemoryOptions{})
	defer log.Close()
	pubs := map[string]topics.Publisher{}
	for _, topic := range []string{topics.BrokerLoadData, topics.TopBundles, topics.ServiceUnitState} {
		pub, err := log.Publisher(b.Context(), topic, topics.PublishOptions{})
		if err != nil {
			b.Fatal(err)
		}
		pubs[topic] = pub
	}
	send := func(topic, key string, v any) {
		payload, err := json.Marshal(v)
		if err == nil {
			_, err = pubs[topic].Publish(b.Context(), key, payload)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	own := func(i, broker int, version int64) {
		send(topics.ServiceUnitState, snap.Bundles[i].Name, event.ServiceUnitStateData{State: event.Owned,
			DstBroker: snap.Brokers[broker].ID,
			Timestamp: 1, VersionID: version, Force: true})
	}
	views := source.NewPublished(source.PublishedOptions{Cluster: prompt{brokers: snap.Brokers}, Log: log,
		Settings: snap.Settings, Version: "4.2.4", Stepwise: true, Logger: quiet})
	for i := range snap.Bundles {
		own(i, i%len(snap.Brokers), 1)
	}
	if err := views.Open(b.Context()); err != nil {
		b.Fatal(err)
	}
	defer views.Close()
	for i := range snap.Load {
		l := &snap.Load[i]
		send(topics.BrokerLoadData, l.Broker, l.Data)
		send(topics.TopBundles, l.Broker, event.TopBundlesLoadData{TopBundlesLoadData: l.TopBundles})
	}
	now := time.Now()
	see := func() *balance.Snapshot {
		l, err := views.Look(b.Context(), now)
		if err != nil {
			b.Fatal(err)
		}
		return l.Snapshot
	}
	if s := see(); len(s.Bundles) != 100_000 || !s.Bundles[0].Known || len(s.Brokers[0].Bundles) != 100 {
		b.Fatalf("%d bundles, %+v", len(s.Bundles), s.Bundles[0])
	}
	version := int64(1)
	for _, moved := range []int{0, 1000} {
		b.Run(fmt.Sprintf("moved=%d", moved), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if moved > 0 {
					b.StopTimer()
					version++
					for i := range moved {
						own(i*97, (i+int(version))%len(snap.Brokers), version)
					}
					if err := views.CatchUp(b.Context()); err != nil {
						b.Fatal(err)
					}
					b.StartTimer()
				}
				see()
			}
		})
	}
}
