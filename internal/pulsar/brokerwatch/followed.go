package brokerwatch

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	maxFollowed = 16 // topics of a broker whose queues are read
	perBundle   = 2  // candidates, so that one bundle cannot stand for a broker that has others
	surgeFactor = 3  // times a topic's listed rate
	// So many of the followed topics are there for the bundles of a relief, and for a namespace of their own.
	relievedTopics, namespaceTopics = 4, 6
	// prunePeriod is the time between two passes over all bundles of the catalog.
	prunePeriod = 5 * time.Minute
)

// catalog has the candidates of every listed bundle, so that they are followed to its next owner before that lists
// them. It is safe for concurrent use.
type catalog struct {
	mu         sync.Mutex
	namespaces map[string]map[string][]topic // by namespace and bundle; none has been read
	prunedAt   int64                         // Unix ms
}

// of returns copies of a bundle's candidates. A part of a split bundle that has not been listed yet inherits them.
func (c *catalog) of(bundle string) (candidates []*topic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	bundles := c.namespaces[event.NamespaceOf(bundle)]
	for _, t := range bundles[bundle] {
		candidates = append(candidates, &t)
	}
	if len(candidates) > 0 {
		return candidates
	}
	for _, name := range slices.Sorted(maps.Keys(bundles)) {
		for _, t := range bundles[name] {
			taken := slices.ContainsFunc(candidates, func(other *topic) bool { return other.Topic == t.Topic })
			if !taken && inPart(t.ActiveTopic, bundle) {
				t.Bundle = bundle
				candidates = append(candidates, &t)
			}
		}
	}
	return candidates
}

func (c *catalog) add(bundles map[string][]topic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.namespaces == nil {
		c.namespaces = map[string]map[string][]topic{}
	}
	for name, topics := range bundles {
		namespace := event.NamespaceOf(name)
		if c.namespaces[namespace] == nil {
			c.namespaces[namespace] = map[string][]topic{}
		}
		c.namespaces[namespace][name] = topics
	}
}

// keep forgets the bundles that no longer exist, every prunePeriod.
func (c *catalog) keep(snap *balance.Snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if snap.Now-c.prunedAt < prunePeriod.Milliseconds() {
		return
	}
	c.prunedAt = snap.Now
	for namespace, bundles := range c.namespaces {
		maps.DeleteFunc(bundles, func(name string, _ []topic) bool { return snap.BundleIndex(name) < 0 })
		if len(bundles) == 0 {
			delete(c.namespaces, namespace)
		}
	}
}

// renewCandidates takes the candidates from a new list. A topic with many clients costs too much for routine reads.
func (w *watch) renewCandidates(in input) {
	ranked := slices.SortedFunc(slices.Values(w.active), func(a, b *topic) int {
		return cmp.Or(cmp.Compare(b.Rates[0], a.Rates[0]), strings.Compare(a.Topic, b.Topic))
	})
	totals, taken := map[string]float64{}, map[string][]topic{}
	for _, t := range ranked {
		totals[t.Bundle] += t.Rates[0]
	}
	// Until its statistics include the bundles that it has gained, their candidates stand.
	w.candidates = slices.DeleteFunc(w.candidates, func(t *topic) bool {
		_, listed := totals[t.Bundle]
		return listed || !w.incomplete()
	})
	for _, t := range ranked {
		if t.share = 1.0 / perBundle; totals[t.Bundle] > 0 {
			t.share = t.Rates[0] / totals[t.Bundle]
		}
		// Statistics from an outage, or from the moment that a bundle arrived, show its clients but no traffic.
		busy := t.Rates[0] > 0 || totals[t.Bundle] == 0 && in.suspected
		stored := !strings.HasPrefix(t.Topic, "non-persistent:")
		if stored && busy && readCost(t) == 1 && len(taken[t.Bundle]) < perBundle {
			w.candidates = append(w.candidates, t)
			taken[t.Bundle] = append(taken[t.Bundle], topic{ActiveTopic: t.ActiveTopic, share: t.share})
		} else if t.followed && in.suspected { // its queues are being compared over time
			w.candidates = append(w.candidates, t)
		}
	}
	w.catalog.add(taken)
	w.newList = true
}

