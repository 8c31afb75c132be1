//go:build integration

package integration

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	recordings "github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/ui/replayreport"
)

// A link is saturated for three minutes while its broker reports 10 Gbit/s, and nothing relieves it. The report that is
// imported from Prometheus names that broker alone, and suggests the link's real speed as its limit.
func TestImportedReportNamesASaturatedLink(t *testing.T) {
	full(t)
	const broker, calm, surge = 0, 2 * time.Minute, 3 * time.Minute
	r := startLinkRig(t, linkCase{harness.Modular, "10G", "none"})
	c := r.base.c
	c.SetDynamic(t, sheddingEnabled, "false")
	server := scraper(t, c, "prometheus", predictionScrape)
	begun := r.begin("rest")
	r.watch(t, calm)
	surged := r.begin("surge")
	r.offer(broker, 1.1)
	r.watch(t, surge)
	r.offer(-1, 0)
	r.begin("rest")
	r.watch(t, time.Minute) // brokers report a minute's latency when it is over

	report := importReport(t, c, server, time.Since(begun), time.Now(), filepath.Join(r.dir, "import"))
	r.catchUp(t, 3*time.Second)
	r.finish(t)
	if report.Recorded.OverloadMinutes > 0 {
		t.Errorf("the brokers reported %.0f%%, so the overload was not hidden", 100*report.Recorded.PeakUtilization)
	}
	if report.Latency == nil || len(report.Latency.Episodes) != 1 {
		t.Fatalf("publish latency is %+v, want one episode", report.Latency)
	}
	episode := report.Latency.Episodes[0]
	if id := c.Brokers()[broker].ID; episode.Broker != id || episode.From.Before(surged.Add(-predictionScrape)) {
		t.Errorf("the episode is %+v, want one on %s after %v", episode, id, surged)
	}
	i := slices.IndexFunc(episode.Limits, func(l recordings.SuggestedLimit) bool { return l.Resource == "bandwidthOut" })
	if i < 0 {
		t.Fatalf("the suggested limits are %+v, want bandwidthOut", episode.Limits)
	}
	limit := 1000 * episode.Limits[i].Limit // from kbit/s
	harness.Require(t, "suggested limit, Mbit/s", round(limit/1e6), "within 20% of 12.5",
		limit >= 0.8*linkBits && limit <= 1.2*linkBits)
}

// importReport imports a period from Prometheus into dir, and returns its report. The HTML report goes beside dir.
func importReport(t *testing.T, c *harness.Cluster, server string, last time.Duration, until time.Time,
	dir string) replayreport.Report {
	t.Helper()
	stdout, stderr, code := run(t, c, "record", "--from-prometheus", server, "--out", dir,
		"--last", last.Round(time.Second).String(), "--until", until.Format(time.RFC3339))
	if code != 0 {
		t.Fatalf("the import's exit code is %d:\n%s%s", code, stdout, stderr)
	}
	report := jsonResult[replayreport.Report](t, launch(t, nil, "replay", dir, "-o", "json", "--html", dir+".html"))
	t.Logf("the report of %s:\n%s", dir, report.Text())
	return report
}
