package simulate

import (
	"cmp"
	"math"
	"slices"
)

// Room is what a broker can bear of one resource, and what of that is taken by load that no move takes away.
type Room struct{ Capacity, Fixed float64 }

// Weight is a bundle's load of one resource and how many topics move with it.
type Weight struct {
	Load   float64
	Topics int
}

// LeastLevel is a lower bound of the highest load, as a fraction of a broker's capacity, that these bundles can be
// spread to: nobody does better, and with many small bundles one comes close. have are the bundles of each broker.
//
// Bundles that could be cut would fill the brokers like water. Whole ones cannot do that: of the k*n+1 biggest, some of
// the n brokers has at least k+1.
func LeastLevel(have [][]Weight, brokers []Room) float64 {
	sum, heaviest, largest := 0.0, 0.0, 0.0
	for _, bundles := range have {
		for _, b := range bundles {
			sum, heaviest = sum+b.Load, max(heaviest, b.Load)
		}
	}
	for _, r := range brokers {
		largest = max(largest, r.Capacity)
	}
	if !(largest > 0) {
		return 0
	}
	level := waterLevel(sum, brokers)
	if finelyDivided(have, heaviest, len(brokers), level*largest) {
		return level
	}
	var sorted []float64
	for _, bundles := range have {
		sorted = slices.Grow(sorted, len(bundles))
		for _, b := range bundles {
			sorted = append(sorted, b.Load)
		}
	}
	slices.Sort(sorted)
	slices.Reverse(sorted)
	for k := 0; k*len(brokers) < len(sorted); k++ {
		last := k * len(brokers)
		together := 0.0
		for _, b := range sorted[last-k : last+1] {
			together += b
		}
		level = max(level, together/largest)
	}
	return level
}

// finelyDivided proves from a histogram that none of the sums in LeastLevel exceeds limit, which saves sorting the
// topics of a large cluster. False means unknown.
func finelyDivided(have [][]Weight, heaviest float64, brokers int, limit float64) bool {
	const bins = 1024
	var counts [bins + 1]int
	width := heaviest / bins
	if !(width > 1e-300) || math.IsInf(width, 0) || brokers < 2 {
		return false
	}
	for _, bundles := range have {
		for _, b := range bundles {
			counts[int(max(b.Load, 0)/width)]++
		}
	}
	for bin, seen := bins, 0; bin >= 0; bin-- { // the k-th sum has k+1 terms, the first at rank k*(brokers-1)
		if seen += counts[bin]; float64((seen-1)/(brokers-1)+1)*float64(bin+1)*width > limit {
			return false
		}
	}
	return true
}

// waterLevel is how high an amount stands that flows where there is room, or the highest fixed load if that is higher.
func waterLevel(amount float64, brokers []Room) float64 {
	order := slices.DeleteFunc(slices.Clone(brokers), func(r Room) bool { return !(r.Capacity > 0) })
	slices.SortFunc(order, func(a, b Room) int { return cmp.Compare(a.Fixed/a.Capacity, b.Fixed/b.Capacity) })
	level, highest, capacity := math.Inf(1), 0.0, 0.0
	for _, r := range order {
		amount, capacity = amount+r.Fixed, capacity+r.Capacity
		level, highest = min(level, amount/capacity), max(highest, r.Fixed/r.Capacity)
	}
	return max(level, highest)
}

// FewestTopics is a lower bound of the topics that must move until no broker is above a level: each one above it gives
// away the most load for every topic first, the last bundle in part. have are the bundles of each broker.
func FewestTopics(level float64, have [][]Weight, brokers []Room) float64 {
	topics := 0.0
	for i, bundles := range have {
		over := brokers[i].Fixed - level*brokers[i].Capacity
		for _, b := range bundles {
			over += b.Load
		}
		order := slices.Clone(bundles)
		slices.SortFunc(order, func(a, b Weight) int {
			return cmp.Compare(b.Load*float64(a.Topics), a.Load*float64(b.Topics))
		})
		for _, b := range order {
			if over <= 0 || b.Load <= 0 {
				break
			}
			topics += float64(b.Topics) * min(1, over/b.Load)
			over -= b.Load
		}
	}
	return topics
}
