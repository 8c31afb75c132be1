package pulsar

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ballast-lb/ballast/topics"
)

// fakeTopic is a persistent topic with readers that lose what the library's lose.
type fakeTopic struct {
	mu      sync.Mutex
	ledger  int64
	all     []record
	gone    map[position]bool // compacted away
	end     *position         // what the broker says is the last message; nil = what it is
	refuse  error             // no reader is opened, none is answered
	readers []*fakeReader
}

func newFakeTopic() *fakeTopic { return &fakeTopic{ledger: 10, gone: map[position]bool{}} }

// publish adds an entry: one message, or a batch.
func (f *fakeTopic) publish(events ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	entry := int64(0)
	if n := len(f.all); n > 0 && f.all[n-1].id.ledger == f.ledger {
		entry = f.all[n-1].id.entry + 1
	}
	for i, e := range events {
		f.all = append(f.all, record{key: e[:1], payload: []byte(e[2:]), received: time.Now(),
			id: position{ledger: f.ledger, entry: entry, index: int32(i), size: int32(len(events))}})
	}
	f.poke()
}

func (f *fakeTopic) poke() {
	for _, r := range f.readers {
		select {
		case r.more <- struct{}{}:
		default:
		}
	}
}

func (f *fakeTopic) change(edit func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	edit()
	f.poke()
}

// restart closes the ledger. The library connects its readers again, without the messages that waited in them.
func (f *fakeTopic) restart(lost int) {
	f.mu.Lock()
	f.ledger += 5
	readers := f.readers
	f.mu.Unlock()
	for _, r := range readers {
		r.tap("the connection was lost")
	}
	f.change(func() {
		for _, r := range readers {
			r.at = min(r.at+lost, len(f.all))
		}
	})
}

// fakeReader is a reader of the library.
type fakeReader struct {
	topic *fakeTopic
	tap   tap
	out   chan record
	stop  chan struct{}
	done  chan struct{}
	more  chan struct{}

	// Guarded by the topic.
	at        int // the next message
	compacted bool
	dead      bool // delivers nothing more
}

func (f *fakeTopic) open(after position, compacted bool, t tap) (source, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refuse != nil {
		return nil, f.refuse
	}
	r := &fakeReader{topic: f, tap: t, compacted: compacted, out: make(chan record), stop: make(chan struct{}),
		done: make(chan struct{}), more: make(chan struct{}, 1)}
	if !after.complete() { // the library begins with the whole batch again
		after = position{ledger: after.ledger, entry: after.entry, index: -1}
	}
	for r.at < len(f.all) && !after.less(f.all[r.at].id) {
		r.at++
	}
	f.readers = append(f.readers, r)
	go r.run()
	return r, nil
}

func (r *fakeReader) next() (record, bool) {
	r.topic.mu.Lock()
	defer r.topic.mu.Unlock()
	for !r.dead && r.at < len(r.topic.all) {
		m := r.topic.all[r.at]
		r.at++
		if !r.compacted || !r.topic.gone[m.id] {
			return m, true
		}
	}
	return record{}, false
}

func (r *fakeReader) run() {
	defer close(r.done)
	for {
		var out chan record
		m, ok := r.next()
		if ok {
			out = r.out
		}
		select {
		case out <- m:
		case <-r.stop:
			return
		case <-r.more:
			if ok { // it waits on
				select {
				case r.out <- m:
				case <-r.stop:
					return
				}
			}
		}
	}
}

func (r *fakeReader) messages() <-chan record { return r.out }

func (r *fakeReader) last() (position, error) {
	r.topic.mu.Lock()
	defer r.topic.mu.Unlock()
	switch all := r.topic.all; {
	case r.topic.refuse != nil:
		return before, r.topic.refuse
	case r.topic.end != nil:
		return *r.topic.end, nil
	case len(all) == 0:
		return before, nil
	default:
		return all[len(all)-1].id, nil
	}
}

func (r *fakeReader) close() {
	close(r.stop)
	<-r.done
}

func (f *fakeTopic) subscribe(work *group, o topics.SubscribeOptions) (*persistent, error) {
	n := topics.Name{Persistent: true, Tenant: "a", Namespace: "b", Local: "c"}
	options := Options{Logger: slog.New(slog.DiscardHandler), MaxPayload: 1000}.withDefaults()
	s := &persistent{loop: newLoop(n, options, work), open: f.open,
		exists: func(context.Context, topics.Name) (bool, error) {
			return len(f.all) > 0, f.refuse
		}}
	return s, s.subscribe(context.Background(), o)
}

