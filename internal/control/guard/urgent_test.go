package guard

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestFlappingNeverBlocksUrgentMoves(t *testing.T) {
	const now, minute, bundle = 1_700_000_000_000, 60_000, "t/n/0x00000000_0xffffffff"
	for name, c := range map[string]struct {
		from, to   float64 // CPU, percent
		why        string
		movedAgo   int64
		joined     bool
		blockedFor string
	}{
		"headroom":        {from: 60, to: 20, movedAgo: 11, blockedFor: TurnedBroker.ID},
		"overloaded":      {from: 90, to: 84, movedAgo: 3},
		"both overloaded": {from: 95, to: 90, movedAgo: 11, blockedFor: TurnedBroker.ID},
		"forecast":        {from: 60, to: 58, movedAgo: 3, why: hindsight.PreventsOverload.ID},
		"refill":          {from: 60, to: 1, movedAgo: 3, joined: true},
		"just moved":      {from: 90, to: 20, movedAgo: 1, blockedFor: CoolDown.ID},
		"clients wait":    {from: 90, to: 20, movedAgo: 1, why: outcome.RelievesDelay.ID},
		"just arrived":    {from: 90, to: 20, why: outcome.RelievesDelay.ID, blockedFor: CoolDown.ID},
	} {
		broker := func(id string, cpu float64) balance.Broker {
			return balance.Broker{ID: id, LoadHeard: now, Load: &event.BrokerLoadData{MsgThroughputIn: cpu * 1e6,
				CPU: event.ResourceUsage{Usage: cpu, Limit: 100}}}
		}
		snap := &balance.Snapshot{Now: now, Settings: settings.Defaults(),
			Brokers: []balance.Broker{broker("a", c.from), broker("b", c.to)}}
		if c.joined {
			snap.Brokers[1].StartedAt = now - minute
		}
		st := State{Rests: map[string]Rest{"a": {Until: now + minute}},
			Moved: map[string]int64{bundle: now - c.movedAgo*minute}}
		d := plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: "a", Destination: "b",
			Why: plan.Reason{Code: c.why}}
		v := Check(snap.Index(), []plan.Decision{d}, nil, st, Limits{BundleCoolDown: 10 * minute,
			NewBrokerTime: 10 * minute, OscillationWindow: 60 * minute, OscillationTurns: 4})
		got := ""
		if len(v.Refused) > 0 {
			got = v.Refused[0].Why.Code
		}
		if got != c.blockedFor {
			t.Errorf("%s: blocked for %q, want %q", name, got, c.blockedFor)
		}
	}
}

func TestDampingStrategyHoldsOnlyBundles(t *testing.T) {
	for _, damps := range []bool{false, true} {
		st, d := State{}, plan.Decision{Action: plan.Transfer, Bundle: "bundle", Source: "a", Destination: "b"}
		for i := range int64(6) {
			st = Learn(st, Outcome{Decision: d, Moved: true, At: 1 + i},
				Limits{OscillationWindow: 100, OscillationTurns: 4, StrategyDamps: damps})
			d.Source, d.Destination = d.Destination, d.Source
		}
		if _, held := st.Rests["a"]; held == damps || st.Rests["bundle"].Until == 0 {
			t.Errorf("StrategyDamps %t: holds are %v", damps, st.Rests)
		}
	}
}
