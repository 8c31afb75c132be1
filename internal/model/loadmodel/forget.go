package loadmodel

import (
	"maps"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// WithoutLimit returns a copy of a history without the observed limit of a broker, by id, and without those that are
// presumed from it. A later limit of that broker is no recurrence. h may be nil.
func WithoutLimit(h *loadstate.History, broker string) *loadstate.History {
	if h == nil {
		return nil
	}
	out := *h
	out.Limits, out.Brokers = maps.Clone(h.Limits), maps.Clone(h.Brokers)
	out.Revision++
	delete(out.Limits, broker)
	for id, b := range out.Brokers {
		d := &b.Delay
		if id == broker || d.Limit.From == broker {
			d.Limit, d.AtPresumed = loadstate.ObservedLimit{}, false
		}
		if id == broker {
			d.Last = loadstate.ObservedLimit{}
		}
		out.Brokers[id] = b
	}
	return &out
}

// ForgetLimit continues from the history that WithoutLimit leaves.
func (t *Tracker) ForgetLimit(broker string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.before != nil {
		t.before.History = WithoutLimit(t.before.History, broker)
	}
}
