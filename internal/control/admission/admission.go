// Package admission decides whether an unload may be sent. It is pure.
//
// Every request of the mover passes Admit just before it is sent, with the facts as package precheck knows them then.
// Planners ask the same function about the findings that they know, so that they plan nothing which it would refuse.
//
// Every rule applies to every unload, unless the table of exceptions says otherwise or an operator has accepted the
// harm.
package admission

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Facts are what is known about an unload. A zero reason means that nothing speaks against it.
type Facts struct {
	Pause  plan.Reason
	Outage plan.Reason // of the storage or the metadata store
	// SomeHealthy means that some brokers pass their health check despite the Outage.
	SomeHealthy bool

	Policy plan.Reason // forbids the destination or cannot be confirmed, or the destination is draining
	Unfit  plan.Reason // the destination has no recent good probe
	Slow   plan.Reason // the destination works, but its clients would wait
	Pin    plan.Reason // the bundle uses transactions, or may

	// SourceFails means that the source fails its health check, hangs or is stalled.
	SourceFails bool
	// Costs are the findings about the bundle: fresh ones, or else the last known and a balance.CostUnverified.
	Costs []balance.MoveCost
}

// Fails returns Facts.SourceFails for a broker, by id.
func Fails(snap *balance.Snapshot, broker string) bool {
	i := snap.BrokerIndex(broker)
	if i < 0 {
		return false
	}
	b := &snap.Brokers[i]
	return b.CurrentHealth().CheckError != "" || b.Delay.Stalled || b.Stale.Code == cluster.StaleNoAnswer.ID
}

func (f *Facts) allFail() bool { return !f.Outage.IsZero() && !f.SomeHealthy }

// Rule is a set of conditions for an unload.
type Rule uint16

// The rules.
const (
	NoPause Rule = 1 << iota
	NoOutage
	WithinPolicy
	FitDestination
	FastDestination
	NoPin
	NamespaceServed // no earlier move has left a bundle of the namespace unserved
	Checked         // the bundle's topics were searched for harms
	NoHarm
	NoExclusiveProducer // not even one without a known rival, because a rival that retries is invisible
	ReadersProtected    // their topics have temporary retention

	harms = Checked | NoHarm | NoExclusiveProducer
	all   = ^Rule(0)
)

// exceptions are the only ways past a rule, apart from an operator's consent.
var exceptions = [...]struct {
	applies func(plan.Decision, *Facts) bool
	lifts   Rule
}{
	// Its topics are closed, and drop what clients send until the bundle is unloaded again.
	{is(plan.Reopening), all},
	// Its clients are not served where it is, so only a bad destination can make that worse. A draining source is
	// better than Pulsar's choice, which can be the broker that has just failed them.
	{is(plan.Return), all &^ FitDestination},
	// Its clients are disconnected already, and Pulsar would move the bundle anyway.
	{is(plan.Reassignment), harms | ReadersProtected | NamespaceServed | NoPin | FastDestination},
	// Their clients are brokers and Ballast itself, whose lock is an exclusive producer with a rival.
	{isSystem, harms | ReadersProtected | NamespaceServed},
	// The pod's end unloads the bundle anyway.
	{waives(plan.Terminating), harms | NamespaceServed},
	// A bundle's split without an unload disconnects nobody.
	{keepsTopics, harms | ReadersProtected | NamespaceServed},
	// Operators pause the balancing in order to do such work.
	{is(plan.Drain, plan.Manual), NoPause},
	// The operator has chosen the bundle and its destination, and may be repairing the namespace.
	{is(plan.Manual), FastDestination | NamespaceServed},
	// The named destination must pass its own health check.
	{func(d plan.Decision, f *Facts) bool { return d.Ordered() && f.SomeHealthy && d.Destination != "" }, NoOutage},
	// The move tests whether the health check is broken, or such a test has shown that.
	{func(d plan.Decision, f *Facts) bool { return d.Waives(plan.DespiteHealth) && f.allFail() },
		NoOutage | FitDestination | FastDestination},
	// The drain has found no better destination.
	{waives(plan.DespiteObstacle), FastDestination},
	// Its source may be unable to answer, and its clients suffer meanwhile. The last known facts still apply.
	{func(d plan.Decision, f *Facts) bool { return urgent(d) || f.SourceFails && d.Ordered() }, Checked},
	// Only balance is worth less than the risk of an unseen rival.
	{func(d plan.Decision, _ *Facts) bool { return !optional(d) }, NoExclusiveProducer},
	// A failing source delays the loading of every bundle that leaves it, and serves nobody well.
	{is(plan.Evacuation), NamespaceServed},
}

