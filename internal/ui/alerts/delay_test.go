package alerts

import (
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
)

func TestOnlyAMeasurementEndsADelay(t *testing.T) {
	waiting, calm := &loadreport.Delay{State: balance.DelayWaiting, Wait: 4000}, &loadreport.Delay{Probe: 3}
	m, start := Memory{}, time.Unix(1e9, 0)
	for minute, step := range []struct {
		delay   *loadreport.Delay
		message string
	}{
		{waiting, "They wait.|b1 is overloaded. ."},
		{waiting, ""}, {waiting, ""}, {waiting, ""}, // its utilization has fallen
		{nil, ""}, {nil, ""}, {nil, ""}, {nil, ""}, // the probes have stopped
		{calm, ""},
		{calm, "Resolved: the clients of b1 no longer wait."},
		{calm, "Resolved: b1 no longer reports overload."},
	} {
		at := start.Add(time.Duration(minute) * time.Minute)
		now := status.Now{Cluster: "c", At: at.UnixMilli(), All: []status.Broker{{Name: "b1", Delay: step.delay}}}
		if step.delay.Confirmed() {
			now.Delayed = []status.Delayed{{Broker: "b1", Text: "They wait."}}
		}
		if minute == 0 {
			now.Overloaded = []status.Overload{{Broker: "b1", Text: "b1 is overloaded.", Handled: true}}
		}
		texts, _ := messages(m, now, at)
		if got := strings.ReplaceAll(strings.Join(texts, "|"), "Pulsar cluster c: ", ""); got != step.message {
			t.Errorf("minute %d: %q, want %q", minute, got, step.message)
		}
	}
}

func TestDelayMetrics(t *testing.T) {
	for kind, want := range map[loadstate.LimitKind]float64{loadstate.LimitMeasured: 48e6, loadstate.LimitDegraded: 48e6,
		loadstate.LimitPresumed: 0, loadstate.LimitCurrent: 0} {
		g := gauges(t, status.Now{Count: 1, All: []status.Broker{{Name: "b1",
			Delay:         &loadreport.Delay{State: balance.DelayWaiting, Probe: 250, Wait: 4000},
			ObservedLimit: &loadreport.ObservedLimit{Kind: kind, Resource: loadreport.LimitOfNetwork, Value: 48e6}}}})
		if g["ballast_broker_probe_seconds"] != 0.25 || g["ballast_broker_client_wait_seconds"] != 4 ||
			g["ballast_broker_observed_limit_bits_per_second"] != want {
			t.Errorf("%s: metrics %v", kind, g)
		}
	}
}
