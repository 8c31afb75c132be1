package incidentlog

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestAReliefIsAnIncidentIfLaterStatisticsShowAnOverload(t *testing.T) {
	for name, c := range map[string]struct {
		kind   plan.Kind
		seen   bool          // the overload was observed
		after  time.Duration // until statistics show the bundle's traffic
		factor float64       // of that traffic
		want   []string
	}{
		"unseen":        {plan.Relief, false, time.Minute, 1.5, []string{"overload b-0:8080[] early-relief 4-5 relieved"}},
		"seen":          {plan.Relief, true, time.Minute, 1.5, []string{"overload b-0:8080[] utilization 0-5 relieved"}},
		"a precaution":  {plan.Relief, false, time.Minute, 1.1, nil},
		"a later surge": {plan.Relief, false, 3 * time.Minute, 1.5, nil},
		"a rebalance":   {plan.Rebalance, false, time.Minute, 1.5, nil},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.Add("t/n", 0, 100, 3)
			if c.seen {
				r.run(5*time.Second, overloaded(0))
			} else {
				r.run(5 * time.Second)
			}
			left, hot := &r.Bundles[0], &r.Bundles[4].Stats
			left.Owner = loadtest.ID(1)
			r.tracker.Ended(&engine.Outcome{Result: engine.Done, Owner: left.Owner, Millis: 500,
				Decision: plan.Decision{Action: plan.Transfer, Bundle: left.Name, Source: loadtest.ID(0),
					Destination: left.Owner, Intent: plan.Intent{Kind: c.kind}}}, r.Now)
			r.run(c.after)
			hot.MsgThroughputIn, hot.MsgThroughputOut = c.factor*hot.MsgThroughputIn, c.factor*hot.MsgThroughputOut
			hot.MsgRateIn, hot.MsgRateOut = c.factor*hot.MsgRateIn, c.factor*hot.MsgRateOut
			r.expect(c.want...)
		})
	}
}
