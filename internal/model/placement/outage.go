package placement

import (
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// The outages. Any topic that is unloaded during one may stay unserved until it ends.
var (
	AllFailHealthCheck = plan.Code{ID: "ALL_BROKERS_UNHEALTHY",
		Template: "all {count} brokers fail their health check, so the cause is not one broker; check BookKeeper and " +
			"the metadata store: {error}; if new topics load and only the check is broken, set ballastHealthChecks=false"}
	MostFailHealthCheck = plan.Code{ID: "MOST_BROKERS_UNHEALTHY",
		Template: "{count} of {brokers} brokers fail their health check, so the cause is probably shared; check " +
			"BookKeeper and the metadata store: {error}"}
)

// SlowAdminAPI begins the Unhealthy of a broker that only answers slowly, which is no sign of an outage.
const SlowAdminAPI = "its admin API takes more than"

// Outage returns a reason if storage or metadata seems to be failing: most of the brokers that respond fail their
// health check, and at least two. While some broker passes, saturated ones do not count, because load alone can make a
// check time out and they need relief.
func Outage(snap *balance.Snapshot) plan.Reason {
	var failing []int
	responding := 0
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if b.Unhealthy != "" && !strings.HasPrefix(b.Unhealthy, SlowAdminAPI) {
			failing = append(failing, i)
		}
		if b.Unhealthy != "" || b.Stale.IsZero() {
			responding++
		}
	}
	most := func(n int) bool { return n >= 2 && 2*n > responding }
	if !most(len(failing)) {
		return plan.Reason{}
	}
	count, failure := plan.N("count", len(failing)), plan.S("error", snap.Brokers[failing[0]].Unhealthy)
	if len(failing) == responding {
		return AllFailHealthCheck.Because(count, failure)
	}
	scale, unexplained := loadmodel.NewScale(snap), 0
	for _, i := range failing {
		if !scale.Known(i) || !scale.Saturated(i) {
			unexplained++
		}
	}
	if !most(unexplained) {
		return plan.Reason{}
	}
	return MostFailHealthCheck.Because(count, plan.N("brokers", responding), failure)
}

// IsOutage reports whether a reason code is one of those that Outage returns.
func IsOutage(code string) bool {
	return code == AllFailHealthCheck.ID || code == MostFailHealthCheck.ID
}
