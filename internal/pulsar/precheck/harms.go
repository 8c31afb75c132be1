package precheck

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/admission"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/retention"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// topicListAge is how long a broker's topic list is reused. Brokers renew it once a minute.
	topicListAge = time.Minute
	// adviceLimit is how long a move that cannot wait searches for harms.
	adviceLimit = time.Second
	// searchRounds is how many requests of a search can follow each other for one topic.
	searchRounds = 10
	// maxFindings is how many findings of one kind are remembered in a bundle.
	maxFindings = 8
)

// harmFinder searches bundles for what an unload would do to their clients. It is safe for concurrent use.
type harmFinder struct {
	*Cluster
	on    Inspector
	clock cluster.Clock
	found *findings
	early earlySearch

	mu     sync.Mutex
	limits map[string]holeLimits // by broker
	topics map[string]knownTopic
}

type holeLimits struct {
	admin.HoleLimits
	at time.Time
}

// knownTopic is what a search has shown of a topic, besides its harms.
type knownTopic struct {
	readers  []string
	dropping bool // it is non-persistent, and drops messages already
	at       time.Time
}

func (c *Cluster) newHarmFinder(on Inspector, clock cluster.Clock, found *findings) *harmFinder {
	return &harmFinder{Cluster: c, on: on, clock: clock, found: found, limits: map[string]holeLimits{},
		topics: map[string]knownTopic{}}
}

// closesTopics reports whether a decision closes topics of clients on a live broker.
func closesTopics(d plan.Decision) bool {
	return admission.Applies(admission.ReadersProtected, d)
}

// check returns the harms of a decision and the readers to protect. If the search fails, those are the last known
// ones, with a balance.CostUnverified. They also apply if the source has denied serving a topic, because it may still
// be asked to unload the bundle. A failing source is not asked, because its unloads would queue behind that.
func (f *harmFinder) check(ctx context.Context, d plan.Decision, sourceFails bool) admin.Fragility {
	var found admin.Fragility
	err := errSourceFails
	if !d.Evacuates() {
		ctx, cancel := f.limited(ctx, d, sourceFails)
		defer cancel()
		if early, ok := f.searchedEarly(ctx, d); ok {
			return early
		}
		if found, err = f.search(ctx, d); err == nil && !found.Moved {
			return found
		}
	}
	last := f.lastKnown(d)
	if last.Costs = slices.Concat(found.Costs, last.Costs); err != nil {
		last.Costs = append(last.Costs, f.unverified(d.Bundle, err)...)
	}
	maps.Copy(last.Readers, found.Readers)
	return last
}

// limited returns the context of a search. Unless the move goes ahead without its result anyway, it lasts while the
// source answers, because nobody knows beforehand how many topics the bundle has stored.
func (f *harmFinder) limited(ctx context.Context, d plan.Decision, sourceFails bool) (context.Context,
	context.CancelFunc) {
	if admission.Rules(d, admission.Facts{SourceFails: sourceFails})&admission.Checked == 0 {
		return context.WithTimeout(ctx, adviceLimit)
	}
	delay := cluster.ContactWith(f.on, d.Source).Delay
	if delay >= cluster.Lagging {
		ctx = webclient.WithReadTimeout(ctx, cluster.SlowLimit)
	}
	return context.WithTimeout(ctx, searchRounds*delay+checkLimit+workLimit)
}

func (f *harmFinder) unverified(bundle string, err error) []balance.MoveCost {
	first, _, _ := strings.Cut(err.Error(), "\n")
	return f.dated([]balance.MoveCost{{Kind: balance.CostUnverified, Scope: bundle, Detail: first}})
}

// search reads the topics of a decision. What it finds replaces the earlier findings about them.
func (f *harmFinder) search(ctx context.Context, d plan.Decision) (admin.Fragility, error) {
	s := admin.Search{Broker: d.Source, Bundle: d.Bundle, Topics: []string{d.Topic}}
	if d.Topic == "" {
		maxAge := topicListAge
		if cluster.UrgencyOf(ctx) != cluster.Routine {
			maxAge = cluster.ReliefListAge
		}
		list, err := f.on.Topics(ctx, d.Source, maxAge)
		if err != nil {
			return admin.Fragility{}, err
		}
		s.Topics, s.Unlisted = nil, true
		for _, t := range inBundle(list, d.Bundle) {
			if s.Topics = append(s.Topics, t.Topic); cluster.IsSegment(t.Topic) {
				s.Segments = append(s.Segments, t)
			}
		}
		if stuck := d.Purpose().Topic; !slices.Contains(s.Topics, stuck) {
			s.Except = stuck // it does not load
		}
	}
	return f.read(ctx, s)
}

