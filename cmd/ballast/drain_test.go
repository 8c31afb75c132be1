package main

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestDecommissionFromTheCommandLine(t *testing.T) {
	t.Parallel()
	_, environment := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
	visit(t, environment, "--mode", "govern", "--take-over", "--set", "ballastBalanceTolerance=100")
	says := func(want int, args ...string) string {
		t.Helper()
		stdout, stderr, code := ballast(t, environment, args...)
		if code != want {
			t.Fatalf("%v: exit code %d, want %d: %s%s", args, code, want, stdout, stderr)
		}
		return stdout
	}
	out := says(exitOK, "drain", "pulsar-broker-5", "--decommission", "--execute")
	t.Log(out)
	if progress := strings.Index(out, "is draining: 0 of "); progress < 0 ||
		strings.Index(out, "is empty: moved ") < progress || strings.Contains(out, "ACTION") {
		t.Errorf("want progress and then a summary, without a row for each bundle:\n%s", out)
	}
	var other operate.Result
	if err := json.Unmarshal([]byte(says(exitPlanned, "drain", "pulsar-broker-4", "-o", "json")), &other); err != nil {
		t.Fatal(err)
	}
	if out := says(exitError, "move", other.Plan[0].Bundle, "--to", "pulsar-broker-5"); !strings.Contains(out,
		"GUARD_DRAINING") {
		t.Errorf("dry run of a move to the drained broker:\n%s", out)
	}
	says(exitOK, "expect-brokers", "8")
	// The broker that is being decommissioned is still registered, and does not count as one of the eight.
	if out := says(exitPlanned, "restart-gate", "-o", "json"); !strings.Contains(out, `"want": 9`) {
		t.Errorf("restart gate:\n%s", out)
	}
	fails(t, environment, []string{"expect-brokers", "0"}, "at least 1")
}

func TestRestartGateDoesNotCountOnDecommissionedBrokers(t *testing.T) {
	t.Parallel()
	environment := crowdedCluster(t)
	v := visit(t, environment, "--mode", "govern", "--take-over")
	v.says("gate", "GATE_NO_ROOM")
	stdout, stderr, code := ballast(t, environment, "drain", simulate.DemoBroker(1), "--decommission", "--execute",
		"--accept", "overload")
	if code != exitOK || !strings.Contains(stderr, "add a broker, or drain when") {
		t.Fatalf("exit code %d; the drain must warn of overload: %s%s", code, stdout, stderr)
	}
	v.says("gate", "no broker can take it")
	for _, count := range []string{"0", "2"} {
		out, _, code := ballast(t, environment, "restart-gate", "--brokers", count, "-o", "json")
		if code != exitPlanned || !strings.Contains(out, "no broker can take it") {
			t.Errorf("--brokers %s: exit code %d: %s", count, code, out)
		}
	}
}

func TestDryRunDoesNotTakeASilentBrokerForEmpty(t *testing.T) {
	t.Parallel()
	c, environment := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{})
	var killed error
	if err := c.With(t.Context(), func(c *simulate.Cluster) { killed = c.Kill(simulate.DemoBroker(2)) }); err != nil ||
		killed != nil {
		t.Fatal(err, killed)
	}
	out, stderr, code := ballast(t, environment, "drain", simulate.DemoBroker(2), "-o", "json")
	if code == exitOK || !strings.Contains(out, "DRAIN_NOT_TOLD") {
		t.Errorf("exit code %d: %s%s", code, out, stderr)
	}
}

func TestDryRunOfAMoveWarnsOfAFlappingDestination(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, environment := memoryCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
		now, flapping := time.Now().UnixMilli(), simulate.DemoBroker(3)
		r := engine.Record{Version: engine.RecordVersion, At: now, Instance: "i", Epoch: 1, Seq: 1, Kind: engine.KindLeader,
			Leader: &engine.Leadership{},
			State:  &engine.State{Guard: guard.State{Lost: map[string]guard.Loss{flapping: {Times: 3, At: now}}}}}
		publishRecord(t, c, r)
		out, stderr, _ := ballast(t, environment, "move", "shop/orders/0x00000000_0x06666666", "--to", flapping, "-o", "json")
		if !strings.Contains(out, "BROKER_FLAPPING") {
			t.Errorf("no warning: %s%s", out, stderr)
		}
	})
}
