package scoreboard

import (
	"os"
	"slices"
	"strings"
	"testing"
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
