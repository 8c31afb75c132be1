package pulsar

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/ballast-lb/ballast/topics"
)

// source is a reader or consumer of the client library.
type source interface {
	messages() <-chan record
	// last is the last message that the broker says there is; of a persistent topic only.
	last() (position, error)
	close()
}

// loop is what both kinds of subscription have in common: a source that is opened anew when it fails, and the machinery
// to do everything in the goroutine that calls Receive. What may take long (open a source, ask a broker) runs in a
// goroutine of its own, which ends with it or with Close.
type loop struct {
	health
	name    topics.Name
	options Options
	silence time.Duration
	logger  *slog.Logger
	work    *group // the log's: operations, and sources that are being closed

	opener func() func(tap) (source, error)    // how to open a source that goes on where things stand
	opened func()                              // called when one was opened again
	accept func(record) (topics.Message, bool) // what to hand out for a record, if anything
	chores func() []task                       // what there is to do while a source is open

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	ops    chan func()
	kick   chan struct{}

	// Owned by the goroutine that calls Receive.
	opening  bool
	attempts int           // to open a source again; only the latest counts
	patience time.Duration // with the latest
	heard    time.Time     // when something last came from the source, or it was opened
	openDue  time.Time
	reopen   backoff.BackOff
	rest     []record // what waited in a source that was given up

	shared  sync.Mutex // guards what follows
	src     source
	sources int // how many were opened; only the newest one is listened to
	closed  bool
	ended   string // why the newest source has ended, "" while it has not
}

