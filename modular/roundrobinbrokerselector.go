package modular

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// RoundRobinBrokerSelector gives the candidates their turns. Pulsar: RoundRobinBrokerSelector. Memory:
// State.RoundRobin.
type RoundRobinBrokerSelector struct {
	excluded bool // uses State.Excluded: the manager's own selector for excluded namespaces
}

// roundRobinMemory is what RoundRobinBrokerSelector remembers.
type roundRobinMemory struct {
	Count   int32    `json:"count"`
	Brokers []string `json:"brokers,omitempty"` // the candidates, as of when their number last changed
}

// turn: it is the broker's turn.
var turn = plan.Code{ID: "ROUND_ROBIN", Template: "round robin, turn {count}: " +
	"position {place} of {candidates} candidates"}

// Place implements balance.Placer.
func (r RoundRobinBrokerSelector) Place(snap *balance.Snapshot, _ string, candidates []int, state balance.State,
	_ balance.Rand, trace *plan.Trace) (int, plan.Reason) {
	st := stateOf(state)
	m := &st.RoundRobin
	if r.excluded {
		m = &st.Excluded
	}
	n := len(candidates)
	if n == 0 {
		return -1, trace.Because(noCandidates, plan.N("candidates", 0))
	}
	count := m.Count
	if m.Count == math.MaxInt32 {
		m.Count = 0
	} else {
		m.Count++
	}
	place := int(count) % n
	if place < 0 { // only a state from elsewhere counts below 0
		place += n
	}
	if len(m.Brokers) != n {
		m.remember(snap, candidates)
	}
	i := candidate(snap, candidates, m.Brokers[place])
	if i < 0 {
		m.remember(snap, candidates)
		i = candidates[place]
	}
	return i, trace.Because(turn, plan.N("count", count), plan.N("place", place), plan.N("candidates", n))
}

// remember makes these the brokers that have turns. The list may be shared with an earlier state, so it is a new one
// unless nothing changes.
func (m *roundRobinMemory) remember(snap *balance.Snapshot, candidates []int) {
	list := make([]string, len(candidates))
	for k, i := range candidates {
		list[k] = snap.Brokers[i].ID
	}
	if !slices.Equal(list, m.Brokers) {
		m.Brokers = list
	}
}
