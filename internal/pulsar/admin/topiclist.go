package admin

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/util/packed"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

const (
	// keptFor is the greatest age at which a topic list can be reused.
	keptFor = 10 * time.Minute
	// keptTopics bounds the kept lists, at an estimated 60 bytes per topic. Those unused for longest go first.
	keptTopics = 500_000
	// openTopics bounds those that were used last and are not packed yet, at about 650 bytes per topic.
	openTopics = 10_000
	// failureShare is how many times its own duration a failed read stands, unless the caller needs a newer answer.
	// A broker that hangs then does not delay every move, and a brief error is not passed on.
	failureShare = 4
)

// topicLists keeps the latest answer of each broker to broker-stats/topics, which is by far its largest.
type topicLists struct {
	reads fetch.Group

	mu       sync.Mutex
	byBroker fetch.Map[*keptList]
	callers  map[string]int // by broker: those that are waiting for its list, which must not be packed before they have it
}

// keptList is a list that is open, packed, or both. The lock of its topicLists guards all but its first two fields.
type keptList struct {
	at   time.Time // when it arrived
	size int       // in topics

	usedAt time.Time
	open   *topicList
	packed *packed.Slice[TopicStats] // nil = it is open, and still has what a sweep needs
}

type topicList struct {
	topics []TopicStats
	listed []stuck.Listed
	live   func() []cluster.TopicClients // derived when it is first needed
}

func newTopicList(topics []TopicStats, listed []stuck.Listed) *topicList {
	return &topicList{topics, listed, sync.OnceValue(func() []cluster.TopicClients { return withClients(topics) })}
}

// Topics returns the statistics of all topics that a broker serves, ordered by bundle and name. Brokers renew them once
// a minute by default. Callers share the result and must not change it.
//
// A list that arrived less than maxAge ago is reused, and so is a read in flight. A read outlives ctx, so a caller can
// stop waiting and leave the list to the next one.
func (c *Client) Topics(ctx context.Context, broker string, maxAge time.Duration) ([]TopicStats, error) {
	list, err := c.topicList(ctx, broker, maxAge, false)
	return list.topics, err
}

// TopicStats is Topics for a caller that needs a new list, or changes it.
func (c *Client) TopicStats(ctx context.Context, broker string) ([]TopicStats, error) {
	topics, err := c.Topics(ctx, broker, 0)
	return slices.Clone(topics), err
}

// TopicTraffic is Topics for a caller that needs only the names, bundles and throughputs of many brokers' topics.
// Unless it can reuse a list, it decodes nothing else, and keeps nothing.
func (c *Client) TopicTraffic(ctx context.Context, broker string, maxAge time.Duration) ([]TopicStats, error) {
	last := c.lists.of(broker).State()
	if ctx.Err() != nil || last.Running != nil || last.Value != nil && time.Since(last.Value.at) < maxAge {
		return c.Topics(ctx, broker, maxAge)
	}
	topics, _, err := c.readTopicList(ctx, broker, readDigests[trafficDigest])
	return topics, err
}

func (c *Client) topicList(ctx context.Context, broker string, maxAge time.Duration, sweeps bool) (topicList, error) {
	defer c.lists.hold(broker)()
	value := c.lists.of(broker)
	last := value.State()
	if last.Value != nil && time.Since(last.Value.at) < maxAge {
		if list, ok := c.lists.use(last.Value, sweeps); ok {
			return list, nil
		}
	}
	switch {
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
	value.Refresh(&c.lists.reads, now, now.Sub(last.Started), func(open context.Context) (*keptList, error) {
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // it can carry a read timeout
		defer cancel()
		defer context.AfterFunc(open, cancel)()
		// It has the class of a move, which may share it.
		topics, listed, err := c.readTopicList(cluster.WithClass(ctx, cluster.ClassUnload), broker, readTopicStats)
		return &keptList{at: time.Now(), usedAt: time.Now(), size: len(topics), open: newTopicList(topics, listed)}, err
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
	list, ok := c.lists.use(read.Value, sweeps)
	if !ok { // no read starts once the client is closed
		return topicList{}, webclient.Failure(ctx, "topics of "+broker, context.Canceled)
	}
	return list, nil
}

func (c *Client) readTopicList(ctx context.Context, broker string,
	read func(io.Reader) ([]TopicStats, []stuck.Listed, error)) (topics []TopicStats, listed []stuck.Listed, err error) {
	if c.Contact(broker).Delay >= cluster.Lagging {
		ctx = webclient.WithReadTimeout(ctx, cluster.SlowLimit)
	}
	err = c.readAt(ctx, "topics of "+broker, broker, webclient.Request{Path: "/admin/v2/broker-stats/topics",
		MaxAnswer: maxStatistics, Accept: func(r io.Reader) (err error) {
			topics, listed, err = read(r)
			return err
		}})
	return topics, listed, err
}

func (l *topicLists) of(broker string) *fetch.Value[*keptList] {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byBroker.Of(broker)
}

// hold keeps a broker's list from being packed or dropped until it is released.
func (l *topicLists) hold(broker string) (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.callers == nil {
		l.callers = map[string]int{}
	}
	l.callers[broker]++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.makeRoom()
		if l.callers[broker]--; l.callers[broker] == 0 {
			delete(l.callers, broker)
		}
	}
}

// use opens a list. It reports false if there is none, or it no longer has what a sweep needs.
func (l *topicLists) use(k *keptList, sweeps bool) (topicList, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k == nil || sweeps && k.packed != nil {
		return topicList{}, false
	}
	if k.usedAt = time.Now(); k.open == nil {
		k.open = newTopicList(k.packed.Unpack(), nil)
	}
	return *k.open, true
}

// makeRoom drops the lists that are too old or too many, and packs those that were not used last. The caller holds the
// lock.
func (l *topicLists) makeRoom() {
	lists := map[*keptList]string{}
	for broker, value := range l.byBroker {
		switch s := value.State(); {
		case s.Running == nil && l.callers[broker] == 0 && time.Since(s.Started) > keptFor:
			delete(l.byBroker, broker)
		case s.Running == nil && s.Value != nil:
			lists[s.Value] = broker
		}
	}
	kept, open := 0, 0
	for _, k := range slices.SortedFunc(maps.Keys(lists), func(a, b *keptList) int { return b.usedAt.Compare(a.usedAt) }) {
		if kept += k.size; k.open != nil {
			open += k.size
		}
		switch {
		case l.callers[lists[k]] > 0:
		case kept > keptTopics:
			delete(l.byBroker, lists[k])
		case k.open != nil && open > openTopics:
			if k.packed == nil {
				k.packed = new(packed.Of(k.open.topics))
			}
			k.open = nil
		}
	}
}

// Close cancels the reads of topic lists, waits for them, and drops idle connections.
func (c *Client) Close() error {
	c.lists.reads.Close()
	return c.Client.Close()
}
