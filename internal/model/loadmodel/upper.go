package loadmodel

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// Drains, the restart gate, what-if and the number of brokers must not predict too little. They use the upper view, in
// which all CPU moves with the bundles unless it is known to stay.

// An idle broker uses about this much CPU: the larger of a percentage of one core and a fraction of all its cores.
const idleJVM, idleJVMFraction = 2, 0.01

// loose is the CPU of a broker that no bundle accounts for, and that is not known to stay when they leave.
func (m *Model) loose(broker int) float64 {
	if m.upper || !m.Known(broker) {
		return 0
	}
	stays := max(idleJVM, idleJVMFraction*m.Capacity[broker][CPU])
	if m.HostIsBusy(broker) {
		stays += m.Background[broker]
	}
	return max(0, m.Fixed[broker][CPU]-stays)
}

// HostIsBusy reports whether a broker's background CPU is known to belong to its host.
func (s *Scale) HostIsBusy(broker int) bool {
	return s.brokers[broker].h.BackgroundSince != 0 && s.Background[broker] > 0
}

// Understated reports whether a broker's clients may want more than statistics show. It was out of a resource when its
// bundles were measured, including those that have left since, its relief is unverified, or a backlog still waits.
func (s *Scale) Understated(broker int) bool {
	b := s.brokers[broker]
	return b.h.Throttled || b.h.Delay.Limit.Kind == loadstate.LimitCurrent ||
		b.h.CatchUp.Until > s.snap.Now && b.Delay.Wait >= delay.Noticeable
}

// Unexplained returns the part of a broker's utilization that its traffic does not explain, as a fraction, without what
// is known to stay when its bundles leave. It is the same in the upper view.
func (m *Model) Unexplained(broker int) float64 {
	return max(0, m.loose(broker)+m.accounts[broker].clients.CPU) * m.Weight[CPU] / m.Capacity[broker][CPU]
}

// Upper returns the view for predictions that must not be too low: all unexplained CPU moves with the bundles, in
// proportion to their load and clients, and only readings show a bundle to be cheap. It has their demand alone.
// Before any move, utilizations are otherwise as in m.
func (m *Model) Upper() *Model {
	out := m.Clone()
	if m.upper {
		return out
	}
	scale := *m.Scale
	scale.Fixed, scale.Background, scale.upper = slices.Clone(m.Fixed), slices.Clone(m.Background), true
	out.Scale, out.extra, out.pools = &scale, make([]float64, len(m.snap.Bundles)), nil
	weights := make([]float64, len(m.accounts))
	for i := range out.accounts {
		a := &out.accounts[i]
		a.clients, a.catchUp = a.clients.Minus(a.catchUp), Traffic{}
	}
	for i := range out.extra {
		b := &m.snap.Bundles[i]
		if owner := m.snap.BrokerIndex(b.Owner); owner >= 0 && event.IsOrdinary(b.Name) {
			t, r := m.Bundle(i), m.readings.Of(i)
			out.extra[i] = plausibleCPU(t) + max(0, t.CPU) + maxCPUPerClient*float64(r.Clients+r.Topics)
			weights[owner] += out.extra[i]
		}
	}
	for i, weight := range out.extra {
		if weight > 0 {
			owner := m.snap.BrokerIndex(m.snap.Bundles[i].Owner)
			out.extra[i] = m.loose(owner) * weight / weights[owner]
			cost := m.snap.History.Bundles[m.snap.Bundles[i].Name]
			if cost.CPU < 0 && !cost.Followed && m.brokers[owner].h.CPU.At == 0 {
				out.extra[i], scale.Fixed[owner][CPU] = out.extra[i]-cost.CPU, scale.Fixed[owner][CPU]+cost.CPU
			}
			if now := m.Owner(i); now >= 0 {
				out.accounts[now].clients.CPU += out.extra[i]
			}
		}
	}
	for i, weight := range weights {
		if weight > 0 {
			scale.Fixed[i][CPU] -= m.loose(i)
			scale.Background[i] *= boolean(m.HostIsBusy(i))
		}
	}
	return out
}

// AssumedToMove qualifies a prediction of the upper view.
var AssumedToMove = plan.Code{ID: "USAGE_UNEXPLAINED",
	Template: "{broker} uses {usage}% of its capacity beyond the usual cost of its traffic; " +
		"the prediction assumes that such usage moves with the bundles"}

// DemandUnknown qualifies a prediction that moves the bundles of a saturated broker.
var DemandUnknown = plan.Code{ID: "DEMAND_UNKNOWN",
	Template: "{broker} was saturated when last measured, so its clients may need more than the prediction assumes"}

// Caveat names the broker with the most unexplained usage, or else a saturated one, among the given brokers or among
// all if none is given. It is the zero value if there is too little to matter.
func (m *Model) Caveat(brokers ...string) plan.Reason {
	most, why := noiseCPU, plan.Reason{}
	for i, id := range m.snap.BrokerIDs() {
		if !m.Known(i) || len(brokers) > 0 && !slices.Contains(brokers, id) {
			continue
		}
		if x := m.Unexplained(i); x > most+1e-9 {
			most, why = x, AssumedToMove.Because(plan.S("broker", id), plan.N("usage", math.Round(100*x)))
		} else if why.IsZero() && m.Understated(i) {
			why = DemandUnknown.Because(plan.S("broker", id))
		}
	}
	return why
}
