package guard

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/topics/event"
)

// rule reports whether it blocks a decision, and why. The reason is meaningful only if it does.
type rule func(*check, *plan.Decision) (plan.Reason, bool)

// unlessSplitForBalance exempts a split that prepares a move from a rule, because it disconnects no client. The
// cooldown after a failed attempt still applies.
func unlessSplitForBalance(r rule) rule {
	return func(c *check, d *plan.Decision) (plan.Reason, bool) {
		why, refused := r(c, d)
		return why, refused && (!d.Is(plan.Preparation) || why.Code == FailedRecently.ID)
	}
}

// rules are the checks for a decision about a whole bundle. The first one that blocks it supplies the reason and the
// scope, so rules that forbid a move generally precede those that only defer it.
var rules = [...]struct {
	refuses rule
	scope   Scope
}{
	{(*check).namespace, ScopeBundle},
	{(*check).pinned, ScopeBundle},
	{(*check).harms, ScopeBundle},
	{(*check).bundle, ScopeCycle},
	{(*check).brokers, ScopeCycle},
	{(*check).destination, ScopeCycle},
	{(*check).policy, ScopeBundle},
	{(*check).futile, ScopeBundle},
	{(*check).slowToLoad, ScopeBundle},
	{(*check).stuckTopic, ScopeBundle},
	{(*check).largeBacklog, ScopeBundle},
	{(*check).backlogsTogether, ScopeCycle},
	{(*check).stop, ScopeCycle},
	{unlessSplitForBalance((*check).bundleCooldown), ScopeBundle},
	{(*check).brokerCooldown, ScopeCycle},
	{(*check).absentClients, ScopeCycle},
	{(*check).bundleFlapping, ScopeBundle},
	{(*check).brokerFlapping, ScopeCycle},
	{(*check).newcomer, ScopeCycle},
	{(*check).refill, ScopeCycle},
	{(*check).drainShare, ScopeCycle},
	{(*check).hotterDestination, ScopeCycle},
	{(*check).gain, ScopeBundle},
	{(*check).budget, ScopeCycle},
}

// refuse returns the first reason that blocks a decision.
func (c *check) refuse(d *plan.Decision) (Refusal, bool) {
	if !none(c.frozen) {
		return Refusal{Decision: *d, Why: c.frozen}, true
	}
	if d.Topic != "" {
		return c.refuseTopic(d)
	}
	for _, rule := range rules {
		if why, refused := rule.refuses(c, d); refused {
			return Refusal{Decision: *d, Why: why, Scope: rule.scope}, true
		}
	}
	return Refusal{}, false
}

// topicRules replace rules for the unload of a single topic or the split of a segment. The bundle stays on its broker,
// so the rules about load, cooldowns and budgets do not apply.
var topicRules = [...]rule{(*check).namespace, (*check).pinned, (*check).harms, (*check).bundle,
	(*check).brokers, (*check).stop}

func (c *check) refuseTopic(d *plan.Decision) (Refusal, bool) {
	for _, refuses := range topicRules {
		if why, refused := refuses(c, d); refused {
			return Refusal{Decision: *d, Why: why}, true
		}
	}
	return Refusal{}, false
}

func pass() (plan.Reason, bool) { return plan.Reason{}, false }

func none(r plan.Reason) bool { return r.Code == "" }

// mustLeave reports whether a bundle has to leave its source regardless of load: in a drain, a manual operation, an
// evacuation, a rescue or a remedy. Most rules that only protect balance exempt such a decision.
func mustLeave(d plan.Decision) bool {
	return d.Ordered() || d.Evacuates() || d.Is(plan.Rescue, plan.Remedy)
}

// urgent reports whether a move relieves a broker that is or will be overloaded, or refills one that has just joined.
// Flapping does not block such a move, and its bundle has the shortest cooldown. All safety limits still apply.
func (c *check) urgent(d *plan.Decision) bool {
	if _, joined := c.isNew(d.Destination); joined {
		if load, average, ok := c.average(c.snap.BrokerIndex(d.Destination), Usage); ok && load < average {
			return true
		}
	}
	return c.relievesOverload(d)
}

