package incidentlog

import (
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/incident"
)

// settleTime is how long, in ms, any reading can still correct an incident's culprit, unless a move comes first.
const settleTime = 60_000

// blame takes in whose traffic the broker of an overload or a delay carries. A failure has no such culprit, even if it
// looked like an overload at first.
func (x *tracked) blame(o Observation) {
	if x.Kind != incident.Overload && x.Kind != incident.Delay {
		x.Culprit = nil
		return
	}
	if x.End == 0 || x.Culprit.Culprit() == nil { // a quick relief ends the overload before its traffic is attributed
		settled := x.Moved > 0 || x.merged || o.Cycle.Snapshot.Now-x.Start > settleTime
		x.Culprit = culprit.Keep(x.Culprit, o.Load.CulpritOf(x.Broker), settled)
	}
}

// absorbCulprit keeps the growth that an incident has named, when that is merged into this one.
func (x *tracked) absorbCulprit(y *tracked) {
	names := func(f *culprit.Finding) bool { return f != nil && f.Pattern == culprit.PatternConcentrated }
	if x.Culprit == nil || names(y.Culprit) && !names(x.Culprit) {
		x.Culprit = y.Culprit
	}
	x.merged = names(x.Culprit)
}
