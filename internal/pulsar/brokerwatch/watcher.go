package brokerwatch

import (
	"context"
	"log/slog"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/evidence"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/pulsar/writethrough"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics"
)

// LongestCycle is the longest time between two observations at which sampling is faster than statistics.
const LongestCycle = 15 * time.Second

// Options configure a Watcher.
type Options struct {
	// Probes measures delay while the process leads; nil = snapshots have no delays.
	Probes cluster.Probed
	// DelayLog carries the delay readings; nil = they stay in this process.
	DelayLog topics.Log
	// Counters is sampled while the process leads; nil = only the samples of other processes are read.
	Counters cluster.Sampled
	// SampleLog carries traffic samples and CPU readings; nil = there are none, and Counters must be nil.
	SampleLog topics.Log
	// Topics is swept for stuck topics while the process leads; nil = snapshots have no sweeps. It needs Probes, and
	// DelayLog carries its results.
	Topics stuck.Source
	// Create makes a topic; nil = topics need no creation.
	Create func(ctx context.Context, topic string) error
	// Admission is told the brokers' conditions; may be nil.
	Admission *cluster.Admission

	Now    func() time.Time
	Inline bool // Observe does everything itself, as simulated time requires
	// Once is for a command that observes once: Observe waits for a whole check of the brokers that look delayed.
	Once bool
	// Thorough makes it check the busiest brokers too, because slow storage or dropped packets do not slow down a probe.
	Thorough bool
	Metrics  *Metrics
	Logger   *slog.Logger
}

// shared is what all watches use. It is safe for concurrent use.
type shared struct {
	o       Options
	delays  *writethrough.Feed[DelayReadings]           // nil without Options.Probes
	samples *writethrough.Feed[loadstate.TrafficSample] // nil without Options.SampleLog
	cpus    *writethrough.Feed[loadstate.CPUReadings]   // likewise
	faults  faults
	budget  budget
	catalog catalog
	lineage lineage
	reads   fetch.Group

	firstLists chan struct{} // has an element for each in flight

	sweepFeed *writethrough.Feed[loadstate.Sweep] // nil without Options.Topics
	sweeps    sweeps
}

// Watcher adds the brokers' delays, traffic samples and CPU readings to snapshots. A nil Watcher adds none. It is for
// one goroutine at a time.
type Watcher struct {
	shared
	watches  map[string]*watch   // by broker id; empty on a standby
	sweepers map[string]*sweeper // likewise
	heard    map[string]delay.Heard
	segments map[string]cluster.BusySegment
	// unchecked has those of heard with DelayReadings.Unchecked.
	unchecked map[string]bool
	evidence  evidence.Watch
	previous  *balance.Snapshot // the last one observed, which the load model has completed since
	inRelief  []string          // the brokers that are sampled because of a delay

	hinted   []string  // see Suspect
	measured time.Time // when a watcher with Options.Once last ran
	ranOut   bool      // of time in that run
}

// New returns a watcher. It must be closed.
func New(o Options) *Watcher {
	p := &Watcher{watches: map[string]*watch{}, shared: shared{o: o, reads: fetch.Group{Inline: o.Inline},
		faults: faults{logger: o.Logger, metrics: o.Metrics, now: o.Now, warned: map[string]time.Time{}}}}
	p.lineage.segments = map[string]followedSegment{}
	p.firstLists = make(chan struct{}, firstListsAtOnce)
	if o.Probes != nil {
		p.delays = newProbeFeed(o, topics.DelayProbes, DecodeDelay, delay.Life*time.Millisecond)
	}
	if o.Topics != nil && o.Probes != nil {
		p.sweepers, p.sweepFeed = map[string]*sweeper{}, newProbeFeed(o, topics.Sweeps, DecodeSweep, sweepLife)
		p.sweeps.listing = make(chan struct{}, sweepsAtOnce)
	}
	if o.SampleLog != nil {
		p.samples = newSampleFeed(o, topics.TrafficSamples, DecodeSample)
		p.cpus = newSampleFeed(o, topics.CPUReadings, DecodeCPU)
	}
	return p
}

// Open starts to follow the samples of other processes, so that the first observation has them.
func (p *Watcher) Open(ctx context.Context) {
	if p.samples != nil {
		p.samples.Open(ctx)
		p.cpus.Open(ctx)
	}
}

