package source

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/topics/event"
)

// claim is what is known of a bundle from the report that counts.
type claim struct {
	owner string
	heard time.Time
	stats *event.NamespaceBundleStats // nil = unknown
	since time.Time                   // when the owner first reported the bundle
	age   time.Duration               // of stats when they were heard, counted from the first report that had them
}

// named are the bundles that registered brokers report, and those whose owner was asked for, as those are that a split
// has just made.
func (l *reportedLook) named(yield func(bundle string) bool) {
	for bundle := range l.asked {
		if !yield(bundle) {
			return
		}
	}
	for i := range l.snap.Brokers {
		e, ok := l.reports.Get(l.snap.Brokers[i].ID)
		if !ok {
			continue
		}
		for k := range e.Value.stats() {
			if !yield(e.Value.stats()[k].Bundle) {
				return
			}
		}
	}
}

// namespaces yields the namespace of every bundle that is named, or whose owner the cluster has confirmed.
func (l *reportedLook) namespaces(yield func(string) bool) {
	for _, bundles := range []iter.Seq[string]{l.named, maps.Keys(l.verified)} {
		for bundle := range bundles {
			if !yield(event.NamespaceOf(bundle)) {
				return
			}
		}
	}
}

// addBundles fills in every bundle: those of the reports with their owners, then those that nobody serves. Where two
// brokers report one bundle, because it has just moved, the later claim counts. An owner that the cluster has named
// outranks both.
func (l *reportedLook) addBundles() {
	snap := l.snap
	claims := make(map[string]claim, len(l.bundles.listed))
	contested := map[string]bool{} // reported by another broker than the one that the cluster named
	for i := range snap.Brokers {
		e, ok := l.reports.Get(snap.Brokers[i].ID)
		if !ok {
			continue
		}
		for k := range e.Value.stats() {
			s := &e.Value.stats()[k]
			if l.bundles.replaced(s.Bundle) {
				continue // brokers' statistics go on naming a bundle that was split, for a minute by default
			}
			if told, ok := l.verified[s.Bundle]; ok && told.owner != e.Key {
				contested[s.Bundle] = true
			}
			since := l.loads[e.Key].bundles[s.Bundle]
			if c, again := claims[s.Bundle]; !again || since.After(c.since) {
				claims[s.Bundle] = claim{owner: e.Key, heard: e.Received, stats: &s.Stats, since: since,
					age: e.Received.Sub(l.loads[e.Key].changed)}
			}
		}
	}
	for bundle, told := range l.verified {
		if l.bundles.replaced(bundle) || !l.outranks(bundle, told, contested[bundle]) {
			l.disregard(bundle, told)
			continue
		}
		c := claims[bundle]
		c.owner = told.owner
		claims[bundle] = c
	}
	for _, list := range l.bundles.bundles {
		for _, bundle := range list {
			if _, served := claims[bundle]; !served {
				claims[bundle] = claim{}
			}
		}
	}
	snap.Bundles = make([]balance.Bundle, 0, len(claims))
	for _, name := range slices.Sorted(maps.Keys(claims)) {
		c := claims[name]
		b := balance.Bundle{Name: name, Namespace: event.NamespaceOf(name), Owner: c.owner, State: event.Init}
		if c.stats != nil {
			b.Stats, b.Known, b.MeasuredAt, b.MeasuredOver = *c.stats, true, c.heard.UnixMilli(), statsPass(snap.Settings)
		}
		if l.goOn(&b, c); b.Owner != "" {
			b.State = event.Owned
		}
		snap.Bundles = append(snap.Bundles, b)
	}
	snap.SameBundles(cmp.Or(l.last, snap)).Index() // which replaces a table that does not fit
}

