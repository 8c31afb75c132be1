package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestCommandsUseTheLeadersZonesAndOverrides(t *testing.T) {
	t.Parallel()
	overrides := func(zone string, heapMiB int) string {
		entries, path := map[string]any{}, filepath.Join(t.TempDir(), "overrides.json")
		for i := range simulate.DemoBrokers {
			entries[simulate.DemoBroker(i)] = map[string]any{"zone": fmt.Sprint(zone, i%3), "memory": heapMiB}
		}
		if err := os.WriteFile(path, mustJSON(entries), 0o600); err != nil {
			t.Fatal(err)
		}
		return "ballastCapacityOverridesFile=" + path
	}
	synctest.Test(t, func(t *testing.T) {
		d := newDemoRig(t, 1).start(overrides("east-", 65536))
		for _, c := range []struct {
			args []string
			want string
		}{
			{[]string{"brokers", "-o", "json"}, `"memory": [0-2]\.`}, // percent; at least 20 of the reported heap
			{[]string{"whatif", "--lose-zone", "east-1"}, `pulsar-broker-4.* lost`},
			{[]string{"rollout", "restart", "--batch", "0", "--restart-with", "true {broker}"}, `east-2`},
			{[]string{"brokers", "--set", overrides("west-", 4096)}, `(?s)differs from the leader's.*west-2`},
		} {
			if out := d.command(c.args...); !regexp.MustCompile(c.want).MatchString(out) {
				t.Errorf("%v: want %s:\n%s", c.args, c.want, out)
			}
		}
	})
}
