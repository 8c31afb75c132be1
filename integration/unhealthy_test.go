//go:build integration

package integration

import (
	"context"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/topics"
)

// cutFromBookie rejects a broker's connections to the bookie, inside the broker's own network namespace. It stays
// registered and keeps reporting load. That lasts until undo is called or the test ends.
func cutFromBookie(t *testing.T, b *harness.Broker) (undo func()) {
	t.Helper()
	process := func() string {
		pid, err := exec.Command("docker", "inspect", "--format", "{{.State.Pid}}", b.ContainerID()).Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(pid))
	}
	pid := process()
	rule := func(action string) {
		if process() != pid {
			return // a restart has removed the rule
		}
		out, err := exec.Command("nsenter", "--net", "--target", pid, "iptables", action,
			"OUTPUT", "-p", "tcp", "--dport", "3181", "-j", "REJECT", "--reject-with", "tcp-reset").CombinedOutput()
		if err != nil {
			t.Fatalf("iptables %s: %v: %s", action, err, out)
		}
	}
	rule("-I")
	undo = sync.OnceFunc(func() { rule("-D") })
	t.Cleanup(undo)
	return undo
}

// keepsDecisionLog reports whether a broker goes on creating ledgers for the decision log after it has closed that
// topic. Pulsar does so if the topic closes between two attempts to write, and no other broker can load it meanwhile.
func keepsDecisionLog(t *testing.T, b *harness.Broker) bool {
	const closed, created = "ballast-decisions] Topic closed", "ballast-decisions] Created new ledger"
	log := b.Log(t.Context())
	at := strings.LastIndex(log, closed)
	return at >= 0 && strings.Count(log[at:], created) > 1
}

// steerLock gives the bundle of Ballast's lock to one broker, and leaves a hint that makes Pulsar choose another next.
func steerLock(t *testing.T, c *harness.Cluster, now, next *harness.Broker) {
	t.Helper()
	lookup := "/lookup/v2/topic/" + strings.Replace(topics.Leader, "://", "/", 1)
	hashRange, err := getAt(t.Context(), now, lookup+"/bundle")
	if err == nil {
		err = c.Do(t.Context(), http.MethodPut, "/admin/v2/namespaces/pulsar/system/"+strings.Trim(hashRange, `"`)+
			"/unload?destinationBroker="+next.ID, nil)
	}
	if err == nil {
		_, err = getAt(t.Context(), now, lookup+"?authoritative=true")
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A broker without its bookie receives nothing from a drain, closes the restart gate, and is named by doctor.
func TestUnhealthyBrokerReceivesNothing(t *testing.T) {
	full(t)
	c := pool.Get(t, evenModular())
	drained, healthy, broken := c.Brokers()[0], c.Brokers()[1], c.Brokers()[2]
	ns := c.CreateNamespace(t, 6)
	c.Place(t, ns, drained)
	command(t, c, 0, "drain", broken.ID, "--execute") // Ballast's own topics must be served elsewhere
	steerLock(t, c, drained, broken)
	reconnect := cutFromBookie(t, broken)

	names := func(code string, args ...string) {
		t.Helper()
		stdout, stderr, exit := run(t, c, append(args, "-o", "json")...)
		if exit == 0 || !strings.Contains(stdout, `"`+code+`"`) || !strings.Contains(stdout, broken.ID) {
			t.Errorf("%v: exit code %d, want %s in:\n%s%s", args, exit, code, stdout, tail(stderr))
		}
	}
	names("GATE_BROKER_UNHEALTHY", "restart-gate", "--brokers", "3")
	stdout, stderr, _ := run(t, c, "unload", topics.Leader, "--execute")
	if t.Log(stdout); !strings.Contains(stderr, broken.ID+" is failing: it owns Ballast's topics") ||
		brokerOf(t, c, topics.Leader) == broken {
		t.Fatalf("want the lock to be taken back from %s:\n%s", broken.ID, tail(stderr))
	}
	if keepsDecisionLog(t, broken) {
		harness.Figure(t, "fault of Pulsar's", "the broken broker kept the unloaded decision log until it could write")
		reconnect()
		harness.Eventually(t, time.Minute, "the decision log loads", func(ctx context.Context) error {
			return healthy.Get(ctx, "/admin/v2/"+strings.Replace(topics.Decisions, "://", "/", 1)+"/stats", new(any))
		})
		cutFromBookie(t, broken)
	}
	command(t, c, 0, "drain", drained.ID, "--execute")
	for bundle, owner := range c.Owners(t, ns) {
		if owner != healthy.ID {
			t.Errorf("%s is on %s, want the healthy broker %s", bundle, owner, healthy.ID)
		}
	}
	names("BROKER_UNHEALTHY", "doctor")
}
