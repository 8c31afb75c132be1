package scoreboard

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Whatever causes the CPU that traffic does not explain, every broker ends near the mean of 62%, and only a busy host
// is ever blamed.
func TestUnexplainedCPUIsBalanced(t *testing.T) {
	for _, name := range []string{"unbatched", "costly-bundle", "busy-host"} {
		for _, kind := range []simulate.Kind{simulate.Extensible, simulate.Modular} {
			for _, interval := range []int64{15, 60, 180} {
				x, moves, blamed := named(name, 30*time.Minute), 0, false
				x.Settle, x.Config.Settings.StatsUpdateFrequencyInSecs = 7*time.Minute, interval
				r, err := drive.Shipped{Kind: kind, Ended: func(cy *engine.Cycle) {
					moves += len(cy.Outcomes)
					for _, advice := range cy.Plan.Advice {
						blamed = blamed || advice.Why.Code == "HOST_HAS_OTHER_WORK"
					}
				}}.Run(t.Context(), x)
				if err != nil {
					t.Fatal(err)
				}
				if end := r.Samples[len(r.Samples)-1].Peak; end > 0.72 || moves > 20 || blamed && name != "busy-host" {
					t.Errorf("%s, %v, statistics every %ds: ends at %.2f after %d moves; host blamed: %v", name, kind,
						interval, end, moves, blamed)
				}
			}
		}
	}
}
