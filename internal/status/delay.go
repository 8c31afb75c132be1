package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Delayed is a broker whose clients are waiting.
type Delayed struct {
	Broker string      `json:"broker"` // ID
	Wait   float64     `json:"waitMillis"`
	Cause  load.Cause  `json:"cause,omitempty"`
	Why    plan.Reason `json:"why"`  // the wait, and what Ballast concludes from it
	Text   string      `json:"text"` // Why and the pending moves, in sentences
}

// Delays returns the brokers whose clients are waiting, the longest wait first.
func (l *Load) Delays() (out []Delayed) {
	for i := range l.snap.Brokers {
		b := &l.snap.Brokers[i]
		if !b.Delay.Confirmed() {
			continue
		}
		why := delay.Reason(l.snap, i)
		text := strings.ReplaceAll(l.names.In(why.Readable()), b.ID, l.names.Short(b.ID))
		out = append(out, Delayed{Broker: b.ID, Wait: b.Delay.Wait, Cause: delay.CauseOf(l.snap, i), Why: why,
			Text: sentence(text) + l.leaving(i)})
	}
	slices.SortStableFunc(out, func(a, b Delayed) int { return cmp.Compare(b.Wait, a.Wait) })
	return out
}

// ApplicationDelays returns a finding for each broker with topics that wait for a reason of their own.
func (l *Load) ApplicationDelays() (out []plan.LeftOut) {
	for i := range l.snap.Brokers {
		if _, why := delay.Applications(&l.snap.Brokers[i]); !why.IsZero() {
			out = append(out, plan.LeftOut{Broker: l.snap.Brokers[i].ID, Why: why})
		}
	}
	return out
}

// Delayed reports whether the clients of any broker are waiting.
func (l *Load) Delayed() bool { return delay.Worst(l.snap) >= 0 }

// saturated reports whether some broker's delay is its own, and not that of the bookies or of a bundle, or unknown.
func (l *Load) saturated() bool {
	for i := range l.snap.Brokers {
		if delay.Reason(l.snap, i).Code == delay.Delayed.ID && delay.CauseOf(l.snap, i) != load.CauseUnknown {
			return true
		}
	}
	return false
}

// leaving returns a sentence, after a space, about the moves off a delayed broker, or about what keeps it from shedding
// load. An overloaded broker's remedy says the latter.
func (l *Load) leaving(broker int) string {
	moves, _ := l.relief(l.Brokers[broker].Name)
	bundles := units.Count(moves, "bundle")
	switch {
	case moves > 0 && l.cycle.Review != nil:
		return " A plan to move " + bundles + " off it needs approval."
	case moves > 0 && l.cycle.Mode == engine.Govern:
		return " Ballast is moving " + bundles + " off it."
	case moves > 0:
		return " Ballast would move " + bundles + " off it."
	case delay.ReliefOf(l.snap, broker) == load.ReliefDue && !l.Brokers[broker].Overloaded:
		return " " + sentence(l.names.In(l.remedy(broker).Readable()))
	}
	return ""
}

// DelayVerdict names the broker whose clients wait longest, and counts the others. It is empty if no clients wait.
func (l *Load) DelayVerdict() string {
	all := l.Delays()
	switch len(all) {
	case 0:
		return ""
	case 1:
		return all[0].Text
	}
	return all[0].Text + " Clients also wait on " + units.Count(len(all)-1, "other broker") + "."
}

// delayOf returns a broker's delay, or nil if it has no recent probe.
func (l *Load) delayOf(broker int) *loadreport.Delay {
	d := l.snap.Brokers[broker].Delay
	if d == (balance.Delay{}) {
		return nil
	}
	out := &loadreport.Delay{State: d.State, Probe: d.Probe, Usual: d.Usual}
	if d.Confirmed() {
		out.Wait, out.Shared = d.Wait, delay.Reason(l.snap, broker).Code == delay.Shared.ID
		out.Cause, out.Evidence = delay.CauseOf(l.snap, broker), d.Evidence
	}
	if topics, why := delay.Applications(&l.snap.Brokers[broker]); len(topics) > 0 {
		out.Cause, out.Topics, out.Text = load.CauseApplication, topics, l.names.In(why.Readable())+"."
	}
	return out
}

// observedLimit returns a broker's observed limit, or nil.
func (l *Load) observedLimit(broker int) *loadreport.ObservedLimit {
	if l.snap.History == nil {
		return nil
	}
	x := l.snap.History.Brokers[l.snap.Brokers[broker].ID].Delay.Limit
	if x.Value <= 0 {
		return nil
	}
	resource, unit := loadreport.LimitOfNetwork, 1000.0 // the model counts kbit/s
	if x.Resource == loadmodel.CPU {
		resource, unit = loadreport.LimitOfCPU, 0.01 // and percent of a core
	}
	return &loadreport.ObservedLimit{Kind: x.Kind, Resource: resource, Value: unit * x.Value,
		Reported: unit * x.Reported, Until: x.Until, Verified: x.Verified}
}

// DelayOf returns the delay of a broker, by ID. It is nil if the broker has no recent probe, and registered is false if
// the broker has left the cluster.
func (n *Now) DelayOf(broker string) (d *loadreport.Delay, registered bool) {
	i := slices.IndexFunc(n.All, func(b Broker) bool { return b.Name == broker })
	if i < 0 {
		return nil, false
	}
	return n.All[i].Delay, true
}

// DelayEnded reports whether a measurement shows that a broker's clients do not wait, or the broker has left.
func (n *Now) DelayEnded(broker string) bool {
	d, registered := n.DelayOf(broker)
	return d != nil && !d.Confirmed() || !registered && len(n.All) > 0
}
