package connect

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// checkLimit bounds the check before one move.
	checkLimit = 10 * time.Second
	// checkRounds is how many answers of a slow broker the check before an automatic move waits for beyond that: one
	// with its topics, and those about a few of them. With fewer, a saturated broker could never be relieved.
	checkRounds = 5
	// shortcutLimit is the part of it that the coordinators get. Without their answer, the topics are checked.
	shortcutLimit = 3 * time.Second
	// unusedAge is how long it is believed that no coordinator has begun a transaction.
	unusedAge = 10 * time.Second
	// surveyAge is how long a broker's topic list is reused, and the time between two surveys of open transactions.
	surveyAge = 30 * time.Second
	// relistAge is how long a list is reused that lacks a bundle with traffic.
	relistAge = 3 * time.Second
	// maxSurveyed is how many open transactions one survey lists. Each costs its broker a request per topic.
	maxSurveyed = 100
	// maxNeighbors is how many topics of the namespace's other bundles are checked with those of a bundle.
	maxNeighbors = 32
	// resumeAge is how long a check that ran out of time can be continued.
	resumeAge = 10 * time.Minute
	// transactionMemory is how long evidence pins a namespace. Afterwards, the check before a move finds it again.
	transactionMemory = 30 * 24 * time.Hour
	// uncheckedMemory is how long a failed check pins a namespace.
	uncheckedMemory = time.Minute
)

// transactionDetector finds out whether a bundle that is about to be unloaded takes part in transactions. It sends no
// request at other times, so its cost follows the number of moves, not of namespaces. It is safe for concurrent use.
type transactionDetector struct {
	admin *admin.Client

	surveying *semaphore.Weighted // guards the next two fields, and lets concurrent moves share one survey
	surveyed  time.Time
	unused    bool // by the last survey

	mu      sync.Mutex
	lists   map[string]cachedTopics  // by broker
	cleared map[string]*clearedTopic // by unfinished checks
}

type cachedTopics struct {
	topics []admin.LoadedTopic
	at     time.Time
}

func newTransactionDetector(client *admin.Client) *transactionDetector {
	return &transactionDetector{admin: client, surveying: semaphore.NewWeighted(1), lists: map[string]cachedTopics{},
		cleared: map[string]*clearedTopic{}}
}

