package loadmodel

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
)

// LoadMismatch means that the model cannot be trusted for a broker.
var LoadMismatch = plan.Code{ID: "LOAD_MISMATCH",
	Template: "{broker} reports {reported} bytes/s, but its bundles add up to {bundles} bytes/s"}

const (
	mismatchFactor = 1.5     // between the larger and the smaller figure
	settleMillis   = 150_000 // two one-minute statistics windows and a report: both figures show any change by then
	sameWindow     = 10_000  // ms within which two figures count as measured together
)

// Mismatch is a broker whose bundles do not add up to its own totals.
type Mismatch struct {
	Broker            string
	Reported, Bundles Traffic

	simultaneous bool // both were measured over the same window
}

// Reason describes the mismatch.
func (x Mismatch) Reason() plan.Reason {
	return LoadMismatch.Because(plan.S("broker", x.Broker), plan.N("reported", math.Round(x.Reported.Bytes())),
		plan.N("bundles", math.Round(x.Bundles.Bytes())))
}

// Mismatches returns the disagreements that neither recent moves nor different measuring windows explain. With a
// Tracker they must have lasted; in a single snapshot both figures must be of the same time.
func (m *Model) Mismatches() []Mismatch {
	return slices.DeleteFunc(m.disagreements(), func(x Mismatch) bool {
		if m.snap.History == nil {
			return !x.simultaneous
		}
		since := m.snap.History.Brokers[x.Broker].MismatchSince
		return since == 0 || m.snap.Now-since < settleMillis
	})
}

// disagreements compares the figures as they stand. A recently moved bundle may be missing from its owner's totals and
// still be in those of any other broker.
func (m *Model) disagreements() []Mismatch {
	arrived, apart, moved := make([]float64, len(m.accounts)), make([]bool, len(m.accounts)), 0.0
	for i := range m.snap.Bundles {
		b := &m.snap.Bundles[i]
		t, _ := measuredTraffic(b)
		owner := m.snap.BrokerIndex(b.Owner)
		if owner < 0 {
			moved += t.Bytes()
			continue
		}
		if b.OwnerSince > 0 && m.snap.Now-b.OwnerSince < settleMillis {
			arrived[owner], moved = arrived[owner]+t.Bytes(), moved+t.Bytes()
		}
		offset := b.MeasuredAt - m.snap.Brokers[owner].LoadHeard
		apart[owner] = apart[owner] || b.Known && b.MeasuredAt > 0 && max(offset, -offset) > sameWindow
	}
	var found []Mismatch
	for i := range m.accounts {
		if a := &m.accounts[i]; m.disagrees(i, arrived[i], moved-arrived[i]) {
			found = append(found, Mismatch{Broker: m.snap.Brokers[i].ID, Reported: m.latest[i].traffic,
				Bundles: a.measured, simultaneous: !apart[i] && a.known > 0})
		}
	}
	return found
}

// disagrees allows for the bytes/s that recently arrived at the broker or may have left it.
func (m *Model) disagrees(broker int, arrived, left float64) bool {
	if !m.Known(broker) {
		return false
	}
	a, reported := &m.accounts[broker], m.latest[broker].traffic
	exceeds := func(x, y float64) bool { return x > mismatchFactor*y+IdleBytes }
	if exceeds(a.measured.Bytes()-arrived, reported.Bytes()) {
		return true
	}
	if a.unknownSystem {
		reported = reported.Minus(systemAllowance)
	}
	partial := a.unknown > 0 && a.estimate.Bytes() <= a.measured.Bytes() // lighter, unlisted bundles explain the rest
	return !partial && exceeds(reported.Bytes()-left, a.measured.Bytes())
}
