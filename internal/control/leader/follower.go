package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
)

// follower reads what leaders write, and what operators ask of them, so that this process can go on at once where
// another one ends. It is for one goroutine at a time.
type follower struct {
	log    topics.Log
	clock  cluster.Clock
	limits guard.Limits
	logger *slog.Logger

	replay    *engine.Replay
	epoch     int64 // the highest that was confirmed on the lock's topic
	own       int64 // in which this process leads, as far as it knows; 0 = it does not
	leader    topics.Subscription
	decisions topics.Subscription
	commands  topics.Subscription
	inbox     []command        // what stands on the topic of commands
	listened  time.Time        // when the commands were last read; zero = never
	reopening *reopening       // of the commands; nil = none
	deaf      time.Time        // when the last one failed; zero = it did not
	newer     map[string]error // lock records and commands of a newer version, by topic and key

	holder string    // the instance that confirmed the lock last,
	heard  time.Time // and when
	term   time.Time // when this process learned of the epoch

	confirmed time.Time // when a leader last confirmed the lock, by its own clock

	lastOwn int64     // the latest epoch that this process began
	others  time.Time // when it learned of the latest confirmation by another leader; zero = none since lastOwn
	before  time.Time // the same, when it began lastOwn

	// Other goroutines can read these.
	beat         atomic.Int64           // Unix ms when a leader last showed that it is running, beyond being elected
	lasting      atomic.Int64           // the same, of a leader that had lasted for briefTerm
	lastingEpoch atomic.Int64           // the epoch of that leader
	orders       atomic.Pointer[orders] // nil = the decision log has not been read yet
}

// command is one that an operator asked for.
type command struct {
	engine.Asked
	taken bool // by this process since it leads
}

func newFollower(log topics.Log, clock cluster.Clock, lim guard.Limits, logger *slog.Logger) *follower {
	return &follower{log: log, clock: clock, limits: lim, logger: logger, replay: engine.NewReplay(lim),
		newer: map[string]error{}}
}

// barrierLimit bounds the wait for what was just written to come back.
const barrierLimit = 5 * time.Second

