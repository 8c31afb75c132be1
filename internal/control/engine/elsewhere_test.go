package engine_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

func TestABrokerThatGetsAStrayBundleGetsNoMoreOfThatRebalance(t *testing.T) {
	for _, tc := range []struct {
		result       engine.Result
		first, third string // owners
	}{{engine.Done, b, c}, {engine.Elsewhere, c, a}, {engine.Failed, c, a}, {engine.Failed, a, c}} {
		moves := []plan.Decision{transfer(names[0], a, b), transfer(names[1], a, b), transfer(names[2], a, c)}
		r := newRig(t, script{plans: [][]plan.Decision{moves}})
		r.now = r.now.Add(r.options.Interval)
		r.observe()
		m := r.begun[0]
		r.begun = r.begun[1:]
		r.step(engine.Ended{Key: m.Key,
			Outcome: engine.Outcome{Decision: m.Decision, Result: tc.result, Owner: tc.first}})
		for len(r.begun) > 0 {
			r.land()
		}
		if second, third := r.shop.owner[names[1]], r.shop.owner[names[2]]; second != b || third != tc.third {
			t.Errorf("%s: the other bundles are on %s and %s, want %s and %s", tc.result, second, third, b, tc.third)
		}
	}
}
