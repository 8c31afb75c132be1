package loadmodel

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A broker's CPU is the mean of the latest readings of its process, plus the other work on its host, which only its
// reports show. Without readings, the reports stand in for both.

// averagedOver is the time, in ms, that readings are averaged over, unless a move or a surge is more recent.
const averagedOver = 25_000

// cpuState says which measurement of a broker's CPU covers the bundles that it owns now. measure sets it in every step,
// and only a traffic sample changes it afterwards. Without either field, its CPU is predicted from an earlier one.
type cpuState struct {
	anchored bool // readings of its process cover its moves, and anchor its estimate
	// afterMove: those, or else its reports, have just come to cover its moves. The difference from the prediction then
	// corrects the costs of the bundles that moved.
	afterMove bool
}

// measure takes in the readings. Once two of them cover a broker's moves, they become the anchor of its estimate.
func (s *step) measure() {
	old := func(at int64) bool { return s.snap.Now-at > 2*ReportDelay }
	for i := range s.brokers {
		b, x, broker := &s.brokers[i], &s.latest[i], &s.snap.Brokers[i]
		process, clean := processCPU(broker, max(b.MovedAt, b.CPU.SurgedAt))
		if process < 0 || old(broker.CPUHeard) || !x.measured[CPU] || x.unitless || !s.calibrate(i, process) {
			s.cpu[i].afterMove = s.restart[i]
			// An earlier reading, such as the leader's in a command, is better than reports that predate a move.
			if old(b.CPU.At) && (b.MovedAt == 0 || unconfirmed(b)) {
				b.CPU.At, b.CPU.AnchoredAt = 0, 0
			}
			continue
		}
		b.CPU.Used, b.CPU.At = b.CPU.Unit*process+b.CPU.Host, broker.CPUHeard
		overdue := b.CPU.AnchoredAt != 0 && old(b.CPU.AnchoredAt) // moves can go on for long
		if overdue || !unconfirmed(b) || clean >= min(2, len(broker.CPU.Windows)) {
			s.cpu[i] = cpuState{anchored: true, afterMove: unconfirmed(b)}
			b.CPU.AnchoredAt = s.snap.Now
		}
	}
}

// unconfirmed reports whether a broker's CPU has not been measured since bundles last came or went.
func unconfirmed(b *loadstate.BrokerHistory) bool {
	return b.MovedAt != 0 && b.CPU.AnchoredAt <= b.MovedAt
}

// processCPU returns the mean of a broker's latest readings, and how many of them began after a time. It leaves out the
// earlier ones unless there are no others. The mean is negative if there are no valid readings.
func processCPU(b *balance.Broker, since int64) (mean float64, clean int) {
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
func (s *step) calibrate(broker int, process float64) bool {
	b, x := &s.brokers[broker], &s.latest[broker]
	c, reported := &b.CPU, x.usage[CPU]
	minutes, span := minutesOf(s.snap.Brokers[broker].CPU.Windows)
	if b.MovedAt != 0 { // the readings may have begun after the move
		minutes = append(minutes, process*averageTraffic(*b).Bytes()/max(s.accounts()[broker].measured.Bytes(), 1))
	}
	low, high := slices.Min(minutes), slices.Max(minutes)
	switch {
	case !b.Estimated:
		host, overloaded := clamp(c.Host, reported-high, reported-low), s.overloadsCPU(broker, reported)
		if host < 0 || !overloaded && host < excessMin*x.capacity[CPU] { // brokers repeat a report until it is that far off
			host = 0
		}
		if !overloaded && span < 2*Interval(nil) || c.At != 0 && b.MovedAt != 0 { // it can predate the readings or a move
			if host > c.Host && c.At == 0 {
				return false
			}
			host = min(host, c.Host)
		}
		b.Background = max(0, b.Background-max(0, c.Host-host))
		c.Host, c.Unit = host, 1
	case reported > c.Host && significant(low) > 0 && (c.Unit > 0 || b.MovedAt == 0): // its capacity is a guess
		c.Unit = clamp(c.Unit, (reported-c.Host)/high, (reported-c.Host)/low)
	}
	return x.ok && c.Unit > 0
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
func (s *step) reprice(p *prices) {
	for i := range s.brokers {
		b := &s.brokers[i]
		if b.CPU.Overpriced *= boolean(b.CPU.At != 0); !s.cpu[i].anchored || b.State == loadstate.Contradictory {
			continue
		}
		t := s.accounts()[i].all()
		priced := p.Cost(t)[CPU] - t.CPU
		measured := max(0, b.CPU.Used-t.CPU-b.Background) * ratio(p.Cost(averageTraffic(*b))[CPU], priced)
		busy := t.CPU <= 0 && !t.Idle() && s.overloadsCPU(i, 2*max(priced+b.CPU.Overpriced, b.CPU.Used))
		b.CPU.Overpriced = boolean(busy) * max(0, b.Usage[CPU]-b.Attributed-b.Background-measured)
	}
}

// anchorAtLimit takes the CPU at which a broker keeps its clients waiting for its current reading. The mean of its
// readings takes longer to rise than its relief may wait.
func (s *step) anchorAtLimit(broker int, found finding) {
	if c := &s.brokers[broker].CPU; found.Resource == CPU && found.sampled && c.At != 0 {
		c.Used, c.AnchoredAt, s.cpu[broker].anchored = found.Value, s.snap.Now, true
	}
}

// anchor notes what the bundles of each broker cost when it was measured. Later moves are predicted from there.
func (s *step) anchor() {
	p, accounts := s.fitPrices(), s.accounts()
	for i := range s.brokers {
		b, a := &s.brokers[i], &accounts[i]
		if s.cpu[i].anchored || !unconfirmed(b) {
			b.CPU.Base, b.CPU.Uncertain = max(0, p.Cost(a.clients)[CPU]), false
		}
		if b.CPU.Uncertain = b.CPU.Uncertain || len(s.tallies[i].costly) > 0; s.cpu[i].anchored {
			b.CPU.Fixed = b.CPU.Used - b.CPU.Base - p.Cost(a.other)[CPU]
		}
	}
}
