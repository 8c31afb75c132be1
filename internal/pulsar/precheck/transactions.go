package precheck

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// The check before one move gets checkLimit, and questionTime for each of its questions, up to workLimit.
	checkLimit, questionTime, workLimit = 10 * time.Second, 50 * time.Millisecond, time.Minute
	// checkRounds is how many answers of a slow broker the check before an automatic move waits for beyond that: one
	// with its topics, and those about a few of them. With fewer, a saturated broker could never be relieved.
	checkRounds = 5
	// shortcutLimit is the part of it that the coordinators get. Without their answer, the topics are checked.
	shortcutLimit = 3 * time.Second
	// unusedAge is how long it is believed that no coordinator has begun a transaction.
	unusedAge = 10 * time.Second
	// surveyAge is how long a broker's topic list is reused, and the time between two surveys of open transactions.
	surveyAge = 30 * time.Second
	// freshSurveyAge is that time for a move that can wait. Only a survey finds a transaction on a topic that is too new
	// for the list.
	freshSurveyAge = 3 * time.Second
	// relistAge is how long a list is reused that lacks a bundle with traffic.
	relistAge = 3 * time.Second
	// maxSurveyed is how many open transactions one survey lists. Each costs its broker a request per topic.
	maxSurveyed = 100
	// maxNeighbors is how many topics of the namespace's other bundles are checked with those of a bundle.
	maxNeighbors = 32
	// resumeAge is how long a check that ran out of time can be continued.
	resumeAge = 10 * time.Minute
	// smallBundle is the number of topics up to which a bundle is checked again before each move.
	smallBundle = 32
	// rechecked is how many of a large bundle's topics are checked again regardless: the busiest.
	rechecked = 16
	// markAge is how long concurrent moves share a namespace's mark, and answerAge how long answers are kept under one.
	markAge, answerAge = 2 * time.Second, 24 * time.Hour
	// listLag is how old a topic can be and still be missing from a list that is surveyAge old.
	listLag = surveyAge + topicListAge
	// transactionMemory is how long evidence pins a namespace. Afterwards, the check before a move finds it again.
	transactionMemory = 30 * 24 * time.Hour
	// raceMemory is how long a drain without consent leaves a namespace alone before it tries again.
	raceMemory = 10 * time.Minute
	// uncheckedMemory is how long a failed check pins a namespace.
	uncheckedMemory = time.Minute
)

// transactionDetector finds out whether a bundle takes part in transactions. It is safe for concurrent use.
type transactionDetector struct {
	on    Inspector
	clock cluster.Clock

	surveying *semaphore.Weighted // guards the next two fields, and lets concurrent moves share one survey
	surveyed  time.Time
	unused    bool // by the last survey

	mu         sync.Mutex
	kept       map[string]markedAnswers // by namespace
	unfinished map[string]*answers      // by bundle, without a mark
	turns      map[string]*turn         // by broker, while any check has it or waits for it
}

type markedAnswers struct {
	*answers
	confirmed time.Time // when the last request for the mark was sent
}

func newTransactionDetector(on Inspector, clock cluster.Clock) *transactionDetector {
	return &transactionDetector{on: on, clock: clock, surveying: semaphore.NewWeighted(1),
		kept: map[string]markedAnswers{}, unfinished: map[string]*answers{}, turns: map[string]*turn{}}
}

// check returns topics that use transactions, which can be in other namespaces than the decision's. After an error,
// nothing is known about the decision's own.
func (t *transactionDetector) check(ctx context.Context, d plan.Decision) (topics []string, err error) {
	maxAge := surveyAge
	if cluster.UrgencyOf(ctx) == cluster.Routine {
		maxAge = freshSurveyAge
	}
	topics, unused := t.survey(ctx, maxAge)
	own := func(topic string) bool { return namespaceOfTopic(topic) == event.NamespaceOf(d.Bundle) }
	if unused || slices.ContainsFunc(topics, own) {
		return topics, nil
	}
	topic, err := t.search(ctx, d)
	if topic != "" {
		topics = append(topics, topic)
	}
	return topics, err
}

