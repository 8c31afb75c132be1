package hindsight

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/topics/event"
)

// pools are the sets of brokers that isolation policies let exchange bundles. Fair shares are counted within a pool.
type pools struct {
	classes      []class
	of           []int16 // by bundle: its class; -1 = it stays where it is
	group        []int32 // by broker
	groups       int
	facts        facts
	members      [][]int                    // by pool
	chained      []bool                     // by pool: some brokers exchange bundles only through others, with little gain
	antiAffinity map[int32]placement.Member // by bundle
	left         []plan.LeftOut             // bundles that stay, and why
	leftAt       []int32                    // and which they are
}

// class is the namespaces that policies allow the same brokers.
type class struct {
	policy  string // name of their isolation policy, "" = none
	allowed []bool // by broker
}

// onItsWay is why a bundle that is being moved or split stays.
var onItsWay = plan.Code{ID: "ON_ITS_WAY", Template: "the bundle is {state}"}

// receives says whether a broker may be given anything.
func receives(b *balance.Broker) bool { return b.Stale.IsZero() }

// facts are what pools were made from.
type facts struct {
	layout   int // of the history
	special  []special
	policies *policy.Set
	excluded []string // namespaces
	brokers  []policy.Broker
	closed   []bool // by broker: it is given nothing
}

func factsOf(snap *balance.Snapshot, b *history) facts {
	n := len(snap.Brokers)
	f := facts{layout: b.layout, special: b.special, policies: snap.Policies,
		brokers: snap.PolicyBrokers(), closed: make([]bool, n)}
	if snap.Settings != nil {
		f.excluded = snap.Settings.LoadBalancerSheddingExcludedNamespaces
	}
	for i := range snap.Brokers {
		f.closed[i] = !receives(&snap.Brokers[i])
	}
	return f
}

func (f *facts) same(o *facts) bool {
	return f.layout == o.layout && slices.Equal(f.special, o.special) && f.policies == o.policies &&
		slices.Equal(f.excluded, o.excluded) && slices.Equal(f.brokers, o.brokers) && slices.Equal(f.closed, o.closed)
}

// over returns the pools of a snapshot, reusing k if none of its inputs changed.
func (k *pools) over(snap *balance.Snapshot, b *history, trace *plan.Trace) *pools {
	if f := factsOf(snap, b); k == nil || !k.facts.same(&f) {
		k = newPools(snap, f)
	}
	for i, x := range k.left {
		trace.Skip(x.Bundle, snap.Bundles[k.leftAt[i]].Owner, "", x.Why)
	}
	return k
}

// newPools asks the policies once for each namespace.
func newPools(snap *balance.Snapshot, f facts) *pools {
	k := &pools{facts: f, antiAffinity: map[int32]placement.Member{}, of: make([]int16, len(snap.Bundles)),
		group: make([]int32, len(snap.Brokers))}
	view := snap.Policies.Over(f.brokers)
	known := map[int]int16{}
	var last, group string
	var lastKind bool
	at, why := int16(-1), plan.Reason{}
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if i == 0 || b.Namespace != last || b.NonPersistent != lastKind {
			last, lastKind = b.Namespace, b.NonPersistent
			at, why = k.classify(snap, view, known, b)
			group = snap.Policies.Group(b.Namespace)
		}
		unused := b.State == event.Init // Pulsar 5 creates dozens of bundles that nobody has looked up
		if k.of[i] = at; at >= 0 && b.State != event.Owned && b.State != "" {
			if k.of[i] = -1; !unused {
				k.leave(i, b, onItsWay.Because(plan.S("state", string(b.State))))
			}
		} else if at < 0 && !unused {
			k.leave(i, b, why)
		}
		if group != "" {
			k.antiAffinity[int32(i)] = placement.Member{Group: group, Namespace: b.Namespace}
		}
	}
	k.join(snap)
	return k
}

func (k *pools) leave(i int, b *balance.Bundle, why plan.Reason) {
	k.left, k.leftAt = append(k.left, plan.LeftOut{Bundle: b.Name, Broker: b.Owner, Why: why}), append(k.leftAt, int32(i))
}

// classify finds the class of a bundle's namespace, -1 and why if it is not moved.
func (k *pools) classify(snap *balance.Snapshot, view *policy.View, known map[int]int16,
	b *balance.Bundle) (int16, plan.Reason) {
	if why := policy.Unmanaged(b.Namespace, k.facts.excluded); !why.IsZero() {
		return -1, why
	}
	verdict := view.Allowed(b.Namespace, !b.NonPersistent)
	if !verdict.Frozen.IsZero() || len(verdict.Brokers) == 0 {
		return -1, verdict.Frozen
	}
	at, ok := known[verdict.Class]
	if !ok {
		c := class{policy: verdict.Policy, allowed: make([]bool, len(snap.Brokers))}
		for j := range verdict.Brokers {
			c.allowed[j] = verdict.Brokers[j].Allowed && !k.facts.closed[j]
		}
		at = int16(len(k.classes))
		k.classes = append(k.classes, c)
		known[verdict.Class] = at
	}
	return at, plan.Reason{}
}

// join numbers the load model's pools. A broker that is in none gets its own.
func (k *pools) join(snap *balance.Snapshot) {
	numbers := map[int]int32{}
	for i, pool := range loadmodel.Pools(snap, func(i int) bool { return !k.facts.closed[i] }) {
		if pool < 0 {
			pool = -1 - i
		}
		if _, ok := numbers[pool]; !ok {
			numbers[pool] = int32(len(numbers))
		}
		k.group[i] = numbers[pool]
	}
	k.groups = len(numbers)
	k.members, k.chained = make([][]int, k.groups), make([]bool, k.groups)
	for i, g := range k.group {
		k.members[g] = append(k.members[g], i)
	}
	for _, c := range k.classes {
		if first := slices.Index(c.allowed, true); first >= 0 {
			g := k.group[first]
			k.chained[g] = k.chained[g] || slices.ContainsFunc(k.members[g], func(i int) bool { return !c.allowed[i] })
		}
	}
}
