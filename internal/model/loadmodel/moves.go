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
func (s *step) followMoves() {
	s.forgetReliefs()
	s.noteUnseenLosses()
	s.findMoves()
	s.sumAttributed()
	for _, b := range s.brokers {
		h := &b.h
		// An adopted history can predate moves, which then show only as bundles that are no longer there.
		missed := h.MovedAt == 0 && h.CPU.At == 0 && math.Abs(b.attributed-h.Attributed) > notable*h.Limit[CPU]
		if missed || b.moved.CPU != 0 || b.moved.Bytes() > notable*averageTraffic(h).Bytes() && !b.moved.Idle() {
			h.MovedAt, h.SettlingSince = s.now, cmp.Or(h.SettlingSince, s.now)
		}
		covered := b.latest.ok && cmp.Or(b.LoadHeard, s.now)-h.MovedAt >= 2*s.usageInterval && !lags(s.snap, b.Broker)
		overdue := s.now-h.SettlingSince >= patience*(2*s.usageInterval+ReportDelay)
		if b.restart = h.MovedAt != 0 && (covered || overdue); b.restart || h.MovedAt == 0 {
			h.SettlingSince, h.MovedAt, h.Shed = 0, 0, Vector{}
		}
	}
}

// findMoves compares the owners of the bundles with those in the previous snapshot.
func (s *step) findMoves() {
	kept := 0
	for i := range s.snap.Bundles {
		switch b, was := &s.snap.Bundles[i], s.earlier(i); {
		case was != nil:
			if kept++; was.Owner != b.Owner {
				s.noteMove(was, b.Owner)
			}
		case len(s.before.Bundles) > 0 && b.OwnerSince > 0 && s.now-b.OwnerSince < s.usageInterval: // from an unknown broker
			s.noteMove(&balance.Bundle{Stats: b.Stats, Known: b.Known}, b.Owner)
		}
	}
	for i := 0; kept < len(s.before.Bundles) && i < len(s.before.Bundles); i++ {
		if was := &s.before.Bundles[i]; s.snap.BundleIndex(was.Name) < 0 { // split or deleted: any of it can have left
			s.noteMove(was, "")
		}
	}
}

// noteMove takes in that a bundle of the previous snapshot has another owner, by id, or none.
func (s *step) noteMove(was *balance.Bundle, owner string) {
	t, from, to := adjustedReading(was, s.past).Traffic, s.broker(was.Owner), s.broker(owner)
	if cost, ok := s.h.Bundles[was.Name]; ok {
		cost.Moved = true
		s.setBundle(was.Name, cost)
	}
	// A system bundle leaves a failing broker first, but has too little traffic for its effect to be worth waiting for.
	if event.IsOrdinary(was.Name) {
		if s.isLost(was.Owner) && !(was.Known && t.Plus(s.earlierDemand(was.Owner)).Idle()) {
			s.noteOrphan(to, t)
		}
		s.noteRelief(was.Name, t, from, to)
	}
	if to != nil {
		to.moved = to.moved.Plus(t)
	}
	if from != nil {
		from.moved = from.moved.Plus(t)
		t.CPU *= boolean(s.past.Bundles[was.Name].Followed) // a presumption must not hide a reported overload
		from.h.Shed = s.Cost(t).plus(from.h.Shed)
	}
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
