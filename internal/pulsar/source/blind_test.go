package source_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// askedCluster counts the requests for load data.
type askedCluster struct {
	*simulate.Embedded
	requests int
}

func (c *askedCluster) BundleStats(ctx context.Context, id string) ([]event.NamedBundleStats, error) {
	c.requests++
	return c.Embedded.BundleStats(ctx, id)
}

func (c *askedCluster) EstimateLoad(ctx context.Context, id string) (event.BrokerLoadData, []event.BundleLoad, error) {
	c.requests++
	return c.Embedded.EstimateLoad(ctx, id)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// running follows an Extensible cluster, with 16 MB/s on broker a, as `ballast run` does.
func running(t *testing.T, standby bool, dynamic map[string]string) (*world, *askedCluster) {
	t.Helper()
	w := &world{Embedded: simtest.Small(t, dynamic)}
	check(t, w.SetDynamicConfig(t.Context(), "loadBalancerSheddingEnabled", "false"))
	for _, name := range w.bundles(t) {
		w.change(t, func(cl *simulate.Cluster) error { return cl.Scale(name, 20) })
	}
	check(t, w.Sleep(t.Context(), 150*time.Second))
	asked := &askedCluster{Embedded: w.Embedded}
	set := settings.Defaults()
	if n, err := strconv.ParseInt(dynamic[bundlesReported], 10, 64); err == nil {
		set.LoadBalancerMaxNumberOfBundlesInBundleLoadReport = n
	}
	w.views = source.NewPublished(source.PublishedOptions{Cluster: asked, Log: w.Log(), Stepwise: true, Estimate: true,
		Silence: 3 * time.Minute, Logger: quiet, Settings: set,
		Process: source.Process{Continuous: true, BlindFraction: 0.25, Standby: func() bool { return standby }}})
	check(t, w.views.Open(t.Context()))
	t.Cleanup(func() { check(t, w.views.Close()) })
	return w, asked
}

func (w *world) change(t *testing.T, f func(*simulate.Cluster) error) {
	t.Helper()
	check(t, w.With(t.Context(), func(cl *simulate.Cluster) { check(t, f(cl)) }))
}

// observe observes every five seconds. It returns the last observation and whether any was blind.
func (w *world) observe(t *testing.T, d time.Duration) (last *cluster.Look, blind bool) {
	t.Helper()
	for range d / (5 * time.Second) {
		last = look(t, w)
		blind = blind || len(last.Blind) > 0
		check(t, w.Sleep(t.Context(), 5*time.Second))
	}
	return last, blind
}

func TestBlindness(t *testing.T) {
	claims := func(id, bytes string) func(*world, *simulate.Cluster) error {
		return func(_ *world, cl *simulate.Cluster) error {
			return cl.Corrupt(id, topics.BrokerLoadData, []byte(`{"cpu":{"usage":50,"limit":200},"msgThroughputOut":`+bytes+`}`))
		}
	}
	for name, tc := range map[string]struct {
		fault   func(*world, *simulate.Cluster) error
		brokers []string
		cluster string
	}{
		"one broker stops publishing": {brokers: []string{b},
			fault: func(_ *world, cl *simulate.Cluster) error { return cl.Mute(b, true) }},
		"two stop publishing": {brokers: []string{b, c}, cluster: "2 of 3 brokers",
			fault: func(_ *world, cl *simulate.Cluster) error { return errors.Join(cl.Mute(b, true), cl.Mute(c, true)) }},
		"totals contradict the bundles": {fault: claims(b, "3e6"), brokers: []string{b}},
		"so do those of the busiest":    {fault: claims(a, "9e8"), brokers: []string{a}, cluster: "busiest broker"},
		"a load topic is unreadable": {cluster: topics.TopBundles,
			fault: func(w *world, _ *simulate.Cluster) error { w.Log().Disconnect(topics.TopBundles); return nil }},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := running(t, false, nil)
			w.observe(t, 3*time.Minute)
			w.change(t, func(cl *simulate.Cluster) error { return tc.fault(w, cl) })
			if _, blind := w.observe(t, 30*time.Second); blind {
				t.Error("blind before the fault has lasted")
			}
			l, _ := w.observe(t, 5*time.Minute)
			if why := l.CannotBalance(); !slices.Equal(loadtest.BlindBrokers(l.Blind), tc.brokers) ||
				why.IsZero() != (tc.cluster == "") || !strings.Contains(why.Text, tc.cluster) {
				t.Errorf("got %v, want brokers %v and %q", l.Blind, tc.brokers, tc.cluster)
			}
		})
	}
}

func TestMovesAndBurstsAreNotBlindness(t *testing.T) {
	for _, published := range []string{"1", "10"} {
		w, _ := running(t, false, map[string]string{bundlesReported: published})
		bundles, calm, random := w.bundles(t), map[string]bool{}, rand.New(rand.NewPCG(1, 2))
		for _, name := range bundles[1:] { // before the first observation
			check(t, w.Unload(t.Context(), name, b))
		}
		for step := range 60 {
			if l, blind := w.observe(t, time.Duration(1+random.IntN(30))*5*time.Second); blind {
				t.Fatalf("%s bundles published, step %d: blind: %v", published, step, l.Blind)
			}
			name, to := bundles[random.IntN(len(bundles))], []string{a, b, c}[random.IntN(3)]
			if step%3 == 0 && w.owner(t, name) != to {
				check(t, w.Unload(t.Context(), name, to))
				continue
			}
			factor := 0.05
			if calm[name] = !calm[name]; !calm[name] {
				factor = 20
			}
			w.change(t, func(cl *simulate.Cluster) error { return cl.Scale(name, factor) })
		}
	}
}