// namespaceOfTopic takes a name from a broker. event.Topic would refuse one that looks like a bundle's, such as 0xcafe.
func namespaceOfTopic(topic string) string {
	_, path, _ := strings.Cut(topic, "://")
	tenant, rest, _ := strings.Cut(path, "/")
	namespace, _, _ := strings.Cut(rest, "/")
	return tenant + "/" + namespace
}

// survey asks the coordinators, unless it did so within maxAge. It returns topics of open transactions, and whether
// it is certain that no transaction has been begun. It only saves work, so its errors do not matter.
func (t *transactionDetector) survey(ctx context.Context, maxAge time.Duration) (topics []string, unused bool) {
	if t.surveying.Acquire(ctx, 1) != nil {
		return nil, false
	}
	defer t.surveying.Release(1)
	if age := t.clock.Now().Sub(t.surveyed); t.unused && age < unusedAge || !t.unused && age < maxAge {
		return nil, t.unused
	}
	ctx, cancel := context.WithTimeout(ctx, shortcutLimit)
	defer cancel()
	coordinators, err := t.on.Coordinators(ctx)
	// Coordinators that were in use and are gone now are only moving.
	t.unused = err == nil && !slices.ContainsFunc(coordinators, func(c admin.Coordinator) bool { return c.Used }) &&
		(t.unused || t.surveyed.IsZero() || len(coordinators) > 0)
	budget := maxSurveyed
	for _, c := range coordinators {
		if c.Open > 0 && c.Open <= budget {
			more, _ := t.on.TopicsInOpenTransactions(ctx, c)
			topics, budget = append(topics, more...), budget-c.Open
		}
	}
	t.surveyed = t.clock.Now()
	return topics, t.unused
}

// search returns a topic that uses transactions, among all of a bundle's and some others of its namespace and broker.
func (t *transactionDetector) search(ctx context.Context, d plan.Decision) (topic string, err error) {
	limit, perQuestion := checkLimit, questionTime
	delay := cluster.ContactWith(t.on, d.Source).Delay
	slow := delay >= cluster.Lagging
	if slow && guard.Pinnable(d) {
		ctx = webclient.WithReadTimeout(ctx, cluster.SlowLimit)
		limit, perQuestion = limit+checkRounds*delay, delay/askWidth
	}
	if d.Topics > smallBundle && !slow { // a slow broker is limited by its response time, not by the request rate
		release, err := t.awaitTurn(ctx, d.Source)
		if err != nil {
			return "", err
		}
		defer release()
	}
	deadline := time.Now().Add(limit)
	preparing, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	known := t.answersFor(preparing, d, delay)
	inside, neighbors, err := t.topicsOf(preparing, d, known)
	if err != nil {
		return "", err
	}
	again := 0
	if known.mark != "" && !slow {
		again = rechecked
	}
	open := known.open(inside, again)
	asking, cancel := context.WithDeadline(ctx, deadline.Add(min(time.Duration(len(open))*perQuestion, workLimit)))
	defer cancel()
	if topic, err = known.firstUsed(asking, t.on, d.Source, open); err != nil {
		return "", err
	}
	if topic == "" && !slow && cluster.UrgencyOf(ctx) != cluster.Delayed { // this unload cannot harm the neighbors
		asking, cancel := context.WithTimeout(ctx, adviceLimit)
		defer cancel()
		topic, _ = known.firstUsed(asking, t.on, d.Source, known.open(neighbors, 0))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.unfinished, d.Bundle)
	return topic, nil
}

// turn lets one check at a time run on a broker.
type turn struct {
	*semaphore.Weighted
	checks int // that have it or wait for it; guarded by transactionDetector.mu
}

// awaitTurn makes the long checks on one broker run in order. Together they would share its rate limit, and the first
// move would wait for the checks of all.
func (t *transactionDetector) awaitTurn(ctx context.Context, broker string) (release func(), err error) {
	t.mu.Lock()
	turn := cmp.Or(t.turns[broker], &turn{Weighted: semaphore.NewWeighted(1)})
	t.turns[broker] = turn
	turn.checks++
	t.mu.Unlock()
	leave := func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if turn.checks--; turn.checks == 0 {
			delete(t.turns, broker)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, workLimit)
	defer cancel()
	if err := turn.Acquire(ctx, 1); err != nil {
		leave()
		return nil, fmt.Errorf("waiting for the checks of other bundles on %s: %w", broker, err)
	}
	return func() {
		turn.Release(1)
		leave()
	}, nil
}

