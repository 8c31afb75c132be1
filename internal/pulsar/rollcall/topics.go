package rollcall

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics"
)

// impatientLog gives up the topics of the brokers that a RollCall has abandoned.
type impatientLog struct {
	topics.Log
	roll  *RollCall
	admin *admin.Client
}

// Log returns a log that gives up the topics of abandoned brokers.
func (r *RollCall) Log(log topics.Log, client *admin.Client) topics.Log {
	return impatientLog{Log: log, roll: r, admin: client}
}

// givenUp returns why a context of RollCall.bound has ended if the roll call ended it, and otherwise err.
func givenUp(ctx context.Context, err error) error {
	cause, ok := errors.AsType[*webclient.Error](context.Cause(ctx))
	if ok && errors.Is(cause, webclient.ErrAbandoned) {
		return cause
	}
	return err
}

// bound finds out whether an abandoned broker has the topic by asking for its statistics, which only the owner has.
func (l impatientLog) bound(ctx context.Context, topic string) (context.Context, func()) {
	return l.roll.bound(ctx, func(ctx context.Context) error {
		_, err := l.admin.Publishers(ctx, topic)
		if failed, ok := errors.AsType[*webclient.Error](err); ok && errors.Is(err, webclient.ErrAbandoned) {
			return &webclient.Error{Kind: failed.Kind, Reason: failed.Reason, Temporary: true, Err: failed.Err}
		}
		return nil
	})
}

// openLimit is how long beyond its patience a command waits for a topic to open. The client library keeps looking up a
// topic that has no owner.
const openLimit = 10 * time.Second

// opening is bound for opening a topic. It ends at once for a topic that was given up.
func (l impatientLog) opening(ctx context.Context, topic string) (context.Context, func()) {
	limit := l.roll.patience + openLimit
	why := &webclient.Error{Kind: webclient.Timeout, Err: webclient.ErrAbandoned,
		Reason: fmt.Sprintf("no broker served %s within %v", topic, limit)}
	if reason := l.roll.whyGivenUp(topic); reason != "" {
		limit, why.Reason = 0, reason
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, why)
	ctx, done := l.bound(ctx, topic)
	l.roll.timed(ctx)
	return ctx, func() {
		done()
		cancel()
	}
}

// Publisher implements topics.Log.
func (l impatientLog) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	ctx, done := l.opening(ctx, topic)
	defer done()
	pub, err := l.Log.Publisher(ctx, topic, o)
	if err != nil {
		return nil, givenUp(ctx, err)
	}
	return pub, nil
}

// Subscribe implements topics.Log. For one of the Extensible load manager's topics, it returns a disconnected
// subscription instead of giving up, so that an observation still has what the other brokers say.
func (l impatientLog) Subscribe(ctx context.Context, topic string,
	o topics.SubscribeOptions) (topics.Subscription, error) {
	opening, opened := l.opening(ctx, topic)
	defer opened()
	sub, err := l.Log.Subscribe(opening, topic, o)
	if err == nil {
		reading, done := l.bound(context.WithoutCancel(ctx), topic)
		return &impatientSubscription{Subscription: sub, reading: reading, done: done}, nil
	}
	err = givenUp(opening, err)
	l.roll.giveUp(topic, err)
	pulsars := []string{topics.BrokerLoadData, topics.TopBundles, topics.ServiceUnitState}
	if errors.Is(err, webclient.ErrAbandoned) && slices.Contains(pulsars, topic) && o.From == topics.Earliest {
		return disconnected{why: err, since: time.Now().Add(-l.roll.patience)}, nil
	}
	return nil, err
}

// impatientSubscription counts as disconnected if it is given up before it has caught up.
type impatientSubscription struct {
	topics.Subscription
	reading context.Context
	done    func()
}

func (s *impatientSubscription) Status() topics.Status {
	st := s.Subscription.Status()
	if err := givenUp(s.reading, nil); err != nil && !st.CaughtUp {
		st.Connected, st.LastError = false, err.Error()
	}
	return st
}

// Receive fails only for a caller that polls, as topics.Drain does. An error would end a view's other feeds too.
func (s *impatientSubscription) Receive(ctx context.Context) (topics.Message, error) {
	m, err := s.Subscription.Receive(ctx)
	if errors.Is(err, context.DeadlineExceeded) && !s.Subscription.Status().CaughtUp {
		err = givenUp(s.reading, err)
	}
	return m, err
}

func (s *impatientSubscription) Close() error {
	s.done()
	return s.Subscription.Close()
}

// disconnected is a subscription that never delivers anything.
type disconnected struct {
	why   error
	since time.Time
}

func (d disconnected) Status() topics.Status {
	return topics.Status{BlindSince: d.since, LastError: d.why.Error()}
}

func (disconnected) Close() error { return nil }

func (disconnected) Receive(ctx context.Context) (topics.Message, error) {
	<-ctx.Done()
	return topics.Message{}, ctx.Err()
}

// AbandonedTopic returns why a subscription was given up, or nil.
func AbandonedTopic(sub topics.Subscription) error {
	switch s := sub.(type) {
	case disconnected:
		return s.why
	case *impatientSubscription:
		return givenUp(s.reading, nil)
	}
	return nil
}
