package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/topics/event"
)

// A broker whose clients wait is at its real capacity, whatever it reports. The traffic that it serves then shows that
// capacity, and the traffic that it receives shows the demand. With both in the model, it is an overloaded broker like
// any other.

// Durations in ms.
const (
	// sampleWait is how long after a suspicion began a relief waits for a traffic sample.
	sampleWait = 15_000
	// stalledWait is the same on a stalled broker, which is unlikely to give one.
	stalledWait = 10_000
	// windowLead is how much earlier than the suspicion a sample can begin, since both start with one observation.
	windowLead = 1_000
	// shedTime is how long after a relief the source's clients need to leave, and its queues to show the effect.
	shedTime = 12_000
	// receiveTime is how long a destination can be delayed by the backlog that arrives with a relief.
	receiveTime = 30_000
	// catchUpTime is how long after a relief the traffic of its brokers can be backlog, and not demand.
	catchUpTime = 60_000
)

// DelayRules say what the model does with a confirmed delay.
type DelayRules struct {
	Off     bool // it is only noted, and sets no capacity
	Sampled bool // the traffic of a suspected broker is being sampled, so its relief waits for that
}

// noteRelief takes in that a bundle has changed its owner. Either broker can be -1. A system bundle leaves a failing
// broker ahead of the others, but carries too little traffic for its effect to be worth waiting for.
func (s *step) noteRelief(bundle string, from, to int) {
	if !event.IsOrdinary(bundle) {
		return
	}
	delayed := from >= 0 && s.brokers[from].Delay.Relief != load.ReliefNone
	if delayed {
		s.brokers[from].Delay.ShedAt = s.snap.Now
	}
	x := s.past.Surges[bundle]
	if to >= 0 && (delayed || x.Delayed && s.snap.Now-x.At < catchUpTime) && !s.awaitsRelief(to) {
		s.brokers[to].Delay.ReceivedAt = s.snap.Now
	}
}

// awaitsRelief reports whether a broker's messages were already waiting in the previous snapshot, although it had taken
// part in no relief. Bundles that arrive now are not the cause, and must not postpone its own relief.
func (s *step) awaitsRelief(broker int) bool {
	h, was := &s.brokers[broker].Delay, s.before.BrokerIndex(s.snap.Brokers[broker].ID)
	if was < 0 || s.snap.Now-max(h.ShedAt, h.ReceivedAt) < catchUpTime {
		return false
	}
	d := s.before.Brokers[was].Delay
	return d.Suspected() && d.Wait >= delay.Noticeable
}

// catchingUp reports whether a broker is being relieved, or has just taken part in a relief. Its samples then show the
// limit of its link, or its clients' backlog.
func (s *step) catchingUp(broker int) bool {
	h := &s.brokers[broker].Delay
	return h.Relief == load.ReliefDue || s.snap.Now-max(h.ShedAt, h.ReceivedAt) < catchUpTime
}

// reportsBacklog reports whether a broker's traffic totals can still be inflated by a relief. They include the rates
// of new bundles over their first seconds, whereas its usage covers the whole minute.
func reportsBacklog(snap *balance.Snapshot, h load.DelayHistory) bool {
	return h.ReceivedAt != 0 && snap.Now-h.ReceivedAt < SettlingTime(snap.Settings)
}

