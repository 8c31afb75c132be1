// Package sampler detects surges between two updates of the brokers' statistics. The leader watches the CPU time and a
// few topics of every broker, reads more topics on one that may be heading for overload, and publishes the results on
// topics.CPUReadings and topics.TrafficSamples. Every process takes both from their table views alone; the load model
// judges them.
package sampler

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/writethrough"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// LongestCycle is the longest time between two observations at which sampling is faster than statistics.
const LongestCycle = 15 * time.Second

const (
	// period is the least time between two rounds on a broker: a little under the default cycle interval.
	period = 4 * time.Second
	// watchRequests is how many requests a minute all signals take at most. On a larger cluster they are read less often.
	watchRequests = 1200
	// sampleWait is how long an observation waits for counters. A later sample counts in the next one.
	sampleWait = 2 * time.Second
)

// Options configure a Sampler.
type Options struct {
	Log topics.Log
	// Cluster is sampled while the process leads; nil = only read the samples of others.
	Cluster cluster.Sampled
	// Create makes the topic; nil = it needs no creation.
	Create  func(ctx context.Context, topic string) error
	Now     func() time.Time
	Inline  bool // Observe does everything itself, as simulated time requires; nobody calls Run
	Metrics *Metrics
	Logger  *slog.Logger
}

// Sampler adds traffic samples to snapshots. A nil Sampler adds none. Observe and Judged are for one goroutine at a
// time.
type Sampler struct {
	o        Options
	samples  *writethrough.Feed[load.TrafficSample]
	readings *writethrough.Feed[load.CPUReadings]
	faults   *faults
	budget   *budget
	reads    fetch.Group
	brokers  fetch.Map[*watch]
	delayed  []string          // the brokers that are sampled because of their delay
	judged   *balance.Snapshot // the last one with a History
}

// New returns a sampler. Run connects it to the topics.
func New(o Options) *Sampler {
	f := &faults{logger: o.Logger, metrics: o.Metrics, now: o.Now, warned: map[string]time.Time{}}
	return &Sampler{o: o, faults: f, budget: new(budget), reads: fetch.Group{Inline: o.Inline},
		samples: newFeed(o, f, topics.TrafficSamples, Decode), readings: newFeed(o, f, topics.CPUReadings, DecodeCPU)}
}

// Run follows the topics until ctx ends, and then stops all reads. It reports failures in the log and retries.
func (s *Sampler) Run(ctx context.Context) error {
	s.samples.Open(ctx)
	s.readings.Open(ctx)
	<-ctx.Done()
	s.reads.Close()
	s.samples.Close()
	s.readings.Close()
	return ctx.Err()
}

// Observe runs a round if this process leads, and writes the latest samples and readings into the snapshot's brokers.
func (s *Sampler) Observe(ctx context.Context, snap *balance.Snapshot, leads bool) {
	if s == nil {
		return
	}
	if leads && s.judged != nil && s.o.Cluster != nil {
		s.round(ctx, snap)
	} else {
		s.brokers.Clear()
	}
	s.samples.Read(ctx, snap, func(b *balance.Broker, x *load.TrafficSample, at int64) { b.Sample, b.SampleHeard = x, at })
	s.readings.Read(ctx, snap, func(b *balance.Broker, x *load.CPUReadings, at int64) { b.CPU, b.CPUHeard = x, at })
}

// Judged tells the sampler of a snapshot that the load model has completed.
func (s *Sampler) Judged(snap *balance.Snapshot) {
	if s == nil {
		return
	}
	s.judged = snap
	for id, slot := range s.brokers {
		if delay.Failing(snap, id) {
			slot.Cancel()
		}
	}
}

