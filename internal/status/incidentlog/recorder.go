package incidentlog

import (
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
)

// Recorder feeds a Tracker from the steps of a process's engines, and makes the records of its incidents. They are
// numbered apart from the engine's, which therefore decides and records the same with and without it.
type Recorder struct {
	Tracker
	epoch, seq int64
}

// Stepped takes in a step of an engine, and returns the records to be stored after those of the step.
func (r *Recorder) Stepped(e *engine.Engine, now time.Time, event engine.Event, out engine.Effects) []engine.Record {
	options, state := e.Options(), e.State()
	if x, ok := event.(engine.Elected); ok {
		r.epoch, r.seq = x.Epoch, 0
		r.Elected(x.Replay.OpenIncidents(), x.Replay.State.Planned)
	}
	ended := false
	for i := range out.Store {
		if outcome := out.Store[i].Outcome; outcome != nil {
			r.Ended(outcome, now.UnixMilli())
			ended = true
		}
	}
	for _, cy := range out.Planned {
		o := Observation{Cycle: cy, Interval: options.Interval.Milliseconds(), Lost: state.Guard.Lost,
			Absent: state.Absent, OutageAt: state.Outage.Last}
		for _, task := range state.Begun {
			o.InFlight = append(o.InFlight, task.Decision)
		}
		o.Load = status.LoadOf(cy, o.InFlight...)
		r.Observe(o)
	}
	// While further moves run, the next cycle stores their outcomes together.
	if len(out.Planned) == 0 && (!ended || len(state.Queue)+len(state.Begun) > 0) {
		return nil
	}
	var records []engine.Record
	for _, x := range r.Changed(now.UnixMilli()) {
		r.seq++
		records = append(records, engine.Record{Version: engine.RecordVersion, Kind: engine.KindIncident,
			At: now.UnixMilli(), Instance: options.Instance, Epoch: r.epoch, Seq: r.seq, Cycle: state.Cycle,
			Mode: options.Mode, Incident: &x})
	}
	return records
}
