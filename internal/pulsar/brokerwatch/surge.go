package brokerwatch

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

const (
	signals = 2 // the process's CPU time, and the counters of the busiest topic
	// rotation is how many other topics are read in a round, in turn.
	rotation = 2

	// retry is the pause after a failed read.
	retry = time.Minute

	// rise is the least growth of a signal that counts, and leastCPU the least in percent of one core.
	rise, leastCPU = 1.08, 2
)

// surgeState is the part of a watch that reads rates.
type surgeState struct {
	chosen     []*topic // those whose rates are read, in the order of the rotation
	busiest    *topic   // is read in every step; nil = none
	turn       int      // of the rotation
	repeatTurn bool     // the last turn predicted overload

	ratesAt, calmAt time.Time // the start of the latest step with rates, and of the latest without a raised signal
	allowance       account
	reliefReads     bucket
	sampling        *sampling // nil = only the signals are read
}

// signal follows the rate of a counter.
type signal struct {
	at           time.Time
	count        float64
	seconds      float64 // between the last two readings
	rate, before float64 // per second: since the previous reading, and the average until then; 0 = unknown
}

// read takes in a counter.
func (x *signal) read(count float64, at time.Time, in input) {
	halfLife := max(in.interval, time.Minute) * 3 / 4 // about the age of the usage in a broker's report
	x.seconds = at.Sub(x.at).Seconds()
	if x.before == 0 {
		x.before = x.rate
	} else if x.rate > 0 {
		x.before += (x.rate - x.before) * (1 - math.Exp2(-x.seconds/halfLife.Seconds()))
	}
	if x.rate = 0; !x.at.IsZero() && x.seconds > 0 && count >= x.count { // otherwise the counter was reset
		x.rate = max((count-x.count)/x.seconds, math.SmallestNonzeroFloat32)
	}
	x.at, x.count = at, count
}

// growth is the latest rate over the average, or 0 if it has risen by less than least.
func (x *signal) growth(least float64) float64 {
	if x.before == 0 || x.rate < rise*x.before || x.rate-x.before < least {
		return 0
	}
	return x.rate / x.before
}

// measureRates reads the signals, or the counters of a broker that is being sampled. It does not use the meter.
func (w *watch) measureRates(ctx context.Context, in input) {
	ctx = cluster.WithClass(ctx, cluster.ClassMeasurement)
	elapsed := w.window.began.Sub(w.ratesAt)
	w.ratesAt, w.window.measured = w.window.began, true
	w.budget.refill(&w.allowance, w.ratesAt)
	w.stopSampling(isGone)
	switch {
	case in.inRelief && (w.sampling != nil || len(w.chosen) > 0 || w.ratesAt.Sub(w.listed) >= urgentRelist):
		w.sampleForRelief(ctx, in)
	case w.sampling != nil:
		w.sample(ctx, in)
	default:
		w.watchForSurge(ctx, in, elapsed)
	}
}

// watchForSurge reads the signals, and begins a sample if they predict overload and the budget allows it.
func (w *watch) watchForSurge(ctx context.Context, in input, elapsed time.Duration) {
	withCPU := in.settling || w.ratesAt.Sub(w.cpu.at) >= cpuEvery
	if withCPU {
		w.readCPU(ctx, in, largeWait)
	}
	if w.listIsOutdated(in) {
		w.list(ctx, in)
	}
	// A broker's CPU grows more slowly than its traffic: at worst with the square root.
	cpuSurges := in.overloads(math.Pow(w.cpu.growth(leastCPU), 2))
	// Where requests are scarce, sweeps take the place of a calm broker's second signal. Its counters keep every byte.
	yields := withCPU && !cpuSurges && !in.rotates && w.ratesAt.Sub(w.calmAt) == elapsed && w.budget.repays(&w.allowance)
	if yields || !w.topicsSurge(ctx, in, elapsed) && !cpuSurges {
		w.calmAt = w.ratesAt
		return
	}
	lasting := w.ratesAt.Sub(w.calmAt) > period+in.surgeTime
	if w.budget.admit(&w.allowance, w.ratesAt, w.relistCost()+cpuCost+readCost(w.chosen...), lasting) {
		w.beginSampling(ctx, in)
	}
}

// overloads reports whether the broker would be overloaded after its traffic had grown by a factor.
func (in input) overloads(growth float64) bool {
	return growth >= rise && growth*in.estimate().fullness > 1
}

// topicsSurge reads the busiest topic and those whose turn it is, and reports whether they predict overload.
//
// A counter keeps every byte, so a topic shows a surge whenever its turn comes, though not when that began. Its excess
// is taken to be from the last round, and to be typical of all turns. If that would overload the broker, the turn is
// repeated, which tells a surge from a burst that is over.
func (w *watch) topicsSurge(ctx context.Context, in input, round time.Duration) bool {
	busiest, others := w.busiest, []*topic(nil)
	if busiest == nil || in.idle {
		return false
	}
	if in.rotates && w.budget.isAmple(&w.allowance) {
		others = slices.DeleteFunc(slices.Clone(w.chosen), func(t *topic) bool { return t == busiest || readCost(t) > 1 })
	}
	turns := max(1, (len(others)+rotation-1)/rotation)
	others = others[w.turn%turns*rotation:]
	others = others[:min(len(others), rotation)]
	w.readRates(ctx, in, append(others, busiest))
	excess := 0.0
	for _, t := range others {
		if t.rate >= rise*t.before {
			excess += (t.rate - t.before) * t.seconds / round.Seconds() * float64(turns)
		}
	}
	repeated := w.repeatTurn
	if w.repeatTurn = excess > 0 && in.overloads(1+excess/max(in.estimate().traffic.Bytes(), 1)); !w.repeatTurn {
		w.turn++
	}
	return w.repeatTurn && repeated || in.overloads(busiest.growth(0))
}