func newLoop(n topics.Name, o Options, work *group) *loop {
	l := &loop{name: n, options: o, logger: o.Logger.With("topic", n.String()), work: work,
		ops: make(chan func()), kick: make(chan struct{}, 1), reopen: newBackoff(o.MaxBackoff)}
	l.health.now = o.Now
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// newBackoff grows from 100 ms to longest and never gives up.
func newBackoff(longest time.Duration) *backoff.ExponentialBackOff {
	return backoff.NewExponentialBackOff(backoff.WithInitialInterval(min(100*time.Millisecond, longest)),
		backoff.WithMaxInterval(longest), backoff.WithMaxElapsedTime(0))
}

// await runs a call of the client library, which knows no context. If ctx ends first, the late result is disposed of.
func await[T any](ctx context.Context, work *group, call func() (T, error), dispose func(T)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result)
	work.Go(func() {
		v, err := call()
		select {
		case done <- result{v, err}:
		case <-ctx.Done():
			if err == nil {
				dispose(v)
			}
		}
	})
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// first opens the first source.
func (l *loop) first(ctx context.Context) error {
	open, t := l.opener(), l.newTap()
	src, err := await(ctx, l.work, func() (source, error) { return open(t) }, source.close)
	if err != nil {
		return err
	}
	l.src = src
	l.heard = time.Now()
	l.connected(false)
	return nil
}

// newTap listens to a source until the next one is opened.
func (l *loop) newTap() tap {
	l.shared.Lock()
	defer l.shared.Unlock()
	l.sources++
	l.ended = ""
	source := l.sources
	return func(why string) {
		l.shared.Lock()
		newest := l.sources == source && !l.closed
		if newest {
			l.ended = why
		}
		l.shared.Unlock()
		if !newest {
			return
		}
		l.disconnected(why, time.Time{})
		select {
		case l.kick <- struct{}{}:
		default:
		}
	}
}

// broken is why the present source has ended, "" while it has not.
func (l *loop) broken() string {
	l.shared.Lock()
	defer l.shared.Unlock()
	return l.ended
}

// Receive waits for the next message.
func (l *loop) Receive(ctx context.Context) (topics.Message, error) {
	for {
		if l.ctx.Err() != nil {
			return topics.Message{}, topics.ErrClosed
		}
		if why := l.broken(); why != "" && l.src != nil {
			l.resubscribe(why, time.Time{})
		}
		r, ok := l.waiting()
		if !ok {
			tasks := l.upkeep()
			if perform(tasks) {
				continue
			}
			var err error
			if r, ok, err = l.wait(ctx, tasks); err != nil {
				return topics.Message{}, err
			}
		}
		if ok {
			if m, ok := l.accept(r); ok {
				return m, nil
			}
		}
	}
}

// waiting is a message that has come already: it goes before anything that depends on time.
func (l *loop) waiting() (record, bool) {
	if len(l.rest) > 0 {
		r := l.rest[0]
		l.rest = l.rest[1:]
		return r, true
	}
	select {
	case r := <-l.incoming():
		l.heard = time.Now()
		return r, true
	default:
		return record{}, false
	}
}

func (l *loop) incoming() <-chan record {
	if l.src == nil {
		return nil
	}
	return l.src.messages()
}

// start runs an operation beside Receive. What do returns is run by Receive; dispose if that never happens.
func (l *loop) start(do func() (apply, dispose func())) {
	l.work.Go(func() {
		apply, dispose := do()
		select {
		case l.ops <- apply:
		case <-l.ctx.Done():
			if dispose != nil {
				dispose()
			}
		}
	})
}

// firstPatience is how long an attempt to open a source again runs before another one replaces it. A starved broker can
// hold a request long after the topic has left it, and a new attempt asks who owns the topic now.
const firstPatience = 3 * time.Second

// openSource opens a source again.
func (l *loop) openSource() {
	if l.opening {
		l.patience += l.patience / 2
	}
	l.opening, l.patience = true, max(l.patience, firstPatience)
	l.openDue = time.Now().Add(l.patience)
	l.attempts++
	attempt, open, t := l.attempts, l.opener(), l.newTap()
	l.start(func() (apply, dispose func()) {
		src, err := open(t)
		if err != nil {
			return func() { l.notOpened(attempt, err) }, nil
		}
		return func() { l.adopt(attempt, src) }, src.close
	})
}

func (l *loop) notOpened(attempt int, err error) {
	if l.src == nil {
		l.trouble(err)
	}
	if attempt == l.attempts {
		l.opening, l.openDue = false, time.Now().Add(l.reopen.NextBackOff())
	}
}

func (l *loop) adopt(attempt int, src source) {
	if attempt != l.attempts {
		l.work.Go(src.close)
		return
	}
	l.opening, l.patience = false, 0
	l.shared.Lock()
	if l.closed {
		l.shared.Unlock()
		l.work.Go(src.close)
		return
	}
	l.src = src
	l.shared.Unlock()
	l.reopen.Reset()
	l.heard = time.Now()
	l.connected(true)
	l.logger.Info("subscribed again", "blind", l.Status().Blind)
	l.opened()
}

// resubscribe gives up the present source for a new one that goes on where things stand. since is when it stopped
// working, zero if that is now.
func (l *loop) resubscribe(why string, since time.Time) {
	l.shared.Lock()
	src := l.src
	l.src = nil
	l.shared.Unlock()
	if src == nil {
		return
	}
	l.logger.Info("subscribing again", "reason", why)
	l.disconnected(why, since)
	for waits := !l.name.Persistent; waits; { // what was persistent comes again
		select {
		case r := <-src.messages():
			l.rest = append(l.rest, r)
		default:
			waits = false
		}
	}
	l.work.Go(src.close)
	l.openDue = time.Now()
}

// task is something to do at a time.
type task struct {
	due time.Time
	run func()
}

// upkeep is what there is to do, the most urgent first.
func (l *loop) upkeep() []task {
	switch {
	case l.src == nil:
		return []task{{l.openDue, l.openSource}}
	case l.silence > 0:
		return append([]task{{l.heard.Add(l.silence), func() { l.resubscribe("silence", time.Time{}) }}}, l.chores()...)
	}
	return l.chores()
}

// perform does the most urgent thing that is due, if there is one.
func perform(tasks []task) bool {
	now := time.Now()
	for _, t := range tasks {
		if !now.Before(t.due) {
			t.run()
			return true
		}
	}
	return false
}

// wait sleeps until a message comes, which it returns, or something is to be done.
func (l *loop) wait(ctx context.Context, tasks []task) (record, bool, error) {
	due := time.Now().Add(time.Hour)
	for _, t := range tasks {
		if t.due.Before(due) {
			due = t.due
		}
	}
	timer := time.NewTimer(time.Until(due))
	defer timer.Stop()
	select {
	case r := <-l.incoming():
		l.heard = time.Now()
		return r, true, nil
	case apply := <-l.ops:
		apply()
	case <-l.kick:
	case <-timer.C:
	case <-ctx.Done():
		return record{}, false, ctx.Err()
	case <-l.ctx.Done():
		return record{}, false, topics.ErrClosed
	}
	return record{}, false, nil
}

// deliver is a record as it is handed out, unless it is too large.
func (l *loop) deliver(r record) (topics.Message, bool) {
	if len(r.payload) > l.options.MaxPayload {
		l.logger.Warn("message left out: too large", "key", r.key, "bytes", len(r.payload), "limit", l.options.MaxPayload)
		l.change(func(st *topics.Status) { st.Skipped++ })
		return topics.Message{}, false
	}
	m := topics.Message{Topic: l.name.String(), Key: r.key, Payload: r.payload, PublishTime: r.publish,
		Received: r.received, Producer: r.producer}
	if l.name.Persistent {
		m.ID = r.id.id()
	}
	l.delivered(m)
	return m, true
}

// Close ends the subscription. The source is closed in the background, since the broker may not answer.
func (l *loop) Close() error {
	l.cancel()
	l.shared.Lock()
	defer l.shared.Unlock()
	if !l.closed {
		l.closed = true
		if l.src != nil {
			l.work.Go(l.src.close)
		}
	}
	return nil
}
