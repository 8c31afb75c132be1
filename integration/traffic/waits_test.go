package traffic

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func second(s float64) time.Time {
	return time.Unix(1000, 0).Add(time.Duration(s * float64(time.Second)))
}

func TestLatencyCountsFromTheScheduledTime(t *testing.T) {
	s := timetable{at: second(0), rate: 2}
	s.setRate(4, second(1.25)) // due at 0.5 and 1, and half of the third has accrued
	s.setRate(0, second(1.75)) // due at 1.375 and 1.625
	s.advance(second(60))
	s.publish.finish(0, second(3))
	s.publish.finish(0, second(4)) // a duplicate
	s.publish.finish(2, second(3))
	got := s.publish.take(second(5))
	slices.Sort(got.Pending)
	const ms = time.Millisecond
	want := Latencies{Done: []time.Duration{2500 * ms, 1625 * ms}, Pending: []time.Duration{3375 * ms, 4000 * ms}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if again := s.publish.take(second(5)); len(again.Done) != 0 || len(again.Pending) != 2 {
		t.Errorf("taken again: %v", again)
	}
}

func TestGroupsAreDueTogether(t *testing.T) {
	s := timetable{at: second(0), rate: 6, group: 3}
	s.advance(second(1.25)) // due at 0.5 and 1
	got := s.publish.take(second(2)).Pending
	slices.Sort(got)
	const ms = time.Millisecond
	want := []time.Duration{1000 * ms, 1000 * ms, 1000 * ms, 1500 * ms, 1500 * ms, 1500 * ms}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// waiting returns 500 prompt messages, and so many others with a wait of 2s.
func waiting(done, pending int) Latencies {
	slow := []time.Duration{2 * time.Second}
	return Latencies{Done: append(slices.Repeat([]time.Duration{time.Millisecond}, 500), slices.Repeat(slow, done)...),
		Pending: slices.Repeat(slow, pending)}
}

func TestP99(t *testing.T) {
	for _, c := range []struct {
		latencies Latencies
		want      time.Duration
	}{
		{Latencies{}, 0}, {waiting(5, 0), time.Millisecond}, {waiting(6, 0), 2 * time.Second},
		{waiting(0, 6), 2 * time.Second},
	} {
		if got := c.latencies.P99(); got != c.want {
			t.Errorf("%d done, %d pending: %v, want %v", len(c.latencies.Done), len(c.latencies.Pending), got, c.want)
		}
	}
}

func TestSlowMessagesAreCountedOnce(t *testing.T) {
	var all Waits
	for _, l := range []Latencies{waiting(0, 7), waiting(3, 4), waiting(2, 2)} {
		all.Extend(Waits{Publish: l})
	}
	if got := all.Publish.Over(time.Second); got != 7 {
		t.Errorf("%d messages, want 7", got)
	}
}

func TestRecoveryTime(t *testing.T) {
	for name, c := range map[string]struct {
		late map[int]Waits // by second
		want time.Duration
	}{
		"never late":       {nil, 0},
		"before the start": {map[int]Waits{8: {Publish: waiting(400, 0)}}, 0},
		"publishing":       {map[int]Waits{14: {Publish: waiting(400, 0)}}, 4 * time.Second},
		"a relapse": {map[int]Waits{14: {Publish: waiting(400, 0)}, 30: {Delivery: waiting(400, 0)}},
			20 * time.Second},
		"a short pause of one bundle": {map[int]Waits{20: {Publish: waiting(10, 0)}}, 0},
		"a stranded consumer":         {map[int]Waits{39: {Delivery: waiting(0, 40)}}, 29 * time.Second},
	} {
		var r Recovery
		for s := range 40 {
			waits, late := c.late[s]
			if !late {
				waits = Waits{waiting(0, 0), waiting(0, 0)}
			}
			r.Observe(second(float64(s)), waits)
		}
		if got := r.Since(second(10)); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestReliefLeavesTheLowestPeak(t *testing.T) {
	for _, c := range []struct {
		rates    [3]float64 // of each broker's ten bundles
		capacity []float64
		moves    int
		want     string
	}{
		{[3]float64{4.5, 4.5, 4.5}, []float64{100, 100, 100}, 0, "[0.45 0.45 0.45]"},
		{[3]float64{11, 4.5, 4.5}, []float64{100, 100, 100}, 4, "[0.66 0.67 0.67]"},
		{[3]float64{4.5, 14, 4.5}, []float64{100, 100, 100}, 4, "[0.73 0.84 0.73]"},
		{[3]float64{4.5, 4.5, 4.5}, []float64{100, 100, 30}, 6, "[0.58 0.58 0.60]"},
	} {
		bundles := map[string]Placed{}
		for i := range 30 {
			bundles[fmt.Sprint(i)] = Placed{c.rates[i%3], i % 3}
		}
		moves := Relief(bundles, c.capacity)
		for name, to := range moves {
			bundles[name] = Placed{bundles[name].Rate, to}
		}
		used := Utilization(bundles, c.capacity)
		for i := range used {
			used[i] -= 1e-6 // halves round alike, whatever the order of the sum
		}
		if got := fmt.Sprintf("%.2f", used); got != c.want || len(moves) != c.moves {
			t.Errorf("%v of %v: %s after %d moves, want %s after %d", c.rates, c.capacity, got, len(moves), c.want,
				c.moves)
		}
	}
}