// round starts a step on every broker that is due, and waits for those that are being sampled or settling.
func (s *Sampler) round(ctx context.Context, snap *balance.Snapshot) {
	now, judged := s.o.Now(), s.judged
	estimates := sync.OnceValue(func() map[string]estimate { return estimatesOf(judged) })
	previous := s.delayed
	s.delayed = delayedBrokers(snap, judged, previous, estimates)
	pause := func(reads int) time.Duration { // between two steps with so many reads, within watchRequests
		return time.Minute*time.Duration(reads*len(snap.Brokers))/watchRequests - time.Second
	}
	s.brokers.Keep(snap.BrokerIDs())
	together := slices.ContainsFunc(previous, func(id string) bool {
		return slices.Contains(s.delayed, id) && !delay.Failing(judged, id) && s.brokers.Of(id).State().Running == nil &&
			now.Sub(s.brokers.Of(id).State().Started) >= period
	})
	var sampling []fetch.Done
	for i := range snap.Brokers {
		b, slot := &snap.Brokers[i], s.brokers.Of(snap.Brokers[i].ID)
		state, delayed := slot.State(), slices.Contains(s.delayed, b.ID)
		if !b.Stale.IsZero() && !delayed || delay.Failing(judged, b.ID) || state.Running != nil {
			continue
		}
		w := state.Value
		if w == nil || w.startedAt != b.StartedAt {
			w = &watch{Sampler: s, id: b.ID, startedAt: b.StartedAt}
		}
		if len(b.Bundles) > w.bundles && !w.listed.IsZero() {
			w.gainedAt = now
		}
		if len(b.Bundles) != w.bundles {
			w.bundles, w.movedAt = len(b.Bundles), now
		}
		rest := period
		switch {
		case delayed && w.episode == nil && !slices.Contains(previous, b.ID):
			rest = 0
		case delayed && together: // a relief needs the samples of its source and its destinations at once
			rest = period / 2
		case !delayed && w.episode == nil:
			rest = max(period, pause(signals))
		}
		if now.Sub(state.Started) < rest {
			continue
		}
		in := inputOf(snap, b, estimates)
		in.rotates = pause(signals+rotation) <= period
		in.settling = now.Sub(w.movedAt).Milliseconds() < loadmodel.ReportDelay
		in.delayed = delayed
		awaited := w.episode != nil || in.settling
		done := slot.Refresh(&s.reads, now, 0, func(ctx context.Context) (*watch, error) {
			w.step(ctx, in)
			return w, nil
		})
		if awaited {
			sampling = append(sampling, done)
		}
	}
	if len(sampling) > 0 && !s.o.Inline {
		fetch.Wait(ctx, sampleWait, sampling...)
	}
}

// estimate is what the load model takes a broker to carry.
type estimate struct {
	fullness float64 // utilization over the overload threshold, but at least that of its traffic
	traffic  loadmodel.Traffic
}

func estimatesOf(snap *balance.Snapshot) map[string]estimate {
	m, all := loadmodel.Of(snap), map[string]estimate{}
	for i := range snap.Brokers {
		if m.Known(i) && m.Measured {
			all[snap.Brokers[i].ID] = estimate{fullness: max(m.Utilization(i), m.Load(i)) / m.Limit, traffic: m.Traffic(i)}
		}
	}
	return all
}

// input is what one step on a broker needs of the cluster. It shares nothing that an observation still changes.
type input struct {
	interval  time.Duration // of the statistics
	surgeTime time.Duration
	reported  float64 // bytes/s
	idle      bool
	rotates   bool              // the cluster is small enough for the rotation
	settling  bool              // it has just gained or lost a bundle, so the next move is waiting for its CPU readings
	delayed   bool              // its probes are slow, so it is sampled whatever its utilization
	stalled   bool              // it lacks the CPU to answer promptly
	holds     func(string) bool // it is a client bundle that is on the broker, and is not leaving
	estimate  func() estimate
}

func inputOf(snap *balance.Snapshot, b *balance.Broker, estimates func() map[string]estimate) input {
	traffic, _ := loadmodel.Reported(b)
	id, view := b.ID, *snap
	return input{reported: traffic.Bytes(), idle: traffic.Idle(), stalled: delay.LacksCPU(b.Delay),
		interval:  time.Duration(loadmodel.Interval(snap.Settings)) * time.Millisecond,
		surgeTime: time.Duration(loadmodel.SurgeTime(snap.Settings)) * time.Millisecond,
		estimate:  func() estimate { return estimates()[id] },
		holds: func(bundle string) bool {
			i := view.BundleIndex(bundle)
			return i >= 0 && view.Bundles[i].Owner == id && view.Bundles[i].Heading == "" && event.IsOrdinary(bundle)
		}}
}

func (in input) excludes(t *topic) bool { return !in.holds(t.Bundle) }
