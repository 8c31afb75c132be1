package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A sample shows what a broker serves. This file divides that into demand and catch-up. What producers send is their
// demand, unless they are being held back or are making up for that. Consumers ask for the usual multiple of it.

// Durations in ms.
const (
	// windowLead is how much earlier than the suspicion a sample can begin, since both start with one observation.
	windowLead = 1_000
	// reliefTime is about how long a relief takes. A backlog that is gone sooner is no reason for one.
	reliefTime = 30_000
)

// takeDemand takes in the sample of a broker whose clients wait.
func (s *step) takeDemand(broker int, x sample) {
	b, c := &s.snap.Brokers[broker], &s.brokers[broker].CatchUp
	if !x.news {
		return
	}
	seconds := float64(x.windows[len(x.windows)-1].Millis) / 1000 // that it adds to the sample before
	held := delay.HoldsProducers(b)
	mayFall := !held && c.Until <= s.snap.Now
	sent, asked := x.sent, x.asked
	brought := (b.Delay.Wait - float64(s.snap.Now-s.brokers[broker].Delay.ReceivedAt)) / 1000 // with its new bundles

	if sent < clearly*asked || sent > asked { // a smaller shortfall is the noise of a sample
		c.Unsent += (asked - sent) * seconds
	}
	c.Unsent = max(0, c.Unsent, boolean(held)*brought*asked)
	if mayFall && clearly*sent < asked {
		c.Unsent = 0 // producers have nothing left
	}
	mayRise := s.outgrown(broker)
	s.changeSurges(broker, x.served, b.Delay.Since, func(bundle *balance.Bundle, t Traffic) loadstate.Surge {
		before, usual := adjustedReading(bundle, s.h), readingOf(bundle, s.h)
		demand := demandAt(t, usual)
		switch rose := demand.BytesIn > before.Traffic.BytesIn; {
		case before.At == 0, before.Traffic.BytesIn+t.BytesIn == 0: // the sample is all that there is
		case !mayRise && (rose || !mayFall):
			demand = before.Traffic
		case !mayFall && demand.BytesIn < usual.Traffic.BytesIn:
			demand = usual.Traffic
		}
		backlog := s.h.Surges[bundle.Name].Backlog + (demand.BytesOut-t.BytesOut)*seconds
		if held && !mayRise && asked > 0 { // producers that are behind take turns, so a sample shows only whose turn it was
			t = demand.Times(sent / asked)
		}
		return loadstate.Surge{Traffic: demand.rates(), AtLeast: true, Served: t.rates(),
			Backlog: boundedBacklog(backlog, demand, b, bundle.Name)}
	})
}

// correctDemands takes in the samples of brokers whose clients keep up, which show demand and nothing else. They are
// needed where the demand is only a lower bound, and on the destinations of a relief, which is sized by their headroom.
// One that may be holding back its producers can only show more demand.
func (s *step) correctDemands() {
	due := slices.IndexFunc(s.brokers, func(h loadstate.BrokerHistory) bool {
		return h.Delay.Relief == loadstate.ReliefDue || h.Delay.Relief == loadstate.ReliefFailing
	})
	for i := range s.brokers {
		b, since := &s.snap.Brokers[i], s.brokers[i].CatchUp.Until
		bounded := needsSample(s.snap, s.h, i)
		if b.Delay.Confirmed() || due < 0 && !bounded {
			continue
		}
		if !bounded {
			since = max(since, s.snap.Brokers[due].Delay.Since)
		}
		x := s.sampleSince(i, since)
		if due < 0 { // it can be a pause in bursty traffic, so it replaces no statistics
			maps.DeleteFunc(x.served, func(name string, _ Traffic) bool { return s.h.Surges[name].At == 0 })
		}
		mayHold := b.Delay.Suspected() && (b.Delay.Wait >= delay.Noticeable || delay.LacksCPU(b.Delay))
		if x.news && (clearly*x.sent > x.asked && due >= 0 || !mayHold && (bounded || x.sent < clearly*x.asked)) {
			s.changeSurges(i, x.served, since, func(bundle *balance.Bundle, t Traffic) loadstate.Surge {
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
func (s *step) changeSurges(broker int, served map[string]Traffic, since int64,
	entry func(*balance.Bundle, Traffic) loadstate.Surge) {
	b, surges := &s.snap.Brokers[broker], maps.Collect(maps.All(s.h.Surges))
	for _, i := range b.Bundles {
		bundle := &s.snap.Bundles[i]
		if t, ok := served[bundle.Name]; ok {
			x := entry(bundle, t)
			x.Since, x.At, x.Delayed = since, b.SampleHeard, true
			surges[bundle.Name] = x
		}
	}
	s.h.Surges, s.h.Revision, s.booked, s.sampled[broker] = surges, s.past.Revision+1, nil, true
}
