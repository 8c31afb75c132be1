package prober

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	maxTopics  = 16  // of a broker that are followed
	perBundle  = 2   // candidates, so that one bundle cannot stand for a broker that has others
	maxClients = 100 // of a candidate, because its statistics list them
	// So many of the followed topics are there for the bundles of a relief, and for a namespace of their own.
	relievedTopics, namespaceTopics = 4, 6

	// relist is how long a list of a broker's topics is used at most, and suspectedRelist how long an incomplete one is
	// while the broker is suspected.
	relist, suspectedRelist = 30 * time.Minute, 20 * time.Second
	// statisticsLag is how long after a bundle has arrived its broker lists its topics, at the default interval.
	statisticsLag = 70 * time.Second
)

// topicList is what a watch knows of its broker's topics.
type topicList struct {
	candidates []candidate
	listed     time.Time
	justListed bool            // in the current step
	bundles    map[string]bool // that the broker owned in the last step
	completeAt time.Time       // from when a list includes those that it has gained

	topics []*topic // those that are followed
	turn   int
	readAt time.Time // of the last routine read
}

// candidate is one of the busiest topics of a bundle.
type candidate struct {
	name, bundle string
	bytes        float64 // per second, received
	share        float64 // of its bundle's
}

type topic struct {
	candidate
	read     bool      // at least once
	received float64   // messages by then
	activeAt time.Time // when it last had producers or new messages, or was first read
}

// catalog has the candidates of every listed bundle, so that they are followed to its next owner before that lists
// them. It is safe for concurrent use.
type catalog struct {
	mu      sync.Mutex
	bundles map[string][]candidate
}

func (c *catalog) of(bundle string) []candidate {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bundles[bundle]
}

func (c *catalog) add(bundles map[string][]candidate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bundles == nil {
		c.bundles = map[string][]candidate{}
	}
	maps.Copy(c.bundles, bundles)
}

// keep forgets the bundles that no longer exist, once there are enough to matter.
func (c *catalog) keep(snap *balance.Snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.bundles) > 2*len(snap.Bundles) {
		maps.DeleteFunc(c.bundles, func(name string, _ []candidate) bool { return snap.BundleIndex(name) < 0 })
	}
}

// chooseTopics follows the broker's busiest topics, by the latest sample if there is one. While clients wait, it keeps
// those that it has, so that their queues can be compared over time.
func (w *watch) chooseTopics(ctx context.Context, in input) {
	keep := delay.Waits(w.meter.Readings()) && len(w.topics) > 0
	w.followBundles(in)
	if w.justListed = w.listIsDue(in, keep); w.justListed {
		w.list(ctx)
	}
	w.candidates = slices.DeleteFunc(w.candidates, func(c candidate) bool { return !in.bundles[c.bundle] })
	followed := map[string]*topic{}
	for _, t := range w.topics {
		followed[t.name] = t
	}
	rank := func(c candidate) (kept, bytes float64) {
		bytes = c.bytes
		if rates, ok := in.sampled[c.bundle]; ok {
			bytes = c.share * rates[0]
		}
		switch {
		case followed[c.name] == nil:
			return 0, bytes
		case keep:
			return 1, bytes
		}
		return 0, 1.5 * bytes // so that noise does not replace it
	}
	slices.SortStableFunc(w.candidates, func(a, b candidate) int {
		keptA, bytesA := rank(a)
		keptB, bytesB := rank(b)
		return cmp.Or(cmp.Compare(keptB, keptA), cmp.Compare(bytesB, bytesA))
	})
	w.topics = nil
	for _, c := range choose(w.candidates, in.relieved) {
		w.topics = append(w.topics, cmp.Or(followed[c.name], &topic{candidate: c}))
		delete(followed, c.name)
	}
	for _, name := range slices.Sorted(maps.Keys(followed)) {
		w.note(delay.Reading{Topic: &delay.TopicReading{Name: name}})
	}
}

