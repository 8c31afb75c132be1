package advise

import (
	"math"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// ClusterSaturated: even a perfect balance would leave no broker below the overload threshold.
var ClusterSaturated = plan.Code{ID: "CLUSTER_SATURATED",
	Template: "even when balanced, {brokers} brokers would be at {average:%} " +
		"(lowest now {least:%}, limit {threshold:%}); add {missing} more like them"}

// Saturated says that the cluster as a whole is overloaded. It says nothing while some broker's load is unknown, since
// that one may have room.
func Saturated(snap *balance.Snapshot) []plan.LeftOut {
	m, least := loadmodel.Of(snap), math.Inf(1)
	for i := range snap.Brokers {
		if !m.Known(i) {
			return nil
		}
		least = min(least, m.Utilization(i))
	}
	short := m.Shortage(-1)
	if short.Missing == 0 {
		return nil
	}
	return []plan.LeftOut{{Why: ClusterSaturated.Because(plan.N("average", short.Utilization),
		plan.N("brokers", len(snap.Brokers)), plan.N("threshold", m.Threshold), plan.N("least", least),
		plan.N("missing", short.Missing))}}
}
