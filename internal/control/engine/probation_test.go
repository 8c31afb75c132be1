package engine_test

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestDryRunsKnowOfProbations(t *testing.T) {
	state := engine.State{Faults: map[string]engine.Fault{b: {Bundle: names[1], At: t0.UnixMilli(), Times: 1}}}
	options := engine.Options{Mode: engine.Advise, Manager: script{[][]plan.Decision{{transfer(names[0], a, b)}}}}
	cy, _ := engine.Preview(options, engine.Looked{Began: t0, Look: shopOf(names)}, state.Orders(t0.UnixMilli()))
	if v := cy.Verdict; len(v.Run) > 0 || len(v.Refused) != 1 || v.Refused[0].Why.Code != "BROKER_UNHEALTHY" {
		t.Errorf("verdict = %+v", v)
	}
}

func TestBundlesWithoutClientsLeaveAnUnreachableBroker(t *testing.T) {
	for name, tc := range map[string]struct {
		prepare func(*rig)
		moves   int
	}{
		"once":        {func(*rig) {}, 1},
		"its clients": {func(r *rig) { r.shop.load[names[2]] = 10 }, 0},
		"pause":       {func(r *rig) { r.send(engine.CommandPause, nil) }, 0},
		"review":      {func(r *rig) { r.options.Review = true }, 0},
		"outage":      {func(r *rig) { r.failing(checkWorks, a, c) }, 0},
		"transactions": {func(r *rig) {
			r.change = func(l *cluster.Look) {
				l.Snapshot.Pinned = map[string]plan.Reason{l.Snapshot.Bundles[0].Namespace: {Code: "PINNED_TRANSACTIONS"}}
			}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, script{plans: [][]plan.Decision{{transfer(names[0], a, b)}, {}}})
			r.observe()
			r.end(engine.Outcome{Result: engine.Failed, Owner: a, Faulty: b, Unreachable: true})
			fault := r.replay.State.Faults[b]
			r.shop.owner[names[2]], r.shop.load[names[2]] = b, 0
			tc.prepare(r)
			r.failover()
			if got := r.treat(time.Minute); len(got) != tc.moves || tc.moves > 0 && r.shop.owner[names[2]] != a {
				t.Errorf("the moves are %q, and the owners %v", got, r.shop.owner)
			}
			if now := r.replay.State.Faults[b]; now != fault || !now.Unreachable {
				t.Errorf("its probation was %+v, and is %+v", fault, now)
			}
		})
	}
}
