package leader

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics/event"
)

// Metrics with Pulsar's names, but for the prefix, have Pulsar's labels. The table is that of what brokers export, but
// for the label broker where it would name the exporting broker, which Ballast is not.
func TestPulsarsMetrics(t *testing.T) {
	want := map[string]struct {
		metric string
		labels []string // beside cluster and metric
	}{
		"ballast_lb_resource_usage":                {"loadBalancing", []string{"broker", "feature"}},
		"ballast_lb_resource_usage_stats":          {"bundleUnloading", []string{"feature", "stat"}},
		"ballast_lb_unload_bundle_total":           {"bundleUnloading", nil},
		"ballast_lb_unload_broker_total":           {"bundleUnloading", nil},
		"ballast_lb_unload_broker_breakdown_total": {"bundleUnloading", []string{"reason", "result"}},
		"ballast_lb_bundles_split_total":           {"bundlesSplit", nil},
		"ballast_lb_bundles_split_breakdown_total": {"bundlesSplit", []string{"reason", "result"}},
	}
	registry := prometheus.NewRegistry()
	m := NewMetrics(registry, "c")
	m.cycle(&engine.Cycle{Plan: plan.Plan{LoadAvg: 0.5, LoadStd: 0.1,
		Counts: []plan.Count{{Label: "Success", Reason: "Overloaded", N: 2}}},
		Snapshot: &balance.Snapshot{Brokers: []balance.Broker{{ID: "a:8080",
			Load: &event.BrokerLoadData{WeightedMaxEMA: 0.5, MaxResourceUsage: 0.6}}}}})
	outcome := func(action plan.Action, result engine.Result) engine.Outcome {
		return engine.Outcome{Decision: plan.Decision{Action: action, Source: "a:8080", Destination: "b:8080",
			PulsarReason: "MsgRate"}, Result: result}
	}
	cy := &engine.Cycle{Outcomes: []engine.Outcome{
		outcome(plan.Transfer, engine.Done), outcome(plan.Unload, engine.Elsewhere),
		outcome(plan.Split, engine.Done), outcome(plan.Split, engine.Done), outcome(plan.Split, engine.TimedOut),
		outcome(plan.Split, engine.Skipped)}}
	for _, o := range cy.Outcomes {
		m.acted(o)
	}
	m.ended(cy)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{} // of counters, by name and the values of result and reason
	for _, f := range families {
		w, known := want[f.GetName()]
		if !known {
			if strings.HasPrefix(f.GetName(), "pulsar_") {
				t.Errorf("%s would be counted among the brokers' own", f.GetName())
			}
			continue
		}
		delete(want, f.GetName())
		for _, x := range f.GetMetric() {
			labels := map[string]string{}
			for _, l := range x.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			if labels["cluster"] != "c" || labels["metric"] != w.metric {
				t.Errorf("%s has %v, want metric=%s", f.GetName(), labels, w.metric)
			}
			values[f.GetName()+" "+labels["result"]+" "+labels["reason"]] += x.GetCounter().GetValue()
			delete(labels, "cluster")
			delete(labels, "metric")
			if names := slices.Sorted(maps.Keys(labels)); !slices.Equal(names, w.labels) {
				t.Errorf("%s has the labels %q, want %q", f.GetName(), names, w.labels)
			}
		}
	}
	for name := range want {
		t.Errorf("%s is missing", name)
	}
	for key, n := range map[string]float64{
		"ballast_lb_unload_bundle_total  ":                            2,
		"ballast_lb_unload_broker_total  ":                            1,
		"ballast_lb_unload_broker_breakdown_total Success Overloaded": 2,
		"ballast_lb_bundles_split_total  ":                            2,
		"ballast_lb_bundles_split_breakdown_total Success MsgRate":    2,
		"ballast_lb_bundles_split_breakdown_total Failure Unknown":    1,
	} {
		if values[key] != n {
			t.Errorf("%q is %v, want %v", key, values[key], n)
		}
	}
}
