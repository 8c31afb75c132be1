package main

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
)

func TestAnUnchangedCycleIsLoggedOnceIfTheBalanceDiffers(t *testing.T) {
	var log strings.Builder
	cluster := &connect.Cluster{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	s := &session{Session: &operate.Session{Cluster: cluster}, hub: dashboard.NewHub(dashboard.About{})}
	logged := status.Watching
	for range 3 {
		s.logPlan(&engine.Cycle{Unchanged: true, Snapshot: &balance.Snapshot{}}, conditionLog{}, &logged)
	}
	if got := strings.Count(log.String(), "msg=cycle"); got != 1 {
		t.Errorf("%d cycles were logged, want 1:\n%s", got, &log)
	}
}