// bubble runs a test on a clock of its own, with a subscription of a fresh topic, and checks that no goroutine is left.
func bubble(t *testing.T, o topics.SubscribeOptions, history []string,
	run func(t *testing.T, f *fakeTopic, s *persistent)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var work group
		f := newFakeTopic()
		for _, e := range history {
			kept, compacted := strings.CutPrefix(e, "compacted ")
			f.publish(kept)
			f.gone[f.all[len(f.all)-1].id] = compacted
		}
		s, err := f.subscribe(&work, o)
		if err != nil {
			t.Fatal(err)
		}
		run(t, f, s)
		_ = s.Close()
		work.Wait()
	})
}

// allOf receives until nothing comes for a minute.
func allOf(t *testing.T, s topics.Subscription) []string {
	t.Helper()
	var got []string
	for {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		m, err := s.Receive(ctx)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) {
			return got
		}
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprintf("%s=%s", m.Key, m.Payload))
	}
}

func wantEvents(t *testing.T, got []string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
}

var earliest = topics.SubscribeOptions{From: topics.Earliest}

func TestReadsOn(t *testing.T) {
	bubble(t, earliest, []string{"a=1", "a="}, func(t *testing.T, f *fakeTopic, s *persistent) {
		if s.Status().CaughtUp {
			t.Error("caught up before anything was received")
		}
		wantEvents(t, allOf(t, s), "a=1", "a=")
		f.publish("b=1", "c=1", "d=1")
		f.publish("e=" + strings.Repeat("x", 1001))
		wantEvents(t, allOf(t, s), "b=1", "c=1", "d=1")
		if st := s.Status(); !st.CaughtUp || st.Messages != 5 || st.Tombstones != 1 || st.Skipped != 1 ||
			st.Resubscribe != 0 {
			t.Errorf("status %+v", st)
		}
	})
}

// TestLatestIsExact: a subscription that begins at the end gives what comes after that moment, also when its reader is
// lost before anything came.
func TestLatestIsExact(t *testing.T) {
	bubble(t, topics.SubscribeOptions{}, []string{"a=1", "b="}, func(t *testing.T, f *fakeTopic, s *persistent) {
		if !s.Status().CaughtUp {
			t.Errorf("status %+v", s.Status())
		}
		f.publish("c=")
		f.restart(1)
		wantEvents(t, allOf(t, s), "c=")
	})
}

// TestLostConnection: what the library loses when it connects again comes from a new reader, and nothing comes twice.
func TestLostConnection(t *testing.T) {
	bubble(t, earliest, []string{"a=1"}, func(t *testing.T, f *fakeTopic, s *persistent) {
		wantEvents(t, allOf(t, s), "a=1")
		f.publish("b=1", "c=1", "d=1")
		if m, err := s.Receive(t.Context()); err != nil || m.Key != "b" {
			t.Fatalf("%+v, %v", m, err)
		}
		f.publish("e=1")
		f.change(func() { f.refuse = errors.New("no broker") })
		f.restart(2)
		f.publish("f=1")
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if m, err := s.Receive(ctx); err == nil {
			t.Errorf("received %+v without a reader", m)
		}
		if st := s.Status(); st.Connected || st.CaughtUp || st.Blind != 5*time.Second || st.LastError != "no broker" {
			t.Errorf("status %+v", st)
		}
		f.change(func() { f.refuse = nil })
		wantEvents(t, allOf(t, s), "c=1", "d=1", "e=1", "f=1")
		if st := s.Status(); !st.Connected || !st.CaughtUp || st.Resubscribe != 1 || st.Uncertain != 0 {
			t.Errorf("status %+v", st)
		}
	})
}