// choose returns the first maxTopics of some ranked candidates. The last bundles that reliefs have brought come first,
// because they show whether those have helped. So does one topic each of several namespaces, because it takes unrelated
// applications to blame a broker.
func choose(ranked []candidate, relieved map[string]int64) []candidate {
	var arrived []string
	for _, c := range ranked {
		if relieved[c.bundle] != 0 && !slices.Contains(arrived, c.bundle) {
			arrived = append(arrived, c.bundle)
		}
	}
	slices.SortStableFunc(arrived, func(a, b string) int { return cmp.Compare(relieved[b], relieved[a]) })
	arrived = arrived[:min(len(arrived), relievedTopics)]
	var first, rest []candidate
	namespaces := map[string]bool{}
	for _, c := range ranked {
		switch namespace, i := event.NamespaceOf(c.bundle), slices.Index(arrived, c.bundle); {
		case i >= 0:
			first, arrived = append(first, c), slices.Delete(arrived, i, i+1)
		case !namespaces[namespace] && len(namespaces) < namespaceTopics:
			first, namespaces[namespace] = append(first, c), true
		case len(rest) < maxTopics:
			rest = append(rest, c)
		}
	}
	all := append(first, rest...)
	return all[:min(len(all), maxTopics)]
}

// followBundles takes in the bundles that the broker has gained, with the candidates that their last owner had.
func (w *watch) followBundles(in input) {
	var gained []string
	for bundle := range in.bundles {
		if !w.bundles[bundle] && !w.listed.IsZero() {
			gained = append(gained, bundle)
		}
	}
	w.bundles = in.bundles
	for _, bundle := range slices.Sorted(slices.Values(gained)) {
		w.completeAt = w.o.Now().Add(statisticsLag)
		if !slices.ContainsFunc(w.candidates, func(c candidate) bool { return c.bundle == bundle }) {
			w.candidates = append(w.candidates, w.known.of(bundle)...)
		}
	}
}

// listIsDue reports whether to list the broker's topics: once its statistics include the bundles that it has gained,
// and earlier if it is suspected. waits means that its clients are known to wait, so the topics at hand will do.
func (w *watch) listIsDue(in input, waits bool) bool {
	now, suspected := w.o.Now(), w.meter.Suspected()
	age, incomplete := now.Sub(w.listed), w.listed.Before(w.completeAt) || len(w.candidates) == 0
	switch {
	case waits, in.idle && !suspected:
		return false
	case suspected:
		return incomplete && age >= suspectedRelist
	}
	return age >= relist || incomplete && now.After(w.completeAt) && age >= statisticsLag
}

func (w *watch) list(ctx context.Context) {
	active, err := w.o.Cluster.ActiveTopics(ctx, w.id)
	w.listed = w.o.Now()
	if err != nil {
		w.failed(ctx, err)
		w.completeAt = w.listed.Add(statisticsLag)
		return
	}
	active = slices.SortedFunc(slices.Values(active), func(a, b cluster.ActiveTopic) int {
		return cmp.Or(cmp.Compare(b.Rates[0], a.Rates[0]), strings.Compare(a.Topic, b.Topic))
	})
	totals, taken := map[string]float64{}, map[string][]candidate{}
	for _, t := range active {
		totals[t.Bundle] += t.Rates[0]
	}
	if len(active) > 0 && active[0].Rates[0] == 0 {
		w.completeAt = w.listed.Add(statisticsLag)
	}
	// Until its statistics include the bundles that it has gained, their candidates stand.
	w.candidates = slices.DeleteFunc(w.candidates, func(c candidate) bool {
		_, listed := totals[c.bundle]
		return listed || !w.listed.Before(w.completeAt)
	})
	for _, t := range active {
		share := 1.0 / perBundle
		if totals[t.Bundle] > 0 {
			share = t.Rates[0] / totals[t.Bundle]
		}
		// Statistics from an outage, or from the moment that a bundle arrived, show its clients but no traffic.
		busy := t.Rates[0] > 0 || totals[t.Bundle] == 0 && w.meter.Suspected()
		stored := !strings.HasPrefix(t.Topic, "non-persistent:") && !strings.HasPrefix(t.Topic, "segment:")
		if stored && busy && t.Clients < maxClients && len(taken[t.Bundle]) < perBundle {
			c := candidate{t.Topic, t.Bundle, t.Rates[0], share}
			w.candidates, taken[t.Bundle] = append(w.candidates, c), append(taken[t.Bundle], c)
		}
	}
	w.known.add(taken)
}

func (w *watch) forget(t *topic) {
	w.topics = slices.DeleteFunc(w.topics, func(x *topic) bool { return x == t })
	w.candidates = slices.DeleteFunc(w.candidates, func(c candidate) bool { return c.name == t.name })
	w.note(delay.Reading{Topic: &delay.TopicReading{Name: t.name}})
}