// listIsDue reports whether the queues need a new list. If clients are known to wait, the topics at hand will do.
func (w *watch) listIsDue(in input, waits bool) bool {
	if !in.suspected {
		return w.listIsOutdated(in)
	}
	return !waits && (w.incomplete() || w.unusable) && w.window.began.Sub(w.listed) >= urgentRelist
}

// chooseFollowed follows the broker's busiest topics, by the latest sample if there is one. While clients wait, it
// keeps those that it has, so that their queues can be compared over time. Only topics that have surged can replace
// them, because the others' queues show neither the longest wait nor its trend.
func (w *watch) chooseFollowed(ctx context.Context, in input) {
	keep := delay.Waits(w.meter.Readings()) && len(w.followed) > 0
	if w.candidates = slices.DeleteFunc(w.candidates, isGone); len(w.candidates) == 0 {
		w.unusable = true
	}
	if w.listIsDue(in, keep) {
		w.list(ctx, in)
	}
	rank := func(t *topic) (kept, inbound float64) {
		inbound = t.Rates[0]
		if rates, ok := in.sampled[t.Bundle]; ok {
			inbound = t.share * rates[0]
		}
		if keep && (t.followed || inbound > surgeFactor*t.Rates[0]) {
			kept = 1
		}
		if t.followed {
			inbound *= 1.5 // so that noise does not replace it
		}
		return kept, inbound
	}
	slices.SortStableFunc(w.candidates, func(a, b *topic) int {
		keptA, inboundA := rank(a)
		keptB, inboundB := rank(b)
		return cmp.Or(cmp.Compare(keptB, keptA), cmp.Compare(inboundB, inboundA))
	})
	next := pickFollowed(w.candidates, in.relieved)
	w.stopFollowing(func(t *topic) bool { return !slices.Contains(next, t) })
	w.followed = next
	for _, t := range next {
		t.followed = true
	}
}

func isGone(t *topic) bool { return t.gone }

// stopFollowing removes some of the followed topics, also from the meter.
func (w *watch) stopFollowing(ended func(*topic) bool) {
	for _, t := range w.followed {
		if ended(t) {
			t.followed = false
			w.note(delay.Reading{Topic: &delay.TopicReading{Name: t.Topic}})
		}
	}
	w.followed = slices.DeleteFunc(w.followed, ended)
}

// pickFollowed returns the first maxFollowed of some ranked candidates. The last bundles that reliefs have brought come
// first, because they show whether those have helped. So does one topic each of several namespaces, because it takes
// unrelated applications to blame a broker.
func pickFollowed(ranked []*topic, relieved map[string]int64) []*topic {
	var arrived []string
	for _, t := range ranked {
		if relieved[t.Bundle] != 0 && !slices.Contains(arrived, t.Bundle) {
			arrived = append(arrived, t.Bundle)
		}
	}
	slices.SortStableFunc(arrived, func(a, b string) int { return cmp.Compare(relieved[b], relieved[a]) })
	arrived = arrived[:min(len(arrived), relievedTopics)]
	var first, rest []*topic
	namespaces := map[string]bool{}
	for _, t := range ranked {
		switch namespace, i := event.NamespaceOf(t.Bundle), slices.Index(arrived, t.Bundle); {
		case i >= 0:
			first, arrived = append(first, t), slices.Delete(arrived, i, i+1)
		case !namespaces[namespace] && len(namespaces) < namespaceTopics:
			first, namespaces[namespace] = append(first, t), true
		case len(rest) < maxFollowed:
			rest = append(rest, t)
		}
	}
	all := append(first, rest...)
	return all[:min(len(all), maxFollowed)]
}

// sampledRates returns the latest window of a broker's traffic sample, if that is recent. snap may be nil.
func sampledRates(snap *balance.Snapshot, broker string) map[string][3]float64 {
	if snap == nil || snap.BrokerIndex(broker) < 0 {
		return nil
	}
	b := &snap.Brokers[snap.BrokerIndex(broker)]
	if b.Sample == nil || len(b.Sample.Windows) == 0 || snap.Now-b.SampleHeard > loadmodel.ReportDelay {
		return nil
	}
	return b.Sample.Windows[len(b.Sample.Windows)-1].Bundles
}
