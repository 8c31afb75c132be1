package leader

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
)

// DefaultLease is for how long after a confirmation of the lock a request may run. A holder that is cut off or frozen
// loses the exclusive producer when the broker's keep-alive has run out, after 30 s at the earliest
// (keepAliveIntervalSeconds): its requests have ended by then. A topic that moves, or a holder that is killed, frees
// the lock at once: then one request may be on its way, and the log names it.
const DefaultLease = 15 * time.Second

// Lock lets one process act: whoever holds the exclusive producer on a topic. Every Confirm is a message sent through
// it, so a holder that was cut off finds out before it acts. Pulsar never tells an old holder that it was fenced out; a
// send that fails or does not finish in time therefore loses the lock for good.
type Lock struct {
	// Lease is for how long after a confirmation a request may run; 0 = DefaultLease.
	Lease time.Duration
	// Deadline ends a context at a time of the lock's clock; nil = by the machine's clock.
	Deadline func(ctx context.Context, at time.Time) (context.Context, context.CancelFunc)

	log      topics.Log
	topic    string
	instance string
	timeout  time.Duration
	now      func() time.Time

	mu    sync.Mutex
	pub   topics.Publisher
	lost  error
	epoch int64
	last  topics.MessageID // of the newest record that was sent
	acted time.Time        // when the lease of the latest request began

	released int // how often it was
}

// ErrNotHolder is returned when this process does not hold the lock, or has just lost it.
var ErrNotHolder error = notHolder{}

type notHolder struct{}

func (notHolder) Error() string { return "this process does not hold the leader lock" }

// NotHolder lets those know the error who do not know this package.
func (notHolder) NotHolder() bool { return true }

// NewLock makes the lock of one instance on a topic: who governs has that on topics.Leader. timeout bounds one send;
// after it the lock counts as lost.
func NewLock(log topics.Log, topic, instance string, timeout time.Duration, now func() time.Time) *Lock {
	return &Lock{log: log, topic: topic, instance: instance, timeout: timeout, now: now}
}

// Acquire takes the lock. With wait it stands in line until ctx ends; without, it returns ErrNotHolder when it is
// taken. After an error nothing is held, so that this process does not stand in its own way at the next try. Who holds
// it already keeps it.
func (l *Lock) Acquire(ctx context.Context, wait bool) error {
	if l.Held() == nil {
		return l.acquired(ctx)
	}
	pub, err := l.log.Publisher(ctx, l.topic, topics.PublishOptions{Exclusive: true, Wait: wait, SendTimeout: l.timeout})
	if errors.Is(err, topics.ErrFenced) {
		return fmt.Errorf("%w: %w", ErrNotHolder, err)
	}
	if err != nil {
		return fmt.Errorf("take the lock on %s: %w", l.topic, err)
	}
	l.mu.Lock()
	l.pub, l.lost, l.epoch = pub, nil, 0
	l.mu.Unlock()
	return l.acquired(ctx)
}

func (l *Lock) acquired(ctx context.Context) error {
	if err := l.Confirm(ctx, "acquired"); err != nil {
		return errors.Join(err, l.Release())
	}
	return nil
}

// StandBy stands in line for the lock until it is held, and calls meanwhile from time to time, every pause. It returns
// why it ended without the lock. Nothing is asked of the cluster while another process holds it.
func (l *Lock) StandBy(ctx context.Context, clock cluster.Clock, pause time.Duration,
	meanwhile func(context.Context) error) error {
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	waiting, turn := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() {
		done <- l.Acquire(ctx, true)
		turn()
	}()
	for clock.Sleep(waiting, pause) == nil {
		if err := meanwhile(waiting); err != nil && waiting.Err() == nil {
			leave()
			return errors.Join(err, <-done)
		}
	}
	return <-done
}

// leaderRecord is one message of the lock's topic. Those with an epoch have a key of their own: compaction keeps the
// newest of them whatever follows.
type leaderRecord struct {
	Version  int    `json:"version"`
	Instance string `json:"instance"`
	At       int64  `json:"at"`
	Epoch    int64  `json:"epoch,omitempty"`
	What     string `json:"what"`
}

const leaderVersion = 1

func (r leaderRecord) key() string {
	if r.Epoch > 0 {
		return "epoch"
	}
	return "acquired"
}

// Confirm proves that the lock is still held by sending a record through it. It must succeed before every action. When
// ctx has ended it returns ctx.Err() and sends nothing; a send that was begun is finished, as one that is broken off
// would lose the lock, and with it the right to put back what was taken over.
func (l *Lock) Confirm(ctx context.Context, what string) error {
	_, err := l.confirm(ctx, what)
	return err
}

// confirm returns when the lease began. Concurrent calls do not wait for each other, so the moves of a wave need one
// round trip to a slow broker, and not one each.
func (l *Lock) confirm(ctx context.Context, what string) (begun time.Time, err error) {
	l.mu.Lock()
	pub, epoch, released := l.pub, l.epoch, l.released
	err = cmp.Or(l.held(), ctx.Err())
	l.mu.Unlock()
	if err != nil {
		return begun, err
	}
	begun = l.now()
	record := leaderRecord{Version: leaderVersion, Instance: l.instance, At: begun.UnixMilli(), Epoch: epoch, What: what}
	payload, err := json.Marshal(record)
	if err != nil {
		return begun, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.timeout)
	defer cancel()
	id, err := pub.Publish(ctx, record.key(), payload)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.released != released:
		return begun, ErrNotHolder
	case err != nil:
		l.lost = cmp.Or(l.lost, err)
	default:
		l.last = id
	}
	return begun, l.held()
}

