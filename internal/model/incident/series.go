package incident

import "slices"

// MaxPoints bounds a Series.
const MaxPoints = 120

// Unknown stands for a value that was not measured.
const Unknown = -1

// Point is one observation, indexed by the constants below. It is an array so that it is stored compactly.
type Point [5]int64

// The values of a Point. Those of the peers are the highest among all other brokers.
const (
	At              = iota // Unix ms
	OwnUtilization         // percent
	OwnWait                // ms
	PeerUtilization        // percent
	PeerWait               // ms
)

// Series is the load around an incident, oldest first.
type Series []Point

// Gap returns a point without values.
func Gap(at int64) Point { return Point{at, Unknown, Unknown, Unknown, Unknown} }

// Last returns the time of the latest point, or 0.
func (s Series) Last() int64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1][At]
}

// With returns a copy with a later point. If that is one too many, the two that cover the least time are merged. The
// higher values stay, so no peak is lost.
func (s Series) With(p Point) Series {
	s = append(slices.Clip(s), p)
	if len(s) <= MaxPoints {
		return s
	}
	best := 0
	for i := range len(s) - 2 {
		if s[i+2][At]-s[i][At] < s[best+2][At]-s[best][At] {
			best = i
		}
	}
	for value := OwnUtilization; value <= PeerWait; value++ {
		s[best][value] = max(s[best][value], s[best+1][value])
	}
	return slices.Delete(s, best+1, best+2)
}
