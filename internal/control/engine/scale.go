package engine

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/control/drain"
)

// Expected is the broker count after a planned change of the cluster's size. It replaces the count from the load
// history for as long as that still includes removed brokers.
type Expected struct {
	Brokers int   `json:"brokers"`
	At      int64 `json:"at"` // Unix ms when it was set, or when more brokers were last registered
}

// ExpectedBrokers returns the expected broker count at a time in Unix ms, or 0 if none is in force.
func (s *State) ExpectedBrokers(now int64) int {
	if s.Expected == nil {
		return 0
	}
	leaving := false
	for _, order := range s.Drains {
		leaving = leaving || order.Decommission
	}
	// The margin covers the history's resolution.
	if !leaving && now-s.Expected.At > (drain.Lately+10*time.Minute).Milliseconds() {
		return 0
	}
	return s.Expected.Brokers
}

// Leaving counts the registered brokers that are being decommissioned. The expected count excludes them.
func (s *State) Leaving(registered []string) (n int) {
	for _, id := range registered {
		if s.Drains[id].Decommission {
			n++
		}
	}
	return n
}

// expect validates a new expected broker count.
func (e *Engine) expect(k Command) (Answer, error) {
	var args ExpectArgs
	if err := json.Unmarshal(k.Args, &args); err != nil {
		return Answer{}, fmt.Errorf("%s: args are %q: %w", k.What, k.Args, err)
	}
	if args.Brokers < 1 {
		return Answer{}, fmt.Errorf("broker count is %d: it must be at least 1", args.Brokers)
	}
	e.due = e.now
	return Answer{Done: true, Expected: args.Brokers,
		Text: fmt.Sprintf("The expected broker count is %d", args.Brokers)}, nil
}

// expectedWithout returns the expected broker count after a decommission. Repeating it changes nothing.
func (e *Engine) expectedWithout(args DrainArgs) int {
	remaining := len(slices.DeleteFunc(e.serving(), func(id string) bool { return id == args.Broker }))
	for id, order := range e.state.Drains {
		if id != args.Broker && !order.Decommission {
			remaining++
		}
	}
	count := cmp.Or(e.state.ExpectedBrokers(e.now.UnixMilli()), args.Brokers)
	if !e.state.Drains[args.Broker].Decommission {
		count--
	}
	return max(count, remaining)
}

// trackRegistry records the registered brokers. A scale-out raises the expected count, and an operator's decommission
// is complete when its broker has left.
func (e *Engine) trackRegistry(ids []string) {
	if len(ids) == 0 {
		return // some broker answered the request, so an empty list is incomplete
	}
	grew := len(e.local.Registered) > 0 && len(ids) > len(e.local.Registered)
	e.local.Registered = ids
	now := e.now.UnixMilli()
	if n := e.state.ExpectedBrokers(now); n > 0 && len(ids) > n {
		if grew {
			n = max(n, len(ids)-e.state.Leaving(ids))
		}
		e.state.Expected = &Expected{Brokers: n, At: now}
	}
	for _, id := range e.drained() {
		if order := e.state.Drains[id]; !order.Decommission || order.Owner != "" || slices.Contains(ids, id) {
			continue
		}
		k := With(Command{Version: CommandVersion, ID: fmt.Sprintf("%d-%d", e.epoch, e.seq+1), What: CommandUndrain,
			At: now, By: e.o.Instance, Reason: "the broker left the cluster"}, DrainArgs{Broker: id, Decommission: true})
		a, err := e.undrain(k)
		a.Expected = e.state.ExpectedBrokers(now)
		e.answer(k, a, err)
	}
}
