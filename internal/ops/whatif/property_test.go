package whatif_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/topics/event"
)

// randomSnapshot has unequal brokers whose CPU is above or below the usual cost of their traffic. A fraction of them
// report only percentages.
func randomSnapshot(r *rand.Rand, estimated float64) *balance.Snapshot {
	cores := make([]float64, 2+r.IntN(9))
	for i := range cores {
		cores[i] = float64(int(4) << r.IntN(3))
	}
	c := loadtest.New(cores...)
	for i := range cores {
		total := 0.0
		for range 1 + r.IntN(12) {
			mb := 12 * r.Float64()
			total += mb
			c.Add("t/n", i, mb, 1+r.Int64N(20))
		}
		c.NIC[i], c.Background[i] = 5e5*float64(1+r.IntN(20)), 4*total*[...]float64{0, 0, -0.6, 1.5}[r.IntN(4)]
	}
	snap := c.Snapshot()
	for i := range snap.Brokers {
		if d := snap.Brokers[i].Load; r.Float64() < estimated {
			for _, u := range []*event.ResourceUsage{&d.CPU, &d.BandwidthIn, &d.BandwidthOut} {
				*u = event.ResourceUsage{Usage: 100 * u.Usage / u.Limit, Limit: 100}
			}
			snap.Brokers[i].Estimated, snap.Load[i].Estimated = true, true
		}
	}
	new(loadmodel.Tracker).Observe(snap)
	return snap
}

func TestPredictionsOnRandomClusters(t *testing.T) {
	for seed := range uint64(300) {
		snap := randomSnapshot(rand.New(rand.NewPCG(seed, 0)), [...]float64{0, 1, 0.5}[seed%3])
		project := func(traffic float64) whatif.Projection {
			return whatif.Of(snap, whatif.Scenario{Traffic: traffic, Goal: goal, Brief: true}, manager(), 0.85, 0, rnd())
		}
		now, grown, shown := project(1), project(1.01), status.LoadOf(&engine.Cycle{Snapshot: snap})
		for i, b := range now.After {
			if growth := grown.After[i].Usage / b.Usage; growth < 1 || growth > 1.01+1e-9 {
				t.Errorf("seed %d: 1%% more traffic multiplies the utilization of %s by %.4f", seed, b.ID, growth)
			}
			if math.Abs(b.Usage-shown.Brokers[i].Usage) > 1e-9 {
				t.Errorf("seed %d: %s is at %v, but displayed at %v", seed, b.ID, b.Usage, shown.Brokers[i].Usage)
			}
		}
		// The gate, the drain and the drain's table tell of the same overloads.
		snap.Leader = loadtest.ID(0)
		p, cy := drain.Of(drain.Input{Snapshot: snap, Broker: snap.Leader}), &engine.Cycle{Snapshot: snap}
		cy.Verdict.Run = p.Decisions
		hot := 0
		for _, b := range status.LoadOf(cy).Brokers {
			if b.UsageAfter > max(0.85, b.Usage+1e-9) {
				hot++
			}
		}
		why := drain.Gate(drain.Facts{Snapshot: snap, CaughtUp: true, Room: true, Next: snap.Leader})
		unknown := hot == 0 && len(why) == 1 && why[0].Why.Code == drain.GateUnderstated.ID // the drain warns of that
		if hot != len(p.Hot) || (hot > 0 || unknown && !p.Unexplained.IsZero()) != (len(why) > 0) {
			t.Errorf("seed %d: the table has %d overloads, the drain %v, the gate %v", seed, hot, p.Hot, why)
		}
	}
}