func TestAnOpeningThatHangsIsReplaced(t *testing.T) {
	for name, took := range map[string][]time.Duration{
		"at the previous owner": {time.Minute, 0},
		"at a slow owner":       {8 * time.Second},
	} {
		bubble(t, earliest, []string{"a=1"}, func(t *testing.T, f *fakeTopic, s *persistent) {
			wantEvents(t, allOf(t, s), "a=1")
			var attempts atomic.Int64
			s.open = func(after position, compacted bool, tap tap) (source, error) {
				time.Sleep(took[min(int(attempts.Add(1)), len(took))-1])
				return f.open(after, compacted, tap)
			}
			f.restart(0)
			f.publish("b=1")
			wantEvents(t, allOf(t, s), "b=1")
			if blind, most := s.Status().Blind, firstPatience+3*took[len(took)-1]; blind > most {
				t.Errorf("%s: it was blind for %v, want at most %v", name, blind, most)
			}
		})
	}
}

// TestDeadReader: a reader that looks connected and brings nothing is replaced, and
// until then the subscription is not caught up.
func TestDeadReader(t *testing.T) {
	bubble(t, earliest, []string{"a=1"}, func(t *testing.T, f *fakeTopic, s *persistent) {
		wantEvents(t, allOf(t, s), "a=1")
		f.change(func() { f.readers[0].dead = true })
		f.publish("b=1")
		f.publish("b=")
		wantEvents(t, allOf(t, s), "b=1", "b=")
		if st := s.Status(); st.Resubscribe != 1 || !st.CaughtUp {
			t.Errorf("status %+v", st)
		}
		f.change(func() { f.end = &position{ledger: 99} })
		wantEvents(t, allOf(t, s))
		if st := s.Status(); st.CaughtUp || !strings.Contains(st.LastError, "the topic ends at 99:0:0") {
			t.Errorf("caught up although the broker says there is more: %+v", st)
		}
	})
}

// TestBrokerCannotSay: while the last message of the topic is not known, the subscription is not caught up.
func TestBrokerCannotSay(t *testing.T) {
	bubble(t, earliest, []string{"a=1"}, func(t *testing.T, f *fakeTopic, s *persistent) {
		f.change(func() { f.refuse = errors.New("no answer") })
		wantEvents(t, allOf(t, s), "a=1")
		if st := s.Status(); st.Connected || st.CaughtUp || st.LastError != "no answer" {
			t.Errorf("status %+v", st)
		}
		f.change(func() { f.refuse = nil })
		wantEvents(t, allOf(t, s))
		if st := s.Status(); !st.Connected || !st.CaughtUp {
			t.Errorf("status %+v", st)
		}
	})
}

// TestCompacted: what was compacted is read so; then tombstones count, and one that is compacted during a short break
// still comes. After a long one it may be gone, and the status says so.
func TestCompacted(t *testing.T) {
	o := topics.SubscribeOptions{From: topics.Earliest, Compacted: true}
	for name, test := range map[string]struct {
		pause     time.Duration
		want      []string
		uncertain int64
	}{
		"short": {5 * time.Second, []string{"b=", "c=1"}, 0},
		"long":  {2 * time.Minute, []string{"c=1"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, o, []string{"compacted a=1", "b=1"}, func(t *testing.T, f *fakeTopic, s *persistent) {
				wantEvents(t, allOf(t, s), "b=1")
				f.change(func() { f.refuse = errors.New("no broker") })
				f.restart(0)
				time.Sleep(test.pause)
				f.publish("b=")
				f.publish("c=1")
				f.change(func() { f.refuse, f.gone[f.all[1].id], f.gone[f.all[2].id] = nil, true, true })
				wantEvents(t, allOf(t, s), test.want...)
				if st := s.Status(); !st.CaughtUp || st.Uncertain != test.uncertain {
					t.Errorf("status %+v", st)
				}
			})
		})
	}
	// The reader is lost while it reads what was compacted.
	bubble(t, o, []string{"a=1", "b=1"}, func(t *testing.T, f *fakeTopic, s *persistent) {
		if _, err := s.Receive(t.Context()); err != nil {
			t.Fatal(err)
		}
		f.restart(0)
		wantEvents(t, allOf(t, s), "b=1")
		if st := s.Status(); !st.CaughtUp || st.Uncertain != 1 {
			t.Errorf("status %+v", st)
		}
	})
	// Brokers name no message of a topic of which nothing is left.
	bubble(t, o, nil, func(t *testing.T, _ *fakeTopic, s *persistent) {
		if st := s.Status(); !st.CaughtUp {
			t.Errorf("status %+v", st)
		}
	})
}

