package hindsight_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// After a broker has come back it is quiet for a while, in case others come and go,
// too. One that was drained is filled at once.
func TestABrokerIsBack(t *testing.T) {
	for _, drained := range []bool{false, true} {
		w, m := randomTown(1, 3, 60), manager()
		for i := range w.owner {
			w.owner[i], w.bytes[i] = i%2, 5e6
		}
		without := w.look()
		back := without.Brokers[2].ID
		without.Brokers = slices.DeleteFunc(without.Brokers, func(b balance.Broker) bool { return b.ID == back })
		if drained {
			without.Drained = []string{back}
		}
		_, st := m.Shed(w.look(), m.NewState(), nil, nil)
		_, st = m.Shed(without.Index(), st, nil, nil)
		w.now += minute
		p, _ := m.Shed(w.look(), st, nil, nil)
		if quiet := p.Outcome.Code == "QUIET"; quiet == drained || drained && len(p.Decisions) < 10 {
			t.Errorf("drained %t: %d moves, %s", drained, len(p.Decisions), p.Outcome.Text)
		}
	}
}

// Bundles that carry next to nothing stay where they are, though their broker has
// more than its part by one that cannot help.
func TestIdleBundlesStay(t *testing.T) {
	w := randomTown(1, 3, 7)
	for i := range w.owner {
		w.owner[i], w.bytes[i] = 0, 200
	}
	w.bytes[0] = 1e8
	if p, _ := manager().Shed(w.look(), manager().NewState(), nil, nil); len(p.Decisions) > 0 {
		t.Errorf("%d moves: %s", len(p.Decisions), p.Outcome.Text)
	}
}

// A broker that was drained, restarted and undrained between two plans was not
// stopped by somebody else: it is filled at once.
func TestADrainIsNoHandOver(t *testing.T) {
	w, m := evenTown(3, 12), manager()
	_, st := w.cycle(m, m.NewState())
	for i, at := range w.owner {
		if at == 2 {
			w.owner[i] = i / 3 % 2
			st = m.Record(st, plan.Decision{Action: plan.Transfer, Bundle: w.names[i], Source: w.ids[2],
				Destination: w.ids[w.owner[i]]}, w.now)
		}
	}
	w.now += minute
	if p, _ := m.Shed(w.look(), st, nil, nil); len(p.Decisions) < 10 {
		t.Errorf("%d moves: %s", len(p.Decisions), p.Outcome.Text)
	}
}

// A new broker beside 60 lifts none of them by 2 %. It is given most of its part all the same.
func TestANewBrokerBesideMany(t *testing.T) {
	w, m := evenTown(60, 20), manager()
	w.brokers, w.cores = 61, append(w.cores, 4)
	if p, _ := m.Shed(w.look(), m.NewState(), nil, nil); len(p.Decisions) < 17 || len(p.Decisions) > 20 {
		t.Errorf("%d moves: %s", len(p.Decisions), p.Outcome.Text)
	}
}

// A broker has 25 % more than its part, and two thirds of a plan are carried out. The next plan goes on, though by now
// what is left would be tolerated.
func TestAPlanGoesOn(t *testing.T) {
	w, m := evenTown(2, 60), manager()
	for i := range 15 {
		w.owner[2*i+1] = 0
	}
	p, st := m.Shed(w.look(), m.NewState(), nil, nil)
	all := len(p.Decisions)
	p.Decisions = p.Decisions[:10]
	w.carryOut(p)
	for _, d := range p.Decisions {
		st = m.Record(st, d, w.now)
	}
	w.now += 10_000
	if p, _ = m.Shed(w.look(), st, nil, nil); len(p.Decisions) == 0 || len(p.Decisions) != all-10 {
		t.Errorf("%d of %d moves were made, %d follow: %s", 10, all, len(p.Decisions), p.Outcome.Text)
	}
}
