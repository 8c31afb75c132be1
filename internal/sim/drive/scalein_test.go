package drive_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// grownFleet has 180 topics in four namespaces on six brokers. Four more join at intervals of stagger, the
// last after two minutes. One of the ten crashes after five.
func grownFleet(seed uint64, mb float64, stagger time.Duration) scenario.Scenario {
	s := scenario.Scenario{Settle: 3 * time.Minute, Measure: simulate.Usage, Config: simulate.Config{Seed: seed,
		System: -1, Settings: settings.Defaults(), Cost: simulate.Cost{CPUPerMB: 4, HeapFloor: 0.2, HeapCeiling: 0.9}}}
	for i := range 6 {
		s.Config.Brokers = append(s.Config.Brokers, fourCores(i))
	}
	for n, share := range []float64{0.42, 0.3, 0.2, 0.08} {
		ns := simulate.Namespace{Name: fmt.Sprint("shop/n", n)}
		for _, part := range simulate.ZipfShares(12, 0.4*float64(min(n, 1))) {
			ns.Bundles = append(ns.Bundles, simulate.Bundle{NumTopics: 1 << n,
				Traffic: simulate.Messages(share*part*mb*500, 1000)})
		}
		s.Config.Namespaces = append(s.Config.Namespaces, ns)
	}
	for i := 6; i < 10; i++ {
		s.Changes = append(s.Changes, scenario.Change{After: 2*time.Minute - time.Duration(i-6)*stagger,
			What: "scale-out", Do: func(c *simulate.Cluster) error { return c.AddBroker(fourCores(i)) }})
	}
	s.Changes = append(s.Changes, scenario.Change{After: 5 * time.Minute, What: "crash",
		Do: func(c *simulate.Cluster) error { return c.Kill(simulate.BrokerID(2)) }})
	return s
}

// scaleIn decommissions the last two brokers, the first with --also, and stops both 15s later. It returns the
// imbalance 90s after the second command, and how many bundles moved to the second broker after the first command.
func scaleIn(t *testing.T, s scenario.Scenario, first, second time.Duration) (imbalance float64, wasted int,
	r *result) {
	leaving := []string{simulate.BrokerID(9), simulate.BrokerID(8)}
	s.Duration = second + 90*time.Second
	for _, id := range leaving {
		s.Changes = append(s.Changes, scenario.Change{After: second + 15*time.Second, What: "stop",
			Do: func(c *simulate.Cluster) error { return c.Stop(id) }})
	}
	decommission := func(after time.Duration, id string, also ...string) drive.Command {
		return drive.Command{After: after, Command: engine.With(engine.NewCommand(engine.CommandDrain, "test",
			time.Time{}, time.Minute), engine.DrainArgs{Broker: id, Also: also, Decommission: true})}
	}
	r = new(result)
	var err error
	r.Run, err = drive.Shipped{Kind: s.Config.Kind, Commands: []drive.Command{decommission(first, leaving[0], leaving[1]),
		decommission(second, leaving[1])}, Ended: func(cy *engine.Cycle) {
		r.Cycles = append(r.Cycles, cy)
		for _, o := range cy.Outcomes {
			if len(cy.Drains) > 0 && o.Owner == leaving[1] {
				wasted++
			}
		}
	}}.Run(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	return r.Samples[len(r.Samples)-1].MaxMean, wasted, r
}

// The scale-in begins 80s after the crash, while the cluster is skewed and Hindsight waits for the broker to return.
func TestScaleInLeavesNoSkew(t *testing.T) {
	t.Parallel()
	const first = 380 * time.Second
	for name, tc := range map[string]struct {
		kind  simulate.Kind
		seed  uint64
		mb    float64
		pause time.Duration // between the two commands
	}{
		"a script":    {simulate.Extensible, 3, 350, 15 * time.Second},
		"an operator": {simulate.Extensible, 6, 150, 45 * time.Second},
		"Modular":     {simulate.Modular, 26, 150, 15 * time.Second},
	} {
		s := grownFleet(tc.seed, tc.mb, 0)
		s.Config.Kind = tc.kind
		if end, wasted, r := scaleIn(t, s, first, first+tc.pause); end > 1.07 || wasted > 0 {
			t.Errorf("%s: imbalance %.2f, and %d bundles moved to a leaving broker:\n%s", name, end, wasted, r.Log())
		}
	}
}

// The first broker to join is filled as if it were the only one.
func TestAStaggeredScaleOutEndsBalanced(t *testing.T) {
	t.Parallel()
	s := grownFleet(2, 150, 5*time.Second)
	s.Duration = 2*time.Minute + 90*time.Second
	r, err := drive.Shipped{}.Run(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	if end := r.Samples[len(r.Samples)-1].MaxMean; end > 1.15 {
		t.Errorf("the imbalance is %.2f, 90s after the last broker joined", end)
	}
}
