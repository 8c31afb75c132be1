package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A sample shows what a broker serves. This file divides that into demand and catch-up, and keeps the backlog that the
// difference leaves. What producers send is their demand, unless they are being held back or are making up for that.
// Consumers ask for the usual multiple of it.

// Durations in ms.
const (
	// windowLead is how much earlier than the suspicion a sample can begin, since both start with one observation.
	windowLead = 1_000
	// reliefTime is about how long a relief takes. A backlog that is gone sooner is no reason for one.
	reliefTime = 30_000
)

// takeDemand takes in the sample of a broker whose clients wait.
func (s *step) takeDemand(b *broker, x sample) {
	seconds := float64(x.windows[len(x.windows)-1].Millis) / 1000 // that it adds to the sample before
	c, held := &b.h.CatchUp, delay.HoldsProducers(b.Broker)
	mayFall := !held && c.Until <= s.now
	brought := (b.Delay.Wait - float64(s.now-b.h.Delay.ReceivedAt)) / 1000 // seconds of wait that its new bundles had

	if x.sent < clearly*x.asked || x.sent > x.asked { // a smaller shortfall is the noise of a sample
		c.Unsent += (x.asked - x.sent) * seconds
	}
	c.Unsent = max(0, c.Unsent, boolean(held)*brought*x.asked)
	if mayFall && clearly*x.sent < x.asked {
		c.Unsent = 0 // producers have nothing left
	}
	mayRise := b.outgrown(s.now)
	s.changeSurges(b, x.served, b.Delay.Since, func(bundle *balance.Bundle, t Traffic) loadstate.Surge {
		before, usual := adjustedReading(bundle, s.h), readingOf(bundle, s.h)
		demand := demandAt(t, usual)
		switch rose := demand.BytesIn > before.Traffic.BytesIn; {
		case before.At == 0, before.Traffic.Bytes() == 0, before.Traffic.BytesIn+t.BytesIn == 0:
			// The sample is all that there is.
		case !mayRise && (rose || !mayFall):
			demand = before.Traffic
		case !mayFall && demand.BytesIn < usual.Traffic.BytesIn:
			demand = usual.Traffic
		}
		backlog := s.h.Surges[bundle.Name].Backlog + (demand.BytesOut-t.BytesOut)*seconds
		if held && !mayRise && x.asked > 0 { // producers that are behind take turns, and a sample shows only whose it was
			t = demand.Times(x.sent / x.asked)
		}
		return loadstate.Surge{Traffic: demand.rates(), AtLeast: true, Served: t.rates(),
			Backlog: boundedBacklog(backlog, demand, b.Broker, bundle.Name)}
	})
}

// correctDemands takes in the samples of brokers whose clients keep up, which show demand and nothing else. They are
// needed where the demand is only a lower bound, and on the destinations of a relief, which is sized by their headroom.
// One that may be holding back its producers can only show more demand.
func (s *step) correctDemands() {
	due := slices.IndexFunc(s.brokers, (*broker).mustShed)
	for _, b := range s.brokers {
		since, bounded := b.h.CatchUp.Until, needsSample(s.snap, s.h, b.index)
		if b.Delay.Confirmed() || due < 0 && !bounded {
			continue
		}
		if !bounded {
			since = max(since, s.brokers[due].Delay.Since)
		}
		x := s.sampleSince(b, since)
		if due < 0 { // it can be a pause in bursty traffic, so it replaces no statistics
			maps.DeleteFunc(x.served, func(name string, _ Traffic) bool { return s.h.Surges[name].At == 0 })
		}
		mayHold := b.Delay.Suspected() && (b.Delay.Wait >= delay.Noticeable || delay.LacksCPU(b.Delay))
		if x.news && (clearly*x.sent > x.asked && due >= 0 || !mayHold && (bounded || x.sent < clearly*x.asked)) {
			s.changeSurges(b, x.served, since, func(bundle *balance.Bundle, t Traffic) loadstate.Surge {
				return loadstate.Surge{Traffic: demandAt(t, readingOf(bundle, s.h)).rates()}
			})
		}
	}
}

// NeedsSample reports whether the demand of some of a broker's bundles was last measured while their clients waited.
func NeedsSample(snap *balance.Snapshot, broker int) bool {
	return Surging(snap.History) && needsSample(snap, snap.History, broker)
}

func needsSample(snap *balance.Snapshot, h *loadstate.History, broker int) bool {
	return len(h.Surges) > 0 && slices.ContainsFunc(snap.Brokers[broker].Bundles, func(i int) bool {
		return h.Surges[snap.Bundles[i].Name].AtLeast
	})
}

// demandAt returns the demand of a bundle whose producers send as much as in some traffic. Without a usual ratio, all
// that its consumers read counts.
func demandAt(served Traffic, usual Reading) Traffic {
	demand := served
	if usual.Traffic.BytesIn > 0 && usual.At != 0 {
		demand.BytesOut = served.BytesIn * fanOut(usual)
		demand.Messages *= ratio(demand.Bytes(), served.Bytes())
	}
	return withConsumers(demand, served)
}

// withConsumers raises an outbound demand that was measured while consumers lagged. Only a second copy of what
// producers send can be a catch-up.
func withConsumers(demand, served Traffic) Traffic {
	if more := min(served.BytesOut, demand.BytesIn) - demand.BytesOut; more > 0 {
		demand.Messages *= 1 + more/demand.Bytes()
		demand.BytesOut += more
	}
	return demand
}

// fanOut returns how many bytes a bundle delivers for each that it receives. If its clients cannot account for the
// ratio in its statistics, a backlog was being read. All clients of a topic but one then count as subscriptions.
func fanOut(r Reading) float64 {
	const replicators = 8 // which the statistics do not count as clients
	x := ratio(r.Traffic.BytesOut, r.Traffic.BytesIn)
	if r.Clients > 0 && x > float64(r.Clients+replicators) {
		return max(1, ratio(float64(r.Clients), float64(r.Topics))-1)
	}
	return x
}

// changeSurges replaces the entries of a broker's sampled bundles. since is the Unix ms from which they hold.
func (s *step) changeSurges(b *broker, served map[string]Traffic, since int64,
	entry func(*balance.Bundle, Traffic) loadstate.Surge) {
	for bundle := range bundlesOf(s.snap, b.Broker) {
		if t, ok := served[bundle.Name]; ok {
			x := entry(bundle, t)
			x.Since, x.At, x.Delayed = since, b.SampleHeard, true
			s.h.Surges[bundle.Name] = x
		}
	}
	s.revised, s.booked, b.sampled = true, nil, true
}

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
func (s *step) backlogOf(b *broker) (shrinks, lasts bool, waiting int) {
	var bytes, served, demand float64
	for bundle := range bundlesOf(s.snap, b.Broker) {
		if x := s.h.Surges[bundle.Name]; x.AtLeast && x.At > bundle.OwnerSince {
			bytes += x.Backlog
			served, demand = served+trafficFrom(x.Served).BytesOut, demand+trafficFrom(x.Traffic).BytesOut
		}
		waits := func(w loadstate.TopicWait) bool { return w.Bundle == bundle.Name && w.Write+w.Delivery > 0 }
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
	seconds := ratio(m.brokers[owner].h.CatchUp.Unsent, m.Traffic(owner).BytesIn)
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
