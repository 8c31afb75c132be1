package main

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// What operators' commands refuse before they ask anybody.
func TestPlannedWorkUsage(t *testing.T) {
	const bundle = "public/default/0x00000000_0x40000000"
	for _, tc := range []struct {
		args []string
		text string
	}{
		{[]string{"doctor", "--watch", "-1s"}, "must not be negative"},
		{[]string{"doctor", "-o", "xml"}, "--output is \"xml\""},
		{[]string{"move", bundle}, "--to is missing"},
		{[]string{"drain", "b:8080", "--hold", "-1s"}, "must not be negative"},
		{[]string{"restart-gate", "--brokers", "-1"}, "must not be negative"},
		{[]string{"rollout", "restart", "--batch", "-1"}, "--batch is -1: it must"},
		{[]string{"rollout", "restart", "--batch", "zone"}, "--batch"},
		{[]string{"whatif", "--traffic", "0"}, "it must be a factor above 0"},
		{[]string{"whatif", "--traffic", "x"}, "as x1.5"},
		{[]string{"unload", bundle, "-o", "xml"}, "--output is \"xml\""},
	} {
		fails(t, nil, tc.args, tc.text)
	}
	for _, command := range []string{"doctor", "whatif", "restart-gate"} {
		fails(t, nil, []string{command, "--admin-service-url", unreachable}, unreachable, "webServiceUrl", "refused")
	}
}

// A drain that is only planned heeds the drains that stand, and a rollout counts what a drain would move.
func TestDrainsOfSeveralBrokers(t *testing.T) {
	t.Parallel()
	_, environment := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
	const drained, other = "pulsar-broker-5:8080", "pulsar-broker-4:8080"
	var rollout struct{ Brokers []struct{ Bundles int } }
	var drain struct {
		Plan []struct{ Destination string }
	}
	read := func(into any, args ...string) {
		t.Helper()
		stdout, stderr, code := ballast(t, environment, append(args, "-o", "json")...)
		if err := json.Unmarshal([]byte(stdout), into); err != nil || code != exitPlanned {
			t.Fatalf("%v: exit code %d: %v: %s%s", args, code, err, stdout, stderr)
		}
	}
	read(&rollout, "rollout", "restart", other, "--restart-with", "restart {host}")
	read(&drain, "drain", other)
	if got := rollout.Brokers[0].Bundles; got != len(drain.Plan) {
		t.Errorf("the rollout says that %d bundles leave, the drain %d", got, len(drain.Plan))
	}
	visit(t, environment, "--mode", "govern", "--take-over", "--set", "ballastBalanceTolerance=100")
	if stdout, stderr, code := ballast(t, environment, "drain", drained, "--execute", "--detach"); code != exitOK {
		t.Fatalf("exit code %d: %s%s", code, stdout, stderr)
	}
	read(&drain, "drain", other)
	for _, d := range drain.Plan {
		if d.Destination == drained {
			t.Fatalf("a bundle would go to %s, which is drained", drained)
		}
	}
	var lost whatif.Projection
	stdout, stderr, code := ballast(t, environment, "whatif", "--lose", other, "-o", "json")
	if err := json.Unmarshal([]byte(stdout), &lost); err != nil || code != exitOK || lost.Moved == 0 {
		t.Fatalf("exit code %d: %v: %s%s", code, err, stdout, stderr)
	}
	had := lost.Before[slices.IndexFunc(lost.Before, func(b whatif.Broker) bool { return b.ID == drained })].Bundles
	for _, b := range lost.After {
		if b.ID == drained && b.Bundles != had {
			t.Errorf("%s is drained and had %d bundles; without %s it would have %d", drained, had, other, b.Bundles)
		}
	}
}
