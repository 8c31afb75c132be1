package loadmodel

import (
	"slices"
)

// Brokers can report any number, so the arithmetic here gives finite results for all.

// significant rounds a value down to 0 if it is too small to divide by.
func significant(x float64) float64 {
	if x < 1e-9 {
		return 0
	}
	return x
}

// valid rejects NaN, negative values and values too large to add up.
func valid(x float64) bool { return x >= 0 && x < 1e15 }

// ratio is x/y, or 0 unless y is positive.
func ratio(x, y float64) float64 {
	if y > 0 {
		return x / y
	}
	return 0
}

// differ reports whether one value exceeds a multiple of the other.
func differ(x, y, factor float64) bool { return x > factor*y || y > factor*x }

func clamp(x, low, high float64) float64 { return min(max(x, low), high) }

// boolean returns 1 or 0, as a factor that switches a term on or off.
func boolean(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// median sorts the values and returns the lower median, or fallback if there are none.
func median(values []float64, fallback float64) float64 {
	if len(values) == 0 {
		return fallback
	}
	slices.Sort(values)
	return values[(len(values)-1)/2]
}
