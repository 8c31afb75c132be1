package hindsight_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
)

// A namespace without traffic changes nothing.
func TestIdleNamespace(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, m := drawTown(t), manager()
		want, _ := m.Shed(w.look(), m.NewState(), nil, nil)
		snap := w.look()
		for i := range 30 {
			at := rapid.IntRange(0, w.brokers-1).Draw(t, "owner")
			snap.Brokers[at].Bundles = append(snap.Brokers[at].Bundles, len(snap.Bundles))
			snap.Bundles = append(snap.Bundles, balance.Bundle{Name: fmt.Sprintf("t/z/0x%08x_0x%08x", i, i+1), Namespace: "t/z",
				Owner: w.ids[at], Known: true, MeasuredAt: w.now})
		}
		got, _ := m.Shed(snap.Index(), m.NewState(), nil, nil)
		if diff := cmp.Diff(moves(want), moves(got)); diff != "" {
			t.Fatalf("with an idle namespace (-want +got):\n%s", diff)
		}
	})
}

// Brokers that policies keep for two namespaces are planned for as if they were two clusters.
func TestTwoGroups(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, m := randomTown(rapid.Uint64().Draw(t, "seed"), 8, 160), manager()
		for i := range w.owner {
			w.owner[i] = w.owner[i]%4 + 4*(i%2)
		}
		whole := w.look()
		whole.Policies = policy.New([]policy.Isolation{
			{Name: "one", Namespaces: []string{"t/one"}, Primary: []string{"b00[0-3]"}},
			{Name: "two", Namespaces: []string{"t/two"}, Primary: []string{"b00[4-7]"}},
		}, nil, nil, nil)
		var parts []string
		for g, ns := range []string{"t/one", "t/two"} {
			part := w.look()
			part.Brokers = slices.Clone(part.Brokers[4*g : 4*g+4])
			part.Bundles = nil
			for i := range whole.Bundles {
				if b := &whole.Bundles[i]; i%2 == g {
					b.Namespace = ns
					part.Bundles = append(part.Bundles, *b)
				}
			}
			p, _ := m.Shed(part.Index(), m.NewState(), nil, nil)
			parts = append(parts, moves(p)...)
		}
		p, _ := m.Shed(whole, m.NewState(), nil, nil)
		together := moves(p)
		slices.Sort(parts)
		slices.Sort(together)
		if diff := cmp.Diff(parts, together); diff != "" {
			t.Fatalf("two clusters and two groups (-clusters +groups):\n%s", diff)
		}
	})
}

// What is remembered from one cycle to the next is the same as what is found out anew from all snapshots.
func TestIncrementalState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, m := drawTown(t), manager()
		var seen []*balance.Snapshot
		st := m.NewState()
		for range rapid.IntRange(2, 14).Draw(t, "cycles") {
			for range rapid.IntRange(0, 5).Draw(t, "changes") {
				i := rapid.IntRange(0, len(w.owner)-1).Draw(t, "bundle")
				w.owner[i] = rapid.IntRange(0, w.brokers-1).Draw(t, "owner")
				w.bytes[i] *= rapid.SampledFrom([]float64{0.5, 1, 2}).Draw(t, "times")
			}
			seen = append(seen, w.look())
			_, st = m.Shed(seen[len(seen)-1], st, nil, nil)
			w.now += int64(rapid.SampledFrom([]int{10_000, minute}).Draw(t, "ms"))
		}
		anew := m.NewState()
		for i, s := range seen {
			s.Bundles = slices.Clone(s.Bundles) // nothing can be taken over from the cycle before
			if i%2 > 0 {
				slices.Reverse(s.Bundles)
			}
			_, anew = m.Shed(s.Index(), anew, nil, nil)
		}
		last := w.look()
		want, _ := m.Shed(last, anew, nil, nil)
		got, _ := m.Shed(last, st, nil, nil)
		if diff := cmp.Diff(moves(want), moves(got)); diff != "" {
			t.Fatalf("(-anew +remembered):\n%s", diff)
		}
	})
}

// 20 % noise a minute: at most 2 % of the topics move in an hour, and no bundle twice within ten minutes.
func TestNoise(t *testing.T) {
	const runs, hours, each = 12, 2, 16
	topics := int64(0)
	for seed := range uint64(runs) {
		w, m := evenTown(10, each), manager()
		rnd := rand.New(rand.NewPCG(seed, 1))
		st, last := m.NewState(), map[string]int{}
		for i := range 60 * hours {
			for k := range w.bytes {
				w.bytes[k] = 5e6 * (0.65 + 0.7*rnd.Float64())
			}
			p, next := w.cycle(m, st)
			st = next
			for _, d := range p.Decisions {
				if at, ok := last[d.Bundle]; ok && i-at < 10 {
					t.Errorf("seed %d: %s moves after %d minutes and after %d", seed, d.Bundle, at, i)
				}
				last[d.Bundle] = i
				topics += d.Topics
			}
		}
	}
	if most := int64(3*10*each) * 2 / 100 * hours * runs; topics > most {
		t.Errorf("%d topics move in %d runs of %d hours, at most %d should", topics, runs, hours, most)
	}
}

// Where Hindsight also places unowned bundles, as a library user can have it do, a rolling restart costs no more than
// one broker's topics. The scoreboard's tests cover a deployment, where the cluster places them.
func TestRollingRestartWithOwnPlacement(t *testing.T) {
	for seed := range uint64(10) {
		const brokers, each = 10, 16
		w, m := evenTown(brokers, each), manager()
		rnd := rand.New(rand.NewPCG(seed, 1))
		for i := range w.bytes {
			w.bytes[i] = 1e6 * float64(3+rnd.IntN(5))
		}
		p, st := w.cycle(m, m.NewState())
		moved, topics := map[string]int{}, int64(0)
		cycle := func(snap *balance.Snapshot) {
			p, st = m.Shed(snap, st, nil, nil)
			w.carryOut(p)
			for _, d := range p.Decisions {
				topics += d.Topics
				moved[d.Bundle]++
				st = m.Record(st, d, w.now)
			}
			w.now += 10_000
		}
		for k := range brokers {
			gone := w.look()
			var homeless []int
			for i, at := range w.owner {
				if at == k {
					homeless = append(homeless, i)
					gone.Bundles[i].Owner = ""
				}
			}
			gone.Brokers = slices.DeleteFunc(gone.Brokers, func(b balance.Broker) bool { return b.ID == w.ids[k] })
			gone.Index()
			for _, i := range homeless {
				d, next := m.Place(gone, w.names[i], st, nil, nil)
				st = next
				w.owner[i] = slices.Index(w.ids, d.Destination)
			}
			for range 3 {
				s := w.look()
				s.Brokers = slices.DeleteFunc(s.Brokers, func(b balance.Broker) bool { return b.ID == w.ids[k] })
				cycle(s.Index())
			}
			for range 15 {
				cycle(w.look())
			}
		}
		for range 60 {
			cycle(w.look())
		}
		if worth := int64(3 * each); topics > worth || len(moved) == 0 || w.most() > 1.08 {
			t.Errorf("%d topics move by choice, a broker has %d; max/mean %.3f", topics, worth, w.most())
		}
	}
}
