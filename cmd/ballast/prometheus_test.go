package main

import (
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const untilNoon = "--until=2025-01-01T12:00:00Z"

// prometheusOf serves the topic metrics of two brokers of the demo cluster.
func prometheusOf(t *testing.T, cluster string) string {
	s := &promtest.Server{Scrape: 60}
	for i, rate := range []float64{900, 100} {
		target := promtest.Target(i)
		target["cluster"] = cluster
		s.Broker(target, fmt.Sprint("pulsar-broker-", i+1), promtest.Constant(rate/10))
		for k := range 8 {
			s.Topic(target, fmt.Sprintf("persistent://t/%d/topic-%d", i, k), promtest.Constant(rate))
		}
	}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	return server.URL
}

func TestReplayImportsFromPrometheus(t *testing.T) {
	t.Parallel()
	address, dir := prometheusOf(t, "<b>east</b>"), t.TempDir()
	page, kept, shared := filepath.Join(dir, "report.html"), filepath.Join(dir, "kept"), filepath.Join(dir, "shared")
	expectRun(t, nil, 0,
		`^In simulation, Ballast cuts overload from 30m to (between )?\d+[ms].*CPU limits are 4 cores: from flags`,
		"replay", "--from-prometheus", address, "--last", "30m", untilNoon, "--html", page,
		"--broker-cores", "4", "--out", kept)
	html, err := os.ReadFile(page)
	if text := string(html); err != nil || !strings.Contains(text, "<p>Imported from Prometheus") ||
		!strings.Contains(text, "&lt;b&gt;east") || strings.Contains(text, "<b>east") {
		t.Errorf("error %v, page:\n%s", err, html)
	}
	expectRun(t, nil, 1, "already holds a recording", "record", "--from-prometheus", address, "--out", kept)
	expectRun(t, nil, 0, "anonymized copy", "record", "--from", kept, "--out", shared, "--anonymize")
	expectRun(t, nil, 0, `"assumptions": \[\s+"Imported from Prometheus`, "replay", shared, "-o", "json")
}

func TestImportReadsTheClusterOrARecordingOfIt(t *testing.T) {
	t.Parallel()
	_, environ := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
	args := []string{"record", "--from-prometheus", prometheusOf(t, "east"), "--last=10m", untilNoon}
	recorded := t.TempDir()
	const want = `^Imported 10m of 2 brokers in 21 samples.*no series of 4 brokers.*are the cluster's as of`
	expectRun(t, environ, 0, want, append(args, "--out", recorded)...)
	expectRun(t, nil, 0, "are the cluster's as of", append(args, "--out", t.TempDir(), "--cluster-from", recorded)...)
	other := httptest.NewServer(&promtest.Server{})
	defer other.Close()
	expectRun(t, nil, 0, "The cluster was not read", append(args, "--out", t.TempDir(), "-s", other.URL)...)
}

func TestImportRefusesBadArguments(t *testing.T) {
	t.Parallel()
	replace := strings.NewReplacer("DIR", t.TempDir(), "FROM", "--from-prometheus="+prometheusOf(t, "east"))
	for args, want := range map[string]string{
		"record FROM":                         "--out is missing",
		"record --out DIR --last 1d":          "--last belongs to an import",
		"record --out DIR FROM --duration 1h": "duration",
		"replay DIR FROM":                     "name either",
		"replay DIR --out DIR":                "add --from-prometheus",
		"replay --from-prometheus=":           "not an HTTP address",
		"replay http://me:secret@prometheus":  "not an address: import with --from-prometheus",
		"record http://me:secret@prometheus":  `http://\*\*\*@prometheus`,
		"replay FROM --verify":                "remove --from-prometheus",
		"replay FROM --last week":             `--last is "week"`,
		"replay FROM --last 1y":               "--last is 365d: it must be from 10s to 90d",
		"replay FROM --until 2020-01-01":      "with a zone",
		"replay FROM --step 10m":              "at most 5m",
		"replay FROM --broker-cores NaN":      "--broker-cores is NaN",
		"replay FROM --bundles 0":             "--bundles is 0",
		"replay FROM --selector cluster=west": `no series of Pulsar brokers .*cluster="west"`,
		"replay FROM --cluster-from DIR":      `--cluster-from: .*no \*.avro`,
	} {
		expectRun(t, nil, 1, want, strings.Fields(replace.Replace(args))...)
	}
}
