package promimport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/ballast-lb/ballast/topics/event"
)

// span is a hash range that topics are added up in. Topic metrics do not name the bundle.
type span struct {
	flow
	assumed bool // its boundaries are a guess

	topics       []*flow
	dividedSince int64 // Unix ms since when its topics are on several brokers; 0 = they are not
}

// spans turns topics into bundles.
type spans struct {
	o        *Options
	patience int64                    // ms that the topics of a moving bundle can be on two brokers
	ranges   map[string][]event.Range // by namespace: bundles that are known to have existed
	byName   map[string][]*span       // by namespace, sorted; they cover all hashes
	list     []*span                  // those with topics, sorted by name
	assumed  map[string]bool          // namespaces with topics in guessed ranges
	shares   []share                  // scratch
}

// know notes that a bundle has existed.
func (s *spans) know(namespace string, keys event.Range) {
	if s.byName[namespace] == nil {
		s.ranges[namespace] = append(s.ranges[namespace], keys)
	}
}

// assign puts the topics into their spans.
func (s *spans) assign(ctx context.Context, topics []*flow) error {
	for _, b := range s.list {
		b.topics = b.topics[:0]
	}
	s.list = s.list[:0]
	for _, x := range topics {
		if !x.ordinary {
			continue
		}
		if s.byName[x.namespace] == nil {
			if err := s.divide(ctx, x.namespace); err != nil {
				return err
			}
		}
		all := s.byName[x.namespace]
		b := all[sort.Search(len(all)-1, func(i int) bool { return x.hash < all[i].keys.Upper })]
		if b.topics = append(b.topics, x); len(b.topics) == 1 {
			s.list = append(s.list, b)
		}
		if b.assumed {
			s.assumed[x.namespace] = true
		}
	}
	slices.SortFunc(s.list, func(a, b *span) int { return cmp.Compare(a.name, b.name) })
	return nil
}

// divide finds the boundaries of a namespace. Bundles only ever split, so today's are at least as fine as past ones.
func (s *spans) divide(ctx context.Context, namespace string) error {
	known, bounds := map[event.Range]bool{}, map[uint32]bool{0: true, math.MaxUint32: true}
	add := func(r event.Range) { known[r], bounds[r.Lower], bounds[r.Upper] = true, true, true }
	for _, r := range s.ranges[namespace] {
		add(r)
	}
	delete(s.ranges, namespace)
	if lookup := s.o.Cluster.Bundles; lookup != nil && (len(known) == 0 || len(known) != len(bounds)-1) {
		names, err := lookup(ctx, namespace)
		if err != nil {
			return fmt.Errorf("read the bundle boundaries: %w", err)
		}
		for _, name := range names {
			if bundle, err := event.ParseBundle(name); err == nil {
				add(bundle.Range)
			}
		}
	}
	if len(known) == 0 {
		for i := range s.o.Bundles {
			bounds[uint32(i*((1<<32)/s.o.Bundles))] = true
		}
	}
	sorted := slices.Sorted(maps.Keys(bounds))
	for i, upper := range sorted[1:] {
		keys := event.Range{Lower: sorted[i], Upper: upper}
		s.byName[namespace] = append(s.byName[namespace], newSpan(namespace, keys, !known[keys]))
	}
	return nil
}

func newSpan(namespace string, keys event.Range, assumed bool) *span {
	return &span{flow: flow{name: namespace + "/" + keys.String(), namespace: namespace, keys: keys}, assumed: assumed}
}

// share is the part of a span's topics that one broker has.
type share struct {
	owner  *broker
	bytes  float64
	topics int
}

// bundles appends the spans that exist now. Where the topics of a guessed span stay on different brokers, the real
// bundles were smaller, and it is halved.
func (s *spans) bundles(out []placed, topics *flows, now int64) []placed {
	for i := 0; i < len(s.list); i++ {
		b := s.list[i]
		x, shares := s.sum(b, topics, now)
		if len(shares) < 2 {
			b.dividedSince = 0
		} else if b.dividedSince = cmp.Or(b.dividedSince, now); b.assumed && b.keys.CanSplit() &&
			(b.owner == nil || now-b.dividedSince >= s.patience) {
			s.list = slices.Replace(s.list, i, i+1, s.halve(b)...)
			i--
			continue
		}
		stays := b.assumed && slices.ContainsFunc(shares, func(x share) bool { return x.owner == b.owner })
		if len(shares) > 0 && !stays {
			b.owner = slices.MaxFunc(shares, func(a, b share) int {
				return cmp.Or(cmp.Compare(a.bytes, b.bytes), cmp.Compare(a.topics, b.topics))
			}).owner
		}
		if len(shares) > 0 {
			x.owner = b.owner
		}
		if x.counts[0] > 0 {
			out = append(out, x)
		}
	}
	return out
}

func (s *spans) sum(b *span, topics *flows, now int64) (placed, []share) {
	x, shares := placed{flow: &b.flow}, s.shares[:0]
	b.rates, b.counts = rates{}, [3]float64{}
	for _, topic := range b.topics {
		owner, exists := topics.holder(topic, now)
		if !exists {
			continue
		}
		b.rates.add(topic.rates)
		b.counts = [3]float64{b.counts[0] + 1, b.counts[1] + topic.counts[1], b.counts[2] + topic.counts[2]}
		if owner == nil {
			continue
		}
		k := slices.IndexFunc(shares, func(x share) bool { return x.owner == owner })
		if k < 0 {
			k, shares = len(shares), append(shares, share{owner: owner})
		}
		shares[k].bytes += topic.rates.bytes()
		shares[k].topics++
	}
	s.shares = shares
	return x, shares
}

// halve replaces a span, and returns the halves that have topics.
func (s *spans) halve(b *span) []*span {
	middle := b.keys.Lower + uint32((uint64(b.keys.Upper-b.keys.Lower)+1)/2)
	halves := []*span{newSpan(b.namespace, event.Range{Lower: b.keys.Lower, Upper: middle}, true),
		newSpan(b.namespace, event.Range{Lower: middle, Upper: b.keys.Upper}, true)}
	for _, half := range halves {
		half.owner, half.dividedSince = b.owner, b.dividedSince
		half.topics = slices.DeleteFunc(slices.Clone(b.topics), func(x *flow) bool { return !half.keys.Contains(x.hash) })
	}
	all := s.byName[b.namespace]
	i := slices.Index(all, b)
	s.byName[b.namespace] = slices.Replace(all, i, i+1, halves...)
	return slices.DeleteFunc(halves, func(half *span) bool { return len(half.topics) == 0 })
}
