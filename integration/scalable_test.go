//go:build integration

package integration

import (
	"bufio"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

// Commands move a segment and then split it, while its checkpoint consumer lags and its queue is not registered. Every
// consumer gets every message, and the policies are restored. A plain unload is the control.
func TestScalableTopicLosesNothing(t *testing.T) {
	if !strings.HasPrefix(harness.Version(), "5.") {
		t.Skip("needs Pulsar 5 (VERSION=5.0.1)")
	}
	onBothManagers(t, scalableTopicLosesNothing)
}

func scalableTopicLosesNothing(t *testing.T, c *harness.Cluster) {
	const backlog, more = 6000, 200 // the client's queues hold about 2,000 messages
	source, destination := c.Brokers()[0], c.Brokers()[1]
	conn := startJavaServer(t, c, harness.LogDir(t), "testdata/javaclient/Segments.java")
	defer conn.Close()
	java := &applicationClients{conn: conn, answers: bufio.NewReader(conn)}
	ask := func(namespace string, words ...any) int {
		answer := java.do(t, append([]any{"topic://" + namespace + "/t"}, words...)...)
		n, err := strconv.Atoi(strings.TrimSpace(string(answer)))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	flow := func(namespace string, messages int) (sent int) {
		sent = ask(namespace, "send", messages)
		for _, consumer := range []string{"stream", "queue"} {
			if got := ask(namespace, consumer); got != sent {
				t.Errorf("the %s consumer in %s has %d of %d messages", consumer, namespace, got, sent)
			}
		}
		return sent
	}
	ballast := func(want string, args ...string) {
		if stdout, stderr, code := run(t, c, args...); code != 0 || !strings.Contains(stdout, want) {
			t.Fatalf("%v: exit code %d, want %q:\n%s%s", args, code, want, stdout, tail(stderr))
		}
	}
	control, protected := c.CreateNamespace(t, 1), c.CreateNamespace(t, 1)
	for _, namespace := range []string{control, protected} {
		c.Place(t, namespace, source)
		path := "/admin/v2/scalable/" + namespace + "/t"
		if err := c.Do(t.Context(), http.MethodPut, path+"?numInitialSegments=1", nil); err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := c.Do(t.Context(), http.MethodDelete, path+"?force=true", nil); err != nil {
				t.Error(err)
			}
		}()
		flow(namespace, backlog)
	}

	c.Move(t, c.Bundles(t, control)[0], destination)
	ballast("done", "move", "topic://"+protected+"/t", "--to", destination.ID, "--execute")
	flow(protected, more)
	ballast("its halves are on", "split", protected+"/t", "--execute")
	sent := flow(protected, more)
	if sent := flow(control, more); ask(control, "checkpoint") == sent {
		t.Error("the control lost nothing, so this test shows nothing")
	}
	leader := start(t, c, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=")
	if got := ask(protected, "checkpoint"); got != sent {
		t.Errorf("the checkpoint consumer has %d of %d messages", got, sent)
	}
	leader.says(t, "restored retention", 4*time.Minute)
	if code := leader.stop(t); code != 0 {
		t.Errorf("the leader exited with %d", code)
	}
	ballast("", "release")
	var layout struct{ AutoScalePolicy map[string]any }
	if err := c.Get(t.Context(), "/admin/v2/scalable/"+protected+"/t", &layout); err != nil ||
		len(layout.AutoScalePolicy) > 0 {
		t.Errorf("the topic's policy is %v (%v), want none", layout.AutoScalePolicy, err)
	}
}
