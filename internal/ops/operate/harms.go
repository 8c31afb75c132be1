package operate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/admission"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/util/plaintext"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Harm is what an operation would do to clients without the operator's consent.
type Harm struct {
	Accept plan.Waiver `json:"accept"` // the consent that it needs
	Topic  string      `json:"topic,omitempty"`
	Bundle string      `json:"bundle,omitempty"`
	Broker string      `json:"broker,omitempty"` // that would be overloaded
	Why    plan.Reason `json:"why"`
}

// HarmError ends an operation that needs consent.
type HarmError struct {
	State string // what was changed, and what was not
	Harms []Harm
}

// listedHarms is how many findings of each harm a HarmError shows.
const listedHarms = 10

// Stop returns a *HarmError, or nil if there are no harms.
func Stop(state string, harms []Harm) error {
	if len(harms) == 0 {
		return nil
	}
	return &HarmError{State: state, Harms: harms}
}

// Needs returns the missing consents, each once.
func (e *HarmError) Needs() []plan.Waiver {
	return slices.DeleteFunc(plan.Harms(), func(w plan.Waiver) bool {
		return !slices.ContainsFunc(e.Harms, func(h Harm) bool { return h.Accept == w })
	})
}

// Listed returns the first findings of each harm.
func (e *HarmError) Listed() (listed []Harm) {
	for _, w := range e.Needs() {
		same := slices.DeleteFunc(slices.Clone(e.Harms), func(h Harm) bool { return h.Accept != w })
		listed = append(listed, same[:min(len(same), listedHarms)]...)
	}
	return listed
}

func (e *HarmError) Error() string {
	var b strings.Builder
	b.WriteString(e.State + ", because clients would be harmed:")
	listed := e.Listed()
	for _, h := range listed {
		fmt.Fprintf(&b, "\n  %s: %s (%s)", h.Accept, h.Why.Readable(), strings.TrimSpace(h.Why.Code+" "+h.Bundle))
	}
	if more := len(e.Harms) - len(listed); more > 0 {
		fmt.Fprintf(&b, "\n  and %d more; -o json lists all", more)
	}
	return b.String() + "\nRemove the cause, or add --accept " + plan.JoinHarms(e.Needs())
}

// unchanged is the State of an operation that has stopped before its first move.
const unchanged = "nothing was changed"

// Err returns a *HarmError if the result has harms.
func (o *Result) Err() error {
	if !o.Executed {
		return Stop(unchanged, o.Harms)
	}
	var stay []string
	for _, h := range o.Harms {
		stay = append(stay, h.Bundle)
	}
	return Stop(someOf(slices.Compact(slices.Sorted(slices.Values(stay))))+" did not move", o.Harms)
}

// MayStop is for a broker that a rollout has drained and is about to restart. It returns an error if bundles are
// waiting there for a shutdown that has become unsafe, because the broker is Pulsar's leader or has a coordinator.
func (s *Session) MayStop(ctx context.Context, broker string, drained *Result) error {
	if drained.LeftBehind(broker) == nil {
		return nil
	}
	leader, err := s.Admin.Leader(ctx)
	coordinators, unknown := s.Admin.CoordinatorOwners(ctx)
	switch err := cmp.Or(err, unknown); {
	case err != nil:
		return fmt.Errorf("cannot tell whether the restart of %s would lose commits: %w", broker, err)
	case slices.Contains(slices.Collect(maps.Values(coordinators)), broker):
		return fmt.Errorf("the restart of %s could lose commits, because it still has a transaction coordinator; run "+
			"the rollout again to move it", broker)
	case leader == broker, leader == "":
		return fmt.Errorf("the restart of %s could lose commits, because Pulsar's leader has changed; run the rollout "+
			"again to see what it needs", broker)
	}
	return nil
}

// LeftBehind is for a rollout's drain of a broker that will not stop after all. It returns an error if bundles are
// waiting there for the shutdown.
func (o *Result) LeftBehind(broker string) error {
	var stay []string
	for _, l := range o.LeftOut {
		if l.Broker == broker && l.Why.Code == (balance.MoveCost{Kind: balance.CostAtShutdown}).Reason().Code {
			stay = append(stay, l.Bundle)
		}
	}
	if len(stay) == 0 {
		return nil
	}
	return fmt.Errorf("%s still owns bundles that use transactions: %s. Stop it gracefully, or run: ballast drain %s "+
		"--execute --accept %s", broker, someOf(stay), plaintext.ShellWord(broker), plan.CommitLoss)
}

// harmsOf returns the findings for which the admission would refuse a decision, and that an operator can accept.
func harmsOf(d plan.Decision, found []balance.MoveCost) (harms []Harm) {
	found = slices.DeleteFunc(slices.Clone(found), func(c balance.MoveCost) bool {
		return c.Harm() == "" || !c.Concerns(d.Bundle)
	})
	for _, c := range admission.Refusing(d, admission.Facts{Costs: found}) {
		harms = append(harms, Harm{Accept: c.Harm(), Topic: c.Topic, Bundle: d.Bundle, Why: c.Reason()})
	}
	return harms
}

