package guard

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// Bad ends of moves that ran at once are one step, and one after the other they are as many; an operator ends the
// back-off.
func TestTheHoldAfterBadEnds(t *testing.T) {
	lim := Limits{MovesAtOnce: 4}
	bundle := "t/n/"
	fails := func(st State, begun, at int64) State {
		bundle += "0" // a different one each time
		return Learn(st, Outcome{Decision: plan.Decision{Bundle: bundle}, At: at, Millis: at - begun}, lim)
	}
	minutes := func(st State, at int64) int64 { return max(st.Pace.BackOffUntil-at, 0) / 60_000 }

	together := State{}
	for i := range int64(10) { // all began at 1000, and end shortly after each other
		together = fails(together, 1000, 31_000+i)
	}
	if together.Pace.Strikes != 1 || !none(BacksOff(together, 31_010, lim)) {
		t.Errorf("ten at once are %d steps, held: %s", together.Pace.Strikes, BacksOff(together, 31_010, lim))
	}

	st, at := State{}, int64(1000)
	for i, want := range []int64{0, 0, 1, 2, 4, 8, 8, 8} {
		st = fails(st, at, at) // refused within the same millisecond
		if got := minutes(st, at); got != want {
			t.Errorf("after %d in a row nothing moves for %d minutes, want %d", i+1, got, want)
		}
		if why := BacksOff(st, at, lim); (why.Code == BackingOff.ID) != (want > 0) {
			t.Errorf("after %d in a row: %q", i+1, why)
		}
		at += want * 60_000
	}
	held := fails(st, at, at)
	if none(BacksOff(held, at, lim)) {
		t.Fatal("nothing is held")
	}
	if why := BacksOff(held, at, Limits{}); !none(why) {
		t.Errorf("without the rule: %s", why)
	}
	free := EndBackOff(held)
	if !none(BacksOff(free, at, lim)) || none(BacksOff(held, at, lim)) {
		t.Error("the back-off goes on, or the state before was changed")
	}
	for range 2 {
		free = fails(free, at, at)
	}
	if !none(BacksOff(free, at, lim)) {
		t.Error("two more bad ends bring the back-off back")
	}
	if free = fails(free, at, at); minutes(free, at) != 1 {
		t.Errorf("three more back off for %d minutes, want 1", minutes(free, at))
	}
}

func TestOneUnmovableBundleDoesNotStopTheCluster(t *testing.T) {
	lim, st := Limits{MovesAtOnce: 4, FailureCoolDown: 600_000}, State{}
	at := now
	for attempt := 1; attempt <= 40; attempt++ {
		st = Learn(st, Outcome{Decision: transfer(first, b2), At: at}, lim)
		if why := BacksOff(st, at, lim); !none(why) || st.Failures[first] != attempt {
			t.Fatalf("attempt %d: %d failures counted, backoff %q", attempt, st.Failures[first], why)
		}
		at += int64(attempt) * 60_000
	}
}

func TestStoredBackoffIsCapped(t *testing.T) {
	st, lim := State{Pace: Pace{At: now, BackOffUntil: now + maxPause}}, Limits{MovesAtOnce: 4}
	if none(BacksOff(st, now+7*60_000, lim)) || !none(BacksOff(st, now+8*60_000, lim)) {
		t.Error("a stored backoff of a day must end after 8m")
	}
}

func TestSlowMovesDeferOnlyBalancing(t *testing.T) {
	lim, st, at := Limits{MovesAtOnce: 4, SlowMove: 20_000}, State{}, now
	for _, bundle := range []string{"t/n/1", "t/n/2", "t/n/3"} {
		if why := DefersBalancing(st, at); !none(why) {
			t.Fatalf("before the move of %s: %s", bundle, why)
		}
		at += 45_000
		st = Learn(st, Outcome{Decision: plan.Decision{Bundle: bundle}, Moved: true, Millis: 45_000, At: at}, lim)
	}
	if why := BacksOff(st, at, lim); !none(why) {
		t.Errorf("slow moves stop drains and relief: %s", why)
	}
	if none(DefersBalancing(st, at+59_000)) || !none(DefersBalancing(st, at+60_000)) ||
		!none(DefersBalancing(EndBackOff(st), at)) {
		t.Errorf("balancing must be deferred for 1m, or until a resume: %+v", st.Pace)
	}
}

func TestRetryCooldownGrowsWithOutage(t *testing.T) {
	lim := Limits{FailureCoolDown: 600_000}
	for _, tc := range []struct{ unserved, automatic, ordered int64 }{
		{0, 10_000, 10_000}, {2000, 10_000, 10_000}, {75_000, 300_000, 75_000}, {400_000, 600_000, 400_000},
	} {
		d := transfer(first, b2)
		c := check{snap: &balance.Snapshot{Now: now}, lim: lim,
			st: Learn(State{}, Outcome{Decision: d, At: now, Unserved: tc.unserved}, lim)}
		_, automatic := c.bundleRests(&d)
		d.PulsarReason = plan.Admin
		if _, ordered := c.bundleRests(&d); automatic-now != tc.automatic || ordered-now != tc.ordered {
			t.Errorf("%+v: the cooldowns are %d and %d ms", tc, automatic-now, ordered-now)
		}
	}
}
