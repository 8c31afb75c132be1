package pulsar

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"
)

// noSendTimeout turns the library's timer off. In pulsar-client-go 0.21.0 it can fail a message while the receipt is
// completing it, and the second of the two panics in one of the library's goroutines.
const noSendTimeout = -1

// mostPending is how many messages wait for receipts at once; further sends wait for room. The library refuses more
// than 1,000.
const mostPending = 500

// producer gives the sends of a library producer a deadline. The library keeps an overdue message and would send it
// again whenever it reconnects, so the producer is closed at that moment instead. A message can then be stored late
// only if it was handed to a connection before its deadline. Nothing is queued behind an overdue message.
type producer struct {
	inner   client.Producer
	log     *Log
	timeout time.Duration
	batched bool
	room    chan struct{}   // has an entry for each message that the library holds
	ctx     context.Context // ends with close
	cancel  context.CancelFunc

	sending sync.RWMutex // held for reading while the library takes a message, because closing meanwhile panics

	mu      sync.Mutex
	pending []*delivery // oldest first
}

// delivery is one message on its way. Its id and err are valid once done is closed.
type delivery struct {
	due  time.Time
	done chan struct{}
	room chan struct{} // of its producer
	id   client.MessageID
	err  error
}

func (s *delivery) finish(id client.MessageID, _ *client.ProducerMessage, err error) {
	s.id, s.err = id, err
	<-s.room
	close(s.done)
}

func (s *delivery) finished() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

func (l *Log) newProducer(inner client.Producer, timeout time.Duration, batched bool) *producer {
	p := &producer{inner: inner, log: l, timeout: timeout, batched: batched, room: make(chan struct{}, mostPending)}
	if timeout < 0 {
		p.timeout = never
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	l.taps.reconnects.Store(inner.Name(), p.reconnected)
	return p
}

// reconnected runs in the library's goroutine, just before that sends the pending messages again.
func (p *producer) reconnected() {
	if p.ctx.Err() != nil || p.overdue() != nil {
		p.close()
	}
}

// close returns when the library has dropped the pending messages, also if another call is at it.
func (p *producer) close() {
	p.sending.Lock()
	p.cancel()
	p.sending.Unlock()
	p.inner.Close()
	p.log.taps.reconnects.Delete(p.inner.Name())
}

// closed sends nothing: the library refuses a message whose context has ended, but checks its own state first.
func (p *producer) closed() (closed bool) {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	p.inner.SendAsync(ended, message("", nil), func(_ client.MessageID, _ *client.ProducerMessage, err error) {
		closed = errors.Is(err, client.ErrProducerClosed)
	})
	return closed || p.ctx.Err() != nil
}

// overdue returns the oldest message if it still waits for its receipt after its deadline, else nil.
func (p *producer) overdue() *delivery {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.pending) > 0 && p.pending[0].finished() {
		p.pending = slices.Delete(p.pending, 0, 1)
	}
	if len(p.pending) == 0 || time.Now().Before(p.pending[0].due) {
		return nil
	}
	return p.pending[0]
}

// start hands a message to the library. After an error, it was not sent.
func (p *producer) start(ctx context.Context, msg *client.ProducerMessage) (*delivery, error) {
	s := &delivery{due: time.Now().Add(p.timeout), done: make(chan struct{})}
	for late := p.overdue(); late != nil; late = p.overdue() {
		if p.closed() {
			return nil, client.ErrProducerClosed
		}
		if err := p.await(ctx, late, s.due); err != nil {
			return nil, err
		}
	}
	select {
	case p.room <- struct{}{}:
		s.room = p.room
	case <-time.After(time.Until(s.due)):
		return nil, client.ErrSendTimeout
	case <-p.ctx.Done():
		return nil, client.ErrProducerClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	p.sending.RLock()
	defer p.sending.RUnlock()
	if p.ctx.Err() != nil {
		return nil, client.ErrProducerClosed
	}
	if err := ctx.Err(); err != nil {
		<-p.room
		return nil, err
	}
	p.mu.Lock()
	p.pending = append(p.pending, s)
	p.mu.Unlock()
	if !p.batched {
		p.inner.SendAsync(p.ctx, msg, s.finish)
		return s, nil
	}
	p.log.work.Go(func() { // only Send flushes a batch
		id, err := p.inner.Send(p.ctx, msg)
		if errors.Is(err, context.Canceled) {
			err = client.ErrProducerClosed
		}
		s.finish(id, msg, err)
	})
	return s, nil
}

// await returns nil if a send finishes by the deadline, with whichever result.
func (p *producer) await(ctx context.Context, s *delivery, deadline time.Time) (err error) {
	select {
	case <-s.done:
	case <-time.After(time.Until(deadline)):
		err = client.ErrSendTimeout
	case <-p.ctx.Done():
		err = client.ErrProducerClosed
	case <-ctx.Done():
		err = ctx.Err()
	}
	if s.finished() {
		return nil
	}
	return err
}

// result waits for a message's receipt. An overdue message is never reported as refused, which would have it repeated.
func (p *producer) result(ctx context.Context, s *delivery) (client.MessageID, error) {
	err := p.await(ctx, s, s.due)
	if err == nil && s.err == nil {
		return s.id, nil
	}
	if err == nil {
		err = s.err
	}
	if errors.Is(err, client.ErrProducerClosed) && !time.Now().Before(s.due) {
		err = client.ErrSendTimeout
	}
	return nil, err
}

func (p *producer) send(ctx context.Context, msg *client.ProducerMessage) (client.MessageID, error) {
	s, err := p.start(ctx, msg)
	if err != nil {
		return nil, err
	}
	return p.result(ctx, s)
}

// sendAll sends messages in order without waiting for each receipt. Once one cannot be started, none after it is.
func (p *producer) sendAll(ctx context.Context, msgs []*client.ProducerMessage) []error {
	var sends []*delivery
	var stopped error
	for _, msg := range msgs {
		var s *delivery
		if s, stopped = p.start(ctx, msg); stopped != nil {
			break
		}
		sends = append(sends, s)
	}
	errs := slices.Repeat([]error{stopped}, len(msgs))
	for i, s := range sends {
		_, errs[i] = p.result(ctx, s)
	}
	return errs
}
