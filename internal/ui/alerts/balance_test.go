package alerts

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/internal/status"
)

func gauges(t *testing.T, now status.Now) map[string]float64 {
	t.Helper()
	now = assessed(now, time.UnixMilli(now.At))
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(NewCollector(func() (status.Now, <-chan struct{}) { return now, nil }, "prod"))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]float64{}
	for _, f := range families {
		out[f.GetName()] = f.GetMetric()[0].GetGauge().GetValue()
	}
	return out
}

func TestBalanceAlertsAndMetrics(t *testing.T) {
	m, at := Memory{}, time.Unix(1e9, 0)
	for _, hour := range []struct {
		now               status.Now
		imbalanced, blind float64
		messages          []string
	}{
		{status.Now{Balance: status.Tolerated, MaxMean: 2}, 0, 0, nil},
		{status.Now{Balance: status.Imbalanced, MaxMean: 2}, 1, 0, []string{"For 30m: Imbalanced"}},
		// Going blind must not resolve the imbalance.
		{status.Now{Balance: status.Unknown, Blind: "totals differ"}, 0, 1, []string{"Balance unknown: totals differ"}},
		{status.Now{Balance: status.Balanced, MaxMean: 1}, 0, 0, []string{"Resolved: load data", "Resolved: the imbalance"}},
	} {
		var got []string
		for range 60 {
			at = at.Add(time.Minute)
			hour.now.At = at.UnixMilli()
			texts, _ := messages(m, hour.now, at)
			got = append(got, texts...)
		}
		if !slices.EqualFunc(got, hour.messages, strings.Contains) {
			t.Errorf("%s: messages %q, want %q", hour.now.Balance, got, hour.messages)
		}
		if g := gauges(t, hour.now); g["ballast_imbalanced"] != hour.imbalanced || g["ballast_blind"] != hour.blind {
			t.Errorf("%s: metrics %v", hour.now.Balance, g)
		}
	}
}

func TestRecommendedBrokersMetric(t *testing.T) {
	const name = "ballast_recommended_brokers"
	if value, ok := gauges(t, status.Now{At: 1})[name]; ok {
		t.Errorf("without a recommendation %s is %v, want it absent", name, value)
	}
	if value := gauges(t, status.Now{At: 1, Recommended: &status.Recommended{Brokers: 4}})[name]; value != 4 {
		t.Errorf("%s is %v, want 4", name, value)
	}
}

func TestBrokersAreExportedAsTheLeaderSeesThem(t *testing.T) {
	b := status.Broker{Name: "b1", Known: true, Measured: true, Usage: 0.88, Load: 5e6}
	now := status.Now{Mode: "govern", Instance: "a", Leader: "a", At: 1, Count: 1, Limit: 0.85, All: []status.Broker{b}}
	if g := gauges(t, now); g["ballast_broker_utilization"] != 0.88 || g["ballast_overload_threshold"] != 0.85 ||
		g["ballast_broker_demand_bytes_per_second"] != 5e6 {
		t.Errorf("the leader exports %v", g)
	}
	standby := now
	standby.Leader, b.Trouble = "b", "it does not report"
	now.All = []status.Broker{b}
	for _, now := range []status.Now{standby, now} {
		if usage, exported := gauges(t, now)["ballast_broker_utilization"]; exported {
			t.Errorf("%+v exports a utilization of %v", now, usage)
		}
	}
}
