//go:build integration

package integration

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	recordings "github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

// scraper starts prometheus or victoria-metrics on the brokers, and returns its address.
func scraper(t *testing.T, c *harness.Cluster, program string, interval time.Duration) string {
	t.Helper()
	var targets []string
	for _, b := range c.Brokers() {
		targets = append(targets, `"`+b.ID+`"`)
	}
	config := workloadFile(t, "scrape.yml", fmt.Sprintf("global: {scrape_interval: %.0fs}\nscrape_configs:\n"+
		"- {job_name: broker, metrics_path: /metrics/, static_configs: [{targets: [%s]}]}\n", interval.Seconds(),
		strings.Join(targets, ",")))
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address, data := free.Addr().String(), filepath.Join(t.ArtifactDir(), program)
	_ = free.Close() // for the server
	args := []string{"--config.file=" + config, "--storage.tsdb.path=" + data, "--web.listen-address=" + address}
	if program == "victoria-metrics" {
		args = []string{"-promscrape.config=" + config, "-storageDataPath=" + data, "-httpListenAddr=" + address,
			"-search.latencyOffset=1s"}
	}
	begin(t, exec.Command(program, args...))
	harness.Eventually(t, time.Minute, program+" is ready", func(context.Context) error {
		response, err := http.Get("http://" + address + "/-/ready")
		if err == nil && response.Body.Close() == nil && response.StatusCode != http.StatusOK {
			err = fmt.Errorf("HTTP %d", response.StatusCode)
		}
		return err
	})
	return "http://" + address
}

// meanThroughput returns the mean bytes per second of each broker between two times, as replay reads a recording.
func meanThroughput(t *testing.T, dir string, from, to time.Time) map[string]float64 {
	t.Helper()
	samples, demands := openRecording(t, dir).Samples(), replay.Demands{}
	defer samples.Close()
	mean, latest, at := map[string]float64{}, map[string]float64{}, from.UnixMilli()
	advance := func(until int64) {
		for id, bytes := range latest {
			mean[id] += bytes * float64(max(until-at, 0)) / float64(to.Sub(from).Milliseconds())
		}
		at = max(at, until)
	}
	for samples.Next() && samples.Sample().At < to.UnixMilli() {
		advance(samples.Sample().At)
		bundles, err := demands.Of(samples.Sample())
		if err != nil {
			t.Fatal(err)
		}
		clear(latest)
		for _, b := range bundles {
			latest[b.Owner] += b.Traffic.Throughput()
		}
	}
	advance(to.UnixMilli())
	return mean
}

// overloads returns the start and the end of each overload in a report.
func overloads(c replay.Comparison) (edges []time.Time) {
	for _, p := range c.Recorded.Timeline {
		if overloaded := p.Utilization > scoreboard.Overloaded; overloaded == (len(edges)%2 == 0) {
			edges = append(edges, p.At)
		}
	}
	return edges
}

// An import agrees with a recording that was made beside it. At full length a broker is overloaded until two of its
// bundles move, and VictoriaMetrics is checked too if it is installed. Timing is checked separately: the rate
// ends where it began, and the run is so long that the error in dating its changes stays below 10% of the traffic.
func TestImportAgreesWithDirectRecording(t *testing.T) {
	for source, manager := range map[string]harness.Manager{"bundle": harness.Modular, "topic": harness.Extensible} {
		t.Run(manager.String(), func(t *testing.T) {
			if manager == harness.Extensible {
				full(t)
			}
			c, scrape := pool.Get(t, slowNICs(manager)), harness.Length(2*time.Second, 30*time.Second)
			c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
			c.SetDynamic(t, "exposeBundlesMetricsInPrometheus", fmt.Sprint(source == "bundle"))
			servers := map[string]string{"prometheus": scraper(t, c, "prometheus", scrape)}
			if _, err := exec.LookPath("victoria-metrics"); err == nil && harness.Measuring() {
				servers["victoria-metrics"] = scraper(t, c, "victoria-metrics", scrape)
			}
			ns, b := c.CreateNamespace(t, 6), c.Brokers()
			c.Place(t, ns, b[0], b[0], b[0], b[0], b[1], b[2])
			bundles := c.Bundles(t, ns)
			layout := traffic.MustLayout(t, traffic.Shape{Bundles: bundles, Rate: 0.75 * evenRate})
			load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Size: evenSize})
			defer requireNoLoss(t, load)
			load.AwaitFlow(t)
			awaitStatistics(t, c, layout)

			direct := filepath.Join(t.ArtifactDir(), "direct")
			recorder := start(t, c, "record", "--out", direct, "--set", "ballastCycleInterval=2s")
			awaitSample(t, direct, "the recording has begun", func(*recordings.Sample, int64) bool { return true })
			time.Sleep(harness.Length(3*time.Second, 20*time.Second)) // load reports and bundle metrics trail statistics
			from := time.Now()
			if harness.Measuring() {
				time.Sleep(30 * time.Second)
				load.SetLoad(3)
				time.Sleep(150 * time.Second)
				c.Move(t, bundles[0], b[1])
				c.Move(t, bundles[1], b[2])
				time.Sleep(5 * time.Minute)
				load.SetLoad(1)
			}
			time.Sleep(harness.Length(4*time.Second, 2*time.Minute))
			recorder.stop(t)
			to := time.Now()

			want, wantReport := meanThroughput(t, direct, from, to), replayed(t, direct)
			for name, address := range servers {
				dir := filepath.Join(t.ArtifactDir(), "from-"+name)
				stdout, stderr, code := run(t, c, "record", "--from-prometheus", address, "--out", dir,
					"--last", (to.Sub(from) + 15*time.Second).Round(time.Second).String(), "--until", to.Format(time.RFC3339))
				if code != 0 || !strings.Contains(stdout, "come from "+source+" metrics") ||
					!strings.Contains(stdout, "are the cluster's") || strings.Contains(stdout, "are assumed") {
					t.Fatalf("%s: exit code %d:\n%s%s", name, code, stdout, stderr)
				}
				got, worst := meanThroughput(t, dir, from, to), 0.0
				for _, broker := range b {
					worst = max(worst, math.Abs(got[broker.ID]/want[broker.ID]-1))
				}
				harness.Figure(t, name+": largest traffic difference", round(worst))
				if !(worst <= 0.1) {
					t.Errorf("%s: bytes/s = %v, recorded directly %v", name, got, want)
				}
				if report := replayed(t, dir); harness.Measuring() {
					compareOverloads(t, name, report, wantReport, scrape)
				}
			}
		})
	}
}

func compareOverloads(t *testing.T, name string, imported, direct replay.Comparison, scrape time.Duration) {
	t.Helper()
	got, want := overloads(imported), overloads(direct)
	if len(got) != 2 || len(want) != 2 || imported.Recorded.BundlesMoved != 2 {
		t.Errorf("%s: overloads %v and %d moves, recorded directly %v; want one overload and two moves", name, got,
			imported.Recorded.BundlesMoved, want)
		return
	}
	for i, edge := range []string{"start", "end"} {
		late := got[i].Sub(want[i])
		harness.Figure(t, name+": "+edge+" of the overload, s late", round(late.Seconds()))
		if late.Abs() > scrape {
			t.Errorf("%s: the overload's %s is %v, recorded directly %v", name, edge, got[i], want[i])
		}
	}
}