// followDelays decides which brokers are to be relieved, and gives the model their demand and their capacity.
func (s *step) followDelays(p *prices) {
	s.renewLimits(p)
	for i := range s.brokers {
		h := &s.brokers[i].Delay
		relief := s.judgeDelay(p, i)
		if relief != h.Relief {
			h.Relief, s.h.Revision = relief, s.past.Revision+1
		}
	}
	s.presumeLimits()
	s.correctDestinations(p)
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

func (s *step) judgeDelay(p *prices, broker int) load.Relief {
	d, h, now := s.snap.Brokers[broker].Delay, &s.brokers[broker].Delay, s.snap.Now
	switch {
	case !d.Confirmed():
		return load.ReliefNone
	case s.delays.Off:
		return load.ReliefOff
	case s.relapses(broker):
		h.FailingAt = now
		return load.ReliefFailing
	case d.Shared:
		return load.ReliefShared
	case h.Relief == load.ReliefFailing, s.fails(broker):
		h.FailingAt = now
		return load.ReliefFailing
	case h.Relief == load.ReliefFollows:
		return load.ReliefFollows
	case d.State == balance.DelayCatchingUp:
		return load.ReliefCatchUp
	case !s.latest[broker].ok, now-h.ShedAt < shedTime, now-h.ReceivedAt < receiveTime:
		return load.ReliefMeasuring
	}
	served := s.servedInDelay(broker)
	if len(served) == 0 && s.delays.Sampled && now-d.Since < sampleWait {
		return load.ReliefMeasuring
	}
	limit, filled := s.limitAt(p, broker, served)
	switch follows := !filled && s.followsBundles(broker, limit); {
	case follows && s.lacksArrivals(broker, served), s.disturbed(broker, limit):
		return load.ReliefMeasuring
	case follows:
		s.withdrawLimits(broker)
		return load.ReliefFollows
	case limit.Kind == load.LimitDegraded && !s.mayWriteOff(broker):
		return load.ReliefShared
	}
	s.setLimit(broker, limit, len(served) > 0)
	if d.Wait > sampleWait && d.Since-h.ReceivedAt < catchUpTime { // a long backlog has arrived with its bundles
		served = s.shareOut(broker, served)
	}
	sampled, modelled := s.received(broker, served)
	s.acceptDemand(p, broker, served, d.Since, max(1, ratio(modelled, sampled))) // its producers may be held back
	return load.ReliefDue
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

// fails reports whether a broker is stalled although its traffic has not grown, or is too slow to tell. Its capacity
// then depends on its fault, and not on its load, so no partial relief is likely to be enough.
func (s *step) fails(broker int) bool {
	d, h, now := s.snap.Brokers[broker].Delay, &s.brokers[broker].Delay, s.snap.Now
	if !d.Stalled || now-h.ShedAt < shedTime || s.arrivalsMayStall(broker) || !s.mayWriteOff(broker) {
		return false
	}
	served := s.servedInDelay(broker)
	if len(served) == 0 {
		return now-d.Since >= stalledWait || !s.delays.Sampled
	}
	sampled, modelled := s.received(broker, served)
	return clearly*sampled < modelled
}

// arrivalsMayStall reports whether the bundles of a relief can explain a broker's stall: at first by their backlog, and
// for longer if a failing broker has shed bundles since, because those bring a longer one.
func (s *step) arrivalsMayStall(broker int) bool {
	h, now := &s.brokers[broker].Delay, s.snap.Now
	failed := func(b load.BrokerHistory) bool {
		return b.Delay.ShedAt >= h.ReceivedAt && b.Delay.FailingAt != 0 && h.ReceivedAt-b.Delay.FailingAt < catchUpTime
	}
	return now-h.ReceivedAt < receiveTime || now-h.ReceivedAt < catchUpTime && slices.ContainsFunc(s.brokers, failed)
}

// relapses reports whether a broker that has failed recently is stalled by the bundles of a relief. It only looked well
// while it was empty, so neither those bundles nor its peers are the cause.
func (s *step) relapses(broker int) bool {
	b, h, now := &s.snap.Brokers[broker], &s.brokers[broker].Delay, s.snap.Now
	failed := h.FailingAt > b.StartedAt && now-h.FailingAt < recurrence.Milliseconds()
	return failed && b.Delay.Stalled && now-h.ReceivedAt < catchUpTime && s.mayWriteOff(broker)
}

// followsBundles reports whether a broker became delayed when a relief brought it bundles, at a load that it has been
// seen to bear. Those bundles would then delay any broker.
func (s *step) followsBundles(broker int, found load.ObservedLimit) bool {
	h, since := &s.brokers[broker].Delay, s.snap.Brokers[broker].Delay.Since
	borne := h.Proven[found.Resource]
	if h.Limit.Kind == load.LimitMeasured && h.Limit.At > h.ReceivedAt { // shedding other bundles has not helped
		borne = max(borne, h.Limit.Value)
	}
	return h.ReceivedAt != 0 && max(since-h.ReceivedAt, h.ReceivedAt-since) < receiveTime && found.Value < clearly*borne
}

// lacksArrivals reports whether a broker's sample leaves out a bundle that has just arrived, and so its backlog. A
// broker lists the topics of such a bundle only with its next statistics.
func (s *step) lacksArrivals(broker int, served map[string]Traffic) bool {
	return s.delays.Sampled && slices.ContainsFunc(s.snap.Brokers[broker].Bundles, func(i int) bool {
		b := &s.snap.Bundles[i]
		_, sampled := served[b.Name]
		busy := event.IsOrdinary(b.Name) && readingOf(b, s.h).Traffic.Bytes() > 0
		return busy && !sampled && s.snap.Now-b.OwnerSince < Interval(s.snap.Settings)+ReportDelay
	})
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
		usual := readingOf(bundle, s.h).Traffic
		demand := t
		demand.BytesOut = max(t.BytesOut, t.BytesIn*ratio(usual.BytesOut, usual.BytesIn))
		demand.Messages *= ratio(demand.Bytes(), t.Bytes())
		surges[bundle.Name] = load.Surge{Traffic: demand.rates(), Since: since, At: b.SampleHeard, Delayed: true,
			Cost: p.Cost(demand)[CPU] + s.h.Bundles[bundle.Name].CPU}
	}
	s.h.Surges, s.h.Revision, s.booked, s.sampled[broker] = surges, s.past.Revision+1, nil, true
}

// Relief returns whether a broker is to shed load because its clients are waiting, or why not.
func (s *Scale) Relief(broker int) load.Relief { return s.delayOf(broker).Relief }

// SampledForRelief reports whether some broker's relief is due, and this one has a current sample. Its headroom is then
// known, whatever its statistics say.
func (s *Scale) SampledForRelief(broker int) bool {
	b := &s.snap.Brokers[broker]
	due := func(x balance.Broker) bool { return s.snap.History.Brokers[x.ID].Delay.Relief == load.ReliefDue }
	return b.Sample != nil && s.snap.Now-b.SampleHeard <= ReportDelay && slices.ContainsFunc(s.snap.Brokers, due)
}

// JustRelieved reports whether some broker has just taken part in the relief of a delay. Loads then include backlog.
func (s *Scale) JustRelieved() bool {
	for i := range s.snap.Brokers {
		h := s.delayOf(i)
		if at := max(h.ShedAt, h.ReceivedAt); at != 0 && s.snap.Now-at < catchUpTime {
			return true
		}
	}
	return false
}

// ObservedLimit returns the limit that replaces one that a broker reports, or the zero value.
func (s *Scale) ObservedLimit(broker int) load.ObservedLimit { return s.delayOf(broker).Limit }

func (s *Scale) delayOf(broker int) load.DelayHistory {
	return s.snap.History.Brokers[s.snap.Brokers[broker].ID].Delay
}
