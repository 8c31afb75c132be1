package brokerwatch

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestHealthMonitorReadings(t *testing.T) {
	scrapes := []cluster.Counters{{Latency: 5, Connections: 100}, {Latency: 900, Connections: 700}, {Latency: 6}}
	p := NewHealthMonitor(func(context.Context, string) (next cluster.Counters, _ error) {
		next, scrapes = scrapes[0], scrapes[1:]
		return next, nil
	}, time.Minute, slog.Default())
	p.reads.Inline = true
	snap := (&balance.Snapshot{Brokers: []balance.Broker{{ID: "a"}, {ID: "b"}}, Bundles: []balance.Bundle{{Name: "idle"},
		{Name: "busy", Stats: event.NamespaceBundleStats{MsgThroughputIn: 1e6}}}}).Index()
	now := time.Unix(1000, 0)
	p.Observe(snap, now, false)
	p.Moving(now, "idle", "b")
	p.Moving(now, "busy", "a")
	var got []cluster.Clients
	for range 100 {
		now = now.Add(5 * time.Second)
		p.Observe(snap, now, false) // by a recorder or the dashboard
		p.Observe(snap, now, false)
		if h := p.TakeReadings(snap, now); h != nil {
			got = append(got, h.Brokers...)
		}
	}
	want := []cluster.Clients{{Broker: "a", Latency: 5, Reconnects: -1, Baseline: true},
		{Broker: "a", Latency: 900, Reconnects: 10}, {Broker: "a", Latency: 6, Reconnects: -1}} // then it restarted
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// The first case is a real broker that received bundles in a drain.
func TestMovesDoNotMakeABrokerSlow(t *testing.T) {
	for name, c := range map[string]struct {
		before, during cluster.Counters
		want           float64
	}{
		"only the tail rises": {cluster.Counters{Latency: 60, Median: 4}, cluster.Counters{Latency: 830, Median: 5}, 60},
		"it becomes slow":     {cluster.Counters{Latency: 60, Median: 4}, cluster.Counters{Latency: 900, Median: 700}, 700},
		"it stays slow":       {cluster.Counters{Latency: 900, Median: 4}, cluster.Counters{Latency: 950, Median: 4}, 900},
		"it recovers":         {cluster.Counters{Latency: 900, Median: 4}, cluster.Counters{Latency: 20, Median: 4}, 20},
		"no median":           {cluster.Counters{Latency: 60}, cluster.Counters{Latency: 830}, 830},
	} {
		t.Run(name, func(t *testing.T) {
			counters := c.before
			p := NewHealthMonitor(func(context.Context, string) (cluster.Counters, error) { return counters, nil },
				30*time.Second, slog.Default()).Inline()
			snap := (&balance.Snapshot{Brokers: []balance.Broker{{ID: "a"}}, Bundles: []balance.Bundle{
				{Name: "busy", Stats: event.NamespaceBundleStats{MsgThroughputIn: 1e6}}}}).Index()
			now := time.Unix(1000, 0)
			p.Observe(snap, now, false)
			p.Moving(now, "busy", "a")
			p.Observe(snap, now, false)
			counters = c.during
			for range 40 { // past the last scrape that covers the move
				now = now.Add(5 * time.Second)
				p.TakeReadings(snap, now)
				p.Observe(snap, now, false)
			}
			if got := snap.Brokers[0].PublishLatency; got != c.want {
				t.Errorf("latency after the move = %v ms, want %v", got, c.want)
			}
			p.scrape("a", now, 0)
			if p.Observe(snap, now, false); snap.Brokers[0].PublishLatency != c.during.Latency {
				t.Errorf("latency at rest = %v ms, want %v", snap.Brokers[0].PublishLatency, c.during.Latency)
			}
		})
	}
}

// 594 ms is from a real, empty broker on a busy host. It went on to receive nothing for minutes.
func TestAColdWriteDoesNotMakeABrokerSlow(t *testing.T) {
	for measured, want := range map[float64]float64{40: 40, 594: 0, 2500: 2500} {
		p := NewHealthMonitor(func(context.Context, string) (cluster.Counters, error) {
			return cluster.Counters{Latency: measured, Median: measured}, nil
		}, 30*time.Second, slog.Default()).Inline()
		snap := (&balance.Snapshot{Brokers: []balance.Broker{{ID: "a", Load: &event.BrokerLoadData{}}}}).Index()
		now := time.Unix(1000, 0)
		p.of(&snap.Brokers[0])
		p.scrape("a", now, 0)
		p.Observe(snap, now, false)
		snap.Brokers[0].Load.MsgThroughputIn = 1e6 // it receives its first bundle
		if p.Observe(snap, now.Add(time.Second), false); snap.Brokers[0].PublishLatency != want {
			t.Errorf("%v ms while idle count as %v ms, want %v", measured, snap.Brokers[0].PublishLatency, want)
		}
	}
}

// A real broker had a p99 of 2,151 ms while it loaded its first topics, and of 71 ms afterwards. A drain avoided it.
func TestAColdStartDoesNotMakeABrokerSlow(t *testing.T) {
	for name, c := range map[string]struct {
		uptime            time.Duration
		p99, median, want float64
	}{
		"it loads its first topics":       {40 * time.Second, 2151, 150, 0},
		"buffered metrics show its start": {170 * time.Second, 2151, 7, 0},
		"it is fast from the start":       {40 * time.Second, 71, 7, 71},
		"most of its writes are slow":     {40 * time.Second, 4000, 2500, 4000},
		"no median":                       {40 * time.Second, 2151, 0, 2151},
		"it has warmed up":                {4 * time.Minute, 2151, 7, 2151},
	} {
		p := NewHealthMonitor(func(context.Context, string) (cluster.Counters, error) {
			return cluster.Counters{Latency: c.p99, Median: c.median}, nil
		}, 30*time.Second, slog.Default()).Inline()
		now := time.Unix(1000, 0)
		snap := (&balance.Snapshot{Brokers: []balance.Broker{{ID: "a", StartedAt: now.Add(-c.uptime).UnixMilli(),
			Load: &event.BrokerLoadData{MsgThroughputIn: 1e6}}}}).Index()
		p.of(&snap.Brokers[0])
		p.scrape("a", now, 0)
		p.Observe(snap, now, false)
		if got := snap.Brokers[0].PublishLatency; got != c.want {
			t.Errorf("%s: %v ms, want %v", name, got, c.want)
		}
	}
}

func TestAHighLatencyExpires(t *testing.T) {
	for name, c := range map[string]struct {
		before, after float64 // CPU usage in percent
		readable      bool    // after the first scrape
		wait          time.Duration
		want          float64
	}{
		"the overload has ended":        {100, 22, true, 5 * time.Second, 0},
		"a new reading still covers it": {100, 22, true, 90 * time.Second, 0},
		"it stays slow without load":    {100, 22, true, 4 * time.Minute, 5000},
		"it stays overloaded":           {100, 100, true, 90 * time.Second, 5000},
		"it was never overloaded":       {22, 22, true, 3 * time.Minute, 5000},
		"it cannot be read again":       {22, 22, false, 3 * time.Minute, 0},
	} {
		var failure error
		p := NewHealthMonitor(func(context.Context, string) (cluster.Counters, error) {
			return cluster.Counters{Latency: 5000}, failure
		}, 30*time.Second, slog.Default()).Inline()
		load := &event.BrokerLoadData{MsgThroughputIn: 1e6, CPU: event.ResourceUsage{Usage: c.before, Limit: 100}}
		snap := (&balance.Snapshot{Settings: settings.Defaults(), Brokers: []balance.Broker{{ID: "a", Load: load}}}).Index()
		now := time.Unix(1000, 0)
		p.of(&snap.Brokers[0])
		p.scrape("a", now, 0)
		p.Observe(snap, now, false)
		load.CPU.Usage = c.after
		if !c.readable {
			failure = context.DeadlineExceeded
		}
		for range c.wait / (5 * time.Second) {
			now = now.Add(5 * time.Second)
			p.scrape("a", now, 0)
			p.Observe(snap, now, false)
		}
		if got := snap.Brokers[0].PublishLatency; got != c.want {
			t.Errorf("%s: %v ms, want %v", name, got, c.want)
		}
	}
}
