package retention

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
)

const segment = "segment://shop/orders/clicks/0000-ffff-0"

// showSegment sets the segment's statistics. The reader is absent if it has passed less than nothing.
func (f *fake) showSegment(owner string, size, passed int64, sealed bool) {
	p := admin.ReaderProgress{Owner: owner, Size: size, Sealed: sealed}
	if passed >= 0 {
		p.Passed = map[string]stuck.Position{"r": {Entry: passed}}
	}
	if owner != source {
		p.ClosedEnd = new(stuck.Position) // OwnerOf goes by it
	}
	f.change(func() { f.topics[segment] = &fakeTopic{ReaderProgress: p} })
}

func TestNamespaceIsRetainedUntilCheckpointConsumersHavePassed(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fake) {
		k := f.keeper()
		defer f.lead(k)()
		f.showSegment(source, 1000, 1000, false)
		f.protect(k, segment)
		f.after(5*time.Second, namespace, temporary) // the unload is still to come
		f.showSegment("b2:8080", 2000, -1, false)
		f.after(3*time.Minute, namespace, temporary)
		f.showSegment("b2:8080", 9000, 1999, false)
		f.after(time.Minute, namespace, temporary)
		f.showSegment("b2:8080", 20_000, 2000, false) // it is still behind, but within the open ledger
		f.after(lazyEvery, namespace, nil)
	})
}

func TestReaderOfASealedSegmentHasTimeToReturn(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fake) {
		k := f.keeper()
		defer f.lead(k)()
		f.showSegment(source, 1000, 10, true)
		f.protect(k, segment)
		f.showSegment("b2:8080", 1000, -1, true)
		f.after(unloadWithin-time.Second, namespace, temporary)
		f.after(2*lazyEvery, namespace, nil)
	})
}

func TestRetentionOutlastsTheReadersOfASplitSegment(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fake) {
		k := f.keeper()
		defer f.lead(k)()
		f.showSegment(source, 1000, 1000, false)
		asked := []Topic{{Name: segment, Readers: []string{"r"}, Split: true}}
		if failed := k.Protect(t.Context(), source, asked); len(failed) > 0 {
			t.Fatal(failed)
		}
		f.after(3*time.Second, namespace, temporary) // the split is still to come
		f.showSegment(source, 2000, 1500, true)
		f.after(3*time.Second, namespace, temporary)
		f.showSegment(source, 2000, -1, true)
		f.after(2*time.Second, namespace, nil)
	})
}

// Pulsar ignores the registration of a stream that has just left, and would delete the sealed segment later.
func TestSubscriptionThatLagsBehindASplitIsRegisteredAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fake) {
		k := f.keeper()
		defer f.lead(k)()
		f.showSegment(source, 1000, 10, false)
		asked := []Topic{{Name: segment, Readers: []string{"r"}, Split: true}}
		if failed := k.Protect(t.Context(), source, asked); len(failed) > 0 {
			t.Fatal(failed)
		}
		f.showSegment(source, 2000, 10, true)
		f.after(unloadWithin+2*lazyEvery, namespace, temporary)
		f.change(func() {
			if want := "r on topic://shop/orders/clicks"; f.registered != want {
				t.Errorf("registered %q, want %q", f.registered, want)
			}
		})
	})
}

// scaling is a scalable topic whose segment receives 4000 bytes per second.
type scaling struct {
	*fake
	layout   admin.Layout
	measured int // times that the segment's rate was read
}

func (s *scaling) Layout(context.Context, string) (l admin.Layout, _ error) {
	s.change(func() { l = s.layout })
	return l, nil
}

func (s *scaling) SplitSegment(context.Context, string) error {
	s.change(func() {
		halves := s.layout.Active[0].Halves(1)
		s.layout.Active = halves[:]
	})
	return nil
}