// Close cancels the requests in flight and waits for them.
func (p *Watcher) Close() {
	p.reads.Close()
	if p.delays != nil {
		p.delays.Close()
	}
	if p.sweepFeed != nil {
		p.sweepFeed.Close()
	}
	if p.samples != nil {
		p.samples.Close()
		p.cpus.Close()
	}
}

// Observe advances the watches if this process leads, and writes the latest readings into the snapshot's brokers.
func (p *Watcher) Observe(ctx context.Context, snap *balance.Snapshot, leads bool) {
	if p == nil {
		return
	}
	if p.o.Once {
		p.measureOnce(ctx, snap)
		delay.Judge(snap, p.heard, 0)
		p.markUnchecked(snap)
		return
	}
	p.dropWatches(snap, leads)
	p.judgeDelays(ctx, snap)
	if leads && (p.o.Probes != nil || p.o.Counters != nil) {
		p.advance(ctx, snap)
	}
	if p.sweepFeed != nil {
		if p.readSweeps(ctx, snap); leads {
			p.sweep(snap)
		}
	}
	if p.samples != nil {
		p.samples.Read(ctx, snap, func(b *balance.Broker, x *loadstate.TrafficSample, at int64) {
			b.Sample, b.SampleHeard = x, at
		})
		p.cpus.Read(ctx, snap, func(b *balance.Broker, x *loadstate.CPUReadings, at int64) { b.CPU, b.CPUHeard = x, at })
	}
	p.previous = snap
}

// Judged adds the doubts to a snapshot that the load model has completed, and sets the brokers' conditions from it.
func (p *Watcher) Judged(snap *balance.Snapshot) {
	if p != nil && p.delays != nil {
		p.evidence.Observe(snap, p.unchecked)
	}
	if p == nil || p.o.Admission == nil {
		return
	}
	conditions := map[string]cluster.Condition{}
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		c := cluster.Condition{Slow: delay.LacksCPU(b.Delay), Stalled: b.Delay.Stalled, Failing: delay.Failing(snap, b.ID)}
		if c != (cluster.Condition{}) {
			conditions[b.ID] = c
		}
	}
	p.o.Admission.Set(conditions)
}

// dropWatches ends the watches of brokers that have left or restarted, and all of them on a standby. The start time of
// a broker that does not answer is unknown, which is no restart.
func (p *Watcher) dropWatches(snap *balance.Snapshot, leads bool) {
	for id, w := range p.watches {
		i := snap.BrokerIndex(id)
		if !leads || i < 0 || cluster.Restarted(w.startedAt, snap.Brokers[i].StartedAt) {
			w.steps.Cancel()
			delete(p.watches, id)
			p.dropSweeper(id)
		} else if w.startedAt == 0 {
			w.startedAt = snap.Brokers[i].StartedAt
		}
	}
	if !leads {
		p.lineage.forget()
	}
	p.catalog.keep(snap)
}

// newWatch continues from the readings of an earlier leader, if there are any of this run of the broker.
func (p *Watcher) newWatch(b *balance.Broker) *watch {
	w := &watch{shared: &p.shared, id: b.ID, startedAt: b.StartedAt}
	if h, ok := p.heard[b.ID]; ok && h.At > b.StartedAt {
		w.meter = delay.Resume(h, !p.o.Once)
	}
	return w
}

func (p *Watcher) judgeDelays(ctx context.Context, snap *balance.Snapshot) {
	if p.delays != nil {
		p.readDelays(ctx, snap)
		delay.Judge(snap, p.heard, delay.Hold)
	}
}

func (p *Watcher) readDelays(ctx context.Context, snap *balance.Snapshot) {
	p.heard, p.unchecked = map[string]delay.Heard{}, map[string]bool{}
	p.segments = map[string]cluster.BusySegment{}
	attributions := map[string]*culprit.Attribution{}
	p.delays.Read(ctx, snap, func(b *balance.Broker, r *DelayReadings, at int64) {
		p.heard[b.ID] = delay.Heard{Readings: &r.DelayReadings, At: at}
		p.unchecked[b.ID] = r.Unchecked
		if r.Segment != nil && snap.Now-at <= LongestCycle.Milliseconds() {
			p.segments[b.ID] = *r.Segment
		}
		if r.Attribution != nil && snap.Now-at <= delay.Life && at >= b.StartedAt {
			attributions[b.ID] = r.Attribution
		}
	})
	if len(attributions) > 0 {
		culprit.Attach(snap, attributions)
	}
}
