package hindsight

import (
	"math"
	"time"
)

// noiseFilter tells what minutes have in common from noise. Seen through it a bundle is its average and its part of the
// patterns that many bundles share; what it does on its own is gone. It is linear: the sum of what is seen of bundles
// is what is seen of their sum.
type noiseFilter struct {
	from     int         // earlier minutes have no weight; see lastStep
	average  []float64   // by minute: its weight in an average; they sum to 1
	patterns [][]float64 // each by minute, of length 1
}

// Constants of the filter.
const (
	mostPatterns = 3
	looked       = 4096 // bundles that are looked at for patterns, at most
	above        = 1.4  // times what noise makes: from then on a pattern is one
)

// see writes what is seen of a series over the minutes, one value for each.
func (l *noiseFilter) see(series, seen []float64) {
	level := 0.0
	for t, w := range l.average {
		level += w * series[t]
	}
	for t := range seen {
		seen[t] = level
	}
	for _, p := range l.patterns {
		part := 0.0
		for t, u := range p {
			part += u * (series[t] - level)
		}
		for t, u := range p {
			seen[t] += part * u
		}
	}
}

// noise is by how much the average of a series may be off, since it goes up and down beyond the patterns.
func (l *noiseFilter) noise(series []float64) float64 {
	n := len(series)
	free := n - l.from - 1 - len(l.patterns)
	if free < 1 {
		return 0
	}
	seen := make([]float64, remembered)[:n]
	l.see(series, seen)
	squares, spread := 0.0, 0.0
	for t := l.from; t < n; t++ {
		d := series[t] - seen[t]
		squares += d * d
		spread += l.average[t] * l.average[t]
	}
	return math.Sqrt(squares / float64(free) * spread)
}

// newNoiseFilter looks for patterns in what bundles cost.
func newNoiseFilter(b *history, memory time.Duration) *noiseFilter {
	n := len(b.minutes)
	l := &noiseFilter{average: make([]float64, n), from: b.lastStep()}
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
	if n < 3 || l.from > 0 {
		return l
	}
	together, total, bundles := b.together(l.average)
	if total <= 0 {
		return l
	}
	noise := math.Pow(1+math.Sqrt(float64(n-1)/bundles), 2) / float64(n-1)
	for range min(mostPatterns, n-2) {
		p, size := strongest(together)
		if size < above*noise*total {
			break
		}
		l.patterns = append(l.patterns, p)
		total -= size // what is left may have a weaker one
		for s := range p {
			for t := range p {
				together[s][t] -= size * p[s] * p[t]
			}
		}
	}
	return l
}

// together is how the bundles go up and down together: for each two minutes the sum of the products of their
// deviations. bundles is how many of them make up the total, should they be equal.
func (b *history) together(average []float64) (sums [][]float64, total, bundles float64) {
	n := len(b.minutes)
	sums = make([][]float64, n)
	all := make([]float64, n)
	for t := range sums {
		sums[t] = make([]float64, n)
		for i := 0; i < len(b.minutes[t].sums); i += figures {
			all[t] += b.minutes[t].sums[i+bytesIn] + b.minutes[t].sums[i+bytesOut]
		}
		all[t] = max(all[t], 1)
	}
	d := make([]float64, n)
	fourth := 0.0
	for i := 0; i < len(b.names); i += len(b.names)/looked + 1 {
		level := 0.0
		for t := range d {
			c := b.costs(b.minutes[t].cost, i)
			d[t] = float64(c[bytesIn]+c[bytesOut]) / all[t]
			level += average[t] * d[t]
		}
		if b.owner[i] < 0 {
			continue
		}
		squares := 0.0
		for t := range d {
			d[t] -= level
			squares += d[t] * d[t]
		}
		if squares == 0 {
			continue
		}
		total, fourth = total+squares, fourth+squares*squares
		for s := range d {
			for t := range d {
				sums[s][t] += d[s] * d[t]
			}
		}
	}
	if fourth > 0 {
		bundles = total * total / fourth
	}
	return sums, total, bundles
}

// strongest is the direction in which a symmetric matrix is largest, and how large it is there.
func strongest(m [][]float64) (direction []float64, size float64) {
	n := len(m)
	v, next := make([]float64, n), make([]float64, n)
	for t := range v {
		v[t] = 1 + float64(t*t%7) // in no special direction
	}
	for range 60 {
		length := 0.0
		for s := range next {
			next[s] = 0
			for t := range v {
				next[s] += m[s][t] * v[t]
			}
			length += next[s] * next[s]
		}
		if length = math.Sqrt(length); length == 0 {
			return v, 0
		}
		for t := range v {
			v[t] = next[t] / length
		}
		size = length
	}
	return v, size
}
