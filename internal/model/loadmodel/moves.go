package loadmodel

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// notable is the fraction of a broker's traffic that must move at once to distort its reports.
	notable = 0.02
	// patience is how many settling times the model waits for a broker whose bundles never stop moving, and distrusts
	// one that reported nonsense.
	patience = 4
)

// followMoves finds the brokers whose reports do not cover their moves yet. Usage and traffic are then measured for
// different sets of bundles, which says nothing about what either costs.
func (s *step) followMoves(p *prices) {
	snap, moved := s.snap, make([]Traffic, len(s.brokers))
	interval := UsageInterval(snap.Settings)
	move := func(was *balance.Bundle, owner string) {
		t := adjustedReading(was, s.past).Traffic
		t.CPU = s.past.Bundles[was.Name].CPU
		if cost, ok := s.h.Bundles[was.Name]; ok {
			cost.Moved = true
			s.setBundle(was.Name, cost)
		}
		if s.isLost(was.Owner) && event.IsOrdinary(was.Name) && !(was.Known && t.Plus(s.earlierDemand(was.Owner)).Idle()) {
			s.noteOrphan(snap.BrokerIndex(owner), t)
		}
		s.noteRelief(was.Name, t, snap.BrokerIndex(was.Owner), snap.BrokerIndex(owner))
		if from := snap.BrokerIndex(was.Owner); from >= 0 {
			moved[from] = moved[from].Plus(t)
			certain := t
			certain.CPU *= boolean(s.past.Bundles[was.Name].Followed) // a presumption must not hide a reported overload
			for r, x := range p.Cost(certain) {
				s.brokers[from].Shed[r] += x
			}
		}
		if to := snap.BrokerIndex(owner); to >= 0 {
			moved[to] = moved[to].Plus(t)
		}
	}
	s.noteUnseenLosses()
	kept := 0
	for i := range snap.Bundles {
		switch b, was := &snap.Bundles[i], s.earlier(i); {
		case was != nil:
			if kept++; was.Owner != b.Owner {
				move(was, b.Owner)
			}
		case len(s.before.Bundles) > 0 && b.OwnerSince > 0 && snap.Now-b.OwnerSince < interval: // from an unknown broker
			move(&balance.Bundle{Stats: b.Stats, Known: b.Known}, b.Owner)
		}
	}
	for i := 0; kept < len(s.before.Bundles) && i < len(s.before.Bundles); i++ {
		if was := &s.before.Bundles[i]; snap.BundleIndex(was.Name) < 0 { // split or deleted: any of it can have left
			move(was, "")
		}
	}
	for name := range s.h.Bundles {
		if owner := ownerOf(snap, name); owner >= 0 {
			s.tallies[owner].costly = append(s.tallies[owner].costly, snap.BundleIndex(name))
		}
	}
	for i := range s.brokers {
		b, heard := &s.brokers[i], cmp.Or(snap.Brokers[i].LoadHeard, snap.Now)
		slices.Sort(s.tallies[i].costly)
		// An adopted history can predate moves, which then show only as bundles that are no longer there.
		missed := b.MovedAt == 0 && b.CPU.At == 0 && math.Abs(s.attributed(i)-b.Attributed) > notable*b.Limit[CPU]
		if missed || moved[i].CPU != 0 || moved[i].Bytes() > notable*averageTraffic(*b).Bytes() && !moved[i].Idle() {
			b.MovedAt, b.SettlingSince = snap.Now, cmp.Or(b.SettlingSince, snap.Now)
		}
		covered := s.latest[i].ok && heard-b.MovedAt >= 2*interval && !lags(snap, &snap.Brokers[i])
		overdue := snap.Now-b.SettlingSince >= patience*(2*interval+ReportDelay)
		if s.restart[i] = b.MovedAt != 0 && (covered || overdue); s.restart[i] || b.MovedAt == 0 {
			b.SettlingSince, b.MovedAt, b.Shed = 0, 0, [3]float64{}
		}
	}
}

func boolean(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// ownerOf returns the broker that owns the named bundle, or -1.
func ownerOf(snap *balance.Snapshot, bundle string) int {
	if i := snap.BundleIndex(bundle); i >= 0 {
		return snap.BrokerIndex(snap.Bundles[i].Owner)
	}
	return -1
}

// followSplits divides the CPU of a bundle that was split among its parts, by hash range, and forgets deleted bundles.
func (s *step) followSplits() {
	width := func(r event.Range) float64 { return float64(r.Upper) - float64(r.Lower) }
	for _, name := range slices.Sorted(maps.Keys(s.h.Bundles)) {
		at := s.snap.BundleIndex(name)
		if at >= 0 && s.snap.Bundles[at].Owner != "" && s.snap.Bundles[at].State == event.Owned {
			continue
		}
		parent, err := event.ParseBundle(name)
		cost, split := s.h.Bundles[name], false
		for i := 0; i < len(s.snap.Bundles) && err == nil; i++ {
			b := &s.snap.Bundles[i]
			if b.Namespace != parent.Namespace || i == at || b.Owner == "" {
				continue
			}
			if part, err := event.ParseBundle(b.Name); err == nil && parent.Range.Lower <= part.Range.Lower &&
				part.Range.Upper <= parent.Range.Upper {
				s.setBundle(b.Name, loadstate.BundleHistory{CPU: cost.CPU * ratio(width(part.Range), width(parent.Range))})
				split = true
			}
		}
		if split || at < 0 {
			s.setBundle(name, loadstate.BundleHistory{})
		}
	}
}
