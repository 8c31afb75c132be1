package loadmodel

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// LoadMismatch means that the model cannot be trusted for a broker.
var LoadMismatch = plan.Code{ID: "LOAD_MISMATCH",
	Template: "{broker} reports {reported} bytes/s, but its bundles add up to {bundles} bytes/s"}

// BadFigure is the code of a broker that is stale because its load report has negative or non-numeric traffic. The
// report is refused whole, so its bundles' statistics never show that.
const BadFigure = "REPORT_BAD_FIGURE"

const (
	mismatchFactor = 1.5    // between the larger and the smaller figure
	sameWindow     = 10_000 // ms within which two figures count as measured together
)

// tally adds up the statistics of a broker's bundles as they stand. Rates are bytes/s.
type tally struct {
	sum, arrived   float64 // of all bundles, and of those that came within the settling time
	valid, invalid int     // client bundles
	missing        int     // client bundles without statistics, or with blank ones
	unknownSystem  bool    // a system bundle has no statistics
	apart          bool    // some were not measured together with the broker's totals
}

// judgeBrokers checks each broker's bundle statistics against its own totals.
func (s *step) judgeBrokers() {
	moved := s.tally()
	for _, b := range s.brokers {
		h, t := &b.h, &b.tally
		if t.invalid > t.valid || b.Stale.Code == BadFigure {
			h.InvalidAt = s.now
		} else if s.now-h.InvalidAt >= patience*s.settling {
			h.InvalidAt = 0
		}
		switch {
		case !b.latest.ok || !t.disagrees(b.latest.traffic, moved-t.arrived):
			h.MismatchSince = 0
		case h.MismatchSince != 0:
		case s.first && !t.apart && t.valid > 0 && !s.lagging(): // a one-shot command cannot wait
			h.MismatchSince = s.now - s.settling
		default:
			h.MismatchSince = s.now
		}
		// The broker's own moves can hide a contradiction, and can fake one.
		hidden := h.State == loadstate.Contradictory && h.MovedAt != 0 && !b.agrees()
		switch mismatch := h.MismatchSince != 0; {
		case h.InvalidAt != 0, !b.latest.traffic.Idle() && t.missing == 0 && t.valid > 0 &&
			(hidden || mismatch && h.MovedAt == 0 && (s.now-h.MismatchSince >= s.settling || !s.lagging())):
			h.State = loadstate.Contradictory
		case mismatch || h.MovedAt != 0:
			h.State = loadstate.Settling
		default:
			h.State = loadstate.Consistent
		}
	}
}

// tally fills in the brokers' tallies, and returns the bytes/s of the bundles that have just moved or have no owner.
func (s *step) tally() (moved float64) {
	for i := range s.snap.Bundles {
		b := &s.snap.Bundles[i]
		traffic, ok := measuredTraffic(b)
		owner := s.broker(b.Owner)
		if s.now-b.MeasuredAt > s.interval+ReportDelay && emptied(s.h.Surges[b.Name]) {
			continue // its owner no longer reports it
		}
		if owner == nil {
			moved += traffic.Bytes()
			continue
		}
		t := &owner.tally
		if t.sum += traffic.Bytes(); b.OwnerSince > 0 && s.now-b.OwnerSince < s.settling {
			t.arrived, moved = t.arrived+traffic.Bytes(), moved+traffic.Bytes()
		}
		offset := b.MeasuredAt - owner.LoadHeard
		t.apart = t.apart || b.Known && b.MeasuredAt > 0 && max(offset, -offset) > sameWindow
		switch {
		case !event.IsOrdinary(b.Name):
			t.unknownSystem = t.unknownSystem || !b.Known && event.IsSystem(b.Name)
		case !b.Known || blank(b):
			t.missing++
		case b.MeasuredAt > 0 && b.MeasuredAt < b.OwnerSince: // its previous owner measured it
		case ok:
			t.valid++
		default:
			t.invalid++
		}
	}
	return moved
}

// disagrees allows for the traffic that recently arrived at the broker, and for the bytes/s that may have left it.
func (t *tally) disagrees(reported Traffic, left float64) bool {
	exceeds := func(x, y float64) bool { return x > mismatchFactor*y+IdleBytes }
	if exceeds(t.sum-t.arrived, reported.Bytes()) {
		return true
	}
	if t.unknownSystem {
		reported = reported.Minus(systemAllowance)
	}
	// Extensible brokers list only their busiest bundles, so lighter ones can explain the rest.
	return exceeds(reported.Bytes()-left, t.sum) && reported.Bytes() > t.sum*float64(1+t.missing)
}

// agrees reports whether a broker's totals confirm its bundle statistics, without any allowance.
func (b *broker) agrees() bool {
	reported := b.latest.traffic.Bytes()
	return max(b.tally.sum, reported) < mismatchFactor*min(b.tally.sum, reported)
}

// Mismatch is a broker whose bundles do not add up to its own totals.
type Mismatch struct {
	Broker            string
	Reported, Bundles Traffic
}

// Reason describes the mismatch.
func (x Mismatch) Reason() plan.Reason {
	return LoadMismatch.Because(plan.S("broker", x.Broker), plan.N("reported", math.Round(x.Reported.Bytes())),
		plan.N("bundles", math.Round(x.Bundles.Bytes())))
}

// Mismatches returns the disagreements that have outlasted the settling time.
func Mismatches(snap *balance.Snapshot) (found []Mismatch) {
	snap = Reconciled(snap)
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if since := snap.History.Brokers[b.ID].MismatchSince; since == 0 || snap.Now-since < SettlingTime(snap.Settings) {
			continue
		}
		x := Mismatch{Broker: b.ID}
		x.Reported, _ = Reported(b)
		for _, k := range b.Bundles {
			t, _ := measuredTraffic(&snap.Bundles[k])
			x.Bundles = x.Bundles.Plus(t)
		}
		found = append(found, x)
	}
	return found
}

// Mismatches returns those of the model's snapshot.
func (m *Model) Mismatches() []Mismatch { return Mismatches(m.snap) }

// StatisticsLag reports whether any broker's load data names a bundle that it does not own.
func StatisticsLag(snap *balance.Snapshot) bool {
	return slices.ContainsFunc(snap.Brokers, func(b balance.Broker) bool { return lags(snap, &b) })
}

func lags(snap *balance.Snapshot, b *balance.Broker) bool {
	foreign := func(bundle string) bool {
		i := snap.BundleIndex(bundle)
		return i < 0 || snap.Bundles[i].Owner != b.ID
	}
	if at := snap.LoadIndex(b.ID); at >= 0 &&
		slices.ContainsFunc(snap.Load[at].TopBundles, func(x event.BundleLoad) bool { return foreign(x.BundleName) }) {
		return true
	}
	return b.Local != nil &&
		slices.ContainsFunc(b.Local.LastStats, func(x event.NamedBundleStats) bool { return foreign(x.Bundle) })
}
