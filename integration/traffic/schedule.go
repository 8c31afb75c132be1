package traffic

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"
)

// scheduleStep is how often due messages are handed to the producers.
const scheduleStep = 5 * time.Millisecond

// timetable decides when the messages of one topic are due, and measures their latency from that time. A producer that
// is blocked therefore neither sends less nor hides its wait.
type timetable struct {
	rate   float64   // messages per second
	group  int       // messages that are due together; 0 = 1
	at     time.Time // everything that was due by then is counted
	credit float64   // the part of the next group that had accrued by then
	due    int64     // messages so far

	publish, delivery stopwatch
}

// advance counts the messages that have become due.
func (s *timetable) advance(now time.Time) {
	group := max(s.group, 1)
	rate := s.rate / float64(group)
	s.credit += rate * now.Sub(s.at).Seconds()
	s.at = now
	for s.credit >= 1 {
		s.credit--
		due := now.Add(-time.Duration(s.credit / rate * float64(time.Second)))
		for range group {
			s.publish.start(s.due, due)
			s.delivery.start(s.due, due)
			s.due++
		}
	}
}

func (s *timetable) setRate(rate float64, now time.Time) {
	s.advance(now)
	s.rate = rate
}

// stopwatch times messages until one step of their way.
type stopwatch struct {
	pending map[int64]time.Time // due times, by sequence number
	done    []time.Duration
}

func (w *stopwatch) start(seq int64, due time.Time) {
	if w.pending == nil {
		w.pending = map[int64]time.Time{}
	}
	w.pending[seq] = due
}

// finish ignores a message that has finished before.
func (w *stopwatch) finish(seq int64, now time.Time) {
	if due, ok := w.pending[seq]; ok {
		w.done = append(w.done, now.Sub(due))
		delete(w.pending, seq)
	}
}

func (w *stopwatch) take(now time.Time) Latencies {
	l := Latencies{Done: w.done}
	w.done = nil
	for _, due := range w.pending {
		l.Pending = append(l.Pending, now.Sub(due))
	}
	return l
}

// TakeWaits returns what each topic of a scheduled run, in the layout's order, has waited since the last call.
func (r *Run) TakeWaits() []Waits {
	waits := make([]Waits, len(r.flows))
	for i, f := range r.flows {
		f.mu.Lock()
		now := time.Now()
		waits[i] = Waits{Publish: f.timed.publish.take(now), Delivery: f.timed.delivery.take(now)}
		f.mu.Unlock()
	}
	return waits
}

// Rates returns the rate that each topic of a scheduled run offers, in messages per second.
func (r *Run) Rates() []float64 {
	rates := make([]float64, len(r.flows))
	for i, f := range r.flows {
		f.mu.Lock()
		rates[i] = f.timed.rate
		f.mu.Unlock()
	}
	return rates
}

// startSchedule starts one goroutine that keeps the time, and one for each producer, which may block.
func (r *Run) startSchedule(t testing.TB) {
	t.Helper()
	for _, f := range r.flows {
		f.timed = &timetable{group: r.options.Group, at: time.Now(), credit: 1 - f.stream.Phase}
	}
	if relay := r.options.Relay; relay != nil {
		if err := relay.open(t, r.flows); err != nil {
			t.Fatalf("starting relayed traffic: %v", err)
		}
	}
	var clock, senders sync.WaitGroup
	ticking, stopClock := context.WithCancel(context.Background())
	sending, stopSenders := context.WithCancel(context.Background())
	r.stopSchedule = func() { stopClock(); clock.Wait() }
	r.stopSending = func() { stopSenders(); senders.Wait() }
	t.Cleanup(r.stopSending)
	t.Cleanup(r.stopSchedule)
	due := make([]chan int64, len(r.flows)) // how many messages are due
	for i := range due {
		due[i] = make(chan int64, 1)
		senders.Go(func() { r.sendWhenDue(sending, i, due[i]) })
	}
	clock.Go(func() {
		told := make([]int64, len(r.flows))
		for last := false; !last; time.Sleep(scheduleStep) {
			last = ticking.Err() != nil // one more round, because SetRates also makes messages due
			for i, f := range r.flows {
				f.mu.Lock()
				f.timed.advance(time.Now())
				count := f.timed.due
				f.mu.Unlock()
				if count > told[i] {
					replace(due[i], count)
					told[i] = count
				}
			}
		}
	})
}

// replace leaves the value as the only one in a channel that has one writer and room for one value.
func replace(c chan int64, value int64) {
	select {
	case <-c:
	default:
	}
	c <- value
}

func (r *Run) sendWhenDue(ctx context.Context, topic int, due <-chan int64) {
	f := r.flows[topic]
	for seq := int64(0); ; {
		select {
		case <-ctx.Done():
			return
		case count := <-due:
			for ; seq < count && ctx.Err() == nil; seq++ {
				if f.topic.Relayed {
					r.options.Relay.send(f, topic, seq, r.options.Size)
				} else {
					f.stream.Send(ctx, seq, r.options.Size)
				}
			}
		}
	}
}

// flushSchedule waits until every message that was due has been published. Those that are not by the end of ctx fail.
func (r *Run) flushSchedule(ctx context.Context) {
	defer r.stopSending()
	for _, f := range r.flows {
		for f.unpublished() > 0 && ctx.Err() == nil {
			time.Sleep(20 * time.Millisecond)
		}
		if n := f.unpublished(); n > 0 {
			f.mu.Lock()
			f.tallies[0].fail(fmt.Errorf("%d messages were never acknowledged", n))
			f.mu.Unlock()
		}
	}
}

func (f *flow) unpublished() int {
	if f.timed == nil {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.timed.publish.pending)
}
