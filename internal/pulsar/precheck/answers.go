package precheck

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
)

// askWidth is how many questions a broker gets at once.
const askWidth = 4

// question asks whether transactions have produced to a topic, or have acknowledged on one of its subscriptions.
type question struct {
	topic, subscription string // "" = the topic itself
}

// answers are the questions about one namespace to which the answer was no. They are safe for concurrent use.
type answers struct {
	// mark is the namespace's TransactionMark from before the first answer. They all hold while it stays the same.
	// Without one, they are those of a single check that is not finished.
	mark     string
	since    time.Time
	replaced bool // the namespace had another mark before

	mu     sync.Mutex
	unused map[question]bool
}

func newAnswers(mark string, now time.Time) *answers {
	return &answers{mark: mark, since: now, unused: map[question]bool{}}
}

func (a *answers) keep(q question) {
	// Pulsar 3.0 stores the acknowledgments of a name with a slash outside the namespace, where no mark covers them.
	if a.mark != "" && strings.Count(q.topic+q.subscription, "/") > strings.Count("persistent://t/n/", "/") {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unused[q] = true
}

// openQuestion is a question with the statistics of its topic.
type openQuestion struct {
	question
	stats *admin.TopicStats
}

// open returns the questions about topics that have no answer, and all those about the first few topics.
func (a *answers) open(topics []*admin.TopicStats, again int) (open []openQuestion) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i, t := range topics {
		if !admin.CanTransact(t.Topic) {
			continue
		}
		if q := (question{topic: t.Topic}); i < again || !a.unused[q] {
			open = append(open, openQuestion{q, t})
		}
		for _, s := range t.Subscriptions {
			if q := (question{t.Topic, s.Name}); !strings.HasPrefix(s.Name, "__") && (i < again || !a.unused[q]) {
				open = append(open, openQuestion{q, t})
			}
		}
	}
	return open
}

// firstUsed asks a broker about topics and then about their subscriptions, until one uses transactions or a request
// fails. It returns that topic.
func (a *answers) firstUsed(ctx context.Context, on Inspector, broker string, open []openQuestion) (string, error) {
	var unloaded sync.Map // topics
	for _, subscriptions := range []bool{false, true} {
		questions := slices.DeleteFunc(slices.Clone(open), func(q openQuestion) bool {
			_, gone := unloaded.Load(q.topic)
			return gone || (q.subscription != "") != subscriptions
		})
		topic, err := firstYes(ctx, broker, questions, func(ctx context.Context, q openQuestion) (bool, error) {
			use, err := q.ask(ctx, on, broker)
			if use == admin.Unused {
				a.keep(q.question)
			} else if !subscriptions {
				unloaded.Store(q.topic, true)
			}
			return use == admin.Used, err
		})
		if topic != "" {
			return topic, nil
		}
		if err != nil {
			return "", err
		}
	}
	return "", nil
}

func (q openQuestion) ask(ctx context.Context, on Inspector, broker string) (admin.TransactionUse, error) {
	if q.subscription == "" {
		return on.ProducedInTransaction(ctx, broker, *q.stats)
	}
	return on.AcknowledgedInTransaction(ctx, broker, q.topic, q.subscription)
}

// firstYes asks a few questions at a time, until one fails or is answered with yes. It returns that topic.
func firstYes(ctx context.Context, broker string, questions []openQuestion,
	ask func(context.Context, openQuestion) (bool, error)) (topic string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(askWidth)
	var first sync.Once
	for _, q := range questions {
		reads.Go(func() error {
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("%s did not answer for all topics in time: %w", broker, err)
			}
			used, err := ask(ctx, q)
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
