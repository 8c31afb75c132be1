package engine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// stick makes topics of the first bundle stuck from now on, wherever that is.
func (r *rig) stick(kind loadstate.StuckKind, topics ...string) {
	since := r.now.UnixMilli()
	r.change = func(l *cluster.Look) {
		x := &loadstate.Sweep{At: l.Snapshot.Now}
		for _, topic := range topics {
			x.Stuck = append(x.Stuck, loadstate.StuckTopic{Topic: topic, Bundle: names[0], Kind: kind, Since: since,
				Seen: l.Snapshot.Now, Stats: "{}"})
		}
		l.Snapshot.Brokers[l.Snapshot.BrokerIndex(r.shop.owner[names[0]])].Sweep = x
	}
}

// stuckInLog returns the stuck topics that a command finds in the log.
func (r *rig) stuckInLog() []stuck.Finding {
	look, _ := r.shop.Look(r.t.Context(), r.now)
	orders := r.replay.State.Orders(r.now.UnixMilli())
	return stuck.All(orders.WithStuck(look.Snapshot))
}

func TestCommandsLearnOfStuckTopicsAtOnce(t *testing.T) {
	r := newRig(t, script{})
	r.options.TakeOver = false
	r.failover()
	for range 2 { // the second time, both verdicts are on record already
		r.run(time.Minute)
		r.stick(loadstate.StuckWrites, "t")
		r.run(5 * time.Second)
		if got := r.stuckInLog(); len(got) != 1 || got[0].Broker != a || got[0].Stats != "" {
			t.Fatalf("the log has %+v, want the topic without its evidence", got)
		}
		if advice := r.cycle.Plan.Advice; len(advice) != 1 || !strings.Contains(advice[0].Why.Text, "do not complete") {
			t.Errorf("the advice is %+v", advice)
		}
		r.stick(loadstate.StuckWrites)
		if r.run(5 * time.Second); len(r.stuckInLog()) > 0 {
			t.Fatalf("the log still has %+v", r.stuckInLog())
		}
	}
}
