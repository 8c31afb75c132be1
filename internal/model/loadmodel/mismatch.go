package loadmodel

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// LoadMismatch means that the model cannot be trusted for a broker.
var LoadMismatch = plan.Code{ID: "LOAD_MISMATCH",
	Template: "{broker} reports {reported} bytes/s, but its bundles add up to {bundles} bytes/s"}

// SettleMillis is two one-minute statistics windows and a report: bundle statistics and totals show any change by then.
const SettleMillis = 150_000

const (
	mismatchFactor = 1.5    // between the larger and the smaller figure
	sameWindow     = 10_000 // ms within which two figures count as measured together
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
		return !Contradicted(m.snap, x.Broker)
	})
}

// Contradicted reports whether a Tracker has found a lasting mismatch on a broker. It reads no bundles.
func Contradicted(snap *balance.Snapshot, broker string) bool {
	if snap.History == nil {
		return false
	}
	since := snap.History.Brokers[broker].MismatchSince
	return since != 0 && snap.Now-since >= SettleMillis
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
		if b.OwnerSince > 0 && m.snap.Now-b.OwnerSince < SettleMillis {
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

// StatisticsLag reports whether any broker's load data names a bundle that it does not own.
func StatisticsLag(snap *balance.Snapshot) bool {
	foreign := func(broker, bundle string) bool {
		i := snap.BundleIndex(bundle)
		return i < 0 || snap.Bundles[i].Owner != broker
	}
	for i := range snap.Load {
		for _, b := range snap.Load[i].TopBundles {
			if foreign(snap.Load[i].Broker, b.BundleName) {
				return true
			}
		}
	}
	return slices.ContainsFunc(snap.Brokers, func(b balance.Broker) bool {
		return b.Local != nil && slices.ContainsFunc(b.Local.LastStats,
			func(s event.NamedBundleStats) bool { return foreign(b.ID, s.Bundle) })
	})
}
