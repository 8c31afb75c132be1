package leader_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
)

// The counters agree with what happened to the cluster, and failures are exported before the first one.
func TestMetricsOfADrain(t *testing.T) {
	w, registry := drainTown(1), prometheus.NewRegistry()
	defer w.stop()
	w.options = func(s *leader.Service) { s.Metrics = leader.NewMetrics(registry, "c") }
	w.start()
	w.run(time.Second)
	w.order(t, engine.CommandDrain, drainOf(a))
	w.run(time.Minute)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			labels := m.GetLabel()
			got[f.GetName()+" "+labels[len(labels)-1].GetValue()] = m.GetCounter().GetValue()
		}
	}
	for name, want := range map[string]int{"ballast_actions_total done": 12, "ballast_actions_total failed": 0,
		"ballast_lb_unload_bundle_total bundleUnloading": w.on(b) + w.on(c),
		"ballast_unload_requests_total c":                len(w.requests),
		"ballast_cycles_total nothing":                   len(w.cycles) - 1} {
		if value, ok := got[name]; !ok || value != float64(want) {
			t.Errorf("%s is %v (exported: %t), want %d", name, value, ok, want)
		}
	}
}
