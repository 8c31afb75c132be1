package engine

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

const (
	maxModel = 512 << 10 // bytes of the load model's history in a checkpoint
	// reviseEvery is the least number of cycle intervals from a checkpoint to one that only the load model asks for.
	reviseEvery = 3
	// modelLife is how long after a leader's last cycle the next one continues with its load model.
	modelLife = time.Hour
)

// modelRevised reports whether the load model has learned something that the log should have by now (Unix ms).
func (e *Engine) modelRevised(now int64) bool {
	last := &e.local.Recorded
	return e.model != nil && now-last.Checkpoint >= reviseEvery*e.o.Interval.Milliseconds() &&
		editionOf(e.model) != last.Model
}

// edition changes with what another process cannot learn from one observation: the costs of bundles and hosts, and the
// capacities that brokers publish.
type edition struct {
	Revision  int64 `json:"revision"`
	Estimated int   `json:"estimated"` // brokers
}

func editionOf(h *loadstate.History) edition {
	out := edition{Revision: h.Revision}
	for _, b := range h.Brokers {
		if b.Estimated {
			out.Estimated++
		}
	}
	return out
}

// keepModel writes the load model's history into the state.
func (e *Engine) keepModel() {
	if e.model != nil { // otherwise that of the previous leader stays
		e.state.Model, e.local.Recorded.Model = boundedModel(*e.model), editionOf(e.model)
	}
}

// boundedModel drops the cheapest bundles until the history fits, which leaves their CPU unexplained. It returns nil if
// the history cannot be stored.
func boundedModel(h loadstate.History) *loadstate.History {
	h.Readings = nil
	if len(h.Batches) > 0 && sized(h) > maxModel { // the next leader reads them again
		h.UsualBatch, h.Batches = 0, nil
	}
	all := h.Bundles
	names := slices.SortedFunc(maps.Keys(all), func(a, b string) int {
		return cmp.Or(cmp.Compare(math.Abs(all[b].CPU), math.Abs(all[a].CPU)), cmp.Compare(a, b))
	})
	for {
		switch size := sized(h); {
		case size == 0, size > maxModel && len(names) == 0:
			return nil
		case size <= maxModel:
			return &h
		}
		names, h.Bundles = names[:len(names)/2], map[string]loadstate.BundleHistory{}
		for _, name := range names {
			h.Bundles[name] = all[name]
		}
	}
}

// InheritedModel returns the load model's history for a leader elected at now (Unix ms), or nil if it is too old.
func (s *State) InheritedModel(now int64) *loadstate.History {
	if now-s.Planned >= modelLife.Milliseconds() {
		return nil
	}
	return s.Model
}