// Held is nil while the lock is held as far as is known, else ErrNotHolder with why. It sends nothing.
func (l *Lock) Held() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.held()
}

func (l *Lock) held() error {
	if l.pub == nil {
		return ErrNotHolder
	}
	if l.lost != nil {
		return fmt.Errorf("%w: %w", ErrNotHolder, l.lost)
	}
	return nil
}

var errLeaseOver = errors.New("the lease expired before the request could be sent")

// Act confirms the lock and does something within the lease: what it does gets a context that ends with the lease. It
// is not begun when the lease is over already, because the process was frozen meanwhile; the lock is lost then.
func (l *Lock) Act(ctx context.Context, what string, do func(context.Context) error) error {
	begun, err := l.confirm(ctx, what)
	if err != nil {
		return err
	}
	until := begun.Add(l.lease())
	l.mu.Lock()
	if !l.now().Before(until) {
		l.lost = errLeaseOver
	}
	err = l.held()
	if err == nil && begun.After(l.acted) {
		l.acted = begun
	}
	l.mu.Unlock()
	if err != nil {
		return err
	}
	var cancel context.CancelFunc
	if l.Deadline != nil {
		ctx, cancel = l.Deadline(ctx, until)
	} else {
		ctx, cancel = context.WithTimeout(ctx, until.Sub(l.now()))
	}
	defer cancel()
	return do(ctx)
}

// lease is how long a request may run.
func (l *Lock) lease() time.Duration { return cmp.Or(l.Lease, DefaultLease) }

// begin makes this holder that of an epoch, and confirms it.
func (l *Lock) begin(ctx context.Context, epoch int64) error {
	l.mu.Lock()
	l.epoch = epoch
	l.mu.Unlock()
	return l.Confirm(ctx, "leads")
}

// lastActed returns when the lease of this process's latest request began, or the zero time if it has sent none.
func (l *Lock) lastActed() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acted
}

// sent is where the newest record stands on the topic.
func (l *Lock) sent() topics.MessageID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

// Release gives the lock up.
func (l *Lock) Release() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pub == nil {
		return nil
	}
	err := l.pub.Close()
	l.pub = nil
	l.released++
	return err
}

// Locked is a cluster that is changed by the holder of the lock alone: every change is preceded by a Confirm, and fails
// with its error. What is read is read without the lock.
func Locked(c cluster.Cluster, l *Lock) cluster.Cluster { return &locked{Cluster: c, lock: l} }

type locked struct {
	cluster.Cluster
	lock *Lock
}

// SetDynamicConfig confirms the lock, then sets.
func (c *locked) SetDynamicConfig(ctx context.Context, key, value string) error {
	return c.lock.Act(ctx, "set "+key, func(ctx context.Context) error {
		return c.Cluster.SetDynamicConfig(ctx, key, value)
	})
}

// DeleteDynamicConfig confirms the lock, then deletes.
func (c *locked) DeleteDynamicConfig(ctx context.Context, key string) error {
	return c.lock.Act(ctx, "delete "+key,
		func(ctx context.Context) error { return c.Cluster.DeleteDynamicConfig(ctx, key) })
}

// Unload confirms the lock, then unloads.
func (c *locked) Unload(ctx context.Context, bundle, destination string) error {
	what := "unload " + bundle
	if destination != "" {
		what += " to " + destination
	}
	return c.lock.Act(ctx, what, func(ctx context.Context) error { return c.Cluster.Unload(ctx, bundle, destination) })
}

// UnloadTopic confirms the lock, then unloads.
func (c *locked) UnloadTopic(ctx context.Context, broker, topic string) error {
	return c.lock.Act(ctx, "unload "+topic, func(ctx context.Context) error {
		return cluster.UnloadTopic(ctx, c.Cluster, broker, topic)
	})
}

// HalvesOf implements cluster.SegmentSplitter.
func (c *locked) HalvesOf(ctx context.Context, segment string) ([2]string, error) {
	if s, ok := c.Cluster.(cluster.SegmentSplitter); ok {
		return s.HalvesOf(ctx, segment)
	}
	return [2]string{}, errors.ErrUnsupported
}

// SplitSegment confirms the lock, then splits.
func (c *locked) SplitSegment(ctx context.Context, segment string) error {
	s, ok := c.Cluster.(cluster.SegmentSplitter)
	if !ok {
		return errors.ErrUnsupported
	}
	return c.lock.Act(ctx, "split "+segment, func(ctx context.Context) error { return s.SplitSegment(ctx, segment) })
}

// Split confirms the lock, then splits.
func (c *locked) Split(ctx context.Context, bundle, algorithm string, boundaries []string, unload bool) error {
	return c.lock.Act(ctx, "split "+bundle, func(ctx context.Context) error {
		return c.Cluster.Split(ctx, bundle, algorithm, boundaries, unload)
	})
}
