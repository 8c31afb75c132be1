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
