package incidentlog

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/incident"
)

// noteMove takes in a move, if it took load from the incident's brokers or brought them some.
func (x *tracked) noteMove(m incident.Move) {
	if x.Kind == incident.Lost && m.Done && x.Concerns(m.Source) && (x.End == 0 || m.End-x.End < statisticsLag) {
		x.shedAt = max(x.shedAt, m.End)
	}
	if x.includes(m) {
		x.add(m)
	} else if x.receives(m) {
		x.arrive(m)
	}
}

// followUp is how long, in ms, after an incident's last sign its relief can still start moves. The first ones end the
// signs, while others wait in the queue or for a measurement.
const followUp = 15_000

// includes reports whether a move took load from one of the incident's brokers while it or its relief lasted.
func (x *tracked) includes(m incident.Move) bool {
	relieves := x.Moved > 0 && !x.down() && m.Start < min(x.Seen, x.End)+followUp
	return !x.Closed && severity(x.Kind) > severity(incident.Application) && x.Concerns(m.Source) && m.End > x.Start &&
		(x.End == 0 || m.Start < x.End || relieves)
}

func (x *tracked) add(m incident.Move) {
	switch {
	case !m.Done:
		x.Failed++
	case m.Action == plan.Split:
		x.Split++
	default:
		x.Moved, x.MovedAt = x.Moved+1, max(x.MovedAt, m.End)
		if x.End != 0 { // the move was in flight at the end
			x.End = max(x.End, m.End)
		}
	}
	maps.DeleteFunc(x.recent, func(old incident.Move, _ bool) bool { return m.End-old.End > memory })
	x.recent[m] = true
	if len(x.Moves) < maxMoves {
		x.Moves = append(slices.Clip(x.Moves), m)
	}
	x.conclude()
}

// dropMovesAfter forgets the moves that began after a time in Unix ms. They only rebalanced a cluster whose clients
// were served again, which is established later.
func (x *tracked) dropMovesAfter(end int64) {
	late := func(m incident.Move) bool { return m.Start > end && m.Done && m.Action != plan.Split }
	if slices.ContainsFunc(x.Arrivals, late) { // those that are not listed came later still
		x.Arrivals = slices.DeleteFunc(slices.Clone(x.Arrivals), late)
		x.Arrived = len(x.Arrivals)
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(x.recent)), late) {
		return
	}
	x.Moves, x.MovedAt = slices.DeleteFunc(slices.Clone(x.Moves), late), 0
	for _, m := range slices.Concat(x.Moves, slices.Collect(maps.Keys(x.recent))) {
		if late(m) {
			x.Moved--
			delete(x.recent, m)
		} else if m.Done && m.Action != plan.Split {
			x.MovedAt = max(x.MovedAt, m.End)
		}
	}
}

// takeBack takes in a move that was taken back, and whether its clients were served at its end.
func (x *tracked) takeBack(m incident.Move, served bool) {
	x.Start, x.Seen, x.Served, x.End, x.Waiting = min(x.Start, m.Start), m.End, m.End, m.End, false
	if !served {
		x.Outcome = incident.Unresolved
	}
	x.add(m)
}

// receives reports whether a move brought a bundle to one of the incident's brokers while it lasted. One shortly before
// an overload or a delay counts too, because it can be the cause.
func (x *tracked) receives(m incident.Move) bool {
	from := x.Start - margin
	if x.down() {
		from = x.Start
	}
	return !x.Closed && severity(x.Kind) > severity(incident.Application) && m.Done && m.Action != plan.Split &&
		x.Concerns(m.Owner) && m.End > from && (x.End == 0 || m.Start < x.End)
}

func (x *tracked) arrive(m incident.Move) {
	if x.Arrived++; len(x.Arrivals) < maxMoves {
		x.Arrivals = append(slices.Clip(x.Arrivals), m)
	}
}

// absorbMoves takes in the moves of an incident that is merged into this one, without counting any twice.
func (x *tracked) absorbMoves(y *tracked) {
	for _, m := range slices.Concat(y.Moves, slices.Collect(maps.Keys(y.recent))) {
		if x.recent[m] || slices.Contains(x.Moves, m) {
			continue
		}
		x.add(m)
		if i := slices.Index(x.Arrivals, m); i >= 0 {
			x.Arrivals, x.Arrived = slices.Concat(x.Arrivals[:i], x.Arrivals[i+1:]), x.Arrived-1
		}
	}
	for _, m := range y.Arrivals {
		if !x.recent[m] && !slices.Contains(x.Moves, m) && !slices.Contains(x.Arrivals, m) {
			x.arrive(m)
		}
	}
}
