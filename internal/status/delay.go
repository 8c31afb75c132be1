package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Delayed is a broker whose clients are waiting.
type Delayed struct {
	Broker string          `json:"broker"` // ID
	Wait   float64         `json:"waitMillis"`
	Cause  loadstate.Cause `json:"cause,omitempty"`
	Why    plan.Reason     `json:"why"`  // the wait, and what Ballast concludes from it
	Text   string          `json:"text"` // Why and the pending moves, in sentences

	Culprit *culprit.Finding `json:"culprit,omitempty"` // as in Overload
}

// Delays returns the brokers whose clients are waiting, the longest wait first.
func (l *Load) Delays() (out []Delayed) {
	for i := range l.snap.Brokers {
		b := &l.snap.Brokers[i]
		if !b.Delay.Confirmed() {
			continue
		}
		out = append(out, Delayed{Broker: b.ID, Wait: b.Delay.Wait, Cause: delay.CauseOf(l.snap, i),
			Why: delay.Reason(l.snap, i), Text: l.delayText(i), Culprit: l.culprit(i)})
	}
	slices.SortStableFunc(out, func(a, b Delayed) int { return cmp.Compare(b.Wait, a.Wait) })
	return out
}

// ApplicationDelays returns a finding for each broker with topics that wait for a reason of their own. A saturated
// broker can be the reason for any wait.
func (l *Load) ApplicationDelays() (out []plan.LeftOut) {
	for i := range l.snap.Brokers {
		if _, why := delay.Applications(&l.snap.Brokers[i]); !why.IsZero() && !l.model.Saturated(i) {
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
		if delay.Reason(l.snap, i).Code == delay.Delayed.ID && delay.CauseOf(l.snap, i) != loadstate.CauseUnknown {
			return true
		}
	}
	return false
}

// leaving returns a sentence about the moves off a delayed broker, or "" if there are none.
func (l *Load) leaving(broker int) string {
	moves, _ := l.relief(l.Brokers[broker].Name)
	bundles, shed := units.Count(moves, "bundle"), l.shed(l.Brokers[broker].Name)
	switch {
	case moves == 0 && shed > 0:
		return "Ballast has moved " + units.Count(shed, "bundle") + " off it."
	case moves == 0:
		return ""
	case l.cycle.Review != nil:
		return "A plan to move " + bundles + " off it needs approval."
	case l.cycle.Mode == engine.Govern:
		return "Ballast is moving " + bundles + " off it."
	}
	return "Ballast would move " + bundles + " off it."
}

// delayText describes a delay in full. What keeps an overloaded broker from shedding load is left to its remedy.
func (l *Load) delayText(broker int) string {
	next := l.leaving(broker)
	if next == "" && delay.ReliefOf(l.snap, broker) == loadstate.ReliefDue && !l.Brokers[broker].Overloaded {
		next = sentence(l.full(l.remedy(broker)))
	}
	return strings.TrimSpace(sentence(l.about(broker, delay.Reason(l.snap, broker))) + " " + next)
}

var delayCauses = map[loadstate.Cause]string{
	loadstate.CauseLink:    " because its link is full",
	loadstate.CauseCPU:     " because it lacks CPU",
	loadstate.CauseStorage: " for the bookies",
	loadstate.CauseUnknown: " for an unknown reason",
}

// delaySteps says what happens next to a delayed broker that sheds nothing, and is not meant to.
var delaySteps = map[loadstate.Relief]string{
	loadstate.ReliefNone:      "Its load has not been judged yet.",
	loadstate.ReliefMeasuring: "Ballast is measuring its traffic.",
	loadstate.ReliefCatchUp:   "They are catching up.",
	loadstate.ReliefOff:       "Acting on delay is switched off.",
	loadstate.ReliefUnknown:   "Nothing moves, so check its bookies and its log.",
	loadstate.ReliefFollows:   "Moves did not help, so check those clients.",
	loadstate.ReliefFailing:   "Its bundles leave as far as others have room.",
}

// fullStatement says that most brokers cannot follow their clients' traffic.
func (l *Load) fullStatement() statement {
	why := l.fullness()
	if !loadmodel.Full(l.snap) || why.IsZero() {
		return statement{}
	}
	s := statement{state: "The cluster is full: its brokers cannot serve all the traffic.",
		next: sentence(l.fix(l.model.Shortage(-1))), why: []string{sentence(l.full(why))}}
	if worst := delay.Worst(l.snap); worst >= 0 {
		return s.blaming(l.culprit(worst))
	}
	return s
}

// sharedRemedy says what to do when most brokers are blamed for a delay.
func (l *Load) sharedRemedy(cause loadstate.Cause) string {
	if short := l.model.Shortage(-1); short.Missing > 0 {
		return "Moves would not help, so " + l.fix(short) + "."
	}
	if cause == loadstate.CauseCPU {
		return "Most brokers lack CPU, so check their traffic and their hosts."
	}
	return "Most brokers are delayed, so check BookKeeper, the network and the traffic."
}

// delayStatement names the broker whose clients wait longest, and counts the others.
func (l *Load) delayStatement() statement {
	all := l.Delays()
	if len(all) == 0 {
		return statement{}
	}
	worst := all[0]
	i := l.snap.BrokerIndex(worst.Broker)
	relief := delay.ReliefOf(l.snap, i)
	cause, next := delayCauses[worst.Cause], delaySteps[relief]
	switch {
	case worst.Why.Code == delay.Shared.ID && worst.Cause.OfBroker():
		cause, next = "", l.sharedRemedy(worst.Cause)
	case worst.Why.Code == delay.Shared.ID:
		next = "Moves would not help, so check BookKeeper and the network."
	case delay.HistoryOf(l.snap, i).Episode.State == loadstate.EpisodeReceiving:
		cause, next = "", "It is working off the backlog of its new bundles."
	case relief == loadstate.ReliefFailing:
		cause = " because it is failing"
	case next == "", relief == loadstate.ReliefNone && l.Brokers[i].Overloaded:
		next = l.nextRemedy(l.remedy(i))
	}
	whose, wait := l.names.Short(worst.Broker), units.Duration(time.Duration(worst.Wait)*time.Millisecond)
	if b := &l.snap.Brokers[i]; b.Delay.Stalled || delay.BackPressure(b) { // the longest queues cannot be read
		wait = "at least " + wait
	}
	s := statement{state: "The clients of " + whose + " wait " + wait + cause + ".", next: cmp.Or(l.leaving(i), next)}
	if len(all) > 1 {
		s.state = fmt.Sprintf("The clients of %d brokers wait, the longest %s on %s.", len(all), wait, whose)
	}
	for _, d := range all[:min(len(all), maxFindings)] {
		s.why = append(s.why, d.Text)
	}
	return s.blaming(worst.Culprit)
}

// delayOf returns a broker's delay, or nil if it has no recent probe.
func (l *Load) delayOf(broker int) *loadreport.Delay {
	d := l.snap.Brokers[broker].Delay
	if d == (balance.Delay{Doubt: d.Doubt, Unchecked: d.Unchecked}) {
		return nil
	}
	out := &loadreport.Delay{State: d.State, Probe: d.Probe, Usual: d.Usual}
	if d.Confirmed() {
		out.Wait, out.Shared = d.Wait, delay.Reason(l.snap, broker).Code == delay.Shared.ID
		out.Cause, out.Evidence = delay.CauseOf(l.snap, broker), d.Evidence
	}
	if topics, why := delay.Applications(&l.snap.Brokers[broker]); len(topics) > 0 && !l.model.Saturated(broker) {
		out.Cause, out.Topics, out.Text = loadstate.CauseApplication, topics, l.names.In(why.Readable())+"."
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
	return loadreport.ObservedLimit{Kind: x.Kind, Resource: resource, Value: unit * x.Value,
		Reported: unit * x.Reported, Until: x.Until, Verified: x.Verified, At: x.At, From: x.From}.Explained()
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

// applicationStatement names a topic that is behind for a reason of its own. It is no fault of the cluster.
func (l *Load) applicationStatement() (s statement) {
	all := l.ApplicationDelays()
	if len(all) > 0 {
		s.state = "An application on " + l.names.Short(all[0].Broker) + " is behind, but the broker is not the cause."
	}
	for _, a := range all[:min(len(all), maxFindings)] {
		s.why = append(s.why, l.full(a.Why)+".")
	}
	return s
}
