package loadmodel

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A broker's CPU is the mean of the latest readings of its process, plus the other work on its host, which only its
// reports show. Without readings, the reports stand in for both. CPU is not linear in traffic, so the latest
// measurement that covers a broker's moves is its anchor: only the change since then is predicted.

// averagedOver is the time, in ms, that readings are averaged over, unless a move or a surge is more recent.
const averagedOver = 25_000

// usedCPU is a broker's CPU as it was last measured.
func (b *broker) usedCPU() float64 {
	if b.h.CPU.At != 0 {
		return b.h.CPU.Used
	}
	return b.latest.usage[CPU]
}

// measure takes in the readings. Once two of them cover a broker's moves, they become the anchor of its estimate.
func (s *step) measure() {
	old := func(at int64) bool { return s.now-at > 2*ReportDelay }
	for _, b := range s.brokers {
		c := &b.h.CPU
		process, clean := processCPU(b, max(b.h.MovedAt, c.SurgedAt))
		if process < 0 || old(b.CPUHeard) || !b.latest.measured[CPU] || b.latest.unitless || !s.calibrate(b, process) {
			b.afterMove = b.restart
			// An earlier reading, such as the leader's in a command, is better than reports that predate a move.
			if old(c.At) && (b.h.MovedAt == 0 || b.unconfirmed()) {
				c.At, c.AnchoredAt = 0, 0
			}
			continue
		}
		c.Used, c.At = c.Unit*process+c.Host, b.CPUHeard
		overdue := c.AnchoredAt != 0 && old(c.AnchoredAt) // moves can go on for long
		if overdue || !b.unconfirmed() || clean >= min(2, len(b.CPU.Windows)) {
			b.anchored, b.afterMove = true, b.unconfirmed()
			c.AnchoredAt = s.now
		}
	}
}

// unconfirmed reports whether a broker's CPU has not been measured since bundles last came or went.
func (b *broker) unconfirmed() bool { return b.h.MovedAt != 0 && b.h.CPU.AnchoredAt <= b.h.MovedAt }

// processCPU returns the mean of a broker's latest readings, and how many of them began after a time. It leaves out the
// earlier ones unless there are no others. The mean is negative if there are no valid readings.
func processCPU(b *broker, since int64) (mean float64, clean int) {
	invalid := func(w loadstate.CPUWindow) bool { return !valid(w.CPU) || w.Millis <= 0 }
	counting := func(w loadstate.CPUWindow) bool { return w.CPU > 0 } // a running JVM always uses some
	if b.CPU == nil || slices.ContainsFunc(b.CPU.Windows, invalid) || !slices.ContainsFunc(b.CPU.Windows, counting) {
		return -1, 0
	}
	span := int64(0)
	for _, w := range slices.Backward(b.CPU.Windows) {
		after := b.CPUHeard-span-w.Millis*3/4 >= since // an observation shows a move some seconds late
		if span >= averagedOver || clean > 0 && !after {
			break
		}
		span, clean = span+w.Millis, clean+int(boolean(after))
		mean += (w.CPU - mean) * float64(w.Millis) / float64(span)
	}
	return mean, clean
}

// calibrate compares a broker's report with its process, and reports whether its readings can be used. The report
// averages an unknown minute, so it changes the host's work only as far as no minute of the readings explains it.
func (s *step) calibrate(b *broker, process float64) bool {
	h, c, reported := &b.h, &b.h.CPU, b.latest.usage[CPU]
	minutes, span := minutesOf(b.CPU.Windows)
	if h.MovedAt != 0 { // the readings may have begun after the move
		minutes = append(minutes, process*averageTraffic(h).Bytes()/max(s.account(b).measured.Bytes(), 1))
	}
	switch low, high := slices.Min(minutes), slices.Max(minutes); {
	case !h.Estimated:
		host, overloaded := clamp(c.Host, reported-high, reported-low), s.overloadsCPU(b, reported)
		// Brokers repeat a report until it is that far off.
		if host < 0 || !overloaded && host < excessMin*b.latest.capacity[CPU] {
			host = 0
		}
		if !overloaded && span < 2*Interval(nil) || c.At != 0 && h.MovedAt != 0 { // it can predate the readings or a move
			if host > c.Host && c.At == 0 {
				return false
			}
			host = min(host, c.Host)
		}
		h.Background = max(0, h.Background-max(0, c.Host-host))
		c.Host, c.Unit = host, 1
	case reported > c.Host && significant(low) > 0 && (c.Unit > 0 || h.MovedAt == 0): // its capacity is a guess
		c.Unit = clamp(c.Unit, (reported-c.Host)/high, (reported-c.Host)/low)
	}
	return b.latest.ok && c.Unit > 0
}

