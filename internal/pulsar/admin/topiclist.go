package admin

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

const (
	// keptFor is the greatest age at which a topic list can be reused.
	keptFor = 10 * time.Minute
	// keptTopics bounds the memory of the kept lists, which take about 650 bytes per topic. The oldest go first.
	keptTopics = 200_000
	// failureShare is how many times its own duration a failed read stands, unless the caller needs a newer answer.
	// A broker that hangs then does not delay every move, and a brief error is not passed on.
	failureShare = 4
)

// topicLists keeps the latest answer of each broker to broker-stats/topics, which is by far its largest.
type topicLists struct {
	reads fetch.Group

	mu       sync.Mutex
	byBroker fetch.Map[topicList]
}

type topicList struct {
	topics []TopicStats
	listed []stuck.Listed
	live   func() []cluster.TopicClients // derived when it is first needed
	at     time.Time                     // when it arrived
}

// Topics returns the statistics of all topics that a broker serves, ordered by bundle and name. Brokers renew them once
// a minute by default. Callers share the result and must not change it.
//
// A list that arrived less than maxAge ago is reused, and so is a read in flight. A read outlives ctx, so a caller can
// stop waiting and leave the list to the next one.
func (c *Client) Topics(ctx context.Context, broker string, maxAge time.Duration) ([]TopicStats, error) {
	list, err := c.topicList(ctx, broker, maxAge)
	return list.topics, err
}

// TopicStats is Topics for a caller that needs a new list, or changes it.
func (c *Client) TopicStats(ctx context.Context, broker string) ([]TopicStats, error) {
	topics, err := c.Topics(ctx, broker, 0)
	return slices.Clone(topics), err
}

func (c *Client) topicList(ctx context.Context, broker string, maxAge time.Duration) (topicList, error) {
	value := c.lists.of(broker)
	last := value.State()
	switch {
	case time.Since(last.Value.at) < maxAge:
		return last.Value, nil
	case last.Err != nil && last.Running == nil &&
		time.Since(last.Started)-last.Took < min(maxAge, failureShare*last.Took):
		return topicList{}, last.Err
	case ctx.Err() != nil:
		return topicList{}, webclient.Failure(ctx, "topics of "+broker, ctx.Err())
	}
	if err := c.admit(ctx, broker); err != nil {
		return topicList{}, fmt.Errorf("topics of %s: %w", broker, err)
	}
	// No read starts if another caller has started one since the state above.
	now := time.Now()
	value.Refresh(&c.lists.reads, now, now.Sub(last.Started), func(open context.Context) (topicList, error) {
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // it can carry a read timeout
		defer cancel()
		defer context.AfterFunc(open, cancel)()
		return c.readTopicList(cluster.WithClass(ctx, cluster.ClassUnload), broker) // a move may share it
	})
	if running := value.State().Running; running != nil {
		select {
		case <-running:
		case <-ctx.Done():
			return topicList{}, webclient.Failure(ctx, "topics of "+broker, ctx.Err())
		}
	}
	read := value.State()
	if read.Err != nil {
		return topicList{}, read.Err
	}
	return read.Value, nil
}

func (c *Client) readTopicList(ctx context.Context, broker string) (topicList, error) {
	if c.Contact(broker).Delay >= cluster.Lagging {
		ctx = webclient.WithReadTimeout(ctx, cluster.SlowLimit)
	}
	var topics []TopicStats
	var listed []stuck.Listed
	err := c.readAt(ctx, "topics of "+broker, broker, webclient.Request{Path: "/admin/v2/broker-stats/topics",
		MaxAnswer: maxStatistics, Accept: func(r io.Reader) (err error) {
			topics, listed, err = readTopicStats(r)
			return err
		}})
	c.lists.makeRoom(len(topics))
	live := sync.OnceValue(func() []cluster.TopicClients { return withClients(topics) })
	return topicList{topics: topics, listed: listed, live: live, at: time.Now()}, err
}

func (l *topicLists) of(broker string) *fetch.Value[topicList] {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byBroker.Of(broker)
}

// makeRoom drops the lists that are too old, or do not fit beside a new one of some topics.
func (l *topicLists) makeRoom(topics int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	states := make(map[string]fetch.State[topicList], len(l.byBroker))
	for broker, value := range l.byBroker {
		states[broker] = value.State()
	}
	newestFirst := slices.SortedFunc(maps.Keys(states), func(a, b string) int {
		return states[b].Started.Compare(states[a].Started)
	})
	for _, broker := range newestFirst {
		s := states[broker]
		if s.Running != nil || !s.Finished() {
			continue
		}
		topics += len(s.Value.topics)
		if topics > keptTopics || time.Since(s.Started) > keptFor {
			delete(l.byBroker, broker)
		}
	}
}

// Close cancels the reads of topic lists, waits for them, and drops idle connections.
func (c *Client) Close() error {
	c.lists.reads.Close()
	return c.Client.Close()
}
