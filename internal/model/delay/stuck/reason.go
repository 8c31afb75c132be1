package stuck

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// The reasons about stuck topics.
var (
	Stuck = plan.Code{ID: "TOPIC_STUCK", Template: "{topic} on {broker} is stuck: {symptom}; {next}"}
	Gap   = plan.Code{ID: "SWEEP_INCOMPLETE",
		Template: "stuck topics on {broker} can be missed, because its sweeps have been incomplete for {time:ms}: {why}"}
)

// gapHold is how long a broker's sweeps must be incomplete for that to be reported, in ms.
const gapHold = 5 * 60_000

// Finding is a stuck topic and its broker.
type Finding struct {
	Broker string
	loadstate.StuckTopic
}

// On returns the stuck topics of a broker, ordered by name.
func On(b *balance.Broker) (all []Finding) {
	if b.Sweep != nil {
		for _, t := range b.Sweep.Stuck {
			all = append(all, Finding{b.ID, t})
		}
	}
	return all
}

// All returns the stuck topics of a snapshot, in the order of its brokers.
func All(snap *balance.Snapshot) (all []Finding) {
	for i := range snap.Brokers {
		all = append(all, On(&snap.Brokers[i])...)
	}
	return all
}

// Gaps returns the brokers that have not been swept completely for some time. One that is delayed or not reporting has
// a verdict of its own.
func Gaps(snap *balance.Snapshot) (all []plan.LeftOut) {
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if x := b.Sweep; x != nil && x.Gap != "" && x.At-x.GapSince >= gapHold && b.Stale.IsZero() && !b.Delay.Confirmed() {
			all = append(all, GapOf(b.ID, x.Gap, x.At-x.GapSince))
		}
	}
	return all
}

// GapOf reports that a broker's sweeps have been incomplete for some ms.
func GapOf(broker, why string, millis int64) plan.LeftOut {
	return plan.LeftOut{Broker: broker,
		Why: Gap.Because(plan.S("broker", broker), plan.N("time", millis), plan.S("why", why))}
}

// Name returns the topic's name without its domain.
func (f Finding) Name() string { return strings.TrimPrefix(f.Topic, "persistent://") }

// OfClients reports whether only a restart of clients helps, so that unloading the topic would not.
func (f Finding) OfClients() bool {
	return f.Kind == loadstate.StuckConnection || f.Kind == loadstate.StuckClients
}

// Symptom says what has stopped.
func (f Finding) Symptom() string {
	switch f.Kind {
	case loadstate.StuckSubscription:
		return fmt.Sprintf("subscription %q is sent nothing although its consumer is ready", f.Subscription)
	case loadstate.StuckWrites:
		return "its writes do not complete"
	case loadstate.StuckFenced:
		return "it is fenced, and refuses its clients"
	case loadstate.StuckClosed:
		return "it stays closed on its owner"
	case loadstate.StuckLoading:
		return "it does not finish loading"
	case loadstate.StuckConnection:
		return "the broker has paused the connection of its producer at " + f.Client + ", with all its topics"
	case loadstate.StuckClients:
		return fmt.Sprintf("the consumers of subscription %q did not follow it there, and its backlog grows", f.Subscription)
	}
	return fmt.Sprintf("its symptom is %q", f.Kind) // of a later release
}

// Fix says what an operator can do.
func (f Finding) Fix() string {
	switch f.Kind {
	case loadstate.StuckConnection:
		return "restart the client at " + f.Client
	case loadstate.StuckClients:
		return "restart those consumers, unless they left on purpose"
	case loadstate.StuckLoading:
		return "move its bundle with ballast move"
	}
	return "unload it with ballast unload --topic-only"
}

// Restart is the advice after all remedies have failed.
func (f Finding) Restart() string { return "moving its bundle did not help, so restart " + f.Broker }

// Advice is what happens next, or else Fix.
func (f Finding) Advice() string { return cmp.Or(f.Next, f.Fix()) }

// Reason has the topic, its symptom and the Advice.
func (f Finding) Reason() plan.Reason {
	return Stuck.Because(plan.S("topic", f.Name()), plan.S("broker", f.Broker), plan.S("symptom", f.Symptom()),
		plan.S("next", f.Advice()))
}
