package hindsight

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// never is the wait of a broker that gives no reason to act.
const never = -1

// judge returns every broker's state before the plan: the trigger's, unless the broker is overloaded.
func (c *cycle) judge() []plan.Trigger {
	out := make([]plan.Trigger, len(c.brokers))
	for i, id := range c.brokers {
		x := &out[i]
		if x.State, x.Wait = plan.Balanced, never; c.skew.brokers != nil {
			*x = c.skew.brokers[i]
			x.Threshold = c.percentOfFair(i, x.Threshold) / 100
		}
		x.Broker, x.Share = id, c.percentOfFair(i, c.level[i])/100
		t := c.latest().broker(i)
		if !c.scale.Known(i) || c.scale.UtilizationAt(i, t) <= c.scale.Threshold {
			continue
		}
		wait := c.scale.Pending(i)
		if since, ok := c.unexplained[id]; ok && wait == 0 {
			wait = max(0, since+unexplainedDelay(c.snap)-c.snap.Now)
		}
		if x.State, x.Wait = plan.Overloaded, 0; wait > 0 && c.utilization(i, t) <= c.scale.Threshold || c.scale.Stepping(i) {
			x.State, x.Wait = plan.Confirming, wait
		}
	}
	return out
}

// mostOverloaded returns the overloaded broker with the highest utilization, or -1.
func (c *cycle) mostOverloaded(states []plan.Trigger) (broker int, utilization float64) {
	broker = -1
	for i, x := range states {
		if u := c.scale.UtilizationAt(i, c.latest().broker(i)); u > utilization &&
			(x.State == plan.Overloaded || x.State == plan.Confirming) {
			broker, utilization = i, u
		}
	}
	return broker, utilization
}

// outcome summarizes the plan, or says why there is none.
func (c *cycle) outcome(decisions []plan.Decision, states []plan.Trigger) plan.Reason {
	moved := int64(0)
	for i := range decisions {
		moved += decisions[i].Topics
	}
	brokers, bundles := plan.N("brokers", len(c.brokers)), plan.N("bundles", len(decisions))
	hot, highest := c.mostOverloaded(states)
	switch {
	case len(decisions) > 0 && c.countsOnly && !c.st.Spreading:
		return dispersing.Because(bundles, plan.N("topics", moved))
	case len(decisions) > 0 && c.countsOnly:
		return spreading.Because(bundles, plan.N("topics", moved))
	case len(decisions) == 0 && hot >= 0 && !c.stuck(states) && !c.lacksDestination():
		code := &outcome.Overloaded
		if states[hot].State == plan.Confirming {
			code = &outcome.Unconfirmed
		}
		why := code.Because(plan.S("broker", c.brokers[hot]), plan.N("utilization", percent(highest)),
			waitNumber(states[hot].Wait))
		if code == &outcome.Overloaded {
			why.Text += c.obstacle(hot)
		}
		return why
	case c.top < 0:
		return littleTraffic.Because(brokers, plan.N("rate", loadmodel.IdleMessages),
			plan.N("throughput", loadmodel.IdleBytes))
	}
	broker, load := plan.S("broker", c.brokers[c.top]), plan.N("load", c.percentOfFair(c.top, 1+c.topExcess))
	pool, top := c.pools.group[c.top], states[c.top]
	limit := plan.N("limit", percent(top.Threshold))
	switch {
	case len(decisions) > 0:
		at, before, after := c.effect(decisions)
		return c.because(&moving, bundles, plan.N("topics", moved), brokers, plan.S("broker", c.brokers[at]),
			plan.N("load", c.percentOfFair(at, before)), plan.N("after", c.percentOfFair(at, after)))
	case c.stuck(states):
		return c.because(&outcome.NoMoveHelps, broker, load)
	case c.skew.waiting, c.st.stopping != "" && c.since < min(c.Rules.Quiet, shutdown):
		return c.because(&justChanged, plan.N("ago", seconds(c.since)),
			plan.N("quiet", seconds(c.st.wait(c.Rules.Quiet, c.topExcess))), broker, load)
	case c.lacksDestination():
		return c.because(&noDestination, broker, load, plan.N("brokers", len(c.pools.members[pool])-len(c.sharing[pool])))
	case c.topExcess <= c.Rules.Tolerance:
		return c.because(&outcome.Even, broker, brokers, load, limit)
	case c.hasHeadroom() && top.Wait <= 0:
		return c.because(&outcome.AmpleHeadroom, broker, load, limit,
			plan.N("utilization", percent(c.scale.UtilizationAt(c.top, c.latest().broker(c.top)))))
	}
	wait := cmp.Or(max(0, top.Wait), c.st.holdTime(false, false).Milliseconds())
	return c.because(&outcome.MayBeNoise, broker, load, limit, waitNumber(wait))
}

