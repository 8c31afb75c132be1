package scoreboard

import (
	"strings"
	"testing"
	"time"
)

func TestBadReportsCostLittleMoreOnModular(t *testing.T) {
	for name, c := range map[string]struct {
		minutes time.Duration
		ratio   float64
	}{"half-missing": {20, modularLimit}, "late-crowd": {25, modularLimit}, "nonsense": {25, 2.5}} {
		extensible := mustRun(t, Ballast(), named(name, c.minutes*time.Minute))
		if s := mustRun(t, BallastOnModular(), named(name, c.minutes*time.Minute)); s.Topics > c.ratio*extensible.Topics {
			t.Errorf("%s: %v topics moved on Modular, %v on Extensible", name, s.Topics, extensible.Topics)
		}
	}
}

func TestSummaryIncludesModular(t *testing.T) {
	got := Answer(Compare([]Score{
		{Scenario: "gaps", Strategy: "pair"},
		{Scenario: "gaps", Strategy: Ballast().Name, Own: true, Overload: 1, Topics: 100},
		{Scenario: "gaps", Strategy: onModular, Own: true, Overload: 3, Topics: 160},
	}))
	for _, want := range []string{"3 minutes against 1. Topics moved: 160 against 100", "gaps (160 against 100)"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

// The limit holds over the scoreboard's seeds, of which the first alone hides a broker's overstated overhead.
func TestLateCrowdCostsLittleMoreOnModularOverSeeds(t *testing.T) {
	var extensible, modular float64
	for seed := range uint64(3) {
		late := findScenario("late-crowd")
		extensible += mustRun(t, Ballast(), late.build(seed+1)).Topics
		modular += mustRun(t, BallastOnModular(), late.build(seed+1)).Topics
	}
	if modular > modularLimit*extensible {
		t.Errorf("%v topics moved on Modular, %v on Extensible", modular, extensible)
	}
}
