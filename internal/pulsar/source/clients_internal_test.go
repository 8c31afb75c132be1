package source

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestClientProbeReadings(t *testing.T) {
	scrapes := []cluster.Counters{{Latency: 5, Connections: 100}, {Latency: 900, Connections: 700}, {Latency: 6}}
	p := NewClientProbe(func(context.Context, string) (next cluster.Counters, _ error) {
		next, scrapes = scrapes[0], scrapes[1:]
		return next, nil
	}, time.Minute, slog.Default())
	p.reads.Inline = true
	snap := (&balance.Snapshot{Brokers: []balance.Broker{{ID: "a"}, {ID: "b"}}, Bundles: []balance.Bundle{{Name: "idle"},
		{Name: "busy", Stats: event.NamespaceBundleStats{MsgThroughputIn: 1e6}}}}).Index()
	now := time.Unix(1000, 0)
	p.observe(snap, now, false)
	p.Moving(now, "idle", "b")
	p.Moving(now, "busy", "a")
	var got []cluster.Clients
	for range 100 {
		now = now.Add(5 * time.Second)
		p.observe(snap, now, false) // by a recorder or the dashboard
		p.observe(snap, now, false)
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
