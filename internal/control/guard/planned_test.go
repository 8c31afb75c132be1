package guard

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestAway(t *testing.T) {
	const minute = 60_000
	at := func(now int64, ids ...string) *balance.Snapshot {
		s := &balance.Snapshot{Now: now}
		for _, id := range ids {
			s.Brokers = append(s.Brokers, balance.Broker{ID: id})
		}
		return s.Index()
	}
	st := Drain(Drain(State{}, "b", minute), "a", 2*minute)
	one := Undrain(st, "a", 5*minute)
	none := Undrain(one, "b", 6*minute)
	first := Undrain(Follow(Drain(State{}, "a", minute), 2), "a", 2*minute)
	last := Undrain(Drain(Drain(first, "b", 3*minute), "c", 3*minute), "b", 4*minute)
	for _, tc := range []struct {
		what string
		st   State
		snap *balance.Snapshot
		want []string
	}{
		{"nothing was drained", State{}, at(minute, "a", "b", "c"), nil},
		{"two are drained", st, at(3*minute, "a", "b", "c"), []string{"a is drained", "b is drained"}},
		{"one of them is back", one, at(5*minute, "a", "c"), []string{"b is drained"}},
		{"one is not registered yet", none, at(6*minute, "b", "c"), []string{"a is not registered yet"}},
		{"all are back", none, at(6*minute, "a", "b", "c"), nil},
		{"one never came back", none, at(20*minute, "b", "c"), nil},
		{"two more follow", first, at(3*minute, "a", "b", "c"), []string{"2 brokers to follow"}},
		{"the next one is drained", Drain(first, "b", 3*minute), at(3*minute, "a", "b", "c"), []string{"b is drained"}},
		{"the last one is back", Undrain(last, "c", 5*minute), at(5*minute, "a", "b", "c"), nil},
		{"those that follow never did", first, at(20*minute, "a", "b", "c"), nil},
		{"a plain drain long after an abandoned rollout", Undrain(Drain(first, "b", 90*minute), "b", 91*minute),
			at(91*minute, "a", "b", "c"), nil},
		{"a rollout abandoned during a drain", Undrain(Drain(first, "b", 3*minute), "b", 91*minute),
			at(91*minute, "a", "b", "c"), nil},
		{"a drain was forgotten", st, at(61*minute+30_000, "a", "b", "c"), []string{"a is drained"}},
	} {
		if got := Away(tc.st, tc.snap); !slices.Equal(got, tc.want) {
			t.Errorf("%s: away are %v, want %v", tc.what, got, tc.want)
		}
	}
}

// What left a drained broker may be moved at once, also if a strategy had brought it there just before.
func TestADrainEndsTheRestOfABundle(t *testing.T) {
	lim := Limits{BundleCoolDown: 600_000}
	const bundle = "t/n/0x00000000_0x40000000"
	st := Learn(State{}, Outcome{Decision: plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: "a",
		Destination: "b"}, Moved: true, At: 1000}, lim)
	if st.Moved[bundle] != 1000 {
		t.Fatalf("after a move %v rest", st.Moved)
	}
	leaves := plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: "b", Destination: "a", PulsarReason: plan.Admin,
		Why: plan.Reason{Code: drain.Leaves.ID}}
	if st = Learn(st, Outcome{Decision: leaves, Moved: true, At: 2000}, lim); len(st.Moved) > 0 {
		t.Errorf("after the drain %v rest", st.Moved)
	}
}

// A broker that has restarted for planned work is filled at once, and what went to and
// fro meanwhile keeps nothing where it is.
func TestBackFromPlannedWork(t *testing.T) {
	lim := Limits{BundleCoolDown: 600_000, NewBrokerTime: 600_000, NewBrokerShare: 0.1, OscillationWindow: 3_600_000,
		OscillationTurns: 4}
	snap := &balance.Snapshot{Now: 1_000_000}
	for _, id := range []string{"a", "b", "c"} {
		snap.Brokers = append(snap.Brokers, balance.Broker{ID: id, StartedAt: 1, LoadHeard: snap.Now,
			Load: new(event.BrokerLoadData)})
	}
	var moves []plan.Decision
	for _, name := range []string{"t/n/0x00000000_0x40000000", "t/n/0x40000000_0x80000000", "t/n/0x80000000_0xc0000000"} {
		snap.Bundles = append(snap.Bundles, balance.Bundle{Name: name, Namespace: "t/n", Owner: "b", State: "Owned"})
		moves = append(moves, plan.Decision{Action: plan.Transfer, Bundle: name, Source: "b", Destination: "a"})
	}
	snap.Index()
	before := Observe(State{}, snap, nil, lim)
	before.Swings = map[string][]Swing{"b": {{Round: 1, At: 999_000, Net: 5}, {Round: 2, At: 999_100, Net: -5},
		{Round: 3, At: 999_200, Net: 5}}}
	before.Moved = map[string]int64{moves[0].Bundle: 999_500} // between two drains
	restarted := *snap
	restarted.Now += 60_000
	restarted.Brokers = slices.Clone(snap.Brokers)
	restarted.Brokers[0].StartedAt = restarted.Now - 5000
	for planned, want := range map[bool]int{false: 0, true: 3} {
		st := before
		if planned {
			st = Undrain(Drain(st, "a", snap.Now), "a", restarted.Now-1000)
		}
		st = Observe(st, &restarted, nil, lim)
		if v := Check(&restarted, moves, nil, st, lim); len(v.Run) != want {
			t.Errorf("planned %t: %d moves run, want %d: %+v", planned, len(v.Run), want, v.Refused)
		}
	}
}
