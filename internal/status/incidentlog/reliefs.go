package incidentlog

import (
	"fmt"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Statistics that cover only a part of a surge can lead to its relief, so that no observation ever shows the overload.
// The next ones tell that from a precaution, which is no incident: they show what the broker's bundles asked for.

// noteRelief takes in a move, if it begins a relief of its source.
func (t *Tracker) noteRelief(d plan.Decision, m incident.Move) {
	known := slices.ContainsFunc(t.reliefs, func(first incident.Move) bool { return first.Source == m.Source })
	if d.Is(plan.Relief) && m.Done && m.Action != plan.Split && !known {
		t.reliefs = append(t.reliefs, m)
	}
}

// explainReliefs records the overloads that measurements show only after their relief.
func (t *Tracker) explainReliefs(snap *balance.Snapshot) {
	t.reliefs = slices.DeleteFunc(t.reliefs, func(first incident.Move) bool {
		explains := func(x *tracked) bool {
			return x.recent[first] || x.End == 0 && x.Concerns(first.Source) && severity(x.Kind) >= severity(incident.Overload)
		}
		i := snap.BrokerIndex(first.Source)
		if i < 0 || snap.Now-first.End > loadmodel.SettlingTime(snap.Settings) || slices.ContainsFunc(t.open, explains) {
			return true
		}
		then := t.placedAt(snap, first.Start)
		utilization := then.Utilization(i)
		if utilization <= then.Threshold {
			return false
		}
		t.recordRelief(first, math.Round(100*utilization)/100, snap.Now)
		return true
	})
}

// placedAt returns the present load, with the bundles where they were before Ballast's moves since a time in Unix ms.
func (t *Tracker) placedAt(snap *balance.Snapshot, at int64) *loadmodel.Model {
	var back []plan.Decision
	for _, m := range slices.Backward(t.moves) {
		if m.End > at && m.Done && m.Action != plan.Split {
			back = append(back, plan.Decision{Action: plan.Transfer, Bundle: m.Bundle, Destination: m.Source})
		}
	}
	return loadmodel.Of(snap).Apply(back)
}

// recordRelief records an overload that lasted as long as the relief that began with a move.
func (t *Tracker) recordRelief(first incident.Move, utilization float64, now int64) {
	x := t.begin(sign{kind: incident.Overload, broker: first.Source, since: first.Start, cause: incident.EarlyRelief,
		detail: fmt.Sprintf("Later measurements put %s at %s with the bundles that it had before.",
			t.names.Short(first.Source), units.Percent(utilization))}, now)
	for _, m := range t.moves {
		x.noteMove(m)
	}
	x.Seen, x.End, x.PeakUtilization = x.MovedAt, x.MovedAt, utilization
}
