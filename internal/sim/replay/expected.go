package replay

import (
	"math"

	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

// Real runs divided by their predictions, at least and at most. docs/benchmarks.md has the measurements.
const (
	LeastOverload, MostOverload = 0.7, 1.4
	LeastTopics, MostTopics     = 0.95, 1.9

	leastGain = 0.65 // of a destination's CPU, where the price includes idle CPU
)

// Range is an inclusive interval.
type Range struct {
	Low  float64 `json:"low"`
	High float64 `json:"high"`
}

// Expected widens the simulated figures by the error that was measured on real brokers, and by what is unknown.
type Expected struct {
	OverloadMinutes Range `json:"overloadMinutes"`
	TopicsMoved     Range `json:"topicsMoved"`
}

// expect takes the simulated minutes of overload that no placement avoids, and the recorded ones that the simulation
// may have ended wrongly.
func expect(c *Comparison, certain, doubtful float64) Expected {
	topics := float64(c.Simulated.TopicsMoved)
	e := Expected{TopicsMoved: Range{math.Ceil(LeastTopics * topics), math.Floor(MostTopics * topics)}}
	recorded, simulated := c.Recorded.OverloadMinutes, c.Simulated.OverloadMinutes
	if recorded+simulated == 0 {
		return e
	}
	if c.Strategy == scoreboard.NoBalancer().Name && c.Recorded.BundlesMoved == 0 && simulated == recorded {
		e.OverloadMinutes = Range{recorded, recorded} // the recorded placement is measured, not predicted
		return e
	}
	avoidable := max(0, simulated-certain)
	low, high := LeastOverload*avoidable, MostOverload*avoidable
	const oneReading = 1.25      // minutes: brokers measure once a minute, and samples round that
	if avoidable <= oneReading { // a few seconds decide whether a brief surge takes the average above the threshold
		low, high = 0, 1
	} else if lacking := 1 - (high - low); lacking > 0 {
		low = max(0, low-lacking/2)
		high = low + 1
	}
	if firm := avoidable - c.MarginalMinutes; firm <= oneReading {
		low = 0
	} else {
		low = min(low, LeastOverload*firm)
	}
	low, high = certain+low, certain+high
	if c.Unexplained() {
		doubtful = recorded
	}
	e.OverloadMinutes = Range{low, min(max(high, min(high+doubtful, recorded)), c.To.Sub(c.From).Minutes())}
	e.OverloadMinutes.High = max(e.OverloadMinutes.High, low)
	return e
}

// Unexplained reports whether traffic explains so little of the recorded overload that no saving can be claimed.
func (c *Comparison) Unexplained() bool {
	return c.UnexplainedMinutes > 0 && 2*(c.UnexplainedMinutes+c.OverloadByRemedy[Unknown]) >= c.Recorded.OverloadMinutes
}
