package dashboard

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/incidentlog"
	"github.com/ballast-lb/ballast/internal/ui/incidentreport"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
)

// keptChanged bounds the incidents that wait to be announced.
const keptChanged = 100

// incidents has those that this process tracks, and those of the decision log.
type incidents struct {
	mu       sync.Mutex
	recorder incidentlog.Recorder
	list     incidentlog.List
	read     atomic.Int64         // how many versions the log has had
	own      map[string]bool      // IDs that a dry run has listed, and not yet closed
	changed  []*incident.Incident // in this process, and not yet announced
}

// TrackIncidents returns the hook for leader.Service.Incidents. reported is engine.Options.Reported. A dry run stores
// nothing, so it lists its incidents by itself unless a leader does.
func (h *Hub) TrackIncidents(
	reported bool) func(*engine.Engine, time.Time, engine.Event, engine.Effects) []engine.Record {
	in := &h.incidents
	in.recorder.Reported, in.own = reported, map[string]bool{}
	return func(e *engine.Engine, now time.Time, event engine.Event, out engine.Effects) []engine.Record {
		leader := h.log.leading()
		in.mu.Lock()
		defer in.mu.Unlock()
		dryRun, records := h.about.Mode != engine.Govern, in.recorder.Stepped(e, now, event, out)
		records = slices.DeleteFunc(records, func(r engine.Record) bool {
			return dryRun && leader != "" && !in.own[r.Incident.ID]
		})
		for _, r := range records {
			if dryRun {
				in.list.Add(&r)
				in.own[r.Incident.ID] = true
			}
			in.changed = slices.DeleteFunc(in.changed, func(x *incident.Incident) bool { return x.ID == r.Incident.ID })
			in.changed = append(in.changed[max(0, len(in.changed)+1-keptChanged):], r.Incident)
			if r.Incident.Closed {
				delete(in.own, r.Incident.ID)
			}
		}
		return records
	}
}

// watchIncidents takes in a standby's observation, so that it knows what has happened if it is elected.
func (h *Hub) watchIncidents(cy *engine.Cycle, leader string) {
	o := incidentlog.Observation{Cycle: cy, Load: h.load(cy, leader), Interval: h.about.Interval.Milliseconds(),
		Mirrored: leader != ""}
	h.incidents.mu.Lock()
	defer h.incidents.mu.Unlock()
	if _, role := h.leader(); role != leading {
		h.incidents.recorder.Observe(o)
		h.incidents.recorder.Changed(cy.At)
	}
}

// countClients reads the new owners of lost brokers' bundles for the tracker, one at a time, until ctx ends.
func (in *incidents) countClients(ctx context.Context, e Engine) error {
	for sleep(ctx, time.Second) == nil {
		in.mu.Lock()
		brokers := in.recorder.Uncounted(time.Now().UnixMilli())
		in.mu.Unlock()
		for _, id := range brokers {
			topics, err := e.Connections(ctx, id)
			in.mu.Lock()
			in.recorder.Counted(id, topics, err, time.Now().UnixMilli())
			in.mu.Unlock()
		}
	}
	return ctx.Err()
}

// ChangedIncidents returns the latest version of each incident that has changed in this process since the last call.
func (h *Hub) ChangedIncidents() (changed []*incident.Incident) {
	h.incidents.mu.Lock()
	defer h.incidents.mu.Unlock()
	changed, h.incidents.changed = h.incidents.changed, nil
	return changed
}

// read takes in a record of the decision log. Incidents are kept apart, because they outlive the other records.
func (h *Hub) read(r engine.Record) {
	h.incidents.mu.Lock()
	h.incidents.list.Add(&r)
	h.incidents.mu.Unlock()
	if r.Incident == nil {
		h.log.add(r)
	} else {
		h.incidents.read.Add(1)
	}
}

// matching returns the records of the incidents that a filter chooses, the latest start first.
func (in *incidents) matching(f logtext.Filter) []engine.Record {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.DeleteFunc(in.list.All(), func(r engine.Record) bool { return !f.Match(r) })
}

// open returns the incidents that have not ended.
func (in *incidents) open() (out []status.Incident) {
	for _, r := range in.matching(logtext.Filter{}) {
		if x := r.Incident; x.End == 0 && !x.Closed {
			out = append(out, status.Incident{ID: x.ID, Start: x.Start, Title: incidentreport.Title(x)})
		}
	}
	return out
}

// recordsFrom returns the kept records of the log from a time on (Unix ms), together with the latest of each incident,
// oldest first.
func (h *Hub) recordsFrom(from int64) []engine.Record {
	rest, incidents := h.log.all(), h.incidents.matching(logtext.Filter{})
	for len(rest) > 0 && rest[0].At < from {
		rest = rest[1:]
	}
	incidents = slices.DeleteFunc(incidents, func(r engine.Record) bool { return r.At < from })
	slices.SortStableFunc(incidents, func(a, b engine.Record) int { return cmp.Compare(a.At, b.At) })
	all := make([]engine.Record, 0, len(rest)+len(incidents))
	for _, x := range incidents {
		for ; len(rest) > 0 && rest[0].At <= x.At; rest = rest[1:] {
			all = append(all, rest[0])
		}
		all = append(all, x)
	}
	return append(all, rest...)
}
