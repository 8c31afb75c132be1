package drive_test

import (
	"fmt"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const halfHour = 30 * 60 * 1000 // ms

const transfer = "loadBalancerLoadSheddingStrategy=TransferShedder"

// hot is Ballast on a hot start.
func hot(t *testing.T, seed uint64, mode engine.Mode, set ...string) *result {
	t.Helper()
	r, err := pulsarStrategies(t, simtest.HotStart(seed, simulate.Messages(1000, 5000), 0.8, simtest.HotTuned), mode,
		append(set, transfer)...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestHotStart: in govern, on derived and on published load, Ballast makes every layout even within four acting
// cycles, and no bundle moves twice.
func TestHotStart(t *testing.T) {
	for seed := uint64(1); seed <= 5; seed++ {
		for _, source := range []string{"derived", "published"} {
			r := hot(t, seed, engine.Govern, "ballastLoadSource="+source, "ballastCPUWeight=0", "ballastLoadHalfLife=0s")
			if s := r.Scoreboard(); s.Reached < 0 || s.Needed > 4 || s.Repeats > 0 {
				t.Errorf("layout %d, %s:\n%s%s", seed, source, r.Log(), s)
			}
		}
	}
}

// In the other modes Ballast plans, and leaves the moves to the cluster's own shedder.
func TestOnlyGovernMoves(t *testing.T) {
	for _, mode := range []engine.Mode{engine.Observe, engine.Advise} {
		r, planned := hot(t, 1, mode), 0
		for _, cy := range r.Cycles {
			planned += len(cy.Plan.Decisions)
		}
		if s := r.Scoreboard(); s.Moves == 0 || planned == 0 || s.Acting != 0 {
			t.Errorf("%s: planned %d moves, saw:\n%s", mode, planned, s)
		}
		for _, m := range r.Cluster.Moves() {
			if m.Cause != simulate.Shed {
				t.Errorf("%s: %+v", mode, m)
			}
		}
	}
}

// TestRunsRepeat: the whole of Ballast beside a cluster with a failing broker and failing requests does the same twice.
func TestRunsRepeat(t *testing.T) {
	run := func() string {
		s := scenario.Scenario{Name: "demo", Config: simulate.DemoCluster(3), Settle: 3 * time.Minute,
			Duration: 10 * time.Minute}
		s.Changes = []scenario.Change{{After: 90 * time.Second, What: "faults", Do: func(c *simulate.Cluster) error {
			c.SetAdminFaults(simulate.AdminFaults{Ignore: 0.1, Fail: 0.1, Stray: 0.2})
			return c.Kill("pulsar-broker-2:8080")
		}}}
		r, err := pulsarStrategies(t, s, engine.Govern, transfer)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(r.Log(), r.Scoreboard(), r.Samples, r.Cluster.Moves())
	}
	if a, b := run(), run(); a != b {
		t.Errorf("first\n%s\nsecond\n%s", a, b)
	}
}
