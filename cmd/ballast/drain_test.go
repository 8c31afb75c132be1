package main

import (
	"encoding/json"
	"strings"
	"testing"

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
