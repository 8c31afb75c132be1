package simulate

import (
	"math"
	"slices"
	"testing"
)

func loads(values ...float64) []Weight {
	var out []Weight
	for _, v := range values {
		out = append(out, Weight{v, 1})
	}
	return out
}

func TestLeastLevel(t *testing.T) {
	two := []Room{{Capacity: 1}, {Capacity: 1}}
	for _, x := range []struct {
		name    string
		have    []Weight
		brokers []Room
		want    float64
	}{
		{"many small ones flow like water", loads(1, 1, 1, 1), two, 2},
		{"one is bigger than its part", loads(5, 1), two, 5},
		{"two of three must share a broker", loads(3, 3, 3), two, 6},
		{"brokers of two sizes", loads(1, 1, 1), []Room{{Capacity: 2}, {Capacity: 1}}, 1},
		{"a load that does not move", loads(1, 1), []Room{{Capacity: 1, Fixed: 4}, {Capacity: 1}}, 4},
		{"room beside a load that does not move", loads(1, 1, 1, 1), []Room{{Capacity: 1, Fixed: 2}, {Capacity: 1}}, 3},
		{"no bundles", nil, two, 0},
		{"no brokers", loads(1), nil, 0},
	} {
		if got := LeastLevel([][]Weight{x.have}, x.brokers); math.Abs(got-x.want) > 1e-12 {
			t.Errorf("%s: %v, want %v", x.name, got, x.want)
		}
	}
}

// TestBoundsHold compares the bounds with every way to place a few bundles.
func TestBoundsHold(t *testing.T) {
	rnd := NewRand(1, 0)
	for range 300 {
		brokers := []Room{{1, rnd.Float64()}, {1 + rnd.Float64(), 0}, {1, 0}}
		have := make([][]Weight, len(brokers))
		var all []Weight
		var owner []int
		for range 1 + rnd.IntN(6) {
			w, at := Weight{rnd.Float64(), 1 + rnd.IntN(5)}, rnd.IntN(len(brokers))
			have[at], all, owner = append(have[at], w), append(all, w), append(owner, at)
		}
		least := LeastLevel(have, brokers)
		target := least * (1 + rnd.Float64())
		fewest := FewestTopics(target, have, brokers)
		places := make([]int, len(all))
		for more := true; more; more = next(places, len(brokers)) {
			level, topics := 0.0, 0
			for i, r := range brokers {
				use := r.Fixed
				for k, w := range all {
					if places[k] == i {
						use += w.Load
					}
				}
				level = max(level, use/r.Capacity)
			}
			for k, w := range all {
				if places[k] != owner[k] {
					topics += w.Topics
				}
			}
			if level < least-1e-9 || level <= target && float64(topics) < fewest-1e-9 {
				t.Fatalf("%v on %v: level %v with %d topics moved, but the bounds are %v and %v for %v", have, brokers, level,
					topics, least, fewest, target)
			}
		}
	}
}

// next counts on in a number system with as many digits as there are brokers.
func next(places []int, brokers int) bool {
	for i := range places {
		if places[i]++; places[i] < brokers {
			return true
		}
		places[i] = 0
	}
	return false
}

func TestFinelyDividedNeverHidesABindingSum(t *testing.T) {
	rnd := NewRand(1, 1)
	for range 200 {
		values, brokers, highest := make([]float64, 1+rnd.IntN(300)), 2+rnd.IntN(8), 0.0
		for i := range values {
			values[i] = rnd.ExpFloat64()
		}
		have := [][]Weight{loads(values...)}
		slices.Sort(values)
		slices.Reverse(values)
		for k := 0; k*brokers < len(values); k++ {
			sum := 0.0
			for _, v := range values[k*brokers-k : k*brokers+1] {
				sum += v
			}
			highest = max(highest, sum)
		}
		if finelyDivided(have, values[0], brokers, 0.999*highest) || !finelyDivided(have, values[0], brokers, 4*highest) {
			t.Fatalf("wrong near the highest sum %v of %v on %d brokers", highest, values, brokers)
		}
	}
}
