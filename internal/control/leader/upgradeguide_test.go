package leader_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
)

// Pulsar's guide to rolling upgrades disables shedding, and later keeps, enables or deletes that setting. Each way
// leaves one balancer: the leader, or Pulsar's shedder after every instance has exited with an error.
func TestPulsarsUpgradeGuideLeavesOneBalancer(t *testing.T) {
	const cycles = 8
	for last, want := range map[string]map[string]string{"keep": nil, "enable": {shedding: "true"}, "delete": {}} {
		e := simtest.Small(t, nil)
		w := process(t, e, "leader", engine.Govern, script{}, true)
		w.service.Planned = func(cy *engine.Cycle) {
			var err error
			switch {
			case cy.N == 1:
				err = e.SetDynamicConfig(t.Context(), shedding, "false")
			case cy.N == 3 && last == "enable":
				err = e.SetDynamicConfig(t.Context(), shedding, "true")
			case cy.N == 3 && last == "delete":
				err = e.DeleteDynamicConfig(t.Context(), shedding)
			}
			if err != nil {
				t.Error(err)
			}
		}
		seen, err := w.run(t, cycles)
		if last == "keep" {
			if !errors.Is(err, context.Canceled) || len(seen) != cycles || len(dynamic(t, e)) > 0 {
				t.Errorf("keep: error %v after %d cycles, configuration %v", err, len(seen), dynamic(t, e))
			}
			continue
		}
		_, next := process(t, e, "standby", engine.Govern, script{}, true).run(t, 1)
		if !errors.Is(err, engine.ErrBuiltInShedding) || !errors.Is(next, engine.ErrBuiltInShedding) || len(seen) < 3 ||
			!maps.Equal(dynamic(t, e), want) {
			t.Errorf("%s: errors %v and %v after %d cycles, configuration %v", last, err, next, len(seen), dynamic(t, e))
		}
	}
}

// An instance that starts while the guide has shedding disabled restores that value, which leaves no balancer.
func TestLeavingWithoutABalancerWarns(t *testing.T) {
	const balancer = "loadBalancerEnabled"
	for name, c := range map[string]struct {
		found    map[string]string
		takeOver bool
		fix      string // "" = no warning
	}{
		"disabled before the take-over": {map[string]string{shedding: "false"}, true, shedding},
		"no take-over":                  {map[string]string{shedding: "false"}, false, shedding},
		"the whole balancer disabled":   {nil, true, balancer},
		"enabled before":                {map[string]string{shedding: "true"}, true, ""},
		"the default":                   {nil, true, ""},
	} {
		w := process(t, simtest.Small(t, c.found), "leader", engine.Govern, script{}, c.takeOver)
		if c.fix == balancer { // it is not a dynamic setting
			w.takeovers.RuntimeOf = func(context.Context, string) (map[string]string, error) {
				return map[string]string{balancer: "false"}, nil
			}
		}
		var log strings.Builder
		w.service.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		if _, err := w.run(t, 1); !errors.Is(err, context.Canceled) {
			t.Fatalf("%s: %v", name, err)
		}
		warned := strings.Contains(log.String(), "built-in shedding")
		if warned != (c.fix != "") || warned && !strings.Contains(log.String(), "set "+c.fix+"=true") {
			t.Errorf("%s: want a warning about %q, got:\n%s", name, c.fix, &log)
		}
	}
}
