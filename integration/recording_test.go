//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	recordings "github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/replay"
)

// jsonResult waits for a program that must succeed and decodes its output.
func jsonResult[T any](t *testing.T, p *program) (result T) {
	t.Helper()
	code := p.wait(t)
	stdout, stderr := p.text()
	if err := json.Unmarshal([]byte(stdout), &result); code != 0 || err != nil {
		t.Fatalf("exit code %d, %v:\n%s\n%s", code, err, stdout, stderr)
	}
	return result
}

func replayed(t *testing.T, dir string) replay.Comparison {
	t.Helper()
	return jsonResult[replay.Comparison](t, launch(t, nil, "replay", dir, "-o", "json"))
}

func openRecording(t *testing.T, path string) *recordings.Recording {
	t.Helper()
	rec, err := recordings.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return rec
}

// Two processes record to one directory through a drain and a failover; at full length a broker dies too.
func TestRecordedDecisionsVerify(t *testing.T) {
	for _, options := range []harness.Options{evenExtensible(), evenModular()} {
		t.Run(options.Manager.String(), func(t *testing.T) {
			if options.Manager == harness.Modular {
				full(t)
			}
			c, dir := pool.Get(t, options), t.ArtifactDir()
			c.SetDynamic(t, "loadBalancerSheddingEnabled", "false") // the six moves below must be Ballast's
			ns, drained := c.CreateNamespace(t, 12), c.Brokers()[1]
			c.Place(t, ns, c.Brokers()[0], drained)
			layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Rate: 100})
			load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Size: evenSize})
			defer requireNoLoss(t, load)
			load.AwaitFlow(t)
			if harness.Full() {
				awaitStatistics(t, c, layout)
			}
			args := []string{"run", "--mode", "govern", "--take-over", "--record", dir,
				"--set", "ballastHttpListenAddress=", "--set", "ballastCycleInterval=1s"}
			epoch := leads(decisions(t, c, time.Time{})).Epoch
			first := start(t, c, args...)
			lead, _ := newLeader(t, c, epoch, 2*time.Minute)
			second := start(t, c, args...)
			command(t, c, 0, "drain", drained.ID, "--execute")
			awaitSample(t, dir, "the drain is recorded", func(s *recordings.Sample, since int64) bool { return s.At > since })
			first.signal(t, syscall.SIGKILL)
			newLeader(t, c, lead.Epoch, 2*time.Minute)
			if _, stderr, code := run(t, c, "undrain", drained.ID); code != 0 {
				t.Fatalf("undrain: %s", stderr)
			}
			awaitSample(t, dir, "the new leader records bundles", func(s *recordings.Sample, since int64) bool {
				return s.At > since && len(s.Bundles) > 0
			})
			if harness.Full() {
				c.Brokers()[2].Kill(t)
				awaitSample(t, dir, "the death is recorded", func(s *recordings.Sample, since int64) bool {
					return len(s.Brokers) == 2 && s.At > since+40_000
				})
			}
			second.stop(t)

			v := jsonResult[replay.Verification](t, launch(t, nil, "replay", dir, "--verify", "-o", "json"))
			harness.Figure(t, "verified", fmt.Sprintf("%d steps, %d cycles, %d moves", v.Steps, v.Cycles, v.Moves))
			if !v.Identical || v.Engines < 2 || v.Moves < 6 || len(v.Gaps) != 1 {
				t.Errorf("want two engines, the drain's moves and the killed leader's open file: %+v", v)
			}
			if files := openRecording(t, dir).Files; options.Manager == harness.Modular {
				javaReadsRecording(t, c, files[len(files)-1].Path)
			}
		})
	}
}

// awaitSample waits for a sample on disk. since is the time of the call in Unix ms.
func awaitSample(t *testing.T, dir, what string, wanted func(s *recordings.Sample, since int64) bool) {
	t.Helper()
	since := time.Now().UnixMilli()
	harness.Eventually(t, 3*time.Minute, what, func(context.Context) error {
		time.Sleep(time.Second)
		rec, err := recordings.Open(dir)
		if err != nil {
			return err
		}
		samples := rec.Samples()
		defer samples.Close()
		for samples.Next() {
			if wanted(samples.Sample(), since) {
				return nil
			}
		}
		return errors.New("no such sample")
	})
}

// javaReadsRecording checks that Apache Avro for Java finds the same steps and final rates in a file.
func javaReadsRecording(t *testing.T, c *harness.Cluster, path string) {
	t.Helper()
	rec, steps, rates := openRecording(t, path), 0, ""
	for r := rec.Steps(); r.Next(); {
		if r.Step() != nil {
			steps++
		}
	}
	for r := rec.Samples(); r.Next(); {
		rates = ""
		for _, b := range r.Sample().Bundles {
			rates += fmt.Sprintln(b.Name, int64(b.Traffic.BytesIn))
		}
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	java := c.RunJavaWith(t, map[string][]byte{"r.avro": data}, "testdata/ReadRecording.java", "/tool/r.avro")
	harness.Eventually(t, 2*time.Minute, "Java has read the file", func(ctx context.Context) error {
		if _, ended, err := java.Ended(ctx); !ended {
			return errors.Join(err, errors.New("still running"))
		}
		return nil
	})
	want := fmt.Sprintf("version 1, %d steps\n%s", steps, rates)
	if got := java.Output(t.Context()); rates == "" || !strings.Contains(got+"\n", want) {
		t.Errorf("Java read:\n%s\nwant:\n%s", got, want)
	}
}

// ballast record sees all traffic, also beyond the top bundles, and leaves topics and configuration alone.
func TestRecordIsCompleteAndReadOnly(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular, harness.Simple} {
		t.Run(manager.String(), func(t *testing.T) {
			c := pool.Get(t, harness.Options{Manager: manager, Brokers: 1, Conf: quickReports()})
			dir := filepath.Join(t.ArtifactDir(), "recording")
			layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, c.CreateNamespace(t, 24)),
				TopicsPerBundle: 1, Rate: 100})
			traffic.Start(t, c.ServiceURL(), layout, traffic.Options{}).AwaitFlow(t)
			awaitStatistics(t, c, layout)
			before := conf(t, c)
			if _, stderr, code := run(t, c, "record", "--out", dir, "--duration", "21s"); code != 0 {
				t.Fatalf("record: %s", stderr)
			}
			var topics []string
			err := c.Get(t.Context(), "/admin/v2/namespaces/pulsar/system/topics?mode=ALL&includeSystemTopic=true", &topics)
			if err != nil || strings.Contains(fmt.Sprint(topics), "ballast") || !maps.Equal(before, conf(t, c)) {
				t.Errorf("the cluster changed: topics %v, %v", topics, err)
			}
			got := replayed(t, dir)
			harness.Figure(t, "coverage", round(got.Coverage))
			if got.Coverage < 0.95 || got.Bundles < 24 {
				t.Errorf("%d bundles cover %.2f of the traffic", got.Bundles, got.Coverage)
			}
			if r := playedToTheEnd(t, c, dir, "--speed", "5"); r.Planned < 80*r.Seconds || r.Planned > 120*r.Seconds {
				t.Errorf("the recording of 100 msg/s plays as %+v", r)
			}
			trace := workloadFile(t, "trace.csv", "orders,10,30,20\nclicks,40,0,50\n")
			if r := playedToTheEnd(t, c, trace, "--trace-step", "2s"); r.Planned < 270 || r.Planned > 330 {
				t.Errorf("the trace of 300 messages plays as %+v", r)
			}
		})
	}
}
