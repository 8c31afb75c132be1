package engine_test

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

func TestOnlyTerminatingPodsDrainDuringABackoff(t *testing.T) {
	for owner, moves := range map[string]bool{"": false, "rollout": false, engine.PodOwner + "ns/b-0/uid": true} {
		r := newRig(t, script{})
		r.replay.State.Guard.Pace = guard.Pace{At: r.now.UnixMilli(), BackOffUntil: r.now.Add(5 * time.Minute).UnixMilli()}
		r.failover()
		r.shop.owner[names[2]] = b
		r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: b})
		r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a, Owner: owner})
		r.run(time.Minute)
		if o := r.shop.owner; (o[names[0]] == c && o[names[1]] == c) != moves || o[names[2]] != b {
			t.Errorf("owner %q: %v", owner, o)
		}
	}
}
