package incidentlog

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// The topics that are stuck together on a broker are one incident. It has no signs: it neither explains other incidents
// nor joins them.

const (
	// An incident names maxStuck topics, and keeps the statistics of maxEvidence.
	maxStuck, maxEvidence = 16, 3
	// stuckGap is how long, in ms, it stays open after its end, so that a remedy which fails does not start another.
	stuckGap = 300_000
)

// observeStuck opens, continues and ends the incidents of stuck topics.
func (t *Tracker) observeStuck(o Observation) {
	snap, found := o.Cycle.Snapshot, map[*tracked]bool{}
	for _, f := range o.Load.Stuck() {
		i := slices.IndexFunc(t.open, func(x *tracked) bool {
			again := slices.ContainsFunc(x.Stuck, func(t loadstate.StuckTopic) bool { return t.Topic == f.Topic })
			return x.Kind == incident.Stuck && !x.Closed && x.Broker == f.Broker && (x.End == 0 || again)
		})
		if i < 0 {
			i = len(t.open)
			t.open = append(t.open, track(incident.Incident{ID: t.newID(snap.Now), Kind: incident.Stuck, Broker: f.Broker,
				Suffix: t.names.Suffix, Cause: incident.NoProgress, Start: f.Since}))
		}
		found[t.open[i]] = true
		t.open[i].takeStuck(f, t.names.In(f.Reason().Readable())+".", snap.Now)
	}
	for _, x := range t.open {
		if x.Kind != incident.Stuck || x.Closed {
			continue
		}
		x.DryRun = o.Cycle.Mode == engine.Advise || o.Cycle.Mode == engine.Observe
		x.plot(t.frames, o.Interval)
		switch i := snap.BrokerIndex(x.Broker); {
		case found[x]:
			x.Seen, x.Waiting, x.Served, x.End, x.Outcome = snap.Now, true, 0, 0, incident.Ongoing
		case x.End != 0:
			x.Closed = o.Cycle.At-x.End >= stuckGap
		case i < 0 || snap.Brokers[i].Sweep != nil && o.Load.Outage().IsZero():
			x.Waiting, x.Served, x.End = false, snap.Now, snap.Now
			x.conclude()
		}
	}
}

// takeStuck takes in a finding and its verdict at a time in Unix ms. A topic keeps its first evidence, which is from
// before any remedy.
func (x *tracked) takeStuck(f stuck.Finding, verdict string, now int64) {
	if !slices.ContainsFunc(x.Stuck, func(t loadstate.StuckTopic) bool { return t.Topic == f.Topic }) &&
		len(x.Stuck) < maxStuck {
		kept := 0
		for _, t := range x.Stuck {
			kept += min(len(t.Stats), 1)
		}
		if f.Next = ""; kept >= maxEvidence {
			f.Stats, f.InternalStats = "", ""
		}
		x.Stuck, x.Start, x.stored = append(slices.Clip(x.Stuck), f.StuckTopic), min(x.Start, f.Since), version{}
	}
	x.Response = shorten(verdict)
	if !slices.ContainsFunc(x.Verdicts, func(n incident.Note) bool { return n.Text == x.Response }) &&
		len(x.Verdicts) < maxVerdicts {
		x.Verdicts = append(slices.Clip(x.Verdicts), incident.Note{At: now, Code: stuck.Stuck.ID, Text: x.Response})
	}
}

// remedied adds a move to the incidents whose stuck topics it has unloaded. It reports whether it unloaded one topic
// only, which is no move for any other incident.
func (t *Tracker) remedied(out *engine.Outcome, m incident.Move) bool {
	d := out.Decision
	m.Topic, m.Done = d.Topic, m.Done || out.Result == engine.Done
	for _, x := range t.open {
		unloads := func(s loadstate.StuckTopic) bool {
			return s.Topic == d.Topic || s.Topic == d.Purpose().Topic || d.Topic == "" && s.Bundle == d.Bundle
		}
		if x.Closed || x.Broker != d.Source || x.End != 0 && m.Start >= x.End || !slices.ContainsFunc(x.Stuck, unloads) {
			continue
		}
		switch {
		case !m.Done:
			x.Failed++
		case m.Topic != "":
			x.Unloaded, x.MovedAt = x.Unloaded+1, m.End
		default:
			x.Moved, x.MovedAt = x.Moved+1, m.End
		}
		if x.stored = (version{}); len(x.Moves) < maxMoves {
			x.Moves = append(slices.Clip(x.Moves), m)
		}
		x.conclude()
	}
	return d.Topic != "" && !d.SplitsSegment()
}
