package main

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// The strategy, plan, brokers and the dashboard reach the same verdict on clusters where raw byte counts mislead.
func TestDisplaysAgreeWithTheStrategy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		b1, b2  node
		verdict string
		moves   bool
	}{
		"fan-out": {node{Bundles: 10, NIC: 5e6, FanOut: 9}, node{Bundles: 10, NIC: 5e6},
			"Imbalanced: b1 is at 1.80x its fair share now.", true},
		"equal traffic on unequal NICs": {node{Bundles: 10, NIC: 5e5}, node{Bundles: 10, NIC: 20e5},
			"Imbalanced: b1 is at 2.50x its fair share now.", true},
		"traffic in proportion to NICs": {node{Bundles: 4, NIC: 2.5e5}, node{Bundles: 16, NIC: 1e6},
			"Balanced: the most loaded broker is at 1.00x its fair share.", false},
		"only system traffic": {node{System: true}, node{}, "Idle: almost no client traffic.", false},
	} {
		t.Run(name, func(t *testing.T) {
			c.b1.ID, c.b2.ID, c.b1.Cores, c.b2.Cores = "b1:8080", "b2:8080", 64, 64
			flags := (&state{Leader: three().Leader, Brokers: []node{c.b1, c.b2}}).serve(t)
			now := dashboardOf(t, flags)
			if now.Verdict != c.verdict || (len(now.Plan) > 0) != c.moves {
				t.Errorf("dashboard: %q with plan %v; want %q, moves: %t", now.Verdict, now.Plan, c.verdict, c.moves)
			}
			for _, command := range []string{"plan", "brokers"} {
				stdout, stderr, _ := ballast(t, nil, append([]string{command}, flags...)...)
				if !strings.HasPrefix(stdout, c.verdict) {
					t.Errorf("%s: want %q first:\n%s%s", command, c.verdict, stdout, stderr)
				}
				for _, b := range now.Brokers {
					if row := b.Name + " +" + units.Percent(b.Usage); !regexp.MustCompile(row).MatchString(stdout) {
						t.Errorf("%s: no row matches the dashboard's %q:\n%s", command, row, stdout)
					}
				}
			}
		})
	}
}

// dashboardOf runs one cycle through source, engine and guard, and returns the dashboard's status.
func dashboardOf(t *testing.T, flags []string) status.Now {
	t.Helper()
	a := &app{stdout: io.Discard, stderr: io.Discard}
	if err := newRoot(a).ParseFlags(flags); err != nil {
		t.Fatal(err)
	}
	s, err := a.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	cy, _, err := inspect.Plan(t.Context(), s.Cluster, inspect.PlanOptions{})
	if err != nil {
		t.Fatal(err)
	}
	hub := dashboard.NewHub(dashboard.About{Mode: engine.Advise})
	hub.Ended(cy)
	now, _ := hub.Latest()
	return now
}
