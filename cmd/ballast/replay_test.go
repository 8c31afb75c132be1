package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// expectRun checks a command's exit code, and its standard output and error against a pattern.
func expectRun(t *testing.T, environ []string, wantCode int, pattern string, args ...string) {
	t.Helper()
	stdout, stderr, code := ballast(t, environ, args...)
	if code != wantCode || !regexp.MustCompile("(?s)"+pattern).MatchString(stdout+stderr) {
		t.Fatalf("%v: exit code %d, want %d and %s:\n%s%s", args, code, wantCode, pattern, stdout, stderr)
	}
}

func TestRecordedDemoVerifiesAndReplays(t *testing.T) {
	t.Parallel()
	dir, shared := t.TempDir(), t.TempDir()
	expectRun(t, nil, 0, "", "demo", "--listen", "127.0.0.1:0", "--record", dir)
	expectRun(t, nil, 0, `^Identical: .* \d\d+ moves\.\n$`, "replay", dir, "--verify")
	// Ballast balanced the recorded cluster too, so the headline depends on how soon it did.
	expectRun(t, nil, 0, `^[^\n]*(In simulation, Ballast|Ballast would not have helped).* (9\d|100)% of the recorded`,
		"replay", dir)
	expectRun(t, nil, 0, `"strategy": "Avg\+Avg".*"simulated": \{\s+"brokers": 4`,
		"replay", dir, "--strategy", "AvgShedder", "--brokers", "4", "-o", "json")
	expectRun(t, nil, 0, "anonymized copy", "record", "--from", dir, "--out", shared, "--anonymize")
	expectRun(t, nil, 0, `Cluster "anonymized".* 120 bundles`, "replay", shared)
	expectRun(t, nil, 1, "already anonymized", "record", "--from", shared, "--out", t.TempDir(), "--anonymize")
	expectRun(t, nil, 1, "no engine inputs", "replay", shared, "--verify")
	expectRun(t, nil, 0, `^Dry run: .*ballast-load/recorded-1`, "load", shared, "--scale", "0.01")
}

func TestRecordWorksOnEveryLoadManager(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]simulate.Kind{"extensible": simulate.Extensible, "modular": simulate.Modular,
		"simple": simulate.Simple} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				config, dir := simulate.DemoCluster(1), t.TempDir()
				config.Kind = kind
				_, environ := memoryCluster(t, config, simulate.EmbeddedOptions{SelfDriven: true})
				expectRun(t, environ, 0, `Recorded \d+ samples`, "record", "--out", dir, "--duration", "5s",
					"--set", "ballastCycleInterval=1s")
				expectRun(t, nil, 0, `"loadManager": "`+name+`".*"bundles": 120,\s+"coverage": (1|0\.9)`,
					"replay", dir, "-o", "json")
			})
		})
	}
}

func TestRecordingCommandsRefuseBadArguments(t *testing.T) {
	t.Parallel()
	environ := embedded(t)
	for args, want := range map[string]string{
		"record":                          "--out is missing",
		"record --out DIR --max-size 10":  "at least 1MB",
		"record --out DIR --from DIR":     "add --anonymize",
		"run --anonymize":                 "add --record DIR",
		"replay DIR":                      `no \*.avro files`,
		"replay DIR --verify --brokers 3": "remove --brokers",
		"replay DIR --brokers 0":          "from 1 to 1000",
		"replay DIR --strategy best":      "must be one of",
		"replay DIR --set nothing=1":      "unknown key",
		"replay DIR --html DIR/x/y.html":  "--html",
		"load":                            "name either",
		"load DIR --scale NaN":            "--scale is NaN",
		"load DIR --tenant public/x":      "--tenant",
	} {
		expectRun(t, environ, 1, want, strings.Fields(strings.ReplaceAll(args, "DIR", t.TempDir()))...)
	}
}

// recordUnbalanced records ten minutes of the demo cluster without a balancer.
func recordUnbalanced(t *testing.T, name string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	c, err := simulate.New(simulate.DemoCluster(1))
	if err != nil {
		t.Fatal(err)
	}
	w, err := recording.NewWriter(recording.Options{Dir: dir,
		Start: recording.Start{Cluster: name, LoadManager: c.Settings().LoadManagerClassName}})
	if err != nil {
		t.Fatal(err)
	}
	for c.Run(3 * time.Minute); c.Elapsed() <= 13*time.Minute; c.Run(5 * time.Second) {
		w.WriteSample(recording.SampleOf(c.Snapshot()))
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestReplayReportInABrowser(t *testing.T) {
	t.Parallel()
	const markup = "<img src=x onerror=alert(1)>"
	s, dir, page := browse(t), recordUnbalanced(t, "</title>"+markup), filepath.Join(t.TempDir(), "report.html")
	if err := os.WriteFile(filepath.Join(dir, markup+".avro"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expectRun(t, nil, 0, "^In simulation", "replay", dir, "--html", page)
	s.do("open the report", chromedp.Navigate("file://"+page))
	for _, claim := range []string{
		`document.body.innerText.startsWith("In simulation, Ballast cuts")`,
		`document.body.innerText.split("` + markup + `").length == 3`,
		`document.querySelector("thead").innerText.includes("(simulated)")`,
		`!document.querySelector("script, [src], [href]") && !performance.getEntriesByType("resource").length`,
		`[...document.querySelectorAll("path")].filter(p => p.getBoundingClientRect().width > 600).length == 6`,
		`[...document.querySelectorAll("path.simulated")].every(p => p.getBBox().height > 10 && p.getBBox().y >= 0)`,
		`document.documentElement.scrollWidth <= innerWidth`,
	} {
		if !get(s, claim, chromedp.Evaluate[bool](claim)) {
			t.Errorf("false: %s", claim)
		}
	}
}