// relievesOverload reports whether a move, or its group, relieves a broker that is or will be overloaded.
func (c *check) relievesOverload(d *plan.Decision) bool {
	declared := func(d plan.Decision) bool { return d.Purpose().Urgency != plan.Routine }
	if declared(*d) || d.Is(plan.Canary) || slices.ContainsFunc(c.group, declared) {
		return true
	}
	m, from, to := c.model(), c.snap.BrokerIndex(d.Source), c.snap.BrokerIndex(d.Destination)
	overloaded := func(i int) bool { return i >= 0 && m.Known(i) && m.UtilizationAt(i, c.carried(i)) > m.Threshold }
	return overloaded(from) && !overloaded(to)
}

// Decisions that no longer match the cluster, or involve a broker that cannot take part in a move.
var (
	Twice         = plan.Code{ID: "GUARD_TWICE", Template: "the plan names the bundle twice"}
	InFlight      = plan.Code{ID: "GUARD_IN_FLIGHT", Template: "the bundle is {state}"}
	SourceChanged = plan.Code{ID: "GUARD_SOURCE_CHANGED", Template: "{source} does not own the bundle, {owner} does"}
	NotRegistered = plan.Code{ID: "GUARD_NOT_REGISTERED", Template: "{broker} is not registered"}
	Missing       = plan.Code{ID: "GUARD_MISSING_LOAD_DATA", Template: "no load data for {brokers}"}
	Stale         = plan.Code{ID: "GUARD_STALE_LOAD_DATA",
		Template: "load data for {broker} is {age:ms} old; the limit is {limit:ms}"}
	Drained = plan.Code{ID: "GUARD_DRAINING", Template: "{broker} is draining and receives no bundles"}
)

// Exhausted budgets.
var (
	CycleBudget  = plan.Code{ID: "GUARD_CYCLE_BUDGET", Template: "{limit} bundles per cycle are used up"}
	SourceBudget = plan.Code{ID: "GUARD_SOURCE_BUDGET",
		Template: "{limit} bundles per cycle from {source} are used up"}
	TargetBudget = plan.Code{ID: "GUARD_DESTINATION_BUDGET",
		Template: "{limit} bundles per cycle to {destination} are used up"}
	TopicBudget = plan.Code{ID: "GUARD_TOPIC_BUDGET",
		Template: "{topics} more topics would exceed the limit of {limit} per cycle ({used} used)"}
	ThroughputBudget = plan.Code{ID: "GUARD_THROUGHPUT_BUDGET",
		Template: "{throughput} bytes/s more would exceed the limit of {limit} bytes/s per cycle ({used} bytes/s used)"}
)

// namespace blocks bundles of system, broker-bound and excluded namespaces. For drains and manual operations it blocks
// only what Snapshot.Bound reports.
func (c *check) namespace(d *plan.Decision) (plan.Reason, bool) {
	var excluded []string
	if c.snap.Settings != nil && !d.Ordered() && d.Action != plan.Split {
		excluded = c.snap.Settings.LoadBalancerSheddingExcludedNamespaces
	}
	ns := event.NamespaceOf(d.Bundle)
	why := policy.Unmanaged(ns, excluded)
	if d.Ordered() {
		why = c.snap.Bound(d.Bundle)
	}
	return why, !why.IsZero()
}

// bundle requires the bundle to be where the plan expects it.
func (c *check) bundle(d *plan.Decision) (plan.Reason, bool) {
	if c.seen[d.Bundle] {
		return Twice.Because(), true
	}
	i := c.snap.BundleIndex(d.Bundle)
	if i < 0 {
		return pass()
	}
	b := &c.snap.Bundles[i]
	if b.State != "" && b.State != "Owned" {
		return InFlight.Because(plan.S("state", string(b.State))), true
	}
	if b.Owner != d.Source {
		return SourceChanged.Because(plan.S("source", d.Source), plan.S("owner", cmp.Or(b.Owner, "nobody"))), true
	}
	return pass()
}

// brokers requires both brokers to be registered and to have fresh load data, and the destination not to be draining.
// A bundle that must leave needs no load data from its source, whose failure is often the reason for the move.
func (c *check) brokers(d *plan.Decision) (plan.Reason, bool) {
	for _, id := range [...]string{d.Source, d.Destination} {
		if id == "" {
			continue
		}
		i := c.snap.BrokerIndex(id)
		if i < 0 {
			return NotRegistered.Because(plan.S("broker", id)), true
		}
		if why := c.silent(&c.snap.Brokers[i]); !none(why) && (id == d.Destination || !mustLeave(*d)) {
			return why, true
		}
	}
	if _, ok := c.st.Draining[d.Destination]; ok && d.Destination != "" {
		return Drained.Because(plan.S("broker", d.Destination)), true
	}
	return pass()
}

