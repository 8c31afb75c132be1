package status

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/model/sizing"
)

// headroom returns the spare capacity of the tightest isolation pool if it were perfectly balanced. It is nil without
// utilization data or traffic, and while clients wait. Brokers that cannot receive bundles add none.
func (l *Load) headroom() *Room {
	m := l.model
	if !m.Measured || math.IsInf(m.Threshold, 0) || l.Balance == Unknown || l.Balance == Idle || l.Delayed() {
		return nil
	}
	p, brokers := m.Project(1), make([]sizing.Broker, len(l.Brokers))
	for i := range brokers {
		brokers[i] = sizing.Broker{Machine: p.Machine(i), Traffic: p.Traffic(i), Pool: m.Pool(i)}
		if l.barred(i) != "" {
			brokers[i].Pool = -1
		}
	}
	if !slices.ContainsFunc(brokers, func(b sizing.Broker) bool { return b.Pool >= 0 }) {
		return nil
	}
	h := sizing.HeadroomOf(brokers, m.Threshold)
	return &Room{Fail: h.Fail, Grow: math.Round(100*h.Grow) / 100}
}

// barred says why a broker can receive no bundles, or is "". Clients cannot reach it, or it is unhealthy.
func (l *Load) barred(broker int) string {
	b := &l.snap.Brokers[broker]
	if p := b.CurrentHealth().Probation; p.Until != 0 {
		return l.full(placement.ProbationReason(b.ID, p))
	}
	advice := l.cycle.Plan.Advice // a standby's snapshot lacks the leader's probations
	if i := slices.IndexFunc(advice, func(a plan.LeftOut) bool {
		return a.Broker == b.ID && (a.Why.Code == placement.Unreachable.ID || a.Why.Code == placement.FailsHealthCheck.ID)
	}); i >= 0 {
		return l.full(advice[i].Why)
	}
	return ""
}
