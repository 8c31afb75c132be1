package hindsight_test

import (
	"math"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/topics/event"
)

// without is the cluster when a broker is gone and others have its bundles.
func (t *town) without(broker int) *balance.Snapshot {
	for i, at := range t.owner {
		if at == broker {
			t.owner[i] = (broker + 1 + i%(t.brokers-1)) % t.brokers
		}
	}
	s := t.look()
	id := s.Brokers[broker].ID
	s.Brokers = slices.DeleteFunc(s.Brokers, func(b balance.Broker) bool { return b.ID == id })
	return s.Index()
}

// evenTown has alike bundles, as many on each broker.
func evenTown(brokers, each int) *town {
	t := randomTown(1, brokers, brokers*each)
	for i := range t.owner {
		t.owner[i], t.bytes[i], t.topics[i] = i%brokers, 5e6, 3
	}
	return t
}

// A broker that hands its bundles over is still registered for a moment. It is not given them back.
func TestABrokerIsBeingStopped(t *testing.T) {
	w, m := evenTown(10, 16), manager()
	_, st := w.cycle(m, m.NewState())
	w.without(4)
	p, _ := m.Shed(w.look(), st, nil, nil)
	if len(p.Decisions) > 0 || p.Outcome.Code != "QUIET" {
		t.Errorf("%d moves: %s", len(p.Decisions), p.Outcome.Text)
	}
}

// The same where its bundles are placed one after the other, by the same strategy.
func TestABrokerIsBeingStoppedBundleByBundle(t *testing.T) {
	w, m := evenTown(10, 16), manager()
	_, st := w.cycle(m, m.NewState())
	for i, at := range w.owner {
		if at == 4 {
			_, st = m.Place(w.look(), bundleName(i), st, nil, nil)
			w.owner[i] = (5 + i/10%9) % 10
		}
	}
	if p, _ := m.Shed(w.look(), st, nil, nil); len(p.Decisions) > 0 || p.Outcome.Code != "QUIET" {
		t.Errorf("%d moves: %s", len(p.Decisions), p.Outcome.Text)
	}
}

// The more a broker has above its part, the shorter it is waited after others came or went.
func TestHowLongItIsWaited(t *testing.T) {
	for _, c := range []struct{ brokers, seconds int }{{2, 40}, {3, 80}, {10, 240}} {
		w, m := evenTown(c.brokers, 60), manager()
		_, st := w.cycle(m, m.NewState())
		gone := w.without(1)
		_, st = m.Shed(gone, st, nil, nil)
		w.now += minute
		waited := 0
		for ; waited < 600; waited += 10 {
			var p plan.Plan
			if p, st = m.Shed(w.look(), st, nil, nil); len(p.Decisions) > 0 {
				break
			}
			w.now += 10_000
		}
		if waited != c.seconds {
			t.Errorf("%d brokers: the one that is back was filled after %d s, want %d", c.brokers, waited, c.seconds)
		}
	}
}

// While others may follow, only a broker that is badly overloaded gives bundles away.
func TestOthersKeepTheirsWhileItIsQuiet(t *testing.T) {
	w, m := evenTown(10, 16), manager()
	_, st := w.cycle(m, m.NewState())
	_, st = m.Shed(w.without(4), st, nil, nil)
	for i := range w.owner {
		if i%20 == 4 {
			w.owner[i] = 5
		}
	}
	_, st = m.Shed(w.look(), st, nil, nil) // the broker is back
	w.now += 2 * minute
	p, _ := m.Shed(w.look(), st, nil, nil)
	if len(p.Decisions) == 0 {
		t.Errorf("nothing moves: %s", p.Outcome.Text)
	}
	for _, d := range p.Decisions {
		if d.Source != w.ids[5] {
			t.Errorf("%s leaves %s: %s", d.Bundle, d.Source, d.Why.Text)
		}
	}
}

// A bundle that nobody has measured yet, such as a part of one that was split, stays until somebody has.
func TestABundleThatNobodyMeasured(t *testing.T) {
	w, m := evenTown(3, 12), manager()
	for i := range w.owner {
		w.owner[i] = 0
	}
	w.topics[7], w.none[7] = 1, true // it would be the first to move
	snap := w.look()
	d := snap.Brokers[0].Load
	d.MsgThroughputIn, d.MsgThroughputOut, d.MsgRateIn, d.MsgRateOut, d.Topics = 90e6, 90e6, 90e3, 90e3, 106
	its := func(d plan.Decision) bool { return d.Bundle == w.names[7] }
	p, _ := m.Shed(snap, m.NewState(), nil, nil)
	if len(p.Decisions) < 20 || slices.ContainsFunc(p.Decisions, its) {
		t.Errorf("before it was measured: %v", moves(p))
	}
	w.none = nil
	if p, _ = m.Shed(w.look(), m.NewState(), nil, nil); !slices.ContainsFunc(p.Decisions, its) {
		t.Errorf("when it was measured: %v", moves(p))
	}
}

