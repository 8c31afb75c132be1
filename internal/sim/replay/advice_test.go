package replay

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/sizing"
)

// On Modular, three identical brokers with 0.4 cores each were at 40%, after 70% at Ballast's start. One had seven
// times its traffic from 90s to 240s, and another from 440s on. After both reliefs they settled near 70%, but all rose
// together to 90% at 225s, and to 100% at 470s.
const cpuSurges = "testdata/demand/cpu-surges"

func TestPassingCPUIsNoDiagnosis(t *testing.T) {
	strategy := &hindsight.Strategy{Rules: hindsight.DefaultRules()}
	var state balance.State
	var recommender sizing.Recommender
	relieved := map[string]int64{}
	during(t, cpuSurges, 0, 600, func(second int64, snap *balance.Snapshot) {
		var made plan.Plan
		made, state = strategy.Shed(snap, state, nil)
		for _, x := range made.Triggers {
			if x.Share > 3 || x.Threshold > 3 {
				t.Errorf("at %ds, a broker has more than the whole cluster's load: %+v", second, x)
			}
		}
		for _, x := range made.Advice {
			t.Errorf("at %ds, the advice is: %s", second, x.Why.Text)
		}
		if short := loadmodel.Of(snap).Shortage(-1); short.Missing > 0 {
			t.Errorf("at %ds, the shortage is %+v", second, short)
		}
		if r, ok := recommender.Next(snap, sizing.Goal{Target: 0.7}); !ok || r.Brokers != 3 {
			t.Errorf("at %ds, %d brokers are recommended: %s", second, r.Brokers, r.Why)
		}
		if len(made.Decisions) > 0 && relieved[made.Decisions[0].Source] == 0 {
			relieved[made.Decisions[0].Source] = second
		}
	})
	if relieved["10.61.0.1:18081"] != 105 || relieved["10.61.0.2:18082"] != 457 {
		t.Errorf("the reliefs begin at %v, want 105s and 457s as recorded", relieved)
	}
}
