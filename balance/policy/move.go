package policy

import (
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// Why is why broker i may not take the namespace's bundles; zero if it may.
func (v *Verdict) Why(i int) plan.Reason {
	b := &v.Brokers[i]
	if b.Allowed {
		return plan.Reason{}
	}
	if !v.Frozen.IsZero() {
		return v.Frozen
	}
	numbers := []plan.Number{plan.S("broker", b.Broker)}
	switch b.code {
	case &NotListed:
		numbers = append(numbers, plan.S("policy", v.Policy))
	case &secondaryWaits:
		numbers = append(numbers, plan.S("policy", v.Policy), plan.N("primaries", v.Primaries), plan.N("limit", v.MinLimit))
	case &notShared:
		numbers = append(numbers, plan.S("namespace", v.Namespace))
	case &kindNotServed:
		numbers = append(numbers, plan.S("kind", map[bool]string{true: "persistent", false: "non-persistent"}[b.persistent]))
	}
	return b.code.Because(numbers...)
}

// Candidates are the indexes of the brokers that are allowed, in order.
func (v *Verdict) Candidates() []int {
	var out []int
	for i := range v.Brokers {
		if v.Brokers[i].Allowed {
			out = append(out, i)
		}
	}
	return out
}

// Others says whether some broker other than the given one is allowed. A bundle that only its owner may take is not to
// be unloaded: its clients would only come back to it.
func (v *Verdict) Others(broker string) bool {
	return slices.ContainsFunc(v.Brokers, func(b BrokerVerdict) bool { return b.Allowed && b.Broker != broker })
}

// Placed is a bundle and the broker that has it.
type Placed struct {
	Bundle        string // tenant/namespace/0x........_0x........
	Broker        string // broker id
	NonPersistent bool   // it serves non-persistent topics
}

// Move is why moving the bundle to the broker would break a policy; zero if it would not.
func (v *View) Move(b Placed, to string) plan.Reason {
	i := v.Index(to)
	verdict := v.Allowed(event.NamespaceOf(b.Bundle), !b.NonPersistent)
	switch {
	case !verdict.Frozen.IsZero():
		return verdict.Frozen
	case i < 0:
		return notRegistered.Because(plan.S("broker", to))
	}
	return verdict.Why(i)
}

// Misplaced is a bundle on a broker that may not have it.
type Misplaced struct {
	Placed
	Why   plan.Reason // what is wrong with the broker
	Stuck plan.Reason // why nothing can be done; zero if another broker may take it
}

// MustMove are the bundles that policies no longer allow where they are, in the given order: policies count when a
// bundle is assigned, so one that changed leaves what is assigned already in the wrong place. Bundles without an owner,
// on a broker that is not registered, of frozen namespaces and of those that belong to brokers are left out.
func (v *View) MustMove(placed []Placed) []Misplaced {
	var out []Misplaced
	for _, b := range placed {
		i, ns := v.Index(b.Broker), event.NamespaceOf(b.Bundle)
		if i < 0 || event.IsBrokerBound(ns) {
			continue
		}
		verdict := v.Allowed(ns, !b.NonPersistent)
		if !verdict.Frozen.IsZero() || verdict.Brokers[i].Allowed {
			continue
		}
		m := Misplaced{Placed: b, Why: verdict.Why(i)}
		if !verdict.Others(b.Broker) {
			m.Stuck = NoOtherBroker.Because(plan.S("broker", b.Broker), plan.S("namespace", ns))
		}
		out = append(out, m)
	}
	return out
}
