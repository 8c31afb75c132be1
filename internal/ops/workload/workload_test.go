package workload

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/topics/event"
)

var defaults = Options{Tenant: "t", Scale: 1, Speed: 1, TraceStep: time.Minute, TopicsPerBundle: 2}

func write(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// expect checks topics, consumers, seconds, messages and bytes.
func expect(t *testing.T, path string, o Options, want ...float64) *Workload {
	t.Helper()
	w, err := Read(t.Context(), path, o)
	if err != nil {
		t.Fatal(err)
	}
	got := []float64{float64(w.Topics), float64(w.Consumers), w.Seconds, w.Messages, w.Bytes}
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %v, want %v", path, got, want)
	}
	return w
}

func TestYAMLWorkload(t *testing.T) {
	w := expect(t, "testdata/shop.yaml", defaults, 21, 61, 600, 1000*300+4000*300+300, 300e6+720e6+48e6+300*1024)
	if ns := w.Namespaces; len(ns) != 1 || ns[0].Name != "t/shop" || ns[0].Bundles != 8 || w.PeakMessages != 4000.5 {
		t.Errorf("namespace %+v, peak %v", ns[0], w.PeakMessages)
	}
	o := defaults
	o.Scale, o.Speed, o.Duration = 2, 10, 40*time.Second
	expect(t, "testdata/shop.yaml", o, 21, 61, 40, 2000*30+8000*10+40, 140e6+40*1024)
	expect(t, write(t, "w.yml", "\ufeff---\r\nduration: '1s' # short\r\ngroups:\r\n- &a {name: a, rate: '010'}\r\n"+
		"- {<<: *a, name: b, subscriptions: 0}\r\n---\r\n"), defaults, 2, 1, 1, 20, 20*1024)
}

func TestInvalidWorkloadsNameLineAndCause(t *testing.T) {
	const head = "duration: 1m\ngroups:\n- name: a\n  rate: 1\n"
	for _, c := range [][2]string{
		{"", "is empty"},
		{head + "\tsize: 9", "line 5 is indented with a tab"},
		{"```yaml\n" + head, "line 1 is a Markdown fence"},
		{"duration:\u00a01m\ngroups: []", "line 1 has a non-breaking space"},
		{"duration: 60", `line 1: duration is "60"`},
		{"duration: 1m\ngroups: []", "groups is empty"},
		{head + "  size: 1KB", `line 5: size is "1KB"`},
		{head + "  topics: 1.5", "whole number"},
		{head + "  topic: 3", `line 5: unknown key "topic"`},
		{head + "  rate: 2", "already defined"},
		{head + "  namespace: ../public", "line 5: namespace"},
		{head + "  changes: [{at: 2m, rate: 1}]", "before the end"},
		{head + "  changes: [{at: 2s}]", "needs a rate"},
		{head + "- {name: b}", "line 5: rate is missing"},
		{head + "- {name: b, rate: NaN}", `rate is "NaN"`},
		{head + "- {name: a, rate: 1}", "names must differ"},
		{head + "- {name: b, rate: 1, topics: 20000}", "exceeds 20000 topics"},
		{head + "- {name: b, rate: 1e7}", "lower --scale"},
		{head + "  bundles: 2\n- {name: b, rate: 1, namespace: a, bundles: 3}", "line 6: bundles is 3"},
		{head + "---\n" + head, "second YAML document"},
	} {
		_, err := Read(t.Context(), write(t, "w.yaml", c[0]), defaults)
		if err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%q: error = %v, want %q", c[0], err, c[1])
		}
	}
}

func TestTraceWorkload(t *testing.T) {
	expect(t, write(t, "t.csv", "orders,1,5,2\nclicks,4,0,8\n"), defaults, 2, 2, 180, 1200, 1200*1024)
	grafana := write(t, "t.csv", "Time,a\n2026-03-01 10:00:00,1 KiB/s\n2026-03-01 10:00:10,3 KiB/s\n")
	expect(t, grafana, defaults, 1, 1, 20, 40, 40*1024)
	expect(t, write(t, "answer", `{"status":"success","data":{"result":[{"values":[[1e9,"1"],[1000000030,"3"]]}]}}`),
		defaults, 1, 1, 60, 120, 120*1024)
	expect(t, write(t, "w.json", `{"duration": "1s", "groups": [{"name": "status", "rate": 5}]}`), defaults,
		1, 1, 1, 5, 5*1024)
	o := defaults
	o.TraceStepGiven = true
	if w := expect(t, grafana, o, 1, 1, 120, 240, 240*1024); !strings.Contains(w.Warnings[0], "10s apart") {
		t.Errorf("warnings = %v", w.Warnings)
	}
}

func TestRecordedWorkloadKeepsRangesFanOutAndSizes(t *testing.T) {
	dir := t.TempDir()
	out, err := recording.NewWriter(recording.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	for i, rate := range []float64{8, 8, 16} {
		out.WriteSample(&recording.Sample{At: 1 + int64(i)*5000, Bundles: []recording.Bundle{
			{Name: "a/b/0x40000000_0x50000000", Owner: "x:1", Measured: true, Topics: 9,
				Traffic: recording.TrafficOf(rate, 3*rate, 100*rate, 300*rate)},
			{Name: "a/idle/0x00000000_0xffffffff", Owner: "x:1", Measured: true, Topics: 1}}})
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	w := expect(t, dir, defaults, 2, 6, 10, 120, 12_000)
	if got := strings.Join(w.Namespaces[0].boundaries, " "); got != "0x00000000 0x40000000 0x50000000 0xffffffff" {
		t.Errorf("boundaries = %s", got)
	}
	for _, s := range w.streams {
		if event.TopicHash(s.Topic)>>28 != 4 || !strings.HasPrefix(s.Topic, "persistent://t/recorded-1/") {
			t.Errorf("%s is outside its bundle", s.Topic)
		}
	}
}

func TestALongStepIsNoInterruption(t *testing.T) {
	dir := t.TempDir()
	out, err := recording.NewWriter(recording.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	for _, minute := range []int64{0, 2, 7, 60} {
		out.WriteSample(&recording.Sample{At: 1 + minute*60_000, Bundles: []recording.Bundle{
			{Name: "a/b/0x00000000_0xffffffff", Owner: "x:1", Measured: true, Topics: 1,
				Traffic: recording.TrafficOf(1, 1, 100, 100)}}})
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	const seconds = (2 + 5 + 1) * 60
	expect(t, dir, defaults, 1, 1, seconds, seconds, 100*seconds)
}

func FuzzWorkload(f *testing.F) {
	seed, err := os.ReadFile("testdata/shop.yaml")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(string(seed))
	f.Add("duration: 1s\ngroups: &g [&a {name: a, rate: 1, changes: *g}, {<<: *a}]")
	f.Fuzz(func(t *testing.T, text string) {
		w := &Workload{Tenant: "t", options: defaults}
		if w.parseYAML(text) != nil {
			return
		}
		for _, s := range w.streams {
			if !strings.HasPrefix(s.Topic, "persistent://t/") || strings.Count(s.Topic, "/") != 4 {
				t.Errorf("%q is outside the tenant's namespaces", s.Topic)
			}
		}
		err := w.eachPhase(t.Context(), func(p phase) error {
			if messages, bytes := p.total(); len(p.rates) != w.Topics || !(messages >= 0 && bytes >= messages) {
				return errors.New("invalid rates")
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}
