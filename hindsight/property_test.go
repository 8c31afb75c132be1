package hindsight_test

import (
	"encoding/json"
	"flag"
	"math"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ballast-lb/ballast/balance/plan"
)

// New examples are tried by `make verify`: a rare one must not fail a change that has nothing to do with it.
func init() {
	if os.Getenv("BALLAST_FULL") == "" {
		_ = flag.Set("rapid.seed", "1") // rapid has registered it
	}
}

func drawTown(t *rapid.T) *town {
	brokers := rapid.IntRange(2, 12).Draw(t, "brokers")
	return randomTown(rapid.Uint64().Draw(t, "seed"), brokers, brokers*rapid.IntRange(5, 30).Draw(t, "bundles for each"))
}

func moves(p plan.Plan) (out []string) {
	for _, d := range p.Decisions {
		out = append(out, d.Bundle+" "+d.Source+" "+d.Destination)
	}
	return out
}

// A plan makes the most loaded broker less loaded, two cycles are enough, and then nothing moves for a day. A small
// excess is first watched for four minutes.
func TestSteadyLoad(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, m := drawTown(t), manager()
		st, before, acting, last := m.NewState(), w.most(), 0, 0
		for i := range 60 {
			p, next := w.cycle(m, st)
			if st = next; len(p.Decisions) > 0 {
				acting, last = acting+1, i
			}
			if after := w.most(); after > before+1e-9 {
				t.Fatalf("cycle %d: max/mean went from %.4f to %.4f", i, before, after)
			} else {
				before = after
			}
			if i > 12 {
				w.now += 30 * minute // a cycle now and then is enough
			}
		}
		if acting > 2 || last > 5 {
			t.Fatalf("%d cycles acted, the last was %d", acting, last)
		}
	})
}

// The plan does not depend on the order of bundles, on the unit of load, or on brokers being all twice as large.
func TestSamePlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, m := drawTown(t).at(0.2), manager()
		want, _ := m.Shed(w.look(), m.NewState(), nil, nil)
		rnd := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "shuffle"), 1))
		w.order = rnd.Perm(len(w.owner))
		got, _ := m.Shed(w.look(), m.NewState(), nil, nil)
		if diff := cmp.Diff(moves(want), moves(got)); diff != "" {
			t.Fatalf("shuffled (-want +got):\n%s", diff)
		}
		w.order = nil
		for i := range w.bytes {
			w.bytes[i] *= 8
		}
		for i := range w.cores {
			w.cores[i] *= 2
		}
		w.at(0.2)
		got, _ = m.Shed(w.look(), m.NewState(), nil, nil)
		if diff := cmp.Diff(moves(want), moves(got)); diff != "" {
			t.Fatalf("scaled (-want +got):\n%s", diff)
		}
	})
}

// A single reading that cannot be, or is far from all before, moves nothing.
func TestBadFigures(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, m := drawTown(t), manager()
		st := m.NewState()
		for range 6 {
			_, st = w.cycle(m, st)
		}
		good := append([]float64(nil), w.bytes...)
		bad := rapid.SampledFrom([]float64{math.NaN(), math.Inf(1), -1e6, 0, 1e18, 3e8}).Draw(t, "figure")
		for i := range w.bytes {
			if rapid.Bool().Draw(t, "bad") {
				w.bytes[i] = bad
			} else if rapid.Bool().Draw(t, "missing") {
				w.none[i] = true
			}
		}
		p, st := m.Shed(w.look(), st, nil, nil)
		if len(p.Decisions) > 0 {
			t.Fatalf("%v moves %v", bad, moves(p))
		}
		w.bytes, w.none, w.now = good, map[int]bool{}, w.now+minute
		if p, _ := m.Shed(w.look(), st, nil, nil); len(p.Decisions) > 0 {
			t.Fatalf("after %v were gone: %v", bad, moves(p))
		}
	})
}

// A state that went through JSON plans the same where load is steady.
func TestStateRoundTrip(t *testing.T) {
	w, m := randomTown(1, 100, 5000), manager()
	_, st := m.Shed(w.look(), m.NewState(), nil, nil)
	b, err := json.Marshal(st)
	if err != nil || len(b) > 1000 {
		t.Fatalf("%d bytes, %v", len(b), err)
	}
	back := m.NewState()
	if err := json.Unmarshal(b, back); err != nil {
		t.Fatal(err)
	}
	w.now += minute
	want, _ := m.Shed(w.look(), st, nil, nil)
	got, _ := m.Shed(w.look(), back, nil, nil)
	if diff := cmp.Diff(moves(want), moves(got)); diff != "" || len(want.Decisions) == 0 {
		t.Errorf("after JSON (-want +got):\n%s", diff)
	}
}

// A burst of placements spreads, before a snapshot shows any of it.
func TestBurst(t *testing.T) {
	w, m := randomTown(2, 10, 200), manager()
	snap, st, count := w.look(), m.NewState(), map[string]int{}
	for i := range 100 {
		var d plan.Decision
		if i%10 == 0 {
			snap = w.look()
		}
		d, st = m.Place(snap, bundleName(1000+i), st, nil, nil)
		count[d.Destination]++
	}
	for broker, n := range count {
		if n > 25 {
			t.Errorf("%s was given %d of 100", broker, n)
		}
	}
	if len(count) < 5 {
		t.Errorf("only %v", count)
	}
}

// What no move mends is told, once: a topic above a broker's part, which does not keep the others from being evened
// out, and figures that nobody can believe. Those of the system's own topics come and go.
func TestAdvice(t *testing.T) {
	w, m := randomTown(3, 6, 120), manager()
	w.bytes[7], w.topics[7] = 500e6, 1
	w.look()
	w.names[11] = "pulsar/system/0x00000000_0x10000000"
	st, codes := m.NewState(), []string{}
	for i := range 12 {
		if w.bytes[9] = 5e6; i == 5 {
			w.bytes[9] = math.NaN()
		}
		if w.bytes[11] = 1e3; i == 8 {
			w.bytes[11] = math.NaN()
		}
		p, next := w.cycle(m, st)
		st = next
		for _, a := range p.Advice {
			codes = append(codes, a.Why.Code)
		}
		if i > 2 && len(p.Decisions) > 0 {
			t.Errorf("cycle %d moves %v", i, moves(p))
		}
	}
	if diff := cmp.Diff([]string{"TOPIC_ABOVE_A_PART", "FIGURES_NOT_BELIEVED"}, codes); diff != "" {
		t.Errorf("advice (-want +got):\n%s", diff)
	}
}
