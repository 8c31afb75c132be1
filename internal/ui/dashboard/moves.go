package dashboard

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
)

// Listed is a bundle as `ballast bundles -o json` lists it, with what the decision log says of it.
type Listed struct {
	loadreport.Bundle
	Moved int64  `json:"moved,omitempty"`     // Unix ms of its last move
	From  string `json:"movedFrom,omitempty"` // who had it before
	Held  int64  `json:"heldUntil,omitempty"` // Unix ms until which it is not moved for balance
	Why   string `json:"heldWhy,omitempty"`
}

// listed are the bundles at some places of a snapshot.
func (h *Hub) listed(snap *balance.Snapshot, places []int32) []Listed {
	out, at := make([]Listed, len(places)), make(map[string]*Listed, len(places))
	resting := guard.Resting(snap, h.log.state().Guard, h.about.Limits)
	for k, i := range places {
		b := &snap.Bundles[i]
		out[k].Bundle, at[b.Name] = status.BundleRow(snap, int(i)), &out[k]
		if why, until := resting(b); until > 0 {
			out[k].Held, out[k].Why = until, why.Readable()
		}
	}
	records := h.log.all()
	for i := len(records) - 1; i >= 0 && len(at) > 0; i-- {
		if o := moveOf(&records[i]); o != nil && at[o.Decision.Bundle] != nil {
			b := at[o.Decision.Bundle]
			b.Moved, b.From = records[i].At, o.Decision.Source
			delete(at, o.Decision.Bundle)
		}
	}
	return out
}

// moveOf is the outcome that a record has of a move which brought a bundle to another broker; nil if it has none.
func moveOf(r *engine.Record) *engine.Outcome {
	if o := r.Outcome; o != nil && o.Moved() && o.Decision.Action != plan.Split {
		return o
	}
	return nil
}

const (
	measured  = 100  // of the last moves say how long one takes
	usualMove = 1000 // ms that one takes while the log has none
)

// takes is how long moves take (ms), about: as the last ones did, and at the pace that is allowed. 0 = not known.
func (h *Hub) takes(moves []plan.Decision) int64 {
	paced, sum, n := int64(0), int64(0), int64(0)
	gives, takes, most := map[string]int64{}, map[string]int64{}, int64(0) // a broker gives one at a time, and takes one
	for _, d := range moves {
		paced += h.about.Limits.Pause(d)
		gives[d.Source]++
		most = max(most, gives[d.Source])
		if d.Destination != "" {
			takes[d.Destination]++
			most = max(most, takes[d.Destination])
		}
	}
	records := h.log.all()
	for i := len(records) - 1; i >= 0 && n < measured; i-- {
		if o := moveOf(&records[i]); o != nil {
			sum, n = sum+o.Millis, n+1
		}
	}
	if n == 0 {
		sum, n = usualMove, 1
	}
	return max(paced, most*sum/n, h.log.state().Guard.Pace.Takes(len(moves), sum/n, h.about.Limits))
}
