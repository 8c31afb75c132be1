package sampler

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

const (
	signals = 2 // the process's CPU time, and the counters of the busiest topic

	// cpuEvery is the least time between two reads of the CPU time, which costs a broker eight times a topic's counters.
	cpuEvery = 2*period + time.Second
	// relist is how long a topic is taken for a broker's busiest.
	relist = 30 * time.Minute
	// retry is the pause after a failed read.
	retry = time.Minute

	// rise is the least growth of a signal that counts, and leastCPU the least in percent of one core.
	rise, leastCPU = 1.08, 2
	// insistence is for how many rounds a signal must stay raised when the budget runs low: longer than a burst.
	insistence = 4
)

// watch is the state of one run of a broker. Only its current step uses it.
type watch struct {
	*Sampler
	id        string
	startedAt int64

	cpu, busiest signal
	series       cpuSeries
	topic        *cluster.ActiveTopic // the busiest; nil = none
	listed       time.Time
	unwatchable  bool // the last list had topics, but none that can be watched
	raised       int  // rounds in a row in which a signal predicted overload
	allowance    bucket
	episode      *episode // nil = not being sampled
}

// signal follows the rate of a counter.
type signal struct {
	at, retryAt  time.Time
	count        float64
	rate, before float64 // per second: since the previous reading, and the average until then; 0 = unknown
}

// read takes in a counter.
func (x *signal) read(count float64, at time.Time, in input) {
	halfLife := max(in.interval, time.Minute) * 3 / 4 // about the age of the usage in a broker's report
	elapsed := at.Sub(x.at).Seconds()
	if x.before == 0 {
		x.before = x.rate
	} else if x.rate > 0 {
		x.before += (x.rate - x.before) * (1 - math.Exp2(-elapsed/halfLife.Seconds()))
	}
	if x.rate = 0; !x.at.IsZero() && elapsed > 0 && count >= x.count { // otherwise the counter was reset
		x.rate = max((count-x.count)/elapsed, math.SmallestNonzeroFloat32)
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
	if w.episode != nil {
		w.sample(ctx, in)
		return
	}
	if w.o.Now().Sub(w.cpu.at) >= cpuEvery {
		w.readCPU(ctx, in)
	}
	w.readBusiest(ctx, in)
	// A broker's CPU grows more slowly than its traffic: at worst with the square root.
	growth := max(w.busiest.growth(0), math.Pow(w.cpu.growth(leastCPU), 2))
	if w.raised++; growth == 0 || growth*w.estimate(in).fullness <= 1 {
		w.raised = 0
		return
	}
	if w.budget.admit(&w.allowance, w.o.Now(), w.raised >= insistence) {
		w.begin(ctx, in)
	}
}

// estimate is the model's, but at least what the process has used: a linear model underrates a broker that has just
// lost traffic.
func (w *watch) estimate(in input) estimate {
	e := in.estimate()
	e.fullness = max(e.fullness, w.cpu.before*e.perCPU)
	return e
}

func (w *watch) readCPU(ctx context.Context, in input) {
	if w.o.Now().Before(w.cpu.retryAt) {
		return
	}
	used, err := w.o.Cluster.ProcessCPU(ctx, w.id)
	if w.faults.note(ctx, readsCPU, w.id, err); err != nil {
		w.cpu = signal{retryAt: w.o.Now().Add(retry)}
		return
	}
	w.cpu.read(100*used.Seconds(), w.o.Now(), in)
	if x := w.series.add(used, w.cpu.at); x != nil {
		w.readings.publish(ctx, w.id, x)
	}
}

func (w *watch) readBusiest(ctx context.Context, in input) {
	age := w.o.Now().Sub(w.listed)
	if w.topic != nil && (in.idle || age >= relist || !in.owns(w.topic.Bundle)) {
		w.topic, w.busiest = nil, signal{}
	}
	if w.topic == nil && !in.idle && age >= max(in.interval, retry) && (!w.unwatchable || age >= relist) {
		w.list(ctx, in)
	}
	if w.topic == nil {
		return
	}
	c, err := w.o.Cluster.TopicCounters(ctx, w.id, w.topic.Topic)
	if w.faults.note(ctx, readsCounters, w.id, err); !alive(c, w.busiest.count) {
		w.topic, w.busiest = nil, signal{}
		return
	}
	w.busiest.read(bytes(c.Totals), w.o.Now(), in)
}

// alive reports whether a topic can be asked again without loading it: it has a producer, or has counted more bytes.
func alive(c *cluster.TopicCounters, before float64) bool {
	return c != nil && (c.Producers > 0 || bytes(c.Totals) != before)
}

// list returns the broker's client topics, busiest first. It watches the busiest whose counters are cheap to read,
// because that read recurs in every round.
func (w *watch) list(ctx context.Context, in input) []cluster.ActiveTopic {
	active, err := w.o.Cluster.ActiveTopics(ctx, w.id)
	w.faults.note(ctx, readsList, w.id, err)
	active = byTraffic(slices.DeleteFunc(active, func(t cluster.ActiveTopic) bool { return !sampled(t, in) }))
	i := slices.IndexFunc(active, func(t cluster.ActiveTopic) bool { return hasCounters(t) && readCost(t) == 1 })
	if w.listed, w.unwatchable = w.o.Now(), i < 0 && len(active) > 0; i >= 0 && w.topic == nil {
		busiest := active[i]
		w.topic, w.busiest = &busiest, signal{before: bytes(busiest.Rates) - bytes(busiest.Replicated)}
	}
	return active
}