// Parts of a bundle that was split wait for their first figures, also where their broker has little else.
func TestPartsOfABundleWait(t *testing.T) {
	w, m := evenTown(3, 1), manager()
	_, st := w.cycle(m, m.NewState())
	for i := range 3 {
		w.owner, w.bytes, w.topics = append(w.owner, 0), append(w.bytes, w.bytes[0]), append(w.topics, 1)
		w.none[3+i] = true
	}
	snap := w.look()
	d := snap.Brokers[0].Load
	d.MsgThroughputIn, d.MsgThroughputOut, d.MsgRateIn, d.MsgRateOut, d.Topics = 90e6, 90e6, 90e3, 90e3, 6
	part := func(d plan.Decision) bool { return slices.Contains(w.names[3:], d.Bundle) }
	if p, _ := m.Shed(snap, st, nil, nil); slices.ContainsFunc(p.Decisions, part) {
		t.Errorf("before they were measured: %v", moves(p))
	}
	w.none = nil
	if p, _ := m.Shed(w.look(), st, nil, nil); !slices.ContainsFunc(p.Decisions, part) {
		t.Errorf("when they were measured: %v", moves(p))
	}
}

// Where a broker has told its heaviest bundles alone, the others may leave it,
// too: the first plan makes the cluster even.
func TestMostBundlesAreNotMeasured(t *testing.T) {
	w, m := evenTown(3, 12), manager()
	for i := range w.owner {
		if w.owner[i] = 0; i >= 6 {
			w.none[i] = true
		}
	}
	snap := w.look()
	d := snap.Brokers[0].Load
	d.MsgThroughputIn, d.MsgThroughputOut, d.MsgRateIn, d.MsgRateOut, d.Topics = 90e6, 90e6, 90e3, 90e3, 108
	if p, _ := m.Shed(snap, m.NewState(), nil, nil); len(p.Decisions) < 20 {
		t.Errorf("%d moves: %s", len(p.Decisions), p.Outcome.Text)
	}
}

// A broker that was lost twice has to stay for a while before it is given anything.
func TestABrokerComesAndGoes(t *testing.T) {
	w, m := evenTown(5, 20), manager()
	_, st := w.cycle(m, m.NewState())
	filled := []bool{}
	for range 3 {
		_, st = m.Shed(w.without(2), st, nil, nil)
		moved := 0
		for range 6 {
			w.now += minute
			p, next := m.Shed(w.look(), st, nil, nil)
			st, moved = next, moved+len(p.Decisions)
			w.carryOut(p)
		}
		filled = append(filled, moved > 0)
	}
	if !slices.Equal(filled, []bool{true, false, false}) {
		t.Errorf("filled after the first, second and third loss: %v", filled)
	}
	w.now += 30 * minute
	if p, _ := m.Shed(w.look(), st, nil, nil); len(p.Decisions) == 0 {
		t.Errorf("not filled when it had stayed for half an hour: %s", p.Outcome.Text)
	}
}

// Where brokers handle next to nothing, nothing moves.
func TestLittleTraffic(t *testing.T) {
	for bytes, moves := range map[float64]bool{200: false, 1500: false, 20_000: true} {
		w, m := evenTown(3, 20), manager()
		for i := range w.owner {
			w.owner[i], w.bytes[i] = 0, bytes
		}
		p, _ := m.Shed(w.look(), m.NewState(), nil, nil)
		if (len(p.Decisions) > 0) != moves || !moves && p.Outcome.Code != "LITTLE_TRAFFIC" {
			t.Errorf("60 bundles of %.0f bytes/s: %d moves, %s", bytes, len(p.Decisions), p.Outcome.Text)
		}
	}
}

// A broker that says impossible things of its bundles is not believed either when it says possible ones.
func TestABrokerThatCannotCount(t *testing.T) {
	w, m := evenTown(4, 20), manager()
	st := m.NewState()
	for range 4 {
		_, st = w.cycle(m, st)
	}
	for _, times := range []float64{math.NaN(), 3, 0.2, -1, 4, 0, 3} {
		for i := range w.bytes {
			if w.bytes[i] = 5e6; w.owner[i] == 1 {
				w.bytes[i] *= times
			}
		}
		p, next := m.Shed(w.look(), st, nil, nil)
		if st = next; len(p.Decisions) > 0 {
			t.Fatalf("one broker says %v times the traffic: %d moves", times, len(p.Decisions))
		}
		w.now += minute
	}
}

// Figures that come late are used though they were measured before Ballast knew who has the bundles.
func TestFiguresComeAfterTheFirstLook(t *testing.T) {
	w, m := evenTown(3, 20), manager()
	for i := range w.owner {
		if w.owner[i] = 0; i > 0 {
			w.none[i] = true
		}
	}
	first := w.look()
	_, st := m.Shed(first, m.NewState(), nil, nil)
	w.none = map[int]bool{}
	second := w.look()
	for i := range second.Bundles {
		second.Bundles[i].OwnerSince = w.now
	}
	second.Now += 10_000
	if p, _ := m.Shed(second, st, nil, nil); len(p.Decisions) < 30 {
		t.Errorf("%d moves: %s", len(p.Decisions), p.Outcome.Text)
	}
}

