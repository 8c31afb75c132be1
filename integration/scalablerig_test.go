//go:build integration

package integration

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// onPulsar5 skips a test on any other version.
func onPulsar5(t *testing.T) {
	t.Helper()
	if !strings.HasPrefix(harness.Version(), "5.") {
		t.Skip("needs Pulsar 5 (VERSION=5.0.1)")
	}
}

// scalableRig is a cluster and the v5 Java clients of Segments.java.
type scalableRig struct {
	c    *harness.Cluster
	java *applicationClients
	dir  string // of the artifacts
}

func startScalableRig(t *testing.T, c *harness.Cluster) *scalableRig {
	dir := surgeDir(t)
	conn := startJavaServer(t, c, dir, "testdata/javaclient/Segments.java")
	t.Cleanup(func() { conn.Close() })
	return &scalableRig{c, &applicationClients{conn: conn, answers: bufio.NewReader(conn)}, dir}
}

// ballast runs a command that must succeed and print a text, and returns its output.
func (r *scalableRig) ballast(t *testing.T, want string, args ...string) string {
	t.Helper()
	stdout, stderr, code := run(t, r.c, args...)
	if code != 0 || !strings.Contains(stdout, want) {
		t.Fatalf("%v: exit code %d, want %q:\n%s%s", args, code, want, stdout, tail(stderr))
	}
	return stdout
}

// scalableTopic is the only topic of its namespace.
type scalableTopic struct {
	*scalableRig
	name, namespace, path string
}

// eachKind names one consumer of each kind.
var eachKind = []string{"stream", "queue", "checkpoint"}

// create makes a topic with one segment, and connects its producer and its consumers.
func (r *scalableRig) create(t *testing.T, namespace string, consumers ...string) scalableTopic {
	t.Helper()
	s := scalableTopic{r, "topic://" + namespace + "/t", namespace, "/admin/v2/scalable/" + namespace + "/t"}
	if err := r.c.Do(t.Context(), http.MethodPut, s.path+"?numInitialSegments=1", nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.c.Do(context.Background(), http.MethodDelete, s.path+"?force=true", nil); err != nil {
			t.Error(err)
		}
	})
	s.each(t, "open", consumers...)
	return s
}

type flowReport struct {
	Sent, Stored, Failed int
	Consumers            map[string]struct {
		Missing, Duplicates int
		WaitMillis          int64 // of the oldest message that it lacks
	}
}

// longestWait is that of the consumers in eachKind.
func (f flowReport) longestWait() (longest time.Duration) {
	for _, name := range eachKind {
		longest = max(longest, time.Duration(f.Consumers[name].WaitMillis)*time.Millisecond)
	}
	return longest
}

// do sends a command to the topic's clients.
func (s scalableTopic) do(t *testing.T, words ...any) (f flowReport) {
	t.Helper()
	if err := json.Unmarshal(s.java.do(t, append([]any{s.name}, words...)...), &f); err != nil {
		t.Fatal(err)
	}
	return f
}

func (s scalableTopic) each(t *testing.T, command string, consumers ...string) {
	t.Helper()
	for _, consumer := range consumers {
		s.do(t, command, consumer)
	}
}

// settle stops the producer, and returns when the consumers have every stored message, or have got none for 20s.
func (s scalableTopic) settle(t *testing.T, consumers ...string) (f flowReport, missing int) {
	t.Helper()
	s.do(t, "send", 0, 8, 1)
	for progress, before := time.Now(), -1; ; before = missing {
		time.Sleep(500 * time.Millisecond)
		f = s.do(t, "report")
		missing = f.Sent - f.Stored - f.Failed
		for _, name := range consumers {
			missing += f.Consumers[name].Missing
		}
		if missing != before {
			progress = time.Now()
		}
		if missing == 0 || time.Since(progress) > 20*time.Second {
			return f, missing
		}
	}
}

// requireAll fails unless the consumers get every stored message.
func (s scalableTopic) requireAll(t *testing.T, consumers ...string) flowReport {
	t.Helper()
	f, missing := s.settle(t, consumers...)
	if missing > 0 || f.Stored == 0 {
		t.Errorf("the consumers %v of %s lack %d messages: %+v", consumers, s.name, missing, f)
	}
	return f
}

// audit is requireAll for all consumers, and reports the failed sends and the duplicates.
func (s scalableTopic) audit(t *testing.T, title string) {
	t.Helper()
	names := slices.Sorted(maps.Keys(s.do(t, "report").Consumers))
	f := s.requireAll(t, names...)
	text := fmt.Sprintf("%d stored, %d sends failed; lost and duplicated", f.Stored, f.Failed)
	for _, name := range names {
		text += fmt.Sprintf(", %s %d and %d", name, f.Consumers[name].Missing, f.Consumers[name].Duplicates)
	}
	harness.Figure(t, title, text)
}

// layout returns the active segments by their keys, and the topic's own policy. It does not use Ballast's client.
func (s scalableTopic) layout(t *testing.T) (active []cluster.Segment, policy map[string]any) {
	t.Helper()
	var answer struct {
		AutoScalePolicy map[string]any
		Segments        map[int64]struct {
			HashRange struct{ Start, End uint16 }
			Sealed    bool
		}
	}
	if err := s.c.Get(t.Context(), s.path, &answer); err != nil {
		t.Fatal(err)
	}
	for id, x := range answer.Segments {
		if !x.Sealed {
			active = append(active, cluster.Segment{Topic: s.name, Start: x.HashRange.Start, End: x.HashRange.End, ID: id})
		}
	}
	slices.SortFunc(active, func(a, b cluster.Segment) int { return int(a.Start) - int(b.Start) })
	return active, answer.AutoScalePolicy
}

func (s scalableTopic) active(t *testing.T) []cluster.Segment {
	t.Helper()
	active, _ := s.layout(t)
	return active
}

type segmentStats struct {
	OwnerBroker   string
	Subscriptions map[string]any
}

func (s scalableTopic) stats(t *testing.T, segment cluster.Segment) (stats segmentStats) {
	t.Helper()
	harness.Eventually(t, 30*time.Second, "the segment is loaded", func(ctx context.Context) error {
		return s.c.Get(ctx, fmt.Sprintf("%s/segments/%d/stats", s.path, segment.ID), &stats)
	})
	return stats
}
