package pulsar

import (
	"context"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

// persistent is a subscription of a persistent topic. Whenever its reader loses the connection, a new one is opened
// after the last message that was handed out: so nothing is missing and nothing comes twice.
type persistent struct {
	*loop
	exists   func(ctx context.Context, n topics.Name) (bool, error)
	open     func(after position, compacted bool, t tap) (source, error)
	compacts bool

	// Owned by the goroutine that calls Receive.
	pos    position  // everything up to here was handed out or left out
	end    position  // the last message of the topic, as far as is known
	known  bool      // end was asked for since the reader was opened
	whole  bool      // pos has reached the end once: what was compacted before is through
	stale  bool      // the reader may have missed what was compacted away
	behind time.Time // since when the reader has brought nothing although the topic has more
	askDue time.Time // when the topic's last message is asked for
}

var _ topics.Subscription = (*persistent)(nil)

// compactedAfter is how long a break may last until tombstones may be missing that were written meanwhile: brokers look
// for topics to compact once a minute, and delete later what was compacted.
const compactedAfter = time.Minute

// subscribe begins; it fails if the topic cannot be read now.
func (s *persistent) subscribe(ctx context.Context, o topics.SubscribeOptions) error {
	s.silence, s.compacts, s.pos = o.Silence, o.Compacted, before
	s.accept, s.chores, s.opened, s.opener = s.take, s.tasks, s.begin, s.next
	if o.Existing {
		if err := mustExist(ctx, s.name, s.exists); err != nil {
			return err
		}
	}
	if o.From == topics.Latest {
		if err := s.skipHistory(ctx); err != nil {
			return fmt.Errorf("subscribe to %s: %w", s.name, err)
		}
	}
	if err := s.first(ctx); err != nil {
		return fmt.Errorf("subscribe to %s: %w", s.name, err)
	}
	end, err := await(ctx, s.work, s.src.last, func(position) {})
	if err != nil {
		return fmt.Errorf("ask for the last message of %s: %w", s.name, err)
	}
	s.learn(end)
	return nil
}

// skipHistory finds the end of the topic and begins there. A reader that was opened at the end would begin at a later
// one after it lost its connection.
func (s *persistent) skipHistory(ctx context.Context) error {
	end, err := await(ctx, s.work, func() (position, error) {
		src, err := s.open(latest, s.compacts, func(string) {})
		if err != nil {
			return before, err
		}
		defer src.close()
		return src.last()
	}, func(position) {})
	s.pos = end
	return err
}

// next is how to go on reading. What was compacted is read compacted. Afterwards every message is wanted, tombstones
// too, which compaction removes: if some of them may be gone, the status says so, and whoever needs them reads the
// topic anew.
func (s *persistent) next() func(tap) (source, error) {
	after := s.pos
	s.stale = s.compacts && (!s.whole || s.blindNow() > compactedAfter)
	compacted := s.stale
	return func(t tap) (source, error) { return s.open(after, compacted, t) }
}

// begin is told that a reader was opened again.
func (s *persistent) begin() {
	s.known, s.askDue = false, s.heard
	if s.stale {
		s.logger.Warn("messages may be missing: the topic may have been compacted while it was not read", "after", s.pos)
		s.change(func(st *topics.Status) { st.Uncertain++ })
	}
	s.settle()
}

// learn takes in what the last message of the topic is.
func (s *persistent) learn(end position) {
	now := time.Now()
	if !s.known || s.end.less(end) {
		s.behind = now
	}
	s.end, s.known, s.askDue = end, true, now.Add(s.options.TailCheck)
	s.settle()
}

// settle updates whether everything that the topic is known to hold has been handed out.
func (s *persistent) settle() {
	caught := s.known && !s.pos.less(s.end)
	s.whole = s.whole || caught
	s.change(func(st *topics.Status) { st.CaughtUp = caught })
}

// take hands a message out. What came before the connection was lost is left to the next reader: the library may have
// lost what was before it.
func (s *persistent) take(r record) (topics.Message, bool) {
	if s.broken() != "" || !s.pos.less(r.id) {
		return topics.Message{}, false
	}
	s.pos, s.behind = r.id, s.heard
	defer s.settle()
	// In a compacted read, a message without key and payload is the place of one that compaction took out of its batch.
	if s.compacts && r.key == "" && len(r.payload) == 0 {
		return topics.Message{}, false
	}
	return s.deliver(r)
}

// tasks are to find out whether there is more than what came, and to read anew when it does not come.
func (s *persistent) tasks() []task {
	if s.known && s.pos.less(s.end) {
		return []task{{s.behind.Add(s.options.Patience), func() {
			s.resubscribe(fmt.Sprintf("nothing came after %v although the topic ends at %v", s.pos, s.end), time.Time{})
		}}}
	}
	return []task{{s.askDue, s.ask}}
}

// ask asks for the last message of the topic.
func (s *persistent) ask() {
	src := s.src
	s.askDue = time.Now().Add(time.Hour) // the answer sets the next time
	s.start(func() (apply, dispose func()) {
		end, err := src.last()
		return func() {
			switch {
			case s.src != src: // there is another reader by now
			case err != nil:
				s.resubscribe(err.Error(), time.Time{})
			default:
				s.learn(end)
			}
		}, nil
	})
}