// Nothing is known of a system bundle, and its broker reports what it handled a minute ago, which has left since. The
// bundle is not taken for that: the broker gets its part.
func TestSystemBundlesCostNothing(t *testing.T) {
	w, m := evenTown(3, 12), manager()
	for i := range w.owner {
		w.owner[i] = 0
	}
	s := w.look()
	s.Bundles = append(slices.Clone(s.Bundles), balance.Bundle{Name: "pulsar/system/0x00000000_0xffffffff",
		Namespace: "pulsar/system",
		Owner:     s.Brokers[2].ID, State: event.Owned})
	s.Brokers[2].Load = &event.BrokerLoadData{MsgThroughputIn: 60e6, MsgThroughputOut: 60e6, MsgRateIn: 1000,
		MsgRateOut: 1000, CPU: s.Brokers[2].Load.CPU}
	p, _ := m.Shed(s.Index(), m.NewState(), nil, nil)
	to := map[string]int{}
	for _, d := range p.Decisions {
		to[d.Destination]++
	}
	if to[s.Brokers[1].ID] != 12 || to[s.Brokers[2].ID] != 12 {
		t.Errorf("the moves go to %v (%s), want 12 to each of the two others", to, p.Outcome.Text)
	}
}

// Less traffic on a broker is no sign that it is being stopped: others need not wait.
func TestSupposedLoadVanishes(t *testing.T) {
	w, m := evenTown(3, 12), manager()
	_, st := w.cycle(m, m.NewState())
	for range 3 { // the second reading confirms what is far from the first one
		w.now += minute
		for i := range w.owner {
			if w.owner[i] == 2 {
				w.bytes[i] = 1e5
			}
		}
		var p plan.Plan
		if p, st = m.Shed(w.look(), st, nil, nil); p.Outcome.Code == "QUIET" {
			t.Errorf("nobody came or went: %s", p.Outcome.Text)
		}
	}
}

// A broker's traffic passes to bundles that it had while they were empty, as after the split of its only segment.
func TestTrafficPassesToBundlesThatMovedEmpty(t *testing.T) {
	w, m := evenTown(3, 3), manager()
	w.bytes[2], w.bytes[5], w.bytes[8] = 15e6, 0, 0
	_, st := w.cycle(m, m.NewState())
	w.now += minute
	w.bytes[2], w.bytes[5], w.bytes[8], w.owner[5], w.owner[8] = 0, 7.5e6, 7.5e6, 0, 1
	if p, _ := m.Shed(w.look(), st, nil, nil); p.Outcome.Code == "QUIET" {
		t.Errorf("nobody came or went: %s", p.Outcome.Text)
	}
}

// A broker has 5 % more than its part. That is tolerated after a rebalance, but not after a mere relief.
func TestASmallExcessIsFixedOnlyOnce(t *testing.T) {
	for name, c := range map[string]struct {
		cpu   float64 // percent of a core that the relieved broker used
		after int     // minutes after which its last 5 % are relieved; 100 = never
	}{"its figures said it all": {209, 100}, "it was asked for more than it could do": {399, 4}} {
		w, m := evenTown(2, 60).at(0.5), manager()
		for i := range 10 {
			w.owner[2*i+1] = 0 // 70 and 50
		}
		w.bytes[2] *= 4
		snap := w.look()
		snap.Brokers[0].Load.CPU.Usage, snap.History = c.cpu, new(loadstate.History) // no CPU is attributed
		p, st := m.Shed(snap, m.NewState(), nil, nil)
		w.carryOut(p)
		for _, d := range p.Decisions {
			st = m.Record(st, d, w.now)
		}
		if len(p.Decisions) == 0 {
			t.Fatalf("%s: nothing moves at first: %s", name, p.Outcome.Text)
		}
		for i, at := range w.owner {
			if w.bytes[i] *= 1.05; at == 1 {
				w.bytes[i] /= 1.1
			}
		}
		minutes := 0
		for p.Decisions = nil; len(p.Decisions) == 0 && minutes < 100; minutes++ {
			w.now += minute
			p, st = m.Shed(w.look(), st, nil, nil)
		}
		if minutes != c.after {
			t.Errorf("%s: relieved after %d minutes, want %d: %s", name, minutes, c.after, p.Outcome.Text)
		}
	}
}

// One reading cannot tell a small excess from bursts, so a new leader watches it first.
func TestASmallExcessMustBeWatched(t *testing.T) {
	for extra, want := range map[int]int{3: 4, 7: 2, 12: 0} { // bundles above 60: minutes
		w, m := evenTown(2, 60).at(0.5), manager()
		for i := range extra {
			w.owner[2*i+1] = 0
		}
		minutes := 0
		for p, st := m.Shed(w.look(), m.NewState(), nil, nil); len(p.Decisions) == 0 && minutes < 100; minutes++ {
			if want == 2 && p.Outcome.Code != outcome.MayBeNoise.ID {
				t.Errorf("a rebalance is pending, but the outcome is %v", p.Outcome)
			}
			w.now += minute
			p, st = m.Shed(w.look(), st, nil, nil)
		}
		if minutes != want {
			t.Errorf("%d extra bundles are moved after %d minutes, want %d", extra, minutes, want)
		}
	}
}