// silent returns why a broker's load data is unusable (missing or stale), or the zero reason.
func (c *check) silent(b *balance.Broker) plan.Reason {
	if b.Load == nil && b.Local == nil && b.Report == nil {
		return Missing.Because(plan.S("brokers", b.ID))
	}
	if age := c.snap.Now - b.LoadHeard; c.lim.LoadDataTTL > 0 && age > c.lim.LoadDataTTL {
		return Stale.Because(plan.S("broker", b.ID), plan.N("age", age), plan.N("limit", c.lim.LoadDataTTL))
	}
	return plan.Reason{}
}

// policy enforces isolation policies for every move, because an unload through the admin API ignores them. Draining
// brokers count as stopped, and so does the source in the dry run of a drain.
func (c *check) policy(d *plan.Decision) (plan.Reason, bool) {
	if c.policies == nil || d.Action == plan.Split {
		return pass()
	}
	if d.Destination != "" {
		view := c.policies
		if d.Is(plan.Drain) {
			if c.stopping[d.Source] == nil {
				c.stopping[d.Source] = view.Without(d.Source)
			}
			view = c.stopping[d.Source]
		}
		why := view.Move(policy.Placed{Bundle: d.Bundle, Broker: d.Source, NonPersistent: c.nonPersistent(d)}, d.Destination)
		return why, !why.IsZero()
	}
	verdict := c.policies.Allowed(event.NamespaceOf(d.Bundle), !c.nonPersistent(d))
	switch {
	case !verdict.Frozen.IsZero():
		return verdict.Frozen, true
	case !verdict.Others(d.Source):
		return policy.NoOtherBroker.Because(plan.S("broker", d.Source), plan.S("namespace",
			event.NamespaceOf(d.Bundle))), true
	}
	return pass()
}

func (c *check) nonPersistent(d *plan.Decision) bool {
	i := c.snap.BundleIndex(d.Bundle)
	return i >= 0 && c.snap.Bundles[i].NonPersistent
}

// budget enforces the limits per cycle. The first decision is exempt from those on topics and throughput, or a bundle
// that exceeds them alone could never move.
func (c *check) budget(d *plan.Decision) (plan.Reason, bool) {
	topics, throughput := c.topicsOf(d), c.throughputOf(d)
	switch {
	case over(c.total, c.lim.BundlesPerCycle):
		return CycleBudget.Because(plan.N("limit", c.lim.BundlesPerCycle)), true
	case over(c.from[d.Source], c.lim.BundlesPerSource):
		return SourceBudget.Because(plan.N("limit", c.lim.BundlesPerSource), plan.S("source", d.Source)), true
	case d.Destination != "" && over(c.to[d.Destination], c.lim.BundlesPerTarget):
		return TargetBudget.Because(plan.N("limit", c.lim.BundlesPerTarget), plan.S("destination", d.Destination)), true
	case c.lim.TopicsPerCycle > 0 && c.total > 0 && topics > c.lim.TopicsPerCycle-c.topics:
		return TopicBudget.Because(plan.N("topics", topics), plan.N("used", c.topics),
			plan.N("limit", c.lim.TopicsPerCycle)), true
	case c.lim.ThroughputPerCycle > 0 && c.total > 0 && throughput > c.lim.ThroughputPerCycle-c.throughput:
		return ThroughputBudget.Because(plan.N("throughput", throughput), plan.N("used", c.throughput),
			plan.N("limit", c.lim.ThroughputPerCycle)), true
	}
	return pass()
}

func over(used, limit int) bool { return limit > 0 && used >= limit }

// mayTake returns the indexes of the brokers that the policies allow for the bundle, in order.
func (c *check) mayTake(d *plan.Decision) []int {
	if c.policies != nil {
		verdict := c.policies.Allowed(event.NamespaceOf(d.Bundle), !c.nonPersistent(d))
		return slices.DeleteFunc(verdict.Candidates(), func(i int) bool { return i >= len(c.snap.Brokers) })
	}
	out := make([]int, len(c.snap.Brokers))
	for i := range out {
		out[i] = i
	}
	return out
}
