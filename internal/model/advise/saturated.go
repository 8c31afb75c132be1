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
	m, least := loadmodel.Of(loadmodel.WithoutPresumptions(snap)), math.Inf(1)
	for i := range snap.Brokers {
		if !m.Known(i) {
			return nil
		}
		least = min(least, m.Utilization(i))
	}
	balanced, missing := m.Balanced(m.Limit)
	if len(snap.Brokers) == 0 || balanced < m.Limit {
		return nil
	}
	return []plan.LeftOut{{Why: ClusterSaturated.Because(plan.N("average", balanced), plan.N("brokers", len(snap.Brokers)),
		plan.N("threshold", m.Limit), plan.N("least", least), plan.N("missing", max(1, missing)))}}
}
