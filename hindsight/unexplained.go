package hindsight

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// unexplainedDelay, in ms, outlasts any offset between a broker's usage and traffic windows.
func unexplainedDelay(snap *balance.Snapshot) int64 {
	return 2 * (loadmodel.UsageInterval(snap.Settings) + loadmodel.Interval(snap.Settings))
}

// trackUnexplained finds the brokers that are overloaded by usage outside their bundles' statistics, such as offloading
// or a protocol handler. Once that has lasted, their risk follows their own utilization and they receive nothing.
// before is the previous cycle's result: since when, in Unix ms, by broker id.
func (a *projection) trackUnexplained(before map[string]int64, snap *balance.Snapshot) {
	a.burdened = make([]bool, len(a.brokers))
	for i, id := range a.brokers {
		t := a.latest().broker(i)
		own := a.scale.UtilizationAt(i, t)
		since, known := before[id]
		if !known && (own <= a.scale.Threshold || a.scale.State[i] == loadstate.Settling) ||
			own-a.utilization(i, t) < riskMargin/2 || a.suspect(i) {
			continue
		}
		if !known {
			since = snap.Now
		}
		if a.unexplained == nil {
			a.unexplained = map[string]int64{}
		}
		a.unexplained[id], a.burdened[i] = since, snap.Now-since >= unexplainedDelay(snap)
	}
}