// answersFor returns the answers that the check of a decision can rely on, and to which it adds its own.
func (t *transactionDetector) answersFor(ctx context.Context, d plan.Decision, delay time.Duration) *answers {
	if d.Topics > smallBundle {
		ctx, cancel := context.WithTimeout(ctx, shortcutLimit+delay) // the source can own the snapshots' topic
		defer cancel()
		known, _ := t.marked(ctx, cmp.Or(d.Destination, d.Source), event.NamespaceOf(d.Bundle), markAge)
		if known != nil {
			return known
		}
	}
	now := t.clock.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.unfinished, func(_ string, a *answers) bool { return now.Sub(a.since) > resumeAge })
	t.unfinished[d.Bundle] = cmp.Or(t.unfinished[d.Bundle], newAnswers("", now))
	return t.unfinished[d.Bundle]
}

// marked returns the answers about a namespace that were still true at most maxAge ago, or nil if it has no mark.
func (t *transactionDetector) marked(ctx context.Context, broker, namespace string, maxAge time.Duration) (*answers,
	error) {
	now := t.clock.Now()
	t.mu.Lock()
	maps.DeleteFunc(t.kept, func(_ string, a markedAnswers) bool { return now.Sub(a.since) > answerAge })
	kept := t.kept[namespace]
	t.mu.Unlock()
	if now.Sub(kept.confirmed) >= maxAge {
		mark, err := t.on.TransactionMark(ctx, broker, namespace)
		if err != nil {
			return nil, err
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		kept = t.kept[namespace]
		if kept.answers == nil || kept.mark != mark {
			next := newAnswers(mark, t.clock.Now())
			next.replaced, kept.answers = kept.answers != nil, next
		}
		kept.confirmed = now
		t.kept[namespace] = kept
	}
	if kept.mark == "" {
		return nil, nil
	}
	return kept.answers, nil
}

// topicsOf returns the source's topics in a decision's bundle, busiest first, and some in the other bundles of its
// namespace.
func (t *transactionDetector) topicsOf(ctx context.Context, d plan.Decision, known *answers) (inside,
	neighbors []*admin.TopicStats, err error) {
	bundle, err := event.ParseBundle(d.Bundle)
	if err != nil {
		return nil, nil, err
	}
	maxAge := surveyAge
	if known.mark != "" { // a topic that was loaded under this mark has had no transaction since
		maxAge = min(max(t.clock.Now().Sub(known.since)-listLag, surveyAge), cluster.ReliefListAge)
	}
	busy := d.MsgRate > 0 || d.Throughput > 0
	for _, maxAge := range []time.Duration{maxAge, relistAge} {
		list, err := t.on.Topics(ctx, d.Source, maxAge)
		if err != nil {
			return nil, nil, err
		}
		list, neighbors = inNamespace(list, bundle.Namespace), nil
		for i := range list {
			switch x := &list[i]; {
			case x.Bundle == d.Bundle || bundle.Range.Contains(event.TopicHash(x.Topic)): // the list can predate a split
				inside = append(inside, x)
			case len(neighbors) < maxNeighbors:
				neighbors = append(neighbors, x)
			}
		}
		if len(inside) > 0 || !busy {
			slices.SortStableFunc(inside, func(a, b *admin.TopicStats) int {
				return cmp.Compare(b.MsgRateIn+b.MsgRateOut, a.MsgRateIn+a.MsgRateOut)
			})
			return inside, neighbors, nil
		}
	}
	// The bundle has arrived since the broker last renewed its list.
	found, err := t.on.Fragility(ctx, admin.Search{Broker: d.Source, Bundle: d.Bundle, Unlisted: true,
		Holes: func() admin.HoleLimits { return admin.HoleLimits{} }})
	if err == nil && (found.Moved || len(found.Unlisted) == 0) {
		err = fmt.Errorf("the statistics of %s do not list the bundle's topics yet", d.Source)
	}
	for i := range found.Unlisted {
		inside = append(inside, &found.Unlisted[i])
	}
	return inside, neighbors, err
}
