package loadmodel

import (
	"maps"

	"github.com/ballast-lb/ballast/balance/load"
)

// The traffic that a delayed broker serves shows its capacity, and the traffic that it receives shows the demand.

const (
	// windowLead is how much earlier than the suspicion a sample can begin, in ms, since both start with one observation.
	windowLead = 1_000
	// longBacklog is the wait, in ms, from which producers take turns on a full link.
	longBacklog = 15_000
)

// takeDemand gives the model the demand on a broker that is to shed load.
func (s *step) takeDemand(p *prices, broker int, served map[string]Traffic) {
	d := s.snap.Brokers[broker].Delay
	if d.Wait > longBacklog && d.Since-s.brokers[broker].Delay.ReceivedAt < catchUpTime { // it came with its bundles
		served = s.shareOut(broker, served)
	}
	sampled, modelled := s.received(broker, served)
	s.acceptDemand(p, broker, served, d.Since, max(1, ratio(modelled, sampled))) // its producers may be held back
}

// received returns the inbound bytes/s of a broker's sampled bundles, and what the model has for them.
func (s *step) received(broker int, served map[string]Traffic) (sampled, modelled float64) {
	for _, i := range s.snap.Brokers[broker].Bundles {
		if t, ok := served[s.snap.Bundles[i].Name]; ok {
			sampled, modelled = sampled+t.BytesIn, modelled+adjustedReading(&s.snap.Bundles[i], s.h).Traffic.BytesIn
		}
	}
	return sampled, modelled
}

// shareOut divides the inbound traffic of a broker's sampled bundles in the model's proportions. Producers that are far
// behind take turns on a full link, so a sample only shows whose turn it was. A bundle that the model has no inbound
// traffic for keeps its sample.
func (s *step) shareOut(broker int, served map[string]Traffic) map[string]Traffic {
	var sampled, modelled float64
	shares, out := map[string]Traffic{}, maps.Clone(served)
	for _, i := range s.snap.Brokers[broker].Bundles {
		b := &s.snap.Bundles[i]
		usual := trafficFrom(adjustedReading(b, s.h).Traffic.rates())
		if t, ok := served[b.Name]; ok && usual.BytesIn > 0 {
			shares[b.Name] = usual
			sampled, modelled = sampled+t.BytesIn, modelled+usual.BytesIn
		}
	}
	for name, t := range shares {
		out[name] = t.Times(max(1, sampled/modelled))
	}
	return out
}

// servedInDelay is servedSince for the time since a broker's delay began, or since it last shed bundles.
func (s *step) servedInDelay(broker int) map[string]Traffic {
	return s.servedSince(broker, max(s.snap.Brokers[broker].Delay.Since-windowLead, s.brokers[broker].Delay.ShedAt))
}

// servedSince returns the mean traffic of a broker's bundles over the windows of its sample since a time in Unix ms, or
// nothing if there is no such window.
func (s *step) servedSince(broker int, since int64) map[string]Traffic {
	b := &s.snap.Brokers[broker]
	if b.Sample == nil || s.snap.Now-b.SampleHeard > ReportDelay {
		return nil
	}
	first, span := len(b.Sample.Windows), int64(0)
	for first > 0 && b.SampleHeard-span-b.Sample.Windows[first-1].Millis >= since {
		first--
		span += b.Sample.Windows[first].Millis
	}
	served := map[string]Traffic{}
	for _, i := range b.Bundles {
		name, sum, complete := s.snap.Bundles[i].Name, Traffic{}, span > 0
		for _, w := range b.Sample.Windows[first:] {
			r, ok := w.Bundles[name]
			complete = complete && ok && valid(r[0]) && valid(r[1]) && valid(r[2])
			sum = sum.Plus(trafficFrom(r).Times(float64(w.Millis) / float64(span)))
		}
		if complete {
			served[name] = sum
		}
	}
	return served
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

// acceptDemand adjusts a broker's sampled bundles to what their clients ask for since a time in Unix ms: a multiple of
// what their producers have sent, and the usual multiple of that for their consumers.
func (s *step) acceptDemand(p *prices, broker int, served map[string]Traffic, since int64, times float64) {
	b, news := &s.snap.Brokers[broker], false
	for name := range served {
		x := s.h.Surges[name]
		news = news || !x.Delayed || x.At != b.SampleHeard
	}
	if !news {
		return
	}
	surges := maps.Collect(maps.All(s.h.Surges))
	for _, i := range b.Bundles {
		bundle := &s.snap.Bundles[i]
		t, ok := served[bundle.Name]
		if !ok {
			continue
		}
		t = t.Times(times)
		demand := t
		demand.BytesOut = max(t.BytesOut, t.BytesIn*fanOut(readingOf(bundle, s.h)))
		demand.Messages *= ratio(demand.Bytes(), t.Bytes())
		surges[bundle.Name] = load.Surge{Traffic: demand.rates(), Since: since, At: b.SampleHeard, Delayed: true,
			Cost: p.Cost(demand)[CPU] + s.h.Bundles[bundle.Name].CPU}
	}
	s.h.Surges, s.h.Revision, s.booked, s.sampled[broker] = surges, s.past.Revision+1, nil, true
}
