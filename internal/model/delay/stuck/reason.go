package stuck

import (
	"cmp"
	"strconv"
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

// OfBroker reports whether the broker has stopped serving the topic, so that its restart would help.
func (f Finding) OfBroker() bool { return f.Unloadable() || f.Kind == loadstate.StuckConnection }

// Unloadable reports whether loading the topic again, on this broker or another, can help.
func (f Finding) Unloadable() bool {
	return kinds[f.Kind].fix == "" || f.Kind == loadstate.StuckLoading
}

// kinds has each kind's symptom, and its fix unless that is an unload of the topic.
var kinds = map[loadstate.StuckKind]struct{ symptom, fix string }{
	loadstate.StuckSubscription: {symptom: "subscription NAME is sent nothing although its consumer is ready"},
	loadstate.StuckWrites:       {symptom: "its writes do not complete"},
	loadstate.StuckFenced:       {symptom: "it is fenced, and refuses its clients"},
	loadstate.StuckClosed:       {symptom: "it stays closed on its owner"},
	loadstate.StuckLoading:      {"it does not finish loading", "move its bundle with ballast move"},
	loadstate.StuckConnection: {"the broker has paused the connection of its producer at CLIENT, with all its topics",
		"restart the client at CLIENT"},
	loadstate.StuckClients: {"the consumers of subscription NAME did not follow it there, and its backlog grows",
		"restart those consumers, unless they left on purpose"},
	loadstate.StuckUnreadable: {"the next message of subscription NAME cannot be read from the storage",
		"restore its ledger, or move the cursor past it; an unload would not help"},
	loadstate.StuckReplay: {"subscription NAME keeps replaying a message that it cannot send, such as an orphaned chunk",
		"skip that message; an unload would not help"},
}

func (f Finding) fill(text string) string {
	return strings.NewReplacer("NAME", strconv.Quote(f.Subscription), "CLIENT", f.Client).Replace(text)
}

// Symptom says what has stopped. A later release can have further kinds.
func (f Finding) Symptom() string {
	return cmp.Or(f.fill(kinds[f.Kind].symptom), "its symptom is "+strconv.Quote(string(f.Kind)))
}

// Fix says what an operator can do.
func (f Finding) Fix() string {
	return cmp.Or(f.fill(kinds[f.Kind].fix), "unload it with ballast unload --topic-only")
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
