package engine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// newLimitRig observes a measured limit of a, which is presumed for b, and one of a broker that has left.
func newLimitRig(t *testing.T) *rig {
	r := newRig(t, script{})
	measured := loadstate.ObservedLimit{Kind: loadstate.LimitMeasured, Resource: loadmodel.BandwidthOut, Value: 1e6,
		Verified: true}
	presumed := loadstate.ObservedLimit{Kind: loadstate.LimitPresumed, Resource: loadmodel.BandwidthOut, Value: 1e6,
		From: a}
	r.change = func(look *cluster.Look) {
		look.Snapshot.History = &loadstate.History{Limits: map[string]loadstate.ObservedLimit{a: measured,
			"gone:8080": measured},
			Brokers: map[string]loadstate.BrokerHistory{a: {Delay: loadstate.DelayHistory{Limit: measured, Last: measured}},
				b: {Delay: loadstate.DelayHistory{Limit: presumed}}, c: {}}}
	}
	r.run(time.Minute)
	return r
}

func TestAForgottenLimitStaysForgotten(t *testing.T) {
	r := newLimitRig(t)
	check := func(where string, h *loadstate.History) {
		t.Helper()
		if len(h.Limits) != 1 || h.Brokers[a].Delay != (loadstate.DelayHistory{}) || h.Brokers[b].Delay.Limit.Kind != "" {
			t.Errorf("%s has %+v", where, h)
		}
	}
	r.now = r.now.Add(r.options.Interval)
	r.step(engine.Tick{}) // begins an observation, which still has the limit
	r.send(engine.CommandForgetLimit, engine.ForgetArgs{Broker: "a"})
	check("the next leader", r.replay.State.InheritedModel(r.now.UnixMilli()))
	r.observe()
	check("the next cycle", r.cycle.Snapshot.History)
	check("the checkpoint", r.log[len(r.log)-1].State.Model)
}

func TestAnswersToForgettingALimit(t *testing.T) {
	for broker, want := range map[string]string{
		a:      "Forgot the observed limit of " + a + ", which was also presumed for 1 similar broker",
		"gone": "Forgot the observed limit of gone:8080",
		b:      "is presumed from that of " + a,
		c:      "has no observed limit",
		"typo": `"typo" is unknown`,
		"":     `"" is unknown`,
	} {
		accepted := strings.HasPrefix(want, "Forgot")
		got := newLimitRig(t).ask(accepted, engine.CommandForgetLimit, engine.ForgetArgs{Broker: broker})
		if !strings.Contains(got, want) {
			t.Errorf("the answer for %q is %q, want %q", broker, got, want)
		}
	}
}
