package loadmodel

import (
	"slices"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/delay"
)

// A surge also slows the peers of its broker a little, because they share bookies, clients and often hosts. They are
// the destinations of its relief, so that must not hide their headroom.

// correctDestinations updates the traffic of the other brokers while a relief is due. The sample of one that may be
// holding back its producers does not show their demand.
func (s *step) correctDestinations(p *prices) {
	due := slices.IndexFunc(s.brokers, func(h load.BrokerHistory) bool {
		return h.Delay.Relief == load.ReliefDue || h.Delay.Relief == load.ReliefFailing
	})
	for i := 0; due >= 0 && i < len(s.brokers); i++ {
		d := s.snap.Brokers[i].Delay
		if !d.Suspected() || !d.Confirmed() && d.Wait < delay.Noticeable && !delay.LacksCPU(d) {
			s.correctDestination(p, i, s.snap.Brokers[due].Delay.Since)
		}
	}
}

// correctDestination accepts what was sampled on a broker since another's delay began, if it is clearly not what the
// model has. The relief is sized by its headroom. The backlog of a relief can hold back all its other traffic.
func (s *step) correctDestination(p *prices, broker int, since int64) {
	if received := s.brokers[broker].Delay.ReceivedAt; s.snap.Brokers[broker].SampleHeard > received {
		since = max(since, received+delay.ReceiveTime)
	}
	served := s.servedSince(broker, since)
	now, before := s.received(broker, served)
	if min(now, before) < clearly*max(now, before) {
		s.acceptDemand(p, broker, served, since, 1)
	}
}