// goOn keeps what was known of a bundle before, where the report tells nothing better: see measured.better.
func (l *reportedLook) goOn(b *balance.Bundle, c claim) {
	at := -1
	if l.last != nil {
		at = l.last.BundleIndex(b.Name)
	}
	if at < 0 {
		return
	}
	before := l.last.Bundles[at]
	l.noteGap(&before, b.Owner, c.since)
	if _, free := l.freed[b.Name]; b.Owner == "" && !free {
		b.Owner = l.lastOwner(&before)
	}
	if b.OwnerSince = before.OwnerSince; b.Owner != before.Owner {
		b.OwnerSince = l.snap.Now
		if _, told := l.verified[b.Name]; b.Known && !before.Known && !told {
			b.OwnerSince = l.firstOwned(b.Owner, c.since)
		}
	}
	before.Owner, before.OwnerSince = b.Owner, b.OwnerSince
	unread := max(b.MeasuredOver/4, l.o.Interval.Milliseconds()) // see reporter.Reuse
	m := &measured{broker: b.Owner, at: b.MeasuredAt, over: b.MeasuredOver,
		late: min(b.MeasuredOver, c.age.Milliseconds()+unread)}
	repeated := b.Stats == before.Stats && b.MeasuredAt-before.MeasuredAt < b.MeasuredOver // not a new measurement
	if before.Known && l.snap.Now-before.MeasuredAt < lately && (!b.Known || repeated || !m.better(&before, &b.Stats)) {
		b.Stats, b.Known, b.MeasuredAt, b.MeasuredOver = before.Stats, true, before.MeasuredAt, before.MeasuredOver
	}
}

// firstOwned is the OwnerSince of a bundle whose first statistics have arrived. They are its owner's own, and if that
// broker was not heard before, nobody knows how long it has had the bundle.
func (l *reportedLook) firstOwned(owner string, listed time.Time) int64 {
	if i := l.last.BrokerIndex(owner); i >= 0 && l.last.Brokers[i].LoadHeard == 0 {
		return 0
	}
	return listed.UnixMilli()
}

// disregard forgets what the cluster told of a bundle's owner, unless it has told again meanwhile.
func (v *Reported) disregard(bundle string, told evidence) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.verified[bundle] == told {
		delete(v.verified, bundle)
	}
}

// join gives each broker its load and what it serves, in the order of its report.
func (l *reportedLook) join() {
	v, snap := l.Reported, l.snap
	snap.Load = make([]balance.BrokerLoad, 0, len(snap.Brokers)) // the brokers point into it
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		e, ok := l.reports.Get(b.ID)
		if !ok {
			continue
		}
		for _, s := range e.Value.stats() {
			if j := snap.BundleIndex(s.Bundle); j >= 0 && snap.Bundles[j].Owner == b.ID && !slices.Contains(b.Bundles, j) {
				b.Bundles = append(b.Bundles, j)
			}
		}
		f, taken := l.loads[b.ID]
		if !b.Stale.IsZero() || !taken {
			continue
		}
		at := e.Received.UnixMilli()
		b.Local, b.Report, b.LoadHeard = e.Value.asLocal(b, at), e.Value.asSimple(b, at), at
		d := v.derived(b.ID, f.data, snap.Now)
		d.UpdatedAt = at
		snap.Load = append(snap.Load, balance.BrokerLoad{Broker: b.ID, Data: d, Heard: at, TopBundles: v.topBundles(snap, b),
			HasTop: true})
		b.Load = &snap.Load[len(snap.Load)-1].Data
	}
	for i := range snap.Bundles { // whose move the reports do not show yet
		if j := snap.BrokerIndex(snap.Bundles[i].Owner); j >= 0 && !slices.Contains(snap.Brokers[j].Bundles, i) {
			snap.Brokers[j].Bundles = append(snap.Brokers[j].Bundles, i)
		}
	}
	snap.Index()
}

// derived is the load data with averages of our own, where those are wanted.
func (v *Reported) derived(broker string, d event.BrokerLoadData, now int64) event.BrokerLoadData {
	if v.o.Derived == nil {
		return d
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if own, ok := v.o.Derived.At(broker, &d, now); ok {
		return own
	}
	return d
}

// topBundles are the heaviest bundles of a broker, lightest first, as an Extensible broker publishes them.
func (v *Reported) topBundles(snap *balance.Snapshot, b *balance.Broker) []event.BundleLoad {
	stats := make([]event.NamedBundleStats, 0, len(b.Bundles))
	for _, j := range b.Bundles {
		stats = append(stats, event.NamedBundleStats{Bundle: snap.Bundles[j].Name, Stats: snap.Bundles[j].Stats})
	}
	set := snap.Settings
	rules := load.TopKRules{K: int(set.LoadBalancerMaxNumberOfBundlesInBundleLoadReport),
		Excluded:     set.LoadBalancerSheddingExcludedNamespaces,
		WithPolicies: set.LoadBalancerSheddingBundlesWithPoliciesEnabled}
	if p := snap.Policies; p != nil {
		rules.HasPolicy = func(namespace string) (bool, error) { return p.HasPolicy(namespace), nil }
	}
	top, _ := load.TopK(stats, rules) // HasPolicy has no error
	return top
}