// elect takes the lock, finds the next epoch and has lead write a first record of it, whose key it returns. When that
// record has come back, everything that was written before it is in the replay. ErrNotHolder: another process leads.
func (e *follower) elect(ctx context.Context, lock *Lock, lead func(ctx context.Context, epoch int64) (key string,
	err error)) error {
	e.own = 0
	if err := e.follow(ctx); err != nil {
		return err
	}
	for i := range e.inbox { // some that it took when it led before may not have been answered
		e.inbox[i].taken = false
	}
	if err := lock.Acquire(ctx, false); err != nil {
		return err
	}
	acquired := lock.sent()
	var last topics.MessageID
	err := e.await(ctx, e.leader, func(m topics.Message) { e.led(m); last = m.ID }, func() bool {
		return last.Ledger > acquired.Ledger || last.Ledger == acquired.Ledger && last.Entry >= acquired.Entry
	})
	if err != nil {
		return fmt.Errorf("%w: read back %s: %w", engine.ErrStepDown, topics.Leader, err)
	}
	if err := e.outdated(); err != nil {
		return err
	}
	// A log that was lost and begun anew must not lead to an epoch that the decision log has already.
	epoch := max(e.epoch, e.replay.Epoch) + 1
	e.lastOwn, e.before = epoch, latest(e.before, e.others)
	if err := lock.begin(ctx, epoch); err != nil {
		return err
	}
	key, err := lead(ctx, epoch)
	if err != nil {
		return err
	}
	if err := e.await(ctx, e.decisions, e.decided, func() bool { return e.replay.Last == key }); err != nil {
		return fmt.Errorf("%w: read back %s: %w", engine.ErrStepDown, topics.Decisions, err)
	}
	e.own = epoch
	return cmp.Or(e.outdated(), e.deposed())
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// outdated wraps cluster.NewerFormatError if one of the topics holds a record that only a newer release can read.
func (e *follower) outdated() error {
	if len(e.newer) > 0 {
		return e.newer[slices.Min(slices.Collect(maps.Keys(e.newer)))]
	}
	return e.replay.Err()
}

// noteVersion remembers whether the latest message under a key is of a newer version.
func (e *follower) noteVersion(topic, key string, decoding error) {
	if delete(e.newer, topic+key); engine.IsNewer(decoding) {
		e.newer[topic+key] = decoding
	}
}

// deposed is an error when the decision log says that a later leader is there: one that was frozen after it took the
// lock may not take what its successor is doing for what a leader before it has left.
func (e *follower) deposed() error {
	if e.own > 0 && e.replay.Epoch > e.own {
		return fmt.Errorf("%w: this is epoch %d, and epoch %d is now the leader", ErrNotHolder, e.own, e.replay.Epoch)
	}
	return nil
}

// follow takes in what has been written since the last call. The first one reads the topics from their beginning.
// ErrNotHolder: another process has come to lead.
func (e *follower) follow(ctx context.Context) error {
	err := e.takeIn(ctx)
	switch {
	case err == nil:
		e.orders.Store(e.currentOrders())
		return cmp.Or(e.outdated(), e.deposed())
	case ctx.Err() == nil:
		return errors.Join(err, e.close()) // the next call begins anew
	}
	return err
}

// take are the commands that wait for this leader, each once: a command can stand on its topic twice, or after it was
// answered, where a connection was lost.
func (e *follower) take() (out []engine.Asked) {
	for i := range e.inbox {
		if k := &e.inbox[i]; !k.taken && !e.replay.Answered(k.ID) {
			k.taken = true
			out = append(out, k.Asked)
		}
	}
	return out
}

// answered are the ids of commands that stand on their topic although they were answered.
func (e *follower) answered() (ids []string) {
	for _, k := range e.inbox {
		if e.replay.Answered(k.ID) {
			ids = append(ids, k.ID)
		}
	}
	return ids
}

func (e *follower) takeIn(ctx context.Context) error {
	now := e.clock.Now()
	if e.own > 0 {
		e.hearCommands(ctx)
	} else {
		e.stopReopening()
	}
	for _, f := range []struct {
		topic string
		sub   *topics.Subscription
		apply func(topics.Message)
		begin func()
		begun func() // when what the topic held is taken in
	}{
		{topics.Commands, &e.commands, e.asked, e.reread, e.outlived},
		{topics.Leader, &e.leader, e.led, func() {}, func() {}},
		{topics.Decisions, &e.decisions, e.decided, func() { e.replay = engine.NewReplay(e.limits) }, func() {}},
	} {
		if f.topic == topics.Commands && e.own > 0 {
			continue
		}
		if *f.sub != nil && (*f.sub).Status().Lossy() {
			// What is missing may matter. The topic still holds it.
			if err := (*f.sub).Close(); err != nil {
				return err
			}
			*f.sub = nil
		}
		if *f.sub != nil {
			if err := takeAll(ctx, *f.sub, f.apply); err != nil {
				return fmt.Errorf("read %s: %w", f.topic, err)
			}
			continue
		}
		sub, err := e.log.Subscribe(ctx, f.topic, topics.SubscribeOptions{From: topics.Earliest, Compacted: true})
		if err != nil {
			return fmt.Errorf("read %s: %w", f.topic, err)
		}
		f.begin()
		if err := topics.CatchUp(ctx, sub, f.apply); err != nil { // half of it is nothing to go on from
			return errors.Join(fmt.Errorf("read %s: %w", f.topic, err), sub.Close())
		}
		*f.sub = sub
		f.begun()
	}
	if e.commands != nil {
		e.listened = now
	}
	return nil
}

func (e *follower) led(m topics.Message) {
	var r leaderRecord
	err := engine.DecodeVersioned(topics.Leader, m.Payload, &r, &r.Version, leaderVersion)
	if e.noteVersion(topics.Leader, m.Key, err); err != nil {
		e.logger.Warn("record of the leader skipped", "id", m.ID.String(), "error", err)
		return
	}
	if now := e.clock.Now(); r.Epoch > e.epoch {
		e.term = now
	} else if e.leader != nil && r.Epoch > 0 && r.Epoch == e.epoch {
		if e.beat.Store(now.UnixMilli()); now.Sub(e.term) >= briefTerm {
			e.lasting.Store(min(now.UnixMilli(), r.At)) // a leader's last record can be read long after it stepped down
			e.lastingEpoch.Store(r.Epoch)
		}
	}
	if r.Epoch == e.lastOwn && r.Epoch > 0 {
		e.others = time.Time{}
	} else if r.Epoch > 0 {
		e.others = e.clock.Now()
	}
	if e.epoch = max(e.epoch, r.Epoch); r.Epoch > 0 {
		e.confirmed = time.UnixMilli(r.At)
	}
	if e.holder, e.heard = r.Instance, m.Received; e.leader == nil { // it is read from the topic's history
		e.heard = time.UnixMilli(r.At)
	}
}

func (e *follower) decided(m topics.Message) { e.replay.Apply(m.Key, m.Payload) }

func (e *follower) asked(m topics.Message) {
	k, err := engine.DecodeCommand(m.Payload)
	e.noteVersion(topics.Commands, m.Key, err)
	if m.Tombstone() {
		e.inbox = slices.DeleteFunc(e.inbox, func(k command) bool { return k.ID == m.Key })
		return
	}
	if err != nil {
		e.logger.Warn("command skipped", "id", m.ID.String(), "error", err)
		return
	}
	if !slices.ContainsFunc(e.inbox, func(o command) bool { return o.ID == k.ID }) {
		e.inbox = append(e.inbox, command{Asked: engine.Asked{Command: k, Received: m.Received}})
	}
}

// reread forgets the commands that the topic still holds. Those that this leader has taken stay, and those that may be
// late, with the time at which they came.
func (e *follower) reread() {
	e.inbox = slices.DeleteFunc(e.inbox, func(k command) bool { return !k.taken && engine.Halts(k.What) })
}

// outlived dates the commands that came while nobody listened: their senders may have waited since this process last
// did. When those came that are older than the process nobody knows.
func (e *follower) outlived() {
	for i := range e.inbox {
		if k := &e.inbox[i]; !k.taken && k.Received.After(e.listened) {
			k.Received = e.listened
		}
	}
}

// await takes in messages until done says so.
func (e *follower) await(ctx context.Context, sub topics.Subscription, apply func(topics.Message),
	done func() bool) error {
	limit := e.clock.Now().Add(barrierLimit)
	for !done() {
		m, ok, err := tryReceive(ctx, sub)
		switch {
		case err != nil:
			return err
		case ok:
			apply(m)
		case !e.clock.Now().Before(limit):
			return fmt.Errorf("the last write could not be read back within %v", barrierLimit)
		default:
			if err := e.clock.Sleep(ctx, barrierPoll); err != nil {
				return err
			}
		}
	}
	return nil
}

const (
	barrierPoll = 5 * time.Millisecond
	quickWait   = 5 * time.Millisecond // for a message that may have come already
)

// close ends the subscriptions. follow begins them anew.
func (e *follower) close() error {
	e.stopReopening()
	var errs []error
	for _, sub := range []*topics.Subscription{&e.leader, &e.decisions, &e.commands} {
		if *sub != nil {
			errs = append(errs, (*sub).Close())
			*sub = nil
		}
	}
	return errors.Join(errs...)
}

// tryReceive is the next message if there is one. The log in memory answers at once, a real one within a moment.
func tryReceive(ctx context.Context, sub topics.Subscription) (topics.Message, bool, error) {
	if quick, ok := sub.(interface {
		TryReceive() (topics.Message, bool, error)
	}); ok {
		return quick.TryReceive()
	}
	wait, cancel := context.WithTimeout(ctx, quickWait)
	defer cancel()
	m, err := sub.Receive(wait)
	if errors.Is(err, context.DeadlineExceeded) { // the short wait is over, which is no error of its own
		return topics.Message{}, false, ctx.Err()
	}
	return m, err == nil, err
}

// takeAll applies what has come.
func takeAll(ctx context.Context, sub topics.Subscription, apply func(topics.Message)) error {
	for {
		m, ok, err := tryReceive(ctx, sub)
		if err != nil || !ok {
			return err
		}
		apply(m)
	}
}
