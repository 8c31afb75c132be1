package hindsight

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// Only a broker with noisy load tolerates the small bundle, but it has more of that namespace than a steady one. If
// spreading sent the bundle to the steady broker, it would have to pass it back, and the plan would never end.
func TestSpreadingDoesNotPassABundleAround(t *testing.T) {
	const source, noisy, steady, idle = 0, 1, 2, 3
	cluster := loadtest.New(8, 8, 8, 8).Add("t/shared", source, 4, 1).Add("t/a", source, 54, 4).
		Add("t/shared", noisy, 56, 4).Add("t/b", steady, 53, 4).Add("t/c", idle, 33, 4)
	c := cycle{Strategy: &Strategy{DefaultRules()}, st: stateOf(nil)}
	c.snap = c.st.reconciled(cluster.Snapshot())
	c.projection, _ = c.observe(c.st, c.snap, nil)
	p := c.planner()
	p.leveling, p.gives = true, []bool{true, true, true, false}
	p.closed[idle] = true // as while its CPU estimate is provisional
	copy(p.noise, []float64{source: 0.11, noisy: 0.2, steady: 0.09})

	if first, ok := p.best(source); !ok || first.to != noisy || p.apart(first.move).to != steady {
		t.Fatalf("spreading should prefer the steady broker to the best move, which is %+v", first)
	}
	p.relieve()
	if len(p.moves) != 1 || p.moves[0].bundle != 0 || p.moves[0].to != noisy {
		t.Errorf("moves are %+v, want the small bundle to go to broker %d", p.moves, noisy)
	}
}