// effect returns the most loaded broker, and its share before and after a plan. A plan that prevents an overload is
// described by the latest traffic, which the mean of recent minutes can contradict.
func (c *cycle) effect(decisions []plan.Decision) (broker int, before, after float64) {
	shares := c.shares(c.latest())
	for i, share := range shares {
		if share > before && c.active[i] {
			broker, before = i, share
		}
	}
	urgent := func(d plan.Decision) bool { return outcome.ClassOf(d.Why) == outcome.Urgent }
	if before == 0 || !slices.ContainsFunc(decisions, urgent) {
		return c.top, 1 + c.topExcess, 1 + c.excess[c.top]
	}
	now := c.latest().broker(broker)
	then := now
	for _, d := range decisions {
		switch t := c.traffic(c.latest().cost, int32(c.snap.BundleIndex(d.Bundle))); c.brokers[broker] {
		case d.Source:
			then = then.Minus(t)
		case d.Destination:
			then = then.Plus(t)
		}
	}
	return broker, before, before * c.scale.LoadAt(broker, then) / c.scale.LoadAt(broker, now)
}

// obstacle says what keeps a broker overloaded, as the end of a sentence, or returns "".
func (c *cycle) obstacle(broker int) (text string) {
	if c.scale.Saturated(broker) {
		text = "; it is saturated, so its clients may be asking for more"
	}
	if m := loadmodel.Of(c.snap); m.Pool(broker) >= 0 {
		if short := m.Shortage(m.Pool(broker)); short.Missing > 0 {
			return fmt.Sprintf("%s; perfectly balanced brokers would be at %.0f%%, so add %s", text,
				percent(short.Utilization), units.Count(short.Missing, "broker"))
		}
	}
	if c.spreadingFails(broker) {
		text += "; spreading its bundles further would cost the other brokers more CPU than it frees or than they have " +
			"left, so batch its producers"
	}
	largest, size := 0, 0.0
	for _, b := range c.snap.Brokers[broker].Bundles {
		if x := c.scale.LoadAt(broker, c.traffic(c.latest().cost, int32(b))); x > size {
			largest, size = b, x
		}
	}
	if size -= c.scale.LoadAt(broker, loadmodel.Traffic{}); size > riskMargin {
		text += fmt.Sprintf("; %s alone takes %.0f%%", c.names[largest], percent(size))
	}
	return text
}

// waitNumber rounds a wait in ms up to whole seconds.
func waitNumber(ms int64) plan.Number {
	second := time.Second.Milliseconds()
	return plan.N("wait", (ms+second-1)/second*second)
}

// stuck reports whether an imbalance is worth a split, given that no move helps.
func (c *cycle) stuck(states []plan.Trigger) bool {
	return c.skew.lasting ||
		c.top >= 0 && c.skew.due[c.top] && states[c.top].State == plan.Overloaded && c.topExcess > c.Rules.Tolerance
}

// lacksDestination reports whether the most loaded broker is far above its share only because others cannot receive.
func (c *cycle) lacksDestination() bool {
	return c.top >= 0 && c.topExcess <= c.Rules.Tolerance &&
		c.percentOfFair(c.top, 1+c.topExcess) > percent(1+2*c.Rules.Tolerance)
}

// hasHeadroom reports whether every broker is known to be far from overload now.
func (a *projection) hasHeadroom() bool {
	for i := range a.brokers {
		if ramp(a.scale.UtilizationAt(i, a.latest().broker(i)), a.scale.Threshold) > 0 {
			return false
		}
	}
	return a.scale.Measured
}