func is(kinds ...plan.Kind) func(plan.Decision, *Facts) bool {
	return func(d plan.Decision, _ *Facts) bool { return d.Is(kinds...) }
}

func waives(w plan.Waiver) func(plan.Decision, *Facts) bool {
	return func(d plan.Decision, _ *Facts) bool { return d.Waives(w) }
}

func isSystem(d plan.Decision, _ *Facts) bool { return !event.IsOrdinary(d.Bundle) }

func keepsTopics(d plan.Decision, _ *Facts) bool {
	return d.Source == "" || d.Action == plan.Split && !d.UnloadAfter && d.Topic == ""
}

func urgent(d plan.Decision) bool { return d.Purpose().Urgency != plan.Routine }

func optional(d plan.Decision) bool {
	return d.Is(plan.Rebalance, plan.Canary, plan.Failback) && !urgent(d)
}

// Rules returns the rules that apply to a decision.
func Rules(d plan.Decision, f Facts) Rule {
	rules := all
	for _, x := range exceptions {
		if x.applies(d, &f) {
			rules &^= x.lifts
		}
	}
	return rules
}

// Applies reports whether a rule applies to a decision, as far as that is known without any facts.
func Applies(rule Rule, d plan.Decision) bool { return Rules(d, Facts{})&rule != 0 }

// Admit returns why a decision's unload must not be sent, or the zero reason.
func Admit(d plan.Decision, f Facts) plan.Reason {
	rules := Rules(d, f)
	for _, x := range [...]struct {
		rule Rule
		why  plan.Reason
	}{
		{NoPause, f.Pause},
		{NoOutage, f.Outage},
		{NoPin, f.Pin},
		{WithinPolicy, f.Policy},
		{FitDestination, f.Unfit},
		{FastDestination, f.Slow},
	} {
		if rules&x.rule != 0 && !x.why.IsZero() {
			return x.why
		}
	}
	if refusing := Refusing(d, f); len(refusing) > 0 {
		return refusing[0].Reason()
	}
	return plan.Reason{}
}

// Refusing returns those of the facts' findings that forbid a decision.
func Refusing(d plan.Decision, f Facts) []balance.MoveCost {
	if len(f.Costs) == 0 {
		return nil
	}
	rules := Rules(d, f)
	return slices.DeleteFunc(slices.Clone(f.Costs), func(c balance.MoveCost) bool {
		return rules&ruleOf(c) == 0 || c.Accepted || d.Waives(c.Harm()) || Spares(d, c) ||
			c.Kind == balance.CostCommitRace && d.Waives(plan.AtShutdown) // such a bundle is not unloaded
	})
}

// Objection returns why a snapshot's findings forbid a decision, or the zero reason.
func Objection(snap *balance.Snapshot, d plan.Decision) plan.Reason {
	if len(snap.Costs) == 0 {
		return plan.Reason{}
	}
	return Admit(d, Facts{Costs: snap.CostsOf(d.Bundle)})
}

// Spares reports whether a decision unloads a single topic, and a finding in its bundle is about other topics.
func Spares(d plan.Decision, c balance.MoveCost) bool {
	return d.Topic != "" && (c.Kind == balance.CostUnserved ||
		c.Scope != event.NamespaceOf(d.Bundle) && c.Topic != d.Topic && c.Kind != balance.CostUnverified)
}

// ruleOf returns the rule that a finding breaks, or 0 if it only makes a move costly.
func ruleOf(c balance.MoveCost) Rule {
	switch {
	case c.Kind == balance.CostUnserved:
		return NamespaceServed
	case c.Kind == balance.CostUnverified:
		return Checked
	case c.Kind == balance.CostExclusiveProducer && c.Count == 0:
		return NoExclusiveProducer
	case c.Harm() != "":
		return NoHarm
	}
	return 0
}