func (f *harmFinder) read(ctx context.Context, s admin.Search) (admin.Fragility, error) {
	s.Holes = sync.OnceValue(func() admin.HoleLimits { return f.holeLimits(ctx, s.Broker, topicListAge) })
	found, err := f.on.Fragility(ctx, s)
	now := f.clock.Now()
	found.Costs = f.dated(found.Costs)
	f.found.replace(now, s.Bundle, func(c balance.MoveCost) bool {
		return err == nil && !found.Moved && searched(c) && (s.Unlisted || slices.Contains(s.Topics, c.Topic))
	}, found.Costs)
	f.mu.Lock()
	defer f.mu.Unlock()
	for topic, names := range found.Readers {
		f.topics[topic] = knownTopic{readers: names, at: now}
	}
	for _, topic := range found.Dropping {
		f.topics[topic] = knownTopic{dropping: true, at: now}
	}
	return found, err
}

// searched reports whether a search shows a finding again for as long as it holds.
func searched(c balance.MoveCost) bool {
	switch c.Kind {
	case balance.CostExclusiveProducer, balance.CostAckHoles, balance.CostNonPersistent, balance.CostLaggingReader,
		balance.CostClientLimit, balance.CostUnverified:
		return true
	default:
		return false
	}
}

// lastKnown returns what earlier searches and the last topic list have shown of a decision's topics.
func (f *harmFinder) lastKnown(d plan.Decision) admin.Fragility {
	now := f.clock.Now()
	last := admin.Fragility{Readers: map[string][]string{}}
	last.Costs = slices.DeleteFunc(f.found.of(d.Bundle, now), func(c balance.MoveCost) bool {
		return !searched(c) || c.Kind == balance.CostUnverified
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forgetTopics(now)
	if f.Admin != nil {
		list, _ := f.Admin.KeptTopics(d.Source)
		topics := slices.DeleteFunc(inBundle(list, d.Bundle), func(t admin.TopicStats) bool {
			return f.topics[t.Topic].dropping
		})
		last.Costs = append(last.Costs, f.dated(admin.ListedCosts(topics, admin.HoleLimitsOf(f.Runtime)))...)
		for _, t := range topics {
			if names := t.LikelyReaders(); len(names) > 0 {
				last.Readers[t.Topic] = names
			}
		}
	}
	bundle, _ := event.ParseBundle(d.Bundle)
	for topic, known := range f.topics {
		if !known.dropping && namespaceOfTopic(topic) == bundle.Namespace && bundle.Range.Contains(event.TopicHash(topic)) {
			last.Readers[topic] = slices.Compact(slices.Sorted(slices.Values(append(last.Readers[topic], known.readers...))))
		}
	}
	maps.DeleteFunc(last.Readers, func(topic string, _ []string) bool { return d.Topic != "" && topic != d.Topic })
	return last
}

// forgetTopics drops what no search has seen lately. The caller holds the lock.
func (f *harmFinder) forgetTopics(now time.Time) {
	maps.DeleteFunc(f.topics, func(_ string, t knownTopic) bool { return now.Sub(t.at) > findingLife })
}

// protect raises the retention of the topics with readers, or in a dry run checks that it could. It returns a finding
// for each topic where that fails.
func (f *harmFinder) protect(ctx context.Context, d plan.Decision, readers map[string][]string,
	dryRun bool) (costs []balance.MoveCost) {
	if f.Readers == nil || len(readers) == 0 {
		return nil
	}
	var topics []retention.Topic
	for _, name := range slices.Sorted(maps.Keys(readers)) {
		topics = append(topics, retention.Topic{Name: name, Readers: readers[name],
			AtShutdown: d.Waives(plan.AtShutdown), Split: d.SplitsSegment()})
	}
	limit, protect := checkLimit+min(time.Duration(len(topics))*time.Second, workLimit), f.Readers.Protect
	switch {
	case d.Waives(plan.Terminating):
		limit = effectsLimit
	case d.SplitsSegment(): // nothing else can relieve its broker
		limit = checkLimit + workLimit
	}
	if dryRun {
		protect = f.Readers.Check
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	failed := protect(ctx, d.Source, topics)
	for _, t := range topics {
		if err := failed[t.Name]; err != nil {
			costs = append(costs, balance.MoveCost{Kind: balance.CostUnprotectedReader, Scope: d.Bundle, Topic: t.Name,
				Client: t.Readers[0], Detail: err.Error()})
		}
	}
	return f.dated(costs)
}

// preview adds the harms of a decision that is not executed to the findings.
func (f *harmFinder) preview(ctx context.Context, _ *balance.Snapshot, d plan.Decision) (result finding) {
	if closesTopics(d) {
		var found admin.Fragility
		found, result.err = f.search(ctx, d)
		result.costs = append(found.Costs, f.protect(ctx, d, found.Readers, true)...)
	}
	return result
}

// previewListed is preview for a process that previews every plan. It reads lists rarely, and asks about no topic.
func (f *harmFinder) previewListed(ctx context.Context, _ *balance.Snapshot, d plan.Decision) (result finding) {
	if !closesTopics(d) {
		return result
	}
	list, err := f.on.Topics(ctx, d.Source, previewEvery)
	list = slices.DeleteFunc(slices.Clone(list), func(t admin.TopicStats) bool { return !event.IsOrdinary(t.Bundle) })
	var limits admin.HoleLimits
	if slices.ContainsFunc(list, func(t admin.TopicStats) bool { return len(t.Holes) > 0 }) {
		limits = f.holeLimits(ctx, d.Source, previewEvery)
	}
	return finding{costs: f.dated(admin.ListedCosts(list, limits)), err: err}
}

// inNamespace returns the part of a topic list that belongs to a namespace.
func inNamespace(topics []admin.TopicStats, namespace string) []admin.TopicStats {
	prefix := namespace + "/"
	topics = topics[sort.Search(len(topics), func(i int) bool { return topics[i].Bundle >= prefix }):]
	return topics[:sort.Search(len(topics), func(i int) bool { return !strings.HasPrefix(topics[i].Bundle, prefix) })]
}

// inBundle returns the topics of a list that are in a bundle. A list can predate the bundle's split.
func inBundle(list []admin.TopicStats, bundle string) (topics []admin.TopicStats) {
	for _, t := range inNamespace(list, event.NamespaceOf(bundle)) {
		if (balance.MoveCost{Scope: t.Bundle, Topic: t.Topic}).Concerns(bundle) {
			topics = append(topics, t)
		}
	}
	return topics
}

func (f *harmFinder) holeLimits(ctx context.Context, broker string, maxAge time.Duration) admin.HoleLimits {
	now := f.clock.Now()
	f.mu.Lock()
	maps.DeleteFunc(f.limits, func(_ string, l holeLimits) bool { return now.Sub(l.at) > maxAge })
	limits, known := f.limits[broker]
	f.mu.Unlock()
	if known {
		return limits.HoleLimits
	}
	own, _ := f.on.RuntimeConfigOf(ctx, broker) // without it, another broker's value is the best guess
	limits = holeLimits{admin.HoleLimitsOf(own, f.Runtime), now}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.limits[broker] = limits
	return limits.HoleLimits
}

// dated returns the first findings of each kind and bundle, with their times and with the operator's consent. Of the
// exclusive producers, those with a rival come first.
func (f *harmFinder) dated(costs []balance.MoveCost) (kept []balance.MoveCost) {
	slices.SortStableFunc(costs, func(a, b balance.MoveCost) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(b.Count, a.Count))
	})
	now, count := f.clock.Now(), map[balance.MoveCost]int{}
	for _, c := range costs {
		group := balance.MoveCost{Kind: c.Kind, Scope: c.Scope}
		if count[group]++; count[group] <= maxFindings {
			c.At, c.Until = now.UnixMilli(), now.Add(lifeOf(c.Kind)).UnixMilli()
			kept = append(kept, f.marked(c))
		}
	}
	return kept
}
