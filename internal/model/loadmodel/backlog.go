package loadmodel

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// boundedBacklog corrects the estimate of a bundle's backlog by the waits of its topics, if any was checked.
func boundedBacklog(bytes float64, demand Traffic, owner *balance.Broker, bundle string) float64 {
	checked, waits := false, false
	for _, w := range owner.Waits {
		if w.Bundle == bundle {
			checked, waits = true, waits || w.Write+w.Delivery > 0
			bytes = max(bytes, w.Rate*fanOut(Reading{Traffic: demand})*delay.Wait(w, false)/1000)
		}
	}
	if checked && !waits {
		return 0
	}
	return max(0, bytes)
}

// backlogOf describes the backlog of a broker's sampled bundles. It shrinks if they deliver more than their demand, and
// lasts if it outlasts a relief at that rate. waiting counts the bundles whose topics wait.
func (s *step) backlogOf(broker int) (shrinks, lasts bool, waiting int) {
	b := &s.snap.Brokers[broker]
	var bytes, served, demand float64
	for _, i := range b.Bundles {
		name := s.snap.Bundles[i].Name
		if x := s.h.Surges[name]; x.AtLeast && x.At > s.snap.Bundles[i].OwnerSince {
			bytes += x.Backlog
			served, demand = served+trafficFrom(x.Served).BytesOut, demand+trafficFrom(x.Traffic).BytesOut
		}
		waits := func(w loadstate.TopicWait) bool { return w.Bundle == name && w.Write+w.Delivery > 0 }
		if slices.ContainsFunc(b.Waits, waits) {
			waiting++
		}
	}
	return clearly*served > demand, bytes > 0 && bytes > (served-demand)*reliefTime/1000, waiting
}

// Backlog returns the traffic beyond its demand with which a bundle would catch up in the time of a relief. It is none
// while the demand does not fit its owner, because any move then helps its clients.
func (m *Model) Backlog(bundle int) Traffic {
	b, r := &m.snap.Bundles[bundle], m.readings.Of(bundle)
	owner := m.snap.BrokerIndex(b.Owner)
	if owner < 0 || m.UtilizationAt(owner, m.AllTraffic(owner).Minus(m.accounts[owner].catchUp)) >= saturation &&
		m.Relief(owner) != loadstate.ReliefCatchUp {
		return Traffic{}
	}
	x, demand := m.snap.History.Surges[b.Name], trafficFrom(r.Traffic.rates())
	seconds := ratio(m.snap.History.Brokers[b.Owner].CatchUp.Unsent, m.Traffic(owner).BytesIn)
	unsent := demand.Times(seconds * 1000 / reliefTime)
	if undelivered := x.Backlog * 1000 / reliefTime; undelivered > unsent.BytesOut {
		unsent.Messages += (undelivered - unsent.BytesOut) * ratio(demand.Messages, demand.Bytes())
		unsent.BytesOut = undelivered
	}
	return unsent.Minus(r.CatchUp)
}

// MoveBacklog books catch-up traffic, which no statistics show yet, on a broker. from is where it was booked, or -1.
func (m *Model) MoveBacklog(t Traffic, from, to int) {
	if from >= 0 {
		m.accounts[from].clients = m.accounts[from].clients.Minus(t)
	}
	m.accounts[to].clients = m.accounts[to].clients.Plus(t)
}
