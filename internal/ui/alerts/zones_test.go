package alerts

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/internal/status"
)

func TestZoneLossMetrics(t *testing.T) {
	now := status.Now{Cluster: "c", At: 1}
	if _, exported := gauges(t, now)["ballast_zone_loss_fits"]; exported {
		t.Error("a cluster without zones has the metric")
	}
	now.ZoneLoss = &sizing.ZoneLoss{Zone: "a", Utilization: 1.01}
	g := gauges(t, now)
	if fits, ok := g["ballast_zone_loss_fits"]; !ok || fits != 0 || g["ballast_zone_loss_utilization"] != 1.01 {
		t.Errorf("metrics: %v", g)
	}
}