// judge sorts findings into the harms that stop some decisions, and warnings.
func judge(ds []plan.Decision, found []balance.MoveCost) (harms []Harm, warnings []plan.LeftOut) {
	for _, c := range found {
		i := slices.IndexFunc(ds, func(d plan.Decision) bool { return c.Concerns(d.Bundle) && !admission.Spares(d, c) })
		if i < 0 {
			continue
		}
		if refusing := harmsOf(ds[i], []balance.MoveCost{c}); len(refusing) > 0 {
			harms = append(harms, refusing...)
		} else {
			warnings = append(warnings, plan.LeftOut{Bundle: ds[i].Bundle, Why: c.Reason()})
		}
	}
	return harms, warnings
}

// DrainHarms searches the bundles of some brokers. It returns the harms that would stop their drains despite what is
// accepted, and warnings about everything else. With plan.AtShutdown, bundles that use transactions are neither.
func (s *Session) DrainHarms(ctx context.Context, accept []plan.Waiver, brokers ...string) (harms []Harm,
	warnings []plan.LeftOut) {
	if len(brokers) == 0 {
		return nil, nil
	}
	found, warnings := s.Checks().DrainHarms(ctx, brokers...)
	for _, c := range found {
		if c.Kind == balance.CostCommitRace && slices.Contains(accept, plan.AtShutdown) {
			continue
		}
		d := plan.Decision{Action: plan.Transfer, Bundle: c.Scope, Source: cmp.Or(c.Broker, brokers[0]),
			Intent: plan.Intent{Kind: plan.Drain}}
		refusing, others := judge([]plan.Decision{d.Waiving(accept...)}, []balance.MoveCost{c})
		harms, warnings = append(harms, refusing...), append(warnings, others...)
	}
	return harms, warnings
}

// Plan returns the moves of a drain beside those in force.
func (d Drain) Plan(snap *balance.Snapshot, limits guard.Limits, drains map[string]engine.DrainOrder) drain.Plan {
	return drain.Of(drain.Input{Snapshot: snap, Policies: engine.PolicyView(snap), Broker: d.Broker, Others: d.Also,
		With: slices.Collect(maps.Keys(drains)), Points: limits.DrainPoints, NoSpread: limits.NoSpread})
}

// PlanDrain plans a drain on a snapshot, and notes the overloads that need consent for Do.
func (l *Live) PlanDrain(snap *balance.Snapshot, d Drain) drain.Plan {
	p := d.Plan(snap, l.Limits, l.Orders.Drains)
	if len(p.Decisions) > 0 && !(engine.DrainOrder{Accept: d.Accept}).MayOverload(snap, d.Broker) {
		for _, hot := range p.Hot {
			l.overloads = append(l.overloads, Harm{Accept: plan.Overload, Broker: hot.Broker, Why: hot.Why})
		}
	}
	return p
}

// CheckDrain returns a *HarmError if a drain needs consent, judging the headroom by the present observation.
func (l *Live) CheckDrain(ctx context.Context, d Drain) error {
	harms, _ := l.DrainHarms(ctx, d.Accept, d.Broker)
	if len(harms) > 0 { // otherwise the leader judges the headroom
		l.PlanDrain(l.Look.Snapshot, d)
	}
	return Stop(unchanged, append(harms, l.overloads...))
}

// headroomWait is how long a drain that is refused anyway waits for load data, to name all missing consents at once.
const headroomWait = 10 * time.Second

// checkDrains searches for harms before any of some drains starts. It logs the warnings, and fills in the results.
func (s *Session) checkDrains(ctx context.Context, drains []Drain, out []*Result) error {
	var all []Harm
	for i, d := range drains {
		if strings.HasPrefix(d.Owner, engine.PodOwner) {
			continue
		}
		d.Broker = BrokerID(d.Broker)
		if d.Owner == engine.RolloutOwner { // its plan has judged them, and the leader does so again for each move
			d.Accept = append(slices.Clip(d.Accept), plan.AtShutdown)
		}
		out[i].Harms, out[i].Advice = s.DrainHarms(ctx, d.Accept, d.Broker)
		if len(out[i].Harms) > 0 && d.Owner == "" { // a rollout's gate has checked the headroom
			out[i].Harms = append(out[i].Harms, s.overloads(ctx, d)...)
		}
		for _, l := range out[i].Advice {
			s.Logger.Warn(l.Why.String(), "code", l.Why.Code)
		}
		all = append(all, out[i].Harms...)
	}
	return Stop("the drain has not started", all)
}

// overloads returns the overloads of a drain that need consent, as far as the cluster can be observed in time.
func (s *Session) overloads(ctx context.Context, d Drain) []Harm {
	ctx, cancel := context.WithTimeout(ctx, headroomWait)
	defer cancel()
	l, end, err := s.current(ctx)
	if err != nil {
		return nil // the leader checks the headroom before it starts the drain
	}
	defer end()
	l.PlanDrain(l.Look.Snapshot, d)
	return l.overloads
}

// NeedsConsent returns a *HarmError if the leader has refused a drain for lack of consent, and otherwise nil.
func NeedsConsent(a *engine.Answer) error {
	if a == nil || a.Overload == nil {
		return nil
	}
	return Stop("the drain has not started", []Harm{{Accept: plan.Overload, Broker: a.Overload.Broker,
		Why: a.Overload.Why}})
}

func someOf(names []string) string { return units.SomeOf(names, 10) }
