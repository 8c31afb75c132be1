package alerts

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/status"
)

func TestOverloadIsAnnouncedAtOnce(t *testing.T) {
	moving := []status.Overload{{Broker: "b1:8080", Utilization: 0.88, Text: "b1 is overloaded.", Handled: true,
		Remedy: plan.Reason{Code: "OVERLOAD_MOVING", Text: "Ballast is moving 2 bundles"}}}
	stuck := slices.Clone(moving)
	stuck[0].Handled, stuck[0].Remedy = false, plan.Reason{Code: "OVERLOAD_CLUSTER_FULL", Text: "add 1 broker"}
	m, start := Memory{}, time.Unix(1e9, 0)
	for minute, step := range []struct {
		overloaded []status.Overload
		message    string
	}{
		{moving, "b1 is overloaded. Ballast is moving 2 bundles."},
		{nil, ""}, // a dip is not a resolution
		{stuck, ""}, {stuck, ""},
		{stuck, "b1 is still overloaded. Add 1 broker."},
		{nil, ""}, {nil, ""},
		{nil, "Resolved: b1 no longer reports overload."},
	} {
		at := start.Add(time.Duration(minute) * time.Minute)
		now := status.Now{Cluster: "c", At: at.UnixMilli(), Count: 3, Suffix: ":8080", Overloaded: step.overloaded}
		texts, _ := messages(m, now, at)
		if got := strings.TrimPrefix(strings.Join(texts, "\n"), "Pulsar cluster c: "); got != step.message {
			t.Errorf("minute %d: %q, want %q", minute, got, step.message)
		}
		n := float64(len(step.overloaded))
		if g := gauges(t, now); g["ballast_overloaded_brokers"] != n || g["ballast_overloaded_broker_utilization"] != 0.88*n {
			t.Errorf("minute %d: metrics %v", minute, g)
		}
	}
}

func TestOverloadIsReportedWithoutALeader(t *testing.T) {
	at := time.Unix(1e9, 0)
	now := status.Now{Mode: "govern", Instance: "a", At: at.UnixMilli(), Count: 3,
		Overloaded: []status.Overload{{Broker: "b1", Text: "b1 is overloaded.", MeasuredAt: at.UnixMilli() - 4000}}}
	if g := gauges(t, now); g["ballast_overloaded_brokers"] != 1 || g["ballast_leader"] != 0 ||
		g["ballast_overloaded_broker_measurement_age_seconds"] != 4 {
		t.Errorf("metrics %v", g)
	}
	m := Memory{}
	first, _ := messages(m, now, at)
	later, _ := messages(m, now, at.Add(3*time.Minute))
	if len(first) != 1 || !strings.Contains(strings.Join(later, " "), "has no leader") {
		t.Errorf("messages %q, then %q", first, later)
	}
}