func TestSilenceResubscribes(t *testing.T) {
	bubble(t, topics.SubscribeOptions{Silence: 50 * time.Second}, nil, func(t *testing.T, f *fakeTopic, s *persistent) {
		wantEvents(t, allOf(t, s))
		if st := s.Status(); st.Resubscribe != 1 || !st.Connected || !st.CaughtUp {
			t.Errorf("status %+v", st)
		}
		f.publish("a=1")
		wantEvents(t, allOf(t, s), "a=1")
	})
}

func TestCannotBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var work group
		f := newFakeTopic()
		s, err := f.subscribe(&work, topics.SubscribeOptions{Existing: true})
		if !errors.Is(err, topics.ErrNoTopic) {
			t.Errorf("subscribe: %v, want ErrNoTopic", err)
		}
		_ = s.Close()
		f.refuse = errors.New("who are you?")
		for _, o := range []topics.SubscribeOptions{{}, earliest, {Existing: true}} {
			s, err := f.subscribe(&work, o)
			if !errors.Is(err, f.refuse) {
				t.Errorf("subscribe: %v, want the broker's answer", err)
			}
			_ = s.Close()
		}
		work.Wait()
	})
}

func TestCloseWhileWaiting(t *testing.T) {
	bubble(t, earliest, nil, func(t *testing.T, f *fakeTopic, s *persistent) {
		done := make(chan error, 1)
		go func() {
			_, err := s.Receive(context.Background())
			done <- err
		}()
		synctest.Wait()
		f.change(func() { f.refuse = errors.New("down") })
		f.restart(0) // from now on it tries to open a reader
		time.Sleep(time.Second)
		_ = s.Close()
		if err := <-done; !errors.Is(err, topics.ErrClosed) {
			t.Errorf("receive: %v, want ErrClosed", err)
		}
	})
}

// bubbled hides testing.T's Deadline, which must not be asked for in a bubble.
type bubbled struct{ rapid.TB }

// TestNothingIsLost publishes at random, alone and in batches, while connections end, readers lose what waits in them
// and die, and brokers do not answer for moments: every message arrives once and in order.
func TestNothingIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rapid.Check(bubbled{t}, func(rt *rapid.T) {
			f, work := newFakeTopic(), &group{}
			var want, got []string
			publish := func() {
				var events []string
				for range rapid.IntRange(1, 4).Draw(rt, "batch") {
					e := fmt.Sprintf("%s=%d", rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "key"), len(want))
					if rapid.Bool().Draw(rt, "tombstone") {
						e = e[:2]
					}
					events, want = append(events, e), append(want, e)
				}
				f.publish(events...)
			}
			for range rapid.IntRange(0, 10).Draw(rt, "history") {
				publish()
			}
			s, err := f.subscribe(work, earliest)
			if err != nil {
				rt.Fatal(err)
			}
			defer work.Wait()
			defer s.Close()
			receive := func(n int) {
				for range n {
					ctx, cancel := context.WithTimeout(context.Background(), time.Second)
					if m, err := s.Receive(ctx); err == nil {
						got = append(got, fmt.Sprintf("%s=%s", m.Key, m.Payload))
					}
					cancel()
				}
			}
			for range rapid.IntRange(0, 30).Draw(rt, "steps") {
				switch rapid.IntRange(0, 8).Draw(rt, "step") {
				case 0, 1:
					f.restart(rapid.IntRange(0, 4).Draw(rt, "lost"))
				case 2:
					f.change(func() { f.readers[len(f.readers)-1].dead = true })
				case 3:
					f.change(func() { f.refuse = errors.New("not now") })
				case 4:
					f.change(func() { f.refuse = nil })
				case 5:
					receive(rapid.IntRange(1, 5).Draw(rt, "receive"))
				default:
					publish()
				}
			}
			f.change(func() { f.refuse = nil })
			for range 300 { // seconds
				if receive(1); len(got) >= len(want) && s.Status().CaughtUp {
					break
				}
			}
			if diff := cmp.Diff(want, got); diff != "" {
				rt.Fatalf("events (-published +received):\n%s\nstatus %+v", diff, s.Status())
			}
			if st := s.Status(); st.Uncertain != 0 || !st.CaughtUp {
				rt.Fatalf("status %+v", st)
			}
		})
	})
}
