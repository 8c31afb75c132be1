//go:build integration

package integration

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

var controlsOneTopic = regexp.MustCompile(`(?m)^pulsar_scalable_topic_controller_count\{.*\} 1\b`)

// Transactions run on a scalable topic while its segment moves 30 times, and while the broker with its controller and
// their coordinator is drained and restarted. Every committed message arrives, and no aborted one.
func TestScalableTransactionsSurviveADrain(t *testing.T) {
	onPulsar5(t)
	full(t)
	options := evenModular()
	options.Brokers = 1 // it wins every election
	// For each coordinator, the client tries the addresses of its service URL in turn, with growing pauses.
	options.Conf["transactionCoordinatorScalableTopicsParallelism"] = "1"
	// A transaction that has failed holds back later messages until this sweep aborts it.
	options.Conf["transactionCoordinatorScalableTopicsTimeoutSweepIntervalSeconds"] = "5"
	c := startTransactional(t, options)
	namespace := c.CreateNamespace(t, 1)
	topic, path := "topic://"+namespace+"/t", "/admin/v2/scalable/"+namespace+"/t"
	if err := c.Do(t.Context(), http.MethodPut, path+"?numInitialSegments=1", nil); err != nil {
		t.Fatal(err)
	}
	first := c.Brokers()[0]
	var stats struct{ ControllerBroker string }
	if err := c.Get(t.Context(), path+"/stats", &stats); err != nil || stats.ControllerBroker != first.ID {
		t.Fatalf("the controller is %q (%v), want %s", stats.ControllerBroker, err, first.ID)
	}
	second := c.AddBroker(t, nil)
	conn := startJavaServer(t, c, harness.LogDir(t), "testdata/javaclient/SegmentCommits.java")
	defer conn.Close()
	java := &applicationClients{conn: conn, answers: bufio.NewReader(conn)}
	java.do(t, topic)

	bundle := c.Bundles(t, namespace)[0]
	moves := func(to *harness.Broker, args ...string) string {
		t.Helper()
		stdout, stderr, code := run(t, c, append(args, "--execute")...)
		java.do(t, "commit") // which loads the segment
		if owner, err := c.Owner(t.Context(), bundle); code != 0 || err != nil || owner != to.ID {
			t.Fatalf("%v: exit code %d, and the segment is on %q (%v), want %s:\n%s%s", args, code, owner, err, to.ID,
				stdout, tail(stderr))
		}
		return stdout
	}
	for range 15 {
		moves(second, "move", topic, "--to", second.ID)
		moves(first, "move", topic, "--to", first.ID)
	}
	drained := moves(second, "drain", first.ID)
	for _, role := range []string{"it controls 1 scalable topic", "ELECTED_COORDINATORS_STAY"} {
		if !strings.Contains(drained, role) {
			t.Errorf("the drain does not say %q:\n%s", role, drained)
		}
	}

	first.Stop(t)
	java.do(t, "commit")
	// The topic's statistics would elect a controller themselves.
	harness.Eventually(t, time.Minute, "the stream consumer has a new controller", func(context.Context) error {
		if !controlsOneTopic.Match(get(t, second.AdminURL()+"/metrics/")) {
			return errors.New("the other broker controls no topic")
		}
		return nil
	})
	first.Start(t)
	java.do(t, "commit")

	var audit struct{ Committed, Aborted, Failed, Lost, Leaked int }
	if err := json.Unmarshal(java.do(t, "audit"), &audit); err != nil {
		t.Fatal(err)
	}
	harness.Figure(t, "committed transactions", audit.Committed)
	harness.Figure(t, "failed transactions", audit.Failed)
	if audit.Aborted == 0 || audit.Lost > 0 || audit.Leaked > 0 {
		t.Errorf("%+v: want every committed message, and none of some aborted ones", audit)
	}
}