// check returns the namespaces that it found to use transactions, which can include others than the decision's. After
// an error, nothing is known about the decision's own.
func (t *transactionDetector) check(ctx context.Context, d plan.Decision) (found []balance.MoveCost, err error) {
	limit := checkLimit
	if delay := t.admin.Contact(d.Source).Delay; guard.Pinnable(d) && delay >= cluster.Lagging {
		ctx, limit = webclient.WithReadTimeout(ctx, cluster.SlowLimit), limit+checkRounds*delay
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	topics, unused := t.survey(ctx)
	own := func(topic string) bool {
		_, namespace := event.Topic(topic)
		return namespace == event.NamespaceOf(d.Bundle)
	}
	if !unused && !slices.ContainsFunc(topics, own) {
		var topic string
		if topic, err = t.search(ctx, d); topic != "" {
			topics, err = append(topics, topic), nil
		}
	}
	now, seen := time.Now(), map[string]bool{}
	for _, topic := range topics {
		if _, namespace := event.Topic(topic); !seen[namespace] {
			seen[namespace] = true
			found = append(found, balance.MoveCost{Kind: balance.CostTransactions, Scope: namespace, Topic: topic,
				At: now.UnixMilli(), Until: now.Add(transactionMemory).UnixMilli()})
		}
	}
	return found, err
}

// survey asks the coordinators, unless it has just done so. It returns topics of open transactions, and whether it is
// certain that no transaction has been begun. It only saves work, so its errors do not matter.
func (t *transactionDetector) survey(ctx context.Context) (topics []string, unused bool) {
	if t.surveying.Acquire(ctx, 1) != nil {
		return nil, false
	}
	defer t.surveying.Release(1)
	if age := time.Since(t.surveyed); age < unusedAge || !t.unused && age < surveyAge {
		return nil, t.unused
	}
	ctx, cancel := context.WithTimeout(ctx, shortcutLimit)
	defer cancel()
	coordinators, err := t.admin.Coordinators(ctx)
	// Coordinators that were in use and are gone now are only moving.
	t.unused = err == nil && !slices.ContainsFunc(coordinators, func(c admin.Coordinator) bool { return c.Used }) &&
		(t.unused || t.surveyed.IsZero() || len(coordinators) > 0)
	budget := maxSurveyed
	for _, c := range coordinators {
		if c.Open > 0 && c.Open <= budget {
			more, _ := t.admin.TopicsInOpenTransactions(ctx, c)
			topics, budget = append(topics, more...), budget-c.Open
		}
	}
	t.surveyed = time.Now()
	return topics, t.unused
}

// search returns a topic that uses transactions, among all of a bundle's and some others of its namespace and broker.
func (t *transactionDetector) search(ctx context.Context, d plan.Decision) (topic string, err error) {
	inside, neighbors, err := t.topicsOf(ctx, d)
	if err != nil {
		return "", err
	}
	if topic, err = t.firstUsed(ctx, d.Source, inside); topic != "" || err != nil {
		return topic, err
	}
	if t.admin.Contact(d.Source).Delay < cluster.Lagging {
		topic, _ = t.firstUsed(ctx, d.Source, neighbors) // this unload cannot harm their commits
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, x := range slices.Concat(inside, neighbors) {
		delete(t.cleared, x.Topic)
	}
	return topic, nil
}

// topicsOf returns the source's topics in a decision's bundle, and some in the other bundles of its namespace.
func (t *transactionDetector) topicsOf(ctx context.Context, d plan.Decision) (inside, neighbors []admin.LoadedTopic,
	err error) {
	bundle, err := event.ParseBundle(d.Bundle)
	if err != nil {
		return nil, nil, err
	}
	t.mu.Lock()
	maps.DeleteFunc(t.lists, func(_ string, l cachedTopics) bool { return time.Since(l.at) > surveyAge })
	maps.DeleteFunc(t.cleared, func(_ string, c *clearedTopic) bool { return time.Since(c.at) > resumeAge })
	list, cached := t.lists[d.Source]
	t.mu.Unlock()
	holds := func(x admin.LoadedTopic) bool { // the list can predate a split
		return x.Bundle == d.Bundle ||
			event.NamespaceOf(x.Bundle) == bundle.Namespace && bundle.Range.Contains(event.TopicHash(x.Topic))
	}
	busy := d.MsgRate > 0 || d.Throughput > 0
	if !cached || busy && time.Since(list.at) > relistAge && !slices.ContainsFunc(list.topics, holds) {
		if list.topics, err = t.admin.LoadedTopics(ctx, d.Source); err != nil {
			return nil, nil, err
		}
		t.mu.Lock()
		t.lists[d.Source] = cachedTopics{list.topics, time.Now()}
		t.mu.Unlock()
	}
	for _, x := range list.topics {
		switch {
		case holds(x):
			inside = append(inside, x)
		case len(neighbors) < maxNeighbors && event.NamespaceOf(x.Bundle) == bundle.Namespace:
			neighbors = append(neighbors, x)
		}
	}
	if len(inside) == 0 && busy {
		err = fmt.Errorf("the statistics of %s do not list the bundle's topics yet", d.Source)
	}
	return inside, neighbors, err
}

// firstUsed checks topics and then their subscriptions, until one uses transactions or fails. It skips what an
// unfinished check has cleared, so that a large bundle or a slow broker only takes several attempts.
func (t *transactionDetector) firstUsed(ctx context.Context, broker string, topics []admin.LoadedTopic) (string,
	error) {
	var producing, acknowledging []question
	for _, x := range topics {
		if t.progress(x.Topic) == nil {
			producing = append(producing, question{x.Topic, func(ctx context.Context) (bool, error) {
				used, subscriptions, err := t.admin.ProducedInTransaction(ctx, broker, x)
				if !used && err == nil {
					t.mu.Lock()
					defer t.mu.Unlock()
					t.cleared[x.Topic] = &clearedTopic{time.Now(), subscriptions}
				}
				return used, err
			}})
		}
	}
	if topic, err := firstYes(ctx, broker, producing); topic != "" || err != nil {
		return topic, err
	}
	for _, x := range topics {
		left := x.Subscriptions // if a concurrent check has finished, and forgotten the progress
		if p := t.progress(x.Topic); p != nil {
			left = p.left
		}
		for _, subscription := range left {
			acknowledging = append(acknowledging, question{x.Topic, func(ctx context.Context) (bool, error) {
				used, err := t.admin.AcknowledgedInTransaction(ctx, broker, x.Topic, subscription)
				t.mu.Lock()
				defer t.mu.Unlock()
				if p := t.cleared[x.Topic]; p != nil && !used && err == nil {
					t.cleared[x.Topic] = p.without(subscription)
				}
				return used, err
			}})
		}
	}
	return firstYes(ctx, broker, acknowledging)
}

func (t *transactionDetector) progress(topic string) *clearedTopic {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cleared[topic]
}

// clearedTopic is a topic to which no transaction has produced. It is immutable.
type clearedTopic struct {
	at   time.Time
	left []string // subscriptions that are still to be checked
}

func (c *clearedTopic) without(subscription string) *clearedTopic {
	return &clearedTopic{c.at, slices.DeleteFunc(slices.Clone(c.left), func(s string) bool { return s == subscription })}
}

// question is one request about a topic.
type question struct {
	topic string
	used  func(context.Context) (bool, error)
}

// firstYes asks a broker a few questions at a time, until one fails or finds transactions. It returns that topic.
func firstYes(ctx context.Context, broker string, questions []question) (topic string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(4)
	var first sync.Once
	for _, q := range questions {
		reads.Go(func() error {
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("%s did not answer for all topics in time: %w", broker, err)
			}
			used, err := q.used(ctx)
			if used {
				first.Do(func() { topic = q.topic })
				cancel()
			}
			return err
		})
	}
	err = reads.Wait()
	return topic, err
}
