package loadmodel

import (
	"cmp"
	"iter"
	"maps"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// Statistics show what was served, and can be missing, invalid, or another owner's. This file decides which of them
// show a bundle's demand, and what stands in for the others.

// Reading is the load that the model accepts for a bundle.
type Reading struct {
	Traffic Traffic // its demand, with the CPU that is attributed to the bundle
	// CatchUp is the further traffic of its backlog. It counts only while its owner's relief is due: it is what the
	// neighbors wait for, but says nothing about any later time.
	CatchUp         Traffic
	Topics, Clients int64
	Quality         loadstate.Quality
	At              int64 // Unix ms when the statistics behind it were measured; 0 if there are none
}

// Readings looks up the accepted load of the bundles of a snapshot.
type Readings struct {
	snap    *balance.Snapshot
	special []bool // by bundle: History has an entry for it; nil if it has none
}

// ReadingsOf indexes the history of a snapshot. Without one, statistics count as they stand; see Reconciled.
func ReadingsOf(snap *balance.Snapshot) Readings {
	r, h := Readings{snap: snap}, snap.History
	if h == nil || len(h.Readings)+len(h.Bundles)+len(h.Surges)+len(h.Batches) == 0 {
		return r
	}
	r.special = make([]bool, len(snap.Bundles))
	all := []iter.Seq[string]{maps.Keys(h.Readings), maps.Keys(h.Bundles), maps.Keys(h.Surges), maps.Keys(h.Batches)}
	for _, names := range all {
		for name := range names {
			if i := snap.BundleIndex(name); i >= 0 {
				r.special[i] = true
			}
		}
	}
	return r
}

// Plain reports whether a bundle's load is exactly what its statistics say.
func (r Readings) Plain(bundle int) bool { return r.special == nil || !r.special[bundle] }

// Same reports whether two snapshots with the same statistics are known to have the same readings.
func (r Readings) Same(o Readings) bool {
	return r.special == nil && o.special == nil || o.snap != nil && r.snap.History == o.snap.History
}

// Of returns a bundle's load.
func (r Readings) Of(bundle int) Reading {
	b := &r.snap.Bundles[bundle]
	if r.Plain(bundle) {
		return plainReading(b, r.snap.Now)
	}
	return adjustedReading(b, r.snap.History)
}

// adjustedReading is readingOf with any surge, and with the bundle's own CPU.
func adjustedReading(b *balance.Bundle, h *loadstate.History) Reading {
	r := readingOf(b, h)
	if surge, ok := h.Surges[b.Name]; ok {
		r.Traffic, r.Quality, r.At = trafficFrom(surge.Traffic), loadstate.Sampled, surge.At
		if h.Brokers[b.Owner].Delay.Relief == loadstate.ReliefDue && surge.At > b.OwnerSince {
			r.CatchUp = trafficFrom(surge.Served).Minus(r.Traffic)
		}
	}
	r.Traffic, r.CatchUp = costed(h, b.Name, r.Traffic), r.CatchUp.WithUnbatched(unbatched(h, b.Name))
	return r
}

// readingOf returns a bundle's accepted traffic. An entry of the history lapses when the bundle gets other statistics.
func readingOf(b *balance.Bundle, h *loadstate.History) Reading {
	if x, ok := h.Readings[b.Name]; ok && x.Replaces == statisticsID(b) {
		return Reading{Traffic: trafficFrom(x.Traffic), Topics: x.Topics, Clients: x.Clients, Quality: x.Quality, At: x.At}
	}
	return plainReading(b, h.At)
}

func plainReading(b *balance.Bundle, now int64) Reading {
	t, ok := measuredTraffic(b)
	r := Reading{Traffic: t, At: cmp.Or(b.MeasuredAt, now, 1), Topics: max(b.Stats.Topics, 0),
		Clients: max(int64(b.Stats.ProducerCount)+int64(b.Stats.ConsumerCount), 0)}
	switch {
	case !b.Known:
		return Reading{Quality: loadstate.Estimated}
	case !ok:
		r.Quality, r.At = loadstate.Rejected, 0
	case b.MeasuredAt > 0 && b.MeasuredAt < b.OwnerSince:
		r.Quality = loadstate.CarriedOver
	}
	return r
}

func statisticsID(b *balance.Bundle) int64 {
	if !b.Known {
		return -1
	}
	return b.MeasuredAt
}

// measuredTraffic returns the traffic in a bundle's statistics, and whether it has valid ones.
func measuredTraffic(b *balance.Bundle) (Traffic, bool) {
	if !b.Known {
		return Traffic{}, false
	}
	return fromStats(&b.Stats)
}

// blank reports whether a bundle is listed without topics or traffic.
func blank(b *balance.Bundle) bool {
	return b.Known && b.Stats.Topics == 0 && b.Stats.MsgThroughputIn+b.Stats.MsgThroughputOut == 0
}

// acceptBundles records a reading for every client bundle whose statistics cannot be taken as they stand.
func (s *step) acceptBundles() {
	var unmeasured []*balance.Bundle
	for i := range s.snap.Bundles {
		b := &s.snap.Bundles[i]
		r, plain := s.accept(b, s.earlier(i))
		if plain || !event.IsOrdinary(b.Name) {
			continue
		}
		s.h.Readings[b.Name] = loadstate.Reading{Traffic: r.Traffic.rates(), Topics: r.Topics, Clients: r.Clients,
			Quality: r.Quality, At: r.At, Replaces: statisticsID(b)}
		if r.At == 0 && s.needsEstimate(b) {
			unmeasured = append(unmeasured, b)
		}
	}
	if len(unmeasured) > 0 {
		s.estimate(unmeasured)
	}
}

// accept returns the reading that replaces a bundle's statistics, or plain if none does. was is the bundle in the
// previous snapshot, or nil.
func (s *step) accept(b, was *balance.Bundle) (r Reading, plain bool) {
	now, owner := plainReading(b, s.now), s.broker(b.Owner)
	last, entry, replaced := Reading{Quality: loadstate.Estimated}, loadstate.Reading{}, false
	if was != nil {
		last = readingOf(was, s.past)
		entry, replaced = s.past.Readings[b.Name]
	}
	instead := func(q loadstate.Quality) Reading {
		if last.Quality = q; last.At == 0 && q == loadstate.CarriedOver {
			last.Quality = loadstate.Estimated
		}
		return last
	}
	repeated := was != nil && b.Known && was.Known && b.MeasuredAt != 0 && b.MeasuredAt == was.MeasuredAt
	switch {
	case owner == nil && last.At == 0, repeated && !replaced:
		return r, true
	case (!b.Known || blank(b)) && s.omitted(b, owner, last):
		return instead(loadstate.CarriedOver), false
	case !b.Known:
		return now, false
	case now.At == 0:
		return instead(loadstate.Rejected), false
	case owner != nil && last.At != 0 && s.setsAside(b, was, owner, last, now):
		if s.showsGrowth(b, owner, last, now) {
			last.Traffic, last.At = demandAt(now.Traffic, last), now.At
		}
		last.Traffic = withConsumers(last.Traffic, now.Traffic)
		return instead(loadstate.CarriedOver), false
	case now.Quality == loadstate.CarriedOver && replaced && (repeated || entry.Quality == loadstate.Rejected):
		// The statistics are the previous owner's, and so is the verdict on them.
		return last, false
	case owner == nil || now.Quality == loadstate.CarriedOver:
		return r, true
	case owner.h.State == loadstate.Contradictory && !owner.agrees() || owner.h.InvalidAt != 0:
		lasting := s.now-owner.h.MismatchSince >= s.settling && owner.h.MovedAt == 0
		if owner.h.MismatchSince != 0 && owner.tally.sum >= 1 && (last.At == 0 || lasting) {
			now.Traffic, now.Quality = now.Traffic.Times(owner.latest.traffic.Bytes()/owner.tally.sum), loadstate.Estimated
			return now, false
		}
		return instead(loadstate.Rejected), false
	}
	return r, true
}

// setsAside reports whether a bundle's statistics say nothing about its demand. That is so if its clients waited while
// they were measured. Those that only cover a catch-up are an upper bound, so they count if they show less.
func (s *step) setsAside(b, was *balance.Bundle, owner *broker, last, now Reading) bool {
	joined := clearly*float64(now.Clients) > float64(last.Clients) && owner.outgrown(s.now) // such as new subscriptions
	switch began := now.At - s.interval; {
	case joined, s.now-last.At >= longestHold, last.Traffic.Bytes() == 0: // without demand, nothing can have waited
		return false
	case began+ReportDelay/2 < owner.h.CatchUp.WaitedAt: // a wait in their first seconds is made up for within them
		return true
	case began-ReportDelay/2 < owner.h.CatchUp.Until:
		reconnecting := now.At-b.OwnerSince < ReportDelay/2
		if reconnecting || now.Traffic.Bytes() > adjustedReading(was, s.past).Traffic.Bytes() {
			return true
		}
	}
	return s.mayBeStuck(b.Name, owner, last, now)
}

// showsGrowth reports whether more inbound traffic in a bundle's statistics is demand, and no sample shows it better.
// That is so if no catch-up can explain it, or if the owner is outgrown or not probed. Statistics of a bundle that has
// just arrived cover only its first seconds.
func (s *step) showsGrowth(b *balance.Bundle, owner *broker, last, now Reading) bool {
	if _, sampled := s.past.Surges[b.Name]; sampled || now.Traffic.BytesIn <= last.Traffic.BytesIn {
		return false
	}
	// After an outage or a lost broker, producers owe at most what has been due since the last reading. A stall can be
	// older than that, so its catch-up has no bound.
	due := last.Traffic.BytesIn * float64(now.At-last.At+s.interval+ReconnectTime)
	sent := now.Traffic.BytesIn * float64(min(s.interval, now.At-b.OwnerSince))
	return sent > mismatchFactor*due && owner.h.CatchUp.WaitedAt <= max(s.outageAt, s.h.OrphanedAt) ||
		(owner.outgrown(s.now) || owner.Delay == balance.Delay{}) && s.now-b.OwnerSince >= s.settling
}

// omitted reports whether a bundle without statistics, or with blank ones, can still have the traffic of its last
// reading. Nothing has measured it since, or its owner's totals include it. Otherwise its topics are gone.
func (s *step) omitted(b *balance.Bundle, owner *broker, last Reading) bool {
	if owner == nil || !owner.latest.ok || !b.Known && (last.At == 0 || last.Traffic.Bytes() == 0) {
		return true
	}
	unmeasured := s.now < max(max(b.OwnerSince, owner.h.CatchUp.WaitedAt)+2*s.interval, owner.h.CatchUp.Until)
	gap, had := owner.latest.traffic.Bytes()-owner.tally.sum, last.Traffic.Bytes()
	return gap > owner.tally.sum/10+systemAllowance.Bytes() ||
		(unmeasured || gap > had/2) && had > 0 && s.now-last.At <= 2*s.settling
}

// needsEstimate reports whether a bundle without statistics gets a new estimate. Its owner's totals can predate a move,
// so an estimate moves with its bundle, and stands until they cover that.
func (s *step) needsEstimate(b *balance.Bundle) bool {
	_, had := s.past.Readings[b.Name]
	owner := s.broker(b.Owner)
	return !had || owner != nil && owner.latest.ok && owner.h.MovedAt == 0
}

// estimate gives each of the bundles an equal part of the traffic and topics that its broker reports beyond the others.
func (s *step) estimate(bundles []*balance.Bundle) {
	kept, counts := make([]loadstate.Reading, len(bundles)), map[string]int64{}
	for k, b := range bundles {
		counts[b.Owner]++
		kept[k] = s.h.Readings[b.Name]
		s.h.Readings[b.Name] = loadstate.Reading{Quality: loadstate.Estimated, Replaces: kept[k].Replaces}
	}
	accounts := book(s.readings(), s.brokers)
	for k, b := range bundles {
		kept[k].Topics = max(b.Stats.Topics, 0)
		if owner := s.broker(b.Owner); owner != nil {
			a := &accounts[owner.index]
			if a.unknown > 0 { // or samples stand in for them all
				kept[k].Traffic = a.estimate.rates()
			}
			kept[k].Topics = cmp.Or(kept[k].Topics, max(1, (reportedTopics(owner.Broker)-a.topics)/counts[b.Owner]))
		}
		s.h.Readings[b.Name] = kept[k]
	}
}

func reportedTopics(b *balance.Broker) int64 {
	switch {
	case b.Load != nil:
		return b.Load.Topics
	case b.Local != nil:
		return b.Local.NumTopics
	}
	return 0
}
