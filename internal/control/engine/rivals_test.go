package engine_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestABundleWaitsForItsRivalToLeave(t *testing.T) {
	const rival = "other/feed/0x00000000_0xffffffff"
	for result, want := range map[engine.Result][]string{engine.Done: {rival, names[0]}, engine.Failed: {rival}} {
		r := newRig(t, script{plans: [][]plan.Decision{{transfer(rival, b, c), transfer(names[0], a, b)}}})
		r.shop.owner[rival], r.shop.load[rival] = b, 10
		r.change = func(l *cluster.Look) {
			l.Snapshot.Policies = policy.New(nil, map[string]string{ns: "apart", "other/feed": "apart"}, nil, nil)
		}
		r.now = r.now.Add(r.options.Interval)
		r.observe()
		var begun []string
		for len(r.begun) > 0 {
			if len(r.begun) > 1 {
				t.Fatalf("%s: both moves are in flight", result)
			}
			m := r.begun[0]
			if begun = append(begun, m.Decision.Bundle); result == engine.Done {
				r.land()
				continue
			}
			r.begun = nil
			r.step(engine.Ended{Key: m.Key, Outcome: engine.Outcome{Decision: m.Decision, Result: result}})
		}
		if queued := r.engine.State().Queue; !slices.Equal(begun, want) || len(queued) > 0 {
			t.Errorf("%s: %v started, want %v; still queued: %v", result, begun, want, queued)
		}
	}
}