func TestSplitThatStoppedHalfwayIsRepeated(t *testing.T) {
	parent, _ := cluster.ParseSegment(segment)
	for _, c := range []struct {
		sealed      bool
		mergesBelow int64
		want        int
	}{{false, 9000, 1}, {true, 9000, 2}, {true, 500, 2}, {true, 0, 2}} {
		inBubble(t, func(t *testing.T, f *fake) {
			s := &scaling{fake: f, layout: admin.Layout{Active: []cluster.Segment{parent}}}
			f.showSegment(source, 1000, 10, c.sealed)
			k := New(s, f.log, "test", slog.New(slog.DiscardHandler))
			if err := k.KeepApart(t.Context(), segment, c.mergesBelow); err != nil {
				t.Fatal(err)
			}
			defer f.lead(k)()
			time.Sleep(catchUpTime + 2*lazyEvery)
			if l, _ := s.Layout(t.Context(), ""); len(l.Active) != c.want {
				t.Errorf("%+v: the active segments are %v", c, l.Active)
			}
			time.Sleep(unloadWithin)
			if l, _ := s.Layout(t.Context(), ""); c.mergesBelow < 9000 && (l.Override != nil || len(f.stored()) > 0) {
				t.Errorf("%+v: the policy is %s, and %d records are left", c, l.Override, len(f.stored()))
			}
		})
	}
}

func (s *scaling) InboundRate(context.Context, string) (float64, error) {
	s.change(func() { s.measured++ })
	return 4000, nil
}

func (s *scaling) SetMergeThreshold(_ context.Context, _ string, threshold *int64) error {
	if len(s.stored()) == 0 {
		s.t.Error("the threshold changes without a stored record")
	}
	text, err := json.Marshal(threshold)
	s.change(func() { s.layout.Override = map[string]json.RawMessage{"mergeBytesRateInThreshold": text} })
	return err
}

func TestMergeThresholdIsLoweredUntilTheHalvesHaveMerged(t *testing.T) {
	parent, _ := cluster.ParseSegment(segment)
	halves := parent.Halves(1)
	for name, x := range map[string]struct {
		end  func(*scaling, *Keeper)
		want string
	}{
		"merged": {func(s *scaling, _ *Keeper) {
			s.change(func() { s.layout.Active = []cluster.Segment{{Topic: parent.Topic, End: 0xffff, ID: 3}} })
		}, "9000"},
		"released": {func(s *scaling, k *Keeper) { _, _ = k.Restore(s.t.Context(), false) }, "9000"},
		"split again while scaling is disabled": {func(s *scaling, k *Keeper) {
			if err := k.KeepApart(s.t.Context(), halves[0].String(), 0); err != nil || s.measured != 1 {
				s.t.Errorf("the second split returns %v after %d measurements, want only the first's", err, s.measured)
			}
			_, _ = k.Restore(s.t.Context(), false)
		}, "9000"},
		"changed by the operator": {func(s *scaling, k *Keeper) {
			_ = s.SetMergeThreshold(s.t.Context(), "", new(int64(77)))
			_, _ = k.Restore(s.t.Context(), false)
		}, "77"},
	} {
		inBubble(t, func(t *testing.T, f *fake) {
			s := &scaling{fake: f, layout: admin.Layout{Active: halves[:],
				Override: map[string]json.RawMessage{"mergeBytesRateInThreshold": []byte("9000")}}}
			after := func(d time.Duration, want string) {
				t.Helper()
				time.Sleep(d)
				if l, _ := s.Layout(t.Context(), ""); fmt.Sprint(*l.MergeThreshold()) != want {
					t.Fatalf("%s: the threshold is %d, want %s", name, *l.MergeThreshold(), want)
				}
			}
			keeper := func() *Keeper { return New(s, f.log, "test", slog.New(slog.DiscardHandler)) }
			if err := keeper().KeepApart(t.Context(), segment, 9000); err != nil {
				t.Fatal(err)
			}
			next := keeper()
			defer f.lead(next)()
			after(2*Deadline, "1000")
			x.end(s, next)
			if after(2*lazyEvery, x.want); len(f.stored()) > 0 {
				t.Errorf("%s: a record is left", name)
			}
		})
	}
}
