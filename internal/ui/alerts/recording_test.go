package alerts

import (
	"strings"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestFailingRecordingAlertsOnceAndResolves(t *testing.T) {
	var failure error
	w, registry := &Webhook{Recording: func() error { return failure }}, prometheus.NewRegistry()
	registry.MustRegister(NewRecordingGauge(w.Recording, "prod"))
	for i, step := range []struct {
		failure error
		gauge   float64
		alert   string
	}{{nil, 0, ""}, {syscall.ENOSPC, 1, "no space left"}, {syscall.ENOSPC, 1, ""}, {nil, 0, "resumed"}} {
		failure = step.failure
		alert := strings.Join(w.recordingAlerts("prod"), "")
		if !strings.Contains(alert, step.alert) || (alert == "") != (step.alert == "") {
			t.Errorf("step %d: alert %q, want %q", i, alert, step.alert)
		}
		if metrics, err := registry.Gather(); err != nil || metrics[0].Metric[0].GetGauge().GetValue() != step.gauge {
			t.Errorf("step %d: metrics %v, %v", i, metrics, err)
		}
	}
}
