package hindsight

import (
	"math"
	"time"
)

// noiseFilter averages a series over the recent minutes.
type noiseFilter struct {
	step    int       // see lastStep
	from    int       // the step, once it spans stepMinutes; earlier minutes have no weight
	average []float64 // by minute: its weight in an average; they sum to 1
}

// mean is the weighted mean of a series with one value for each minute.
func (l *noiseFilter) mean(series []float64) (mean float64) {
	for t, w := range l.average {
		mean += w * series[t]
	}
	return mean
}

// noise is the standard error of that mean. It comes from the changes between minutes, so a trend adds little.
func (l *noiseFilter) noise(series []float64) float64 {
	changes := len(series) - l.from - 1
	if changes < 1 {
		return 0
	}
	squares, spread := 0.0, 0.0
	for t := l.from; t < len(series); t++ {
		d := series[t] - series[max(t-1, l.from)]
		squares += d * d
		spread += l.average[t] * l.average[t]
	}
	return math.Sqrt(squares / float64(2*changes) * spread)
}

// newNoiseFilter weighs the minutes since the last step in traffic, with memory as their half-life.
func newNoiseFilter(b *history, memory time.Duration) *noiseFilter {
	n := len(b.minutes)
	l := &noiseFilter{average: make([]float64, n), step: b.lastStep()}
	if n-l.step >= stepMinutes {
		l.from = l.step
	}
	sum := 0.0
	for t := l.from; t < n; t++ {
		age := float64(b.minutes[n-1].at - b.minutes[t].at)
		l.average[t] = 1
		if memory > 0 {
			l.average[t] = math.Exp2(-age / memory.Minutes())
		}
		sum += l.average[t]
	}
	for t := range l.average {
		l.average[t] /= sum
	}
	return l
}