// minutesOf returns the mean CPU of every full minute in the windows, or of all if they are shorter, and their
// length in ms.
func minutesOf(windows []loadstate.CPUWindow) (means []float64, total int64) {
	for first := range windows {
		total += windows[first].Millis
		sum, span := 0.0, int64(0)
		for k := first; k < len(windows) && span < Interval(nil); k++ {
			sum, span = sum+windows[k].CPU*float64(windows[k].Millis), span+windows[k].Millis
		}
		if first == 0 || span >= Interval(nil) {
			means = append(means, sum/float64(span))
		}
	}
	return means, total
}

// reprice finds how far the average CPU of each busy broker exceeds what its readings show for the same traffic. That
// happens for minutes after a surge, because the CPU and the traffic of a report cover different times. A rise that
// traffic does not explain is a residual instead. Costly bundles would absorb a lower price, and so lower it again.
func (s *step) reprice() {
	for _, b := range s.brokers {
		h, c := &b.h, &b.h.CPU
		if c.Overpriced *= boolean(c.At != 0); !b.anchored || h.State == loadstate.Contradictory {
			continue
		}
		t := s.account(b).all()
		priced := s.Cost(t)[CPU] - t.CPU
		measured := max(0, c.Used-t.CPU-h.Background) * ratio(s.Cost(averageTraffic(h))[CPU], priced)
		busy := t.CPU <= 0 && !t.Idle() && s.overloadsCPU(b, 2*max(priced+c.Overpriced, c.Used))
		c.Overpriced = boolean(busy) * max(0, h.Usage[CPU]-h.Attributed-h.Background-measured)
	}
}

// cpuInDelay returns a broker's CPU by its readings, or 0 without any. Those since its delay began count on their own,
// or else the last one, because a delay is confirmed sooner than the mean rises.
func (b *broker) cpuInDelay() float64 {
	c, since := &b.h.CPU, b.Delay.Since
	if b.CPU != nil && len(b.CPU.Windows) > 0 {
		since = min(since, b.CPUHeard-b.CPU.Windows[len(b.CPU.Windows)-1].Millis)
	}
	if process, _ := processCPU(b, since); c.At != 0 {
		return max(c.Used, c.Unit*process+c.Host)
	}
	return c.Used
}

// cpuIsFull reports whether a broker's readings, or else its report, are near its CPU capacity.
func (b *broker) cpuIsFull() bool {
	return b.latest.capacity[CPU] > 0 && cmp.Or(b.cpuInDelay(), b.latest.usage[CPU]) >= clearly*b.latest.capacity[CPU]
}

// anchorAtLimit takes the CPU at which a broker keeps its clients waiting for its current reading. The mean of its
// readings takes longer to rise than its relief may wait.
func (s *step) anchorAtLimit(b *broker, found finding) {
	if c := &b.h.CPU; found.Resource == CPU && found.sampled && c.At != 0 {
		c.Used, c.AnchoredAt, b.anchored = found.Value, s.now, true
	}
}

// anchor notes what the bundles of each broker cost when it was measured. Later moves are predicted from there.
func (s *step) anchor() {
	for _, b := range s.brokers {
		c, a := &b.h.CPU, s.account(b)
		if b.anchored || !b.unconfirmed() {
			c.Base, c.Uncertain = max(0, s.Cost(a.clients)[CPU]), false
		}
		if c.Uncertain = c.Uncertain || b.costly; b.anchored {
			c.Fixed = c.Used - c.Base - s.Cost(a.other)[CPU]
		}
	}
}
