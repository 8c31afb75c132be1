package brokerwatch

import (
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// watch reads one run of a broker. Only its current step uses it, or the round between two steps.
type watch struct {
	*shared
	id string

	// Only the round uses these.
	startedAt              int64 // Unix ms; 0 = unknown
	steps                  fetch.Value[struct{}]
	probeDueAt, ratesDueAt time.Time // when each was last due
	wasInRelief            bool      // when its rates were

	window window
	topicList
	probeState
	queueState
	surgeState
	cpuState
	attributionState
}

// input is what one step needs of the cluster. It shares nothing that an observation still changes.
type input struct {
	probes, rates bool // which parts of the step are due

	interval  time.Duration // of the broker's statistics
	reported  float64       // bytes/s in those
	idle      bool          // they show no traffic
	suspected bool          // there are signs of delay
	delayed   bool          // its delay is confirmed
	lacksCPU  bool          // its client port answers late
	trouble   trouble

	peers      float64               // ms: the usual probe of all brokers; 0 = unknown
	check      bool                  // the data path is checked even without a sign of delay
	topicPause time.Duration         // the mean time between two routine reads of queues
	relieved   map[string]int64      // as in loadstate.History
	sampled    map[string][3]float64 // the latest rates of its bundles; nil without a recent sample

	surgeTime time.Duration
	rotates   bool            // the cluster is small enough for the rotation
	settling  bool            // it has just gained or lost a bundle, so the next move is waiting for its CPU readings
	inRelief  bool            // it may take part in a relief, so it is sampled whatever its utilization
	estimate  func() estimate // nil = it cannot sample
}

// inputOf returns the part of an input that a snapshot shows.
func inputOf(snap *balance.Snapshot, b *balance.Broker) input {
	traffic, _ := loadmodel.Reported(b)
	return input{reported: traffic.Bytes(), idle: isIdle(b), suspected: b.Delay.Suspected(),
		delayed: b.Delay.Confirmed(), lacksCPU: delay.LacksCPU(b.Delay),
		interval:  time.Duration(loadmodel.Interval(snap.Settings)) * time.Millisecond,
		surgeTime: time.Duration(loadmodel.SurgeTime(snap.Settings)) * time.Millisecond}
}

// step reads one window of the broker, and publishes each kind of reading as soon as it is complete.
func (w *watch) step(ctx context.Context, in input) {
	defer w.fold()
	defer w.handOver(ctx, slices.Concat(w.chosen, w.followed)) // a sealed segment can be gone by then
	last := w.window
	w.window = window{began: w.o.Now()}
	if in.inRelief && !in.probes && w.sampling == nil && w.window.began.Sub(last.began) <= stepWait {
		w.window.counters = last.counters // a sample begins with those of the check that has asked for it
	}
	w.takeList(ctx, in, 0)
	w.takeCPU(ctx, in, 0)
	if w.o.Probes != nil && !w.o.Once {
		w.attribute(ctx, in, last)
	}
	if in.probes && w.probe(ctx, in.peers) {
		checked := w.examine(cluster.WithClass(ctx, cluster.ClassHealth), in)
		end := delay.StepEnd{Check: checked, Delayed: in.delayed, Empty: len(w.bundles) == 0}
		w.note(delay.Reading{End: &end})
		listed := in.idle || end.Empty || !w.listed.IsZero()
		w.checked = w.checked || listed && w.measured >= min(firstTopics, len(w.followed))
		w.publishDelay(ctx)
	}
	if !in.rates || w.window.measured || !in.lacksCPU && w.awaitsVerdict() {
		return
	}
	if in.lacksCPU { // that is no reason to give up its sample, which ends once it counts as failing
		w.measureRates(ctx, in)
	} else if w.stallsDuring(ctx, in, func(ctx context.Context) { w.measureRates(ctx, in) }) {
		w.publishDelay(ctx)
	}
}

// awaitsVerdict reports whether the broker misses its probes, and it is still open whether its clients wait. Every
// request then takes seconds, so its queues are read in one round, and its rates wait for that verdict.
func (w *watch) awaitsVerdict() bool {
	r := w.meter.Readings()
	return r.Missed > 0 && !delay.Waits(r) && (w.meter.Suspected() || r.Usual == 0)
}

// examine looks for signs of delay, and follows them up with a check of the data path. It reports whether it did. A
// stalled broker cannot afford a check, nor does it need one.
func (w *watch) examine(ctx context.Context, in input) (checked bool) {
	checkDue := func() bool { return in.check || w.meter.Suspected() }
	portFirst := checkDue() || w.slowest >= delay.Noticeable
	if portFirst && w.stalls(ctx, in) {
		return false
	}
	in.suspected = w.meter.Suspected()
	w.chooseFollowed(ctx, in)
	if !checkDue() && w.stallsDuring(ctx, in, func(ctx context.Context) { w.readQueuesInTurn(ctx, in) }) {
		return false
	}
	portDue := checkDue() || w.meter.NeedsPort(w.o.Now().UnixMilli())
	if portDue && !portFirst && w.stalls(ctx, in) {
		return false
	}
	if checkDue() {
		w.stallsDuring(ctx, in, func(ctx context.Context) { checked = w.readQueues(ctx, w.followed, true) })
	}
	return checked
}
