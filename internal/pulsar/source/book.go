package source

import (
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// book is every bundle with its owner and its traffic, as the last look left it. What was heard since is written into a
// copy: snapshots never change, and what stayed as it was costs nothing.
type book struct {
	snap  *balance.Snapshot // of the last look; nil before
	taken map[string]int64  // by broker: when the published list was heard that was taken last

	unrecorded map[string]bool // the bundles that only a published list has added
}

// measured is the traffic of bundles as one broker tells it.
type measured struct {
	broker    string
	bundles   []event.BundleLoad
	at        int64 // Unix ms by our clock: when it was heard
	over      int64 // ms that the rates are averages over
	late      int64 // ms: so old they may have been when they were heard
	published bool  // by the broker itself: bundles that are in no ownership record are added
	all       bool  // what the broker serves and the list does not name has no traffic
}

// better says whether measured stats take the place of what is known of a bundle. The first figures after a move cover
// part of an interval and what clients catch up on, and omit the clients that have not reconnected. They count only if
// an empty bundle has got topics, as from a segment's split.
func (m *measured) better(b *balance.Bundle, stats *event.NamespaceBundleStats) bool {
	begun, before := m.at-m.over, b.MeasuredAt-b.MeasuredOver
	switch {
	case !b.Known:
		return true
	case b.Owner == "":
		return begun > before
	case b.Owner != m.broker || begun <= before:
		return false
	}
	filled := b.Stats == event.NamespaceBundleStats{} && stats.Topics > 0
	return m.whole(b) || filled || b.MeasuredAt > b.OwnerSince // what is known is no better
}

// whole says whether the bundle had its owner all the time that the figures are of.
func (m *measured) whole(b *balance.Bundle) bool { return m.at-m.over-m.late >= b.OwnerSince }

// page is a snapshot that is still written.
type page struct {
	*balance.Snapshot
	copied bool    // its bundles are its own, not the last snapshot's
	others []other // what brokers tell of bundles that are not theirs
}

// other is what a broker tells of a bundle that it does not own, or that nobody knows.
type other struct {
	by     *measured
	bundle event.BundleLoad
}

// turn begins the page of this moment. in.Owners are all bundles or, unless anew, those that changed since the last
// one.
func (k *book) turn(in Inputs, anew bool) *page {
	before := k.snap
	if before == nil {
		before, anew = new(balance.Snapshot), true
	}
	if anew {
		k.taken, k.unrecorded = map[string]int64{}, map[string]bool{}
	}
	p := &page{Snapshot: head(in)}
	if anew {
		p.begin(before, in.Owners)
	} else {
		p.goOn(before, in.Owners)
	}
	taken := make(map[string]int64, len(in.Top))
	for _, t := range in.Top {
		if k.taken[t.Key] != t.At {
			p.take(published(p.Snapshot, t, statsPass(in.Settings)))
		}
		taken[t.Key] = t.At
	}
	for _, b := range p.settle() {
		k.unrecorded[b.Name] = true
	}
	k.dropUnlisted(p, in.Top)
	k.snap, k.taken = p.Snapshot, taken
	return p
}

// dropUnlisted removes the bundles without an ownership record that no list names any more, such as those of a deleted
// namespace.
func (k *book) dropUnlisted(p *page, lists []Heard[event.TopBundlesLoadData]) {
	if len(k.unrecorded) == 0 {
		return
	}
	unlisted := maps.Clone(k.unrecorded)
	for _, t := range lists {
		for i := range t.Value.TopBundlesLoadData {
			delete(unlisted, t.Value.TopBundlesLoadData[i].BundleName)
		}
	}
	if len(unlisted) == 0 {
		return
	}
	maps.DeleteFunc(k.unrecorded, func(name string, _ bool) bool { return unlisted[name] })
	p.Bundles = slices.DeleteFunc(slices.Clone(p.Bundles), func(b balance.Bundle) bool { return unlisted[b.Name] })
	p.copied = true
	p.order()
}

// begin lists every bundle anew. What is known of its traffic stays.
func (p *page) begin(before *balance.Snapshot, owners []cluster.Ownership) {
	p.copied = true
	p.Bundles = make([]balance.Bundle, len(owners))
	for i := range owners {
		b := &p.Bundles[i]
		if at := before.BundleIndex(owners[i].Bundle); at >= 0 {
			*b = before.Bundles[at]
		}
		assign(b, &owners[i])
	}
	p.order()
}

// order puts the bundles in the order of their names, and tells the brokers what they serve.
func (p *page) order() {
	byName := func(a, b balance.Bundle) int { return strings.Compare(a.Name, b.Name) }
	if !slices.IsSortedFunc(p.Bundles, byName) {
		slices.SortFunc(p.Bundles, byName)
	}
	p.Index()
	p.serve()
}

func (p *page) serve() {
	for i := range p.Brokers {
		p.Brokers[i].Bundles = nil
	}
	for i := range p.Bundles {
		if at := p.BrokerIndex(p.Bundles[i].Owner); at >= 0 {
			p.Brokers[at].Bundles = append(p.Brokers[at].Bundles, i)
		}
	}
}

// goOn takes over the bundles of the last snapshot, but for the owners that changed.
func (p *page) goOn(before *balance.Snapshot, changed []cluster.Ownership) {
	p.Bundles = before.Bundles
	p.SameBundles(before)
	known := true
	for i := range p.Brokers {
		at := before.BrokerIndex(p.Brokers[i].ID)
		if known = at >= 0; !known {
			break // it may own bundles since before it was registered
		}
		p.Brokers[i].Bundles = before.Brokers[at].Bundles
	}
	for _, o := range changed {
		i := p.BundleIndex(o.Bundle)
		from := p.Bundles[i].Owner
		assign(p.bundle(i), &o)
		if !known || from == o.Owner {
			continue
		}
		if at := p.BrokerIndex(from); at >= 0 {
			list := p.Brokers[at].Bundles
			p.Brokers[at].Bundles = slices.DeleteFunc(slices.Clone(list), func(x int) bool { return x == i })
		}
		if at := p.BrokerIndex(o.Owner); at >= 0 {
			list := p.Brokers[at].Bundles
			place, _ := slices.BinarySearch(list, i)
			p.Brokers[at].Bundles = slices.Insert(slices.Clip(list), place, i)
		}
	}
	if !known {
		p.serve()
	}
}

// bundle is a bundle that is to be changed.
func (p *page) bundle(i int) *balance.Bundle {
	if !p.copied {
		p.Bundles, p.copied = slices.Clone(p.Bundles), true
	}
	return &p.Bundles[i]
}

// take books what was measured of the broker's own bundles, and keeps the rest for settle.
func (p *page) take(m *measured) {
	named := make(map[int]struct{}, len(m.bundles))
	for _, l := range m.bundles {
		i := p.BundleIndex(l.BundleName)
		if i < 0 || p.Bundles[i].Owner != m.broker {
			p.others = append(p.others, other{m, l})
			continue
		}
		named[i] = struct{}{}
		p.book(i, m, l.Stats)
	}
	if at := p.BrokerIndex(m.broker); m.all && at >= 0 {
		for _, i := range p.Brokers[at].Bundles {
			if _, told := named[i]; !told && m.whole(&p.Bundles[i]) {
				p.book(i, m, event.NamespaceBundleStats{})
			}
		}
	}
}

// settle books what was told of bundles by brokers that do not own them, where nobody knows better: of those that have
// just moved, and of those that nobody owns. Bundles that are in no ownership record are added, and returned.
func (p *page) settle() (added []balance.Bundle) {
	place := map[string]int{}
	for _, o := range p.others {
		name := o.bundle.BundleName
		if i := p.BundleIndex(name); i >= 0 {
			p.book(i, o.by, o.bundle.Stats)
			continue
		}
		if !o.by.published {
			continue // it was split: statistics go on naming it for a minute
		}
		i, again := place[name]
		if !again {
			i, place[name] = len(added), len(added)
			added = append(added, balance.Bundle{Name: name, Namespace: event.NamespaceOf(name), State: event.Init})
		}
		if b := &added[i]; o.by.better(b, &o.bundle.Stats) {
			b.Stats, b.Known, b.MeasuredAt, b.MeasuredOver = o.bundle.Stats, true, o.by.at, o.by.over
		}
	}
	p.others = nil
	if len(added) > 0 {
		p.Bundles, p.copied = append(slices.Clip(p.Bundles), added...), true
		p.order()
	}
	return added
}

func (p *page) book(i int, m *measured, stats event.NamespaceBundleStats) {
	if !m.better(&p.Bundles[i], &stats) {
		return
	}
	b := p.bundle(i)
	b.Stats, b.Known, b.MeasuredAt, b.MeasuredOver = stats, true, m.at, m.over
}

// published is what a broker's list of its heaviest bundles says. Where they make up all of its traffic the others have
// none.
func published(snap *balance.Snapshot, t Heard[event.TopBundlesLoadData], pass int64) *measured {
	m := &measured{broker: t.Key, bundles: t.Value.TopBundlesLoadData, at: t.At, over: pass, late: pass,
		published: !t.Estimated}
	at := snap.LoadIndex(t.Key)
	if at < 0 || snap.Load[at].Heard < t.At-pass {
		return m
	}
	sum := 0.0
	for i := range m.bundles {
		sum += m.bundles[i].Stats.MsgThroughputIn + m.bundles[i].Stats.MsgThroughputOut
	}
	d := &snap.Load[at].Data
	m.all = sum >= explained*(d.MsgThroughputIn+d.MsgThroughputOut)
	return m
}

// explained is the part of a broker's traffic that all its bundles make up at least: both are told at different
// moments.
const explained = 0.99

// namespaces yields the namespace of every bundle.
func (p *page) namespaces(yield func(string) bool) {
	for i := range p.Bundles {
		if !yield(p.Bundles[i].Namespace) {
			return
		}
	}
}
