package incidentlog

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// merge joins the incidents that have turned out to be one fault, together with their signs. A fault that hits several
// brokers opens an incident on each, before anything shows what they have in common.
func (t *Tracker) merge(signs map[*tracked][]sign, now int64) {
	for i, x := range t.open {
		for k, y := range t.open {
			older := x.Start < y.Start || x.Start == y.Start && i < k
			if x != y && !x.Closed && !y.Closed && x.absorbs(y, older) {
				x.absorb(y, now)
				signs[x] = append(signs[x], signs[y]...)
			}
		}
	}
	t.open = slices.DeleteFunc(t.open, func(x *tracked) bool { return x.MergedInto != "" && x.storedAt == 0 })
}

// absorbs reports whether another incident is part of this one. Of two of a kind, the older one remains.
func (x *tracked) absorbs(y *tracked, older bool) bool {
	switch {
	case x.Kind == incident.Lost && y.Kind == incident.Lost:
		return older && (y.Start-x.Start <= onsetTime || (x.AllLost || y.AllLost) && x.overlaps(y, onsetTime))
	case x.AllLost && y.Kind == incident.Outage: // a broker fails its health check while it stops or starts
		return y.End != 0 && y.End-y.Start <= delay.ReceiveTime && x.overlaps(y, delay.ReceiveTime)
	case !x.overlaps(y, 0) || !x.sharesBroker(y) && !(x.common && y.common):
		return false
	case x.Kind == incident.Delay && y.Kind == incident.Overload:
		return loadstate.Cause(x.Cause).OfBroker() && x.Start-y.Start <= statisticsLag
	}
	return older && x.Kind == y.Kind && x.Cause == y.Cause && (x.Kind == incident.Delay || x.Kind == incident.Overload)
}

// overlaps reports whether at most gap ms lie between two incidents.
func (x *tracked) overlaps(y *tracked, gap int64) bool {
	return (x.End == 0 || y.Start-x.End <= gap) && (y.End == 0 || x.Start-y.End <= gap)
}

func (x *tracked) sharesBroker(y *tracked) bool {
	return x.Concerns(y.Broker) || slices.ContainsFunc(y.Affected, x.Concerns)
}

// absorb takes in another incident, and closes that.
func (x *tracked) absorb(y *tracked, now int64) {
	for _, id := range append([]string{y.Broker}, y.Affected...) {
		if id != "" {
			x.affects(id, y.Kind != incident.Overload && !slices.Contains(y.OnlyOverloaded, id))
			x.signAt[id] = max(x.signAt[id], y.signAt[id])
		}
	}
	for _, id := range y.LostBrokers() {
		if !x.isAbout(id) {
			x.AlsoLost = append(slices.Clip(x.AlsoLost), id)
		}
	}
	x.Start, x.Seen = min(x.Start, y.Start), max(x.Seen, y.Seen)
	x.until, x.harmed = max(x.until, y.until, y.End), max(x.harmed, y.harmed)
	x.shedAt = max(x.shedAt, y.shedAt)
	x.PeakUtilization, x.PeakWait = max(x.PeakUtilization, y.PeakUtilization), max(x.PeakWait, y.PeakWait)
	x.Waiting, x.AllLost = x.Waiting || y.Waiting, x.AllLost || y.AllLost
	x.Shared, x.common = x.Shared || y.Shared && y.Kind != incident.Outage, x.common || y.common
	if x.End == 0 || y.End == 0 {
		x.End = 0
	} else {
		x.End = max(x.End, y.End)
	}
	x.absorbMoves(y)
	x.absorbCulprit(y)
	if y.MergedInto, y.Closed = x.ID, true; y.End == 0 { // for releases that do not know of merging
		y.End, y.Outcome, y.Waiting = now, incident.Unobserved, false
	}
}
