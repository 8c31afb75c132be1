package loadmodel

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/delay"
)

// A surge also slows the peers of its broker a little, because they share bookies, clients and often hosts. They are
// the destinations of its relief, so that must not hide their headroom.

// The effect of one broker's delay on another is at most this fraction of its wait, and at most so many ms.
const sideEffect, longestSideEffect = 0.25, 2_000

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
		since = max(since, received+receiveTime)
	}
	served := s.servedSince(broker, since)
	now, before := s.received(broker, served)
	if min(now, before) < clearly*max(now, before) {
		s.acceptDemand(p, broker, served, since, 1)
	}
}

// disturbed reports whether a broker's delay may be a side effect of another's, so that the limit found must not be
// remembered yet: the delay is new and short, and the broker has carried about as much before.
func (s *step) disturbed(broker int, found load.ObservedLimit) bool {
	d := s.snap.Brokers[broker].Delay
	borne := clearly*found.Value < s.brokers[broker].Delay.Proven[found.Resource]
	worse := func(b balance.Broker) bool {
		return b.Delay.Confirmed() && d.Wait < min(sideEffect*b.Delay.Wait, longestSideEffect)
	}
	return found.Kind != load.LimitCurrent && borne && s.snap.Now-d.Since < catchUpTime &&
		slices.ContainsFunc(s.snap.Brokers, worse)
}