func TestBrokersAreAskedOnlyForWhatTheLogLacks(t *testing.T) {
	for _, standby := range []bool{true, false} {
		w, asked := running(t, standby, nil)
		if _, blind := w.observe(t, 3*time.Minute); blind || (asked.requests == 0) != standby {
			t.Errorf("standby %v: %d requests at the start, blind: %v", standby, asked.requests, blind)
		}
		asked.requests = 0
		if l, _ := w.observe(t, 30*time.Minute); asked.requests > 0 || len(l.Snapshot.Load) != 3 {
			t.Errorf("standby %v: %d requests once %d brokers publish", standby, asked.requests, len(l.Snapshot.Load))
		}
	}
}

// Traffic can shift between unpublished bundles without changing the broker's totals.
func TestUnpublishedBundlesFollowEveryStatisticsUpdate(t *testing.T) {
	w, asked := running(t, false, map[string]string{bundlesReported: "1"})
	bundles := w.bundles(t)
	w.change(t, func(cl *simulate.Cluster) error { return cl.Scale(bundles[0], 20) })
	rate := func(after time.Duration) float64 {
		l, _ := w.observe(t, after)
		return l.Snapshot.Bundles[l.Snapshot.BundleIndex(bundles[1])].Stats.MsgThroughputIn
	}
	before := rate(5 * time.Minute)
	w.change(t, func(cl *simulate.Cluster) error { return cl.Scale(bundles[1], 0.5) })
	asked.requests = 0
	if after := rate(2 * time.Minute); before == 0 || after > 0.55*before || asked.requests > 2 {
		t.Errorf("%.0f bytes/s became %.0f after %d requests, want half after two", before, after, asked.requests)
	}
}

// Leaving out unchanged reports must not slow down the averages that Pulsar's strategies decide on.
func TestHeartbeatsKeepThePaceOfAverages(t *testing.T) {
	average := func(every int) float64 {
		r := modularCluster(t, nil)
		v := r.views(nil, func(o *source.ReportedOptions) { o.Interval = 5 * time.Second })
		for round := range 11 {
			if round == 0 || (round-1)%every == 0 {
				r.send(topics.LocalBrokerData, a, fmt.Appendf(nil, `{"cpu":{"usage":%d,"limit":100}}`, 10+80*min(round, 1)))
			}
			r.look(v)
			r.pass(5 * time.Second)
		}
		return r.look(v).Snapshot.Brokers[0].Load.WeightedMaxEMA
	}
	if all, few := average(1), average(3); all != few || all < 0.5 || all > 0.7 {
		t.Errorf("%v with every report, %v with heartbeats, want both near 0.62", all, few)
	}
}

// slowMetrics takes ten seconds to estimate broker c.
type slowMetrics struct{ *simulate.Embedded }

func (s slowMetrics) EstimateLoad(ctx context.Context, id string) (event.BrokerLoadData, []event.BundleLoad, error) {
	if id == c {
		time.Sleep(10 * time.Second)
	}
	return s.Embedded.EstimateLoad(ctx, id)
}

func TestFirstPlanWaitsForASlowEstimate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{Embedded: simtest.Small(t, nil)}
		check(t, w.Sleep(t.Context(), 2*time.Minute))
		w.views = source.NewPublished(source.PublishedOptions{Cluster: slowMetrics{w.Embedded}, Log: w.Log(),
			Estimate: true, Process: source.Process{Continuous: true}, Logger: quiet})
		check(t, w.views.Open(t.Context()))
		defer w.views.Close()
		check(t, w.views.CatchUp(t.Context()))
		began := time.Now()
		if got := frozen(look(t, w)); !slices.Equal(got, []string{source.NotHeard.ID}) || time.Since(began) > 4*time.Second {
			t.Errorf("frozen: %v after %v, want an early observation that cannot be acted on", got, time.Since(began))
		}
		time.Sleep(10 * time.Second)
		if l := look(t, w); len(l.Frozen) > 0 || len(l.Snapshot.Load) != 3 {
			t.Errorf("frozen: %v, missing: %v", l.Frozen, l.Missing)
		}
	})
}

func TestFirstPlanDoesNotWaitForAStalledBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{Embedded: simtest.Small(t, nil)}
		check(t, w.Sleep(t.Context(), 2*time.Minute))
		stall := func(_ context.Context, snap *balance.Snapshot) {
			snap.Brokers[snap.BrokerIndex(c)].Delay.Stalled = true
		}
		w.views = source.NewPublished(source.PublishedOptions{Cluster: slowMetrics{w.Embedded}, Log: w.Log(),
			Estimate: true, Process: source.Process{Continuous: true, Annotate: stall}, Logger: quiet})
		check(t, w.views.Open(t.Context()))
		defer w.views.Close()
		check(t, w.views.CatchUp(t.Context()))
		look(t, w)
		if l := look(t, w); len(l.Frozen) > 0 || !slices.Equal(l.Missing, []string{c}) {
			t.Errorf("frozen: %v, missing: %v", l.Frozen, l.Missing)
		}
		time.Sleep(10 * time.Second)
	})
}
