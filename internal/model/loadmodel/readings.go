package loadmodel

import (
	"cmp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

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
	mark := func(name string) {
		if i := snap.BundleIndex(name); i >= 0 {
			r.special[i] = true
		}
	}
	for name := range h.Readings {
		mark(name)
	}
	for name := range h.Bundles {
		mark(name)
	}
	for name := range h.Surges {
		mark(name)
	}
	for name := range h.Batches {
		mark(name)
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
	var unmeasured []int
	for i := range s.snap.Bundles {
		b := &s.snap.Bundles[i]
		r, plain := s.accept(i)
		if plain || !event.IsOrdinary(b.Name) {
			continue
		}
		if s.h.Readings == nil {
			s.h.Readings = map[string]loadstate.Reading{}
		}
		if r.At == 0 {
			unmeasured = append(unmeasured, i)
		}
		s.h.Readings[b.Name] = loadstate.Reading{Traffic: r.Traffic.rates(), Topics: r.Topics, Clients: r.Clients,
			Quality: r.Quality, At: r.At, Replaces: statisticsID(b)}
	}
	s.estimate(unmeasured)
}

// accept returns the reading that replaces a bundle's statistics, or plain if none does.
func (s *step) accept(bundle int) (r Reading, plain bool) {
	b, was := &s.snap.Bundles[bundle], s.earlier(bundle)
	now, owner := plainReading(b, s.snap.Now), s.snap.BrokerIndex(b.Owner)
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
	case owner < 0 && last.At == 0, repeated && !replaced:
		return r, true
	case (!b.Known || blank(b)) && s.omitted(b, owner, last):
		return instead(loadstate.CarriedOver), false
	case !b.Known:
		return now, false
	case now.At == 0:
		return instead(loadstate.Rejected), false
	case owner >= 0 && last.At != 0 && s.setsAside(b, was, owner, last, now):
		if s.showsGrowth(b, owner, last, now) {
			last.Traffic, last.At = demandAt(now.Traffic, last), now.At
		}
		return instead(loadstate.CarriedOver), false
	case now.Quality == loadstate.CarriedOver && replaced && (repeated || entry.Quality == loadstate.Rejected):
		// The statistics are the previous owner's, and so is the verdict on them.
		return last, false
	case owner < 0 || now.Quality == loadstate.CarriedOver:
		return r, true
	case s.brokers[owner].State == loadstate.Contradictory && !s.agrees(owner) || s.brokers[owner].InvalidAt != 0:
		since, sum := s.brokers[owner].MismatchSince, s.tallies[owner].sum
		lasting := s.snap.Now-since >= SettlingTime(s.snap.Settings) && s.brokers[owner].MovedAt == 0
		if since != 0 && sum >= 1 && (last.At == 0 || lasting) {
			now.Traffic, now.Quality = now.Traffic.Times(s.latest[owner].traffic.Bytes()/sum), loadstate.Estimated
			return now, false
		}
		return instead(loadstate.Rejected), false
	}
	return r, true
}

// setsAside reports whether a bundle's statistics say nothing about its demand. That is so if its clients waited while
// they were measured. Those that only cover a catch-up are an upper bound, so they count if they show less.
func (s *step) setsAside(b, was *balance.Bundle, owner int, last, now Reading) bool {
	c, began := s.brokers[owner].CatchUp, now.At-Interval(s.snap.Settings)
	joined := clearly*float64(now.Clients) > float64(last.Clients) && s.outgrown(owner) // such as new subscriptions
	switch {
	case joined, s.snap.Now-last.At >= longestHold:
		return false
	case began+ReportDelay/2 < c.WaitedAt: // a wait in their first seconds is made up for within them
		return true
	case began-ReportDelay/2 < c.Until:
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
func (s *step) showsGrowth(b *balance.Bundle, owner int, last, now Reading) bool {
	if _, sampled := s.past.Surges[b.Name]; sampled || now.Traffic.BytesIn <= last.Traffic.BytesIn {
		return false
	}
	return s.exceedsDue(b, owner, last, now) || (s.outgrown(owner) || s.snap.Brokers[owner].Delay == balance.Delay{}) &&
		s.snap.Now-b.OwnerSince >= SettlingTime(s.snap.Settings)
}

// exceedsDue reports whether producers have sent far more than all that has been due since a bundle's last reading.
// That bounds the catch-up after an outage or a lost broker. A stall can be older than the reading, and has no bound.
func (s *step) exceedsDue(b *balance.Bundle, owner int, last, now Reading) bool {
	interval := Interval(s.snap.Settings)
	due := last.Traffic.BytesIn * float64(now.At-last.At+interval+ReconnectTime)
	sent := now.Traffic.BytesIn * float64(min(interval, now.At-b.OwnerSince))
	return sent > mismatchFactor*due && s.brokers[owner].CatchUp.WaitedAt <= max(s.outageAt, s.h.OrphanedAt)
}

// omitted reports whether a bundle without statistics, or with blank ones, can still have the traffic of its last
// reading. Nothing has measured it since, or its owner's totals include it. Otherwise its topics are gone.
func (s *step) omitted(b *balance.Bundle, owner int, last Reading) bool {
	if owner < 0 || !s.latest[owner].ok || !b.Known && (last.At == 0 || last.Traffic.Bytes() == 0) {
		return true
	}
	c := s.brokers[owner].CatchUp
	unmeasured := s.snap.Now < max(max(b.OwnerSince, c.WaitedAt)+2*Interval(s.snap.Settings), c.Until)
	sum, had := s.tallies[owner].sum, last.Traffic.Bytes()
	gap := s.latest[owner].traffic.Bytes() - sum
	return gap > sum/10+systemAllowance.Bytes() ||
		(unmeasured || gap > had/2) && had > 0 && s.snap.Now-last.At <= 2*SettlingTime(s.snap.Settings)
}

// estimate gives each of the bundles an equal part of the traffic and topics that its broker reports beyond the
// others. An estimate moves with its bundle, and is not renewed while the totals can predate a move.
func (s *step) estimate(bundles []int) {
	if len(bundles) == 0 {
		return
	}
	snap, renew := *s.snap, bundles[:0]
	snap.History = s.h
	for _, i := range bundles {
		b, owner := &snap.Bundles[i], snap.BrokerIndex(snap.Bundles[i].Owner)
		if _, had := s.past.Readings[b.Name]; !had || owner >= 0 && s.latest[owner].ok && s.brokers[owner].MovedAt == 0 {
			renew = append(renew, i)
		}
	}
	kept, renewed := make([]loadstate.Reading, len(renew)), map[string]int64{}
	for k, i := range renew {
		renewed[snap.Bundles[i].Owner]++
		kept[k] = s.h.Readings[snap.Bundles[i].Name]
		kept[k].Topics = max(snap.Bundles[i].Stats.Topics, 0)
		s.h.Readings[snap.Bundles[i].Name] = loadstate.Reading{Quality: loadstate.Estimated, Replaces: kept[k].Replaces}
	}
	accounts := book(&snap, s.latest, ReadingsOf(&snap))
	for k, i := range renew {
		if owner := snap.BrokerIndex(snap.Bundles[i].Owner); owner >= 0 {
			a := &accounts[owner]
			if a.unknown > 0 { // or samples stand in for them all
				kept[k].Traffic = a.estimate.rates()
			}
			topics := (reportedTopics(&snap.Brokers[owner]) - a.topics) / renewed[snap.Bundles[i].Owner]
			kept[k].Topics = cmp.Or(kept[k].Topics, max(1, topics))
		}
		s.h.Readings[snap.Bundles[i].Name] = kept[k]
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
