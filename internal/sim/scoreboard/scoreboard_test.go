package scoreboard

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// documented is with how many seeds docs/reference/scoreboard.md was made.
const documented = 3

// TestDocument runs a few short scenarios and looks for their lines in the document, which takes minutes to make.
func TestDocument(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/scoreboard.md")
	if err != nil {
		t.Fatal(err)
	}
	short := slices.DeleteFunc(Scenarios(), func(s Scenario) bool {
		return !slices.Contains([]string{"one-of-three", "few-bundles", "case-A3a"}, s.Name)
	})
	all, err := Strategies()
	if err != nil {
		t.Fatal(err)
	}
	all = append(all, BallastOnModular())
	scores, err := Run(t.Context(), Options{Scenarios: short, Strategies: all, Seeds: documented, Workers: 2})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range Compare(scores) {
		if row := c.row(); !strings.Contains(string(text), row) {
			t.Errorf("regenerate docs/reference/scoreboard.md with ballast scoreboard -o markdown; it lacks:\n%s", row)
		}
	}
	for _, s := range Scenarios() {
		if !strings.Contains(string(text), "\n| "+s.Name+" | ") {
			t.Errorf("docs/reference/scoreboard.md does not know the scenario %s", s.Name)
		}
	}
}

func TestBestPairHasLeastOverloadThenFewestTopics(t *testing.T) {
	c := Compare([]Score{
		{Strategy: "even", Overload: 5, Topics: 10, Excess: 1},
		{Strategy: "busy", Overload: 1, Topics: 900, Excess: 50},
		{Strategy: "frugal", Overload: 1.01, Topics: 90, Excess: 70},
		{Strategy: "aggressive" + sharpMark, Excess: 0.5},
		{Strategy: noBalancer},
		{Strategy: Ballast().Name, Own: true},
		{Strategy: onModular, Own: true, Topics: 7},
	})
	if len(c) != 1 || c[0].Best.Strategy != "frugal" || c[0].Evenest.Strategy != "even" || c[0].Modular.Topics != 7 {
		t.Errorf("got %+v", c)
	}
}

func TestSummaryStatesAvoidableOverload(t *testing.T) {
	got := Answer(Compare([]Score{
		{Strategy: "pair", Overload: 70, Unavoidable: 60},
		{Strategy: Ballast().Name, Own: true, Overload: 61.5, Unavoidable: 60},
	}))
	if want := "Avoidable overload: 1.5 minutes against 10.0."; !strings.Contains(got, want) {
		t.Errorf("no %q in:\n%s", want, got)
	}
}

func TestOverloadIsClassified(t *testing.T) {
	var s Score
	for _, x := range []simulate.Sample{{Peak: 0.8, Over: 1}, {Peak: 0.9, Over: 1.01}, {Peak: 1.2, Over: 2}} {
		s.Accumulate(x, 60)
	}
	if s.Overload != 2 || s.Saturated != 1 || s.Unavoidable != 1 {
		t.Errorf("got %+v", s)
	}
}

// TestScenariosCanBeMade makes the cluster of every scenario and lets its first minutes pass.
func TestScenariosCanBeMade(t *testing.T) {
	for _, s := range Scenarios() {
		x := s.make(1)
		x.Duration = 0
		if _, err := x.Run(nil); err != nil || s.Shows == "" {
			t.Errorf("%s (%q): %v", s.Name, s.Shows, err)
		}
	}
}
