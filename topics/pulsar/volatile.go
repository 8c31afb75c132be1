package pulsar

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/ballast-lb/ballast/topics"
)

// volatile is a subscription of a non-persistent topic, which has no history: what matters is to be connected, to know
// when one was not, and to take every message that the broker sends.
type volatile struct {
	*loop
	open      func(tap) (source, error)
	exists    func(ctx context.Context, n topics.Name) (bool, error)
	consumers func(ctx context.Context, n topics.Name, subscription string) (int, error)
	auditDue  time.Time
	sound     time.Time // when the subscription was last known to work, by the status clock
}

var _ topics.Subscription = (*volatile)(nil)

// named is a source that knows the name of its subscription.
type named interface{ subscription() string }

// subscribe begins; it fails if the topic cannot be read now.
func (s *volatile) subscribe(ctx context.Context, o topics.SubscribeOptions) error {
	if o.Compacted {
		return fmt.Errorf("subscribe to %s: only persistent topics can be read compacted", s.name)
	}
	s.silence = o.Silence
	s.opener = func() func(tap) (source, error) { return s.open }
	s.opened = func() { s.auditDue, s.sound = s.heard.Add(s.options.Audit), s.options.Now() }
	s.chores = func() []task { return []task{{s.auditDue, s.audit}} }
	s.accept = func(r record) (topics.Message, bool) {
		s.sound = r.received
		return s.deliver(r)
	}
	open := s.first
	if o.Existing {
		if err := mustExist(ctx, s.name, s.exists); err != nil {
			return err
		}
		open = s.firstOfExisting
	}
	if err := open(ctx); err != nil {
		return fmt.Errorf("subscribe to %s: %w", s.name, err)
	}
	s.opened()
	s.change(func(st *topics.Status) { st.CaughtUp = true })
	return nil
}

// misroutedLimit is how long lookups of a topic that exists may lead to a broker that does not have it.
const misroutedLimit = 10 * time.Second

// firstOfExisting opens a topic that was just seen. The Extensible load manager gives concurrent lookups in one bundle
// the same answer, although its load topics belong to the leader and the other topics to the bundle's owner.
func (s *volatile) firstOfExisting(ctx context.Context) error {
	return backoff.Retry(func() error {
		err := s.first(ctx)
		if err != nil && strings.Contains(err.Error(), "TopicNotFound") {
			return err
		}
		return backoff.Permanent(err)
	}, backoff.WithContext(backoff.NewExponentialBackOff(backoff.WithMaxElapsedTime(misroutedLimit)), ctx))
}

// mustExist is ErrNoTopic when there is no such topic.
func mustExist(ctx context.Context, n topics.Name, exists func(context.Context, topics.Name) (bool, error)) error {
	ok, err := exists(ctx, n)
	if err == nil && !ok {
		err = fmt.Errorf("%w: %s", topics.ErrNoTopic, n)
	}
	return err
}

// audit asks the broker whether the subscription still has its consumer. A library that believes to be connected while
// the broker knows nothing of it would otherwise look like a quiet topic.
func (s *volatile) audit() {
	src := s.src
	s.auditDue = time.Now().Add(s.options.Audit)
	s.start(func() (apply, dispose func()) {
		asked := s.options.Now()
		n, err := s.consumers(s.ctx, s.name, src.(named).subscription())
		return func() {
			switch {
			case err != nil:
				s.trouble(err) // the broker cannot be asked: that says nothing about the subscription
			case s.src != src || !s.Status().Connected: // it is being repaired
			case n == 0:
				s.resubscribe("the broker has no such subscription", s.sound)
			case s.sound.Before(asked):
				s.sound = asked
			}
		}, nil
	})
}
