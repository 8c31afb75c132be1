package sampler

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/load"
)

const (
	signals = 2 // the process's CPU time, and the counters of the busiest topic
	// rotation is how many other topics are read in a round, in turn.
	rotation = 2

	// cpuEvery is the least time between two reads of the CPU time, which costs a broker eight times a topic's counters.
	cpuEvery = 2*period + time.Second
	// relist is how long a list of a broker's topics is used at most.
	relist = 30 * time.Minute
	// retry is the pause after a failed read.
	retry = time.Minute

	// rise is the least growth of a signal that counts, and leastCPU the least in percent of one core.
	rise, leastCPU = 1.08, 2
)

// watch is the state of one run of a broker. Only its current step uses it, or the round between two steps.
type watch struct {
	*Sampler
	id        string
	startedAt int64
	bundles   int       // how many it owns
	movedAt   time.Time // when that number changed
	gainedAt  time.Time // when it last rose

	cpu     signal
	cpuDue  time.Time // no read before then
	windows []load.CPUWindow
	topicList

	at, calmAt time.Time // the start of the latest step, and of the latest in which no signal was raised
	allowance  bucket
	delayed    bucket   // the reads while it was delayed
	episode    *episode // nil = not being sampled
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

// step reads the signals, or the counters of a broker that is being sampled.
func (w *watch) step(ctx context.Context, in input) {
	round := w.o.Now().Sub(w.at)
	w.at = w.o.Now()
	w.allowance.refill(w.at, brokerPerMinute)
	if w.stopReading(in.excludes); in.delayed && w.followDelay(ctx, in) {
		return
	}
	if w.episode != nil {
		w.sample(ctx, in)
		return
	}
	if in.settling || w.at.Sub(w.cpu.at) >= cpuEvery {
		w.readCPU(ctx, in)
	}
	if w.listIsOutdated(in) {
		w.list(ctx, in)
	}
	// A broker's CPU grows more slowly than its traffic: at worst with the square root.
	if surges := w.readTopics(ctx, in, round); !surges && !in.overloads(math.Pow(w.cpu.growth(leastCPU), 2)) {
		w.calmAt = w.at
	} else if lasting := w.at.Sub(w.calmAt) > period+in.surgeTime; w.budget.admit(&w.allowance, w.at,
		w.relistCost()+cpuCost+readCost(w.chosen...), lasting) {
		w.begin(ctx, in)
	}
}

// overloads reports whether the broker would be overloaded after its traffic had grown by a factor.
func (in input) overloads(growth float64) bool {
	return growth >= rise && growth*in.estimate().fullness > 1
}

// readTopics reads the busiest topic and those whose turn it is, and reports whether they predict overload.
//
// A counter keeps every byte, so a topic shows a surge whenever its turn comes, though not when that began. Its excess
// is taken to be from the last round, and to be typical of all turns. If that would overload the broker, the turn is
// repeated, which tells a surge from a burst that is over.
func (w *watch) readTopics(ctx context.Context, in input, round time.Duration) bool {
	busiest, others := w.busiest, []*topic(nil)
	if busiest == nil || in.idle {
		return false
	}
	if in.rotates && ample(w.allowance.spent) {
		others = slices.DeleteFunc(slices.Clone(w.chosen), func(t *topic) bool { return t == busiest || readCost(t) > 1 })
	}
	turns := max(1, (len(others)+rotation-1)/rotation)
	others = others[w.turn%turns*rotation:]
	others = others[:min(len(others), rotation)]
	w.count(ctx, in, append(others, busiest))
	excess := 0.0
	for _, t := range others {
		if t.rate >= rise*t.before {
			excess += (t.rate - t.before) * t.seconds / round.Seconds() * float64(turns)
		}
	}
	repeated := w.suspect
	if w.suspect = excess > 0 && in.overloads(1+excess/max(in.estimate().traffic.Bytes(), 1)); !w.suspect {
		w.turn++
	}
	return w.suspect && repeated || in.overloads(busiest.growth(0))
}
