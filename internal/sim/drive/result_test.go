package drive_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
)

// result is a run with its cycles.
type result struct {
	*scenario.Run
	Cycles []*engine.Cycle
}

// pulsarStrategies runs the shipped assembly with Pulsar's strategies and more settings, as key=value.
func pulsarStrategies(t *testing.T, s scenario.Scenario, mode engine.Mode, set ...string) (*result, error) {
	t.Helper()
	r, layer := new(result), settings.Layer{Origin: settings.OriginFlag}
	for _, entry := range append([]string{"ballastStrategy=Pulsar", "ballastBundleCoolDown=30m"}, set...) {
		key, value, _ := strings.Cut(entry, "=")
		layer.Entries = append(layer.Entries, settings.Entry{Key: key, Text: value})
	}
	var err error
	r.Run, err = drive.Shipped{Kind: s.Config.Kind, Mode: mode, Layers: []settings.Layer{layer},
		Ended: func(cy *engine.Cycle) { r.Cycles = append(r.Cycles, cy) }}.Run(t.Context(), s)
	if r.Run == nil {
		t.Fatal(err)
	}
	return r, err
}

// Scoreboard is the account of the whole run. The cycles are Ballast's.
func (r *result) Scoreboard() scenario.Scoreboard {
	var acting []int64
	for _, cy := range r.Cycles {
		if len(cy.Outcomes) > 0 {
			acting = append(acting, cy.At)
		}
	}
	return r.Run.ScoreboardOf(len(r.Cycles), acting)
}

// Log is a line for each cycle, consecutive ones that did nothing for the same reason together.
func (r *result) Log() string {
	var b strings.Builder
	last, times := "", 0
	flush := func() {
		if times > 0 {
			fmt.Fprintf(&b, "%s (%d cycles)\n", last, times)
		}
		last, times = "", 0
	}
	for _, cy := range r.Cycles {
		what := cy.Plan.Outcome.Code
		if len(cy.Plan.Decisions) == 0 {
			if what != last {
				flush()
			}
			last, times = what, times+1
			continue
		}
		flush()
		fmt.Fprintf(&b, "%s %s%s, refused by the guard %d", r.Time(cy.At), what, scenario.Pairs(cy.Plan.Decisions),
			len(cy.Verdict.Refused))
		results := map[engine.Result]int{}
		for _, out := range cy.Outcomes {
			results[out.Result]++
		}
		for _, result := range []engine.Result{engine.Done, engine.Elsewhere, engine.Refused, engine.Failed, engine.TimedOut,
			engine.Skipped} {
			if n := results[result]; n > 0 {
				fmt.Fprintf(&b, ", %s %d", result, n)
			}
		}
		b.WriteByte('\n')
	}
	flush()
	return b.String()
}
