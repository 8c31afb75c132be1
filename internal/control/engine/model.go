package engine

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
)

const (
	maxModel = 512 << 10 // bytes of the load model's history in a checkpoint
	// reviseEvery is the minimum number of cycle intervals before a change of the load model causes a new checkpoint.
	reviseEvery = 3
	// modelLife is how long after a leader's last cycle the next one continues with its load model.
	modelLife = time.Hour
)

// modelRevised reports whether the load model has changed enough to need a checkpoint at now (Unix ms).
func (e *Engine) modelRevised(now int64) bool {
	last := &e.local.Recorded
	return e.model != nil && now-last.Checkpoint >= reviseEvery*e.o.Interval.Milliseconds() &&
		editionOf(e.model) != last.Model
}

// edition is a version of the load model. It changes with what another process cannot learn from one observation: the
// costs of bundles and hosts, and the capacities that brokers publish.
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

// ForgetArgs name the broker whose observed limit is forgotten. It need not be registered any more.
type ForgetArgs struct {
	Broker string `json:"broker"` // a command can have a short name; its record has the id
}

// ForgottenLimit returns the id of the broker whose observed limit a record forgets, or "".
func (r *Record) ForgottenLimit() string {
	var args ForgetArgs
	if r.Kind != KindCommand || r.Command.What != CommandForgetLimit || !r.Answer.Done ||
		json.Unmarshal(r.Command.Args, &args) != nil {
		return ""
	}
	return args.Broker
}

// forgetLimit executes CommandForgetLimit, and writes the broker's id into the command. The command's record then
// removes the limit from the state, and tells the leader to remove it from its observations.
func (e *Engine) forgetLimit(k *Command) (string, error) {
	model := cmp.Or(e.model, e.state.Model, new(loadstate.History))
	id, err := limitedBroker(k, model)
	if err != nil {
		return "", err
	}
	*k = With(*k, ForgetArgs{Broker: id})
	e.model = loadmodel.WithoutLimit(e.model, id)
	e.due = e.now // so that the plan and the dashboard stop using the limit at once
	if e.looking {
		e.local.Forgotten = append(slices.Clip(e.local.Forgotten), id)
	}
	text, presumed := "Forgot the observed limit of "+id, 0
	for _, b := range model.Brokers {
		if b.Delay.Limit.From == id {
			presumed++
		}
	}
	if presumed > 0 {
		text += ", which was also presumed for " + units.Count(presumed, "similar broker")
	}
	if model.Brokers[id].Delay.Relief == loadstate.ReliefDue {
		text += ". Its clients are still waiting, so it gets a new one; ballast pause stops the moves"
	}
	return text, nil
}

// limitedBroker returns the id of the broker that a command names, or an error if it has no limit of its own.
func limitedBroker(k *Command, model *loadstate.History) (string, error) {
	var args ForgetArgs
	if err := json.Unmarshal(k.Args, &args); err != nil {
		return "", fmt.Errorf("%s: args are %q: %w", k.What, k.Args, err)
	}
	ids := slices.AppendSeq(slices.Collect(maps.Keys(model.Brokers)), maps.Keys(model.Limits))
	slices.Sort(ids)
	ids = slices.Compact(ids)
	id, err := brokername.Resolve("the broker", args.Broker, ids)
	if err != nil {
		return "", err
	}
	switch limit := cmp.Or(model.Limits[id], model.Brokers[id].Delay.Limit); {
	case !slices.Contains(ids, id):
		return "", fmt.Errorf("the broker %q is unknown: ballast brokers lists the brokers and their limits", id)
	case limit.Kind == "":
		return "", fmt.Errorf("%s has no observed limit: ballast brokers lists those that do", id)
	case limit.From != "":
		return "", fmt.Errorf("the limit of %s is presumed from that of %s: forget that one", id, limit.From)
	}
	return id, nil
}

// withoutForgotten removes from an observation the limits that were forgotten while it was in flight.
func (e *Engine) withoutForgotten(look *cluster.Look) *cluster.Look {
	forgotten := e.local.Forgotten
	e.local.Forgotten = nil
	if look == nil || len(forgotten) == 0 {
		return look
	}
	out, snap := *look, *look.Snapshot
	for _, id := range forgotten {
		snap.History = loadmodel.WithoutLimit(snap.History, id)
	}
	out.Snapshot = &snap
	return &out
}

// applyForgotten removes the limit that a record forgets, if any, from the model that the next leader adopts.
func (s *State) applyForgotten(r *Record) {
	if id := r.ForgottenLimit(); id != "" {
		s.Model = loadmodel.WithoutLimit(s.Model, id)
	}
}
