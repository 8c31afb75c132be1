package engine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// maxStuck is how many stuck topics a cycle's advice and a checkpoint name.
const maxStuck = 50

// WithStuck returns the snapshot with the leader's sweeps, for a command that has heard none itself.
func (s *State) WithStuck(snap *balance.Snapshot) *balance.Snapshot {
	if len(s.Sweeps) == 0 {
		return snap
	}
	out := *snap
	out.Brokers = slices.Clone(snap.Brokers)
	for i := range out.Brokers {
		b := &out.Brokers[i]
		if x, ok := s.Sweeps[b.ID]; ok && b.Sweep == nil && x.At > b.StartedAt {
			b.Sweep = &x
		}
	}
	return &out
}

// reportStuck adds the stuck topics to a plan's advice, and keeps them for the commands that read the log.
func (e *Engine) reportStuck(p *planning) {
	if e.local.Preview {
		p.Snapshot = e.state.WithStuck(p.Snapshot)
	}
	var sweeps map[string]loadstate.Sweep
	keep := func(broker string, topics ...loadstate.StuckTopic) {
		if sweeps == nil {
			sweeps = map[string]loadstate.Sweep{}
		}
		x := *p.Snapshot.Brokers[p.Snapshot.BrokerIndex(broker)].Sweep
		x.Stuck = append(sweeps[broker].Stuck, topics...)
		sweeps[broker] = x
	}
	all, gaps := stuck.All(p.Snapshot), stuck.Gaps(p.Snapshot)
	for _, f := range all[:min(len(all), maxStuck)] {
		f.Stats, f.InternalStats = "", "" // the incident has them
		keep(f.Broker, f.StuckTopic)
		p.Plan.Advice = append(p.Plan.Advice, plan.LeftOut{Bundle: f.Bundle, Broker: f.Broker, Why: f.Reason()})
	}
	for _, gap := range gaps[:min(len(gaps), maxStuck)] {
		keep(gap.Broker)
	}
	e.state.Sweeps = sweeps
}

// stuckStatus changes whenever the commands that read the log must learn something new about stuck topics.
func (s *State) stuckStatus() (codes []string) {
	for _, id := range slices.Sorted(maps.Keys(s.Sweeps)) {
		codes = append(codes, id)
		for _, t := range s.Sweeps[id].Stuck {
			codes = append(codes, fmt.Sprint(t.Topic, t.Kind, t.Next))
		}
	}
	return codes
}
