package alerts

import (
	"slices"
	"strings"
	"testing"
	"time"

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

func TestZoneLossIsPosted(t *testing.T) {
	m, at := Memory{}, time.Unix(1e9, 0)
	worst := func(zone string, fits bool) (now status.Now) {
		now.ZoneLoss = &sizing.ZoneLoss{Zone: zone, Fits: fits}
		return now
	}
	for i, period := range []struct {
		now      status.Now
		minutes  int
		messages []string
	}{
		{worst("a", true), 60, nil},
		{worst("a", false), 20, nil},
		{worst("b", false), 20, []string{`the worst is "b"`}}, // another worst zone does not restart the wait
		{status.Now{Blind: "totals differ"}, 60, []string{"Balance unknown"}},
		{worst("b", true), 60, []string{"Resolved: load data", "Resolved: the loss of a zone"}},
	} {
		var got []string
		for range period.minutes {
			at = at.Add(time.Minute)
			period.now.At = at.UnixMilli()
			texts, _ := messages(m, period.now, at)
			got = append(got, texts...)
		}
		if !slices.EqualFunc(got, period.messages, strings.Contains) {
			t.Errorf("period %d: messages %q, want %q", i, got, period.messages)
		}
	}
}
