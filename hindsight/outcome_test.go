package hindsight_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

func threeAt(mb float64) *loadtest.Cluster {
	c := loadtest.New(8, 8, 8)
	for i := range 60 {
		c.Add("t/n", i%3, mb/20, 2)
	}
	return c
}

// The wait that a broker's state announces is the time that the strategy then takes.
func TestTriggerSaysWhenItActs(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*loadtest.Cluster)
		state   plan.BrokerState
		outcome string
	}{
		"traffic rises": {func(c *loadtest.Cluster) {
			for i := 0; i < 60; i += 3 {
				s := &c.Bundles[i].Stats
				s.MsgThroughputIn, s.MsgThroughputOut = 1.35*s.MsgThroughputIn, 1.35*s.MsgThroughputOut
				s.MsgRateIn, s.MsgRateOut = 1.35*s.MsgRateIn, 1.35*s.MsgRateOut
			}
		}, plan.Holding, outcome.MayBeNoise.ID},
		"CPU rises alone": {func(c *loadtest.Cluster) { c.Background[0] = 400 }, plan.Confirming, "OVERLOAD_UNCONFIRMED"},
	} {
		t.Run(name, func(t *testing.T) {
			w, m := threeAt(88), manager()
			var p plan.Plan
			var st balance.State
			shed := func() plan.Trigger {
				w.Now += 5000
				p, st = m.Shed(w.Snapshot(), st, nil, nil)
				return p.Triggers[0]
			}
			for range 12 * 5 {
				shed()
			}
			if x := shed(); x.State != plan.Balanced || x.Wait != -1 || x.Threshold > 1.04 || x.Threshold < 1.03 {
				t.Fatalf("five minutes after the start: %+v, want half the tolerance", x)
			}
			c.change(w)
			x := shed()
			for i := 0; x.Wait < 0 && i < 100; i++ {
				x = shed()
			}
			if x.State != c.state || x.Wait <= 0 || p.Outcome.Code != c.outcome {
				t.Fatalf("%+v, %s", x, p.Outcome)
			}
			due := w.Now + x.Wait
			for len(p.Decisions) == 0 && w.Now < due+minute {
				shed()
			}
			if w.Now != due {
				t.Errorf("it acted %d ms after it said it would", w.Now-due)
			}
		})
	}
}

func TestOverloadIsNeverBalanced(t *testing.T) {
	p, _ := manager().Shed(threeAt(196).Snapshot(), nil, nil, nil)
	if p.Outcome.Code != "STAYS_OVERLOADED" || p.Triggers[2].State != plan.Overloaded {
		t.Errorf("all brokers are at 98%%: %s, %+v", p.Outcome, p.Triggers)
	}
}
