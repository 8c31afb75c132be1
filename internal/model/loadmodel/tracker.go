package loadmodel

import (
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// Tracker carries the model's history from one snapshot of a cluster to the next. The zero value uses the cluster's
// weights and reported capacities. It is safe for concurrent use.
type Tracker struct {
	Delays DelayRules // set before the first observation

	capacities overrides
	weights    *load.Weights // set with halfLife, for ballastLoadSource=derived
	halfLife   time.Duration

	mu       sync.Mutex
	before   *balance.Snapshot
	adopted  adoptedCapacities
	outageAt int64
}

// overrides are the capacities that an operator has stated, by broker id or "*".
type overrides map[string]load.Capacity

func (o overrides) of(broker string) load.Capacity {
	if c, named := o[broker]; named {
		return c
	}
	return o["*"]
}

// NewTracker returns a tracker that overrides the reported capacities, keyed by broker id or "*".
func NewTracker(own *settings.Ballast, capacities map[string]load.Capacity) *Tracker {
	t := &Tracker{capacities: capacities}
	if own != nil && own.BallastLoadSource == "derived" {
		t.halfLife = own.BallastLoadHalfLife
		t.weights = &load.Weights{CPU: own.BallastCPUWeight, Memory: own.BallastMemoryWeight,
			DirectMemory: own.BallastDirectMemoryWeight, BandwidthIn: own.BallastBandwidthInWeight,
			BandwidthOut: own.BallastBandwidthOutWeight}
	}
	return t
}

// Observe applies the capacity overrides to an indexed snapshot and sets its History. Call it before sharing the
// snapshot. It changes nothing that the snapshot points to.
func (t *Tracker) Observe(snap *balance.Snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.adopted.apply(snap)
	t.override(snap)
	o := options{halfLife: defaultHalfLife, delays: t.Delays, capacities: t.capacities, outageAt: t.outageAt}
	if t.weights != nil {
		o.weights, o.halfLife = t.weights, t.halfLife
	}
	snap.History = reconcile(t.before, snap, o)
	noteGiven(snap, t.capacities)
	kept := *snap
	t.before = &kept
}

// NoteOutage says when an outage of storage or metadata was last seen, in Unix ms. The reports that can cover it do not
// count toward the NIC price.
func (t *Tracker) NoteOutage(at int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outageAt = at
}

// Adopt continues from the history of another process, such as the leader, in place of the tracker's own.
func (t *Tracker) Adopt(h *loadstate.History) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var before balance.Snapshot
	adopted := *h
	if adopted.Readings = nil; t.before != nil {
		before, adopted.Readings = *t.before, t.before.History.Readings
	}
	before.History, t.before = &adopted, &before
	t.adopted = capacitiesOf(h)
}

// override rewrites the capacities in copies of the reports, so that every reader sees the same.
func (t *Tracker) override(snap *balance.Snapshot) {
	if len(t.capacities) == 0 {
		return
	}
	snap.Brokers, snap.Load = slices.Clone(snap.Brokers), slices.Clone(snap.Load)
	weights := weightsOf(snap, t.weights)
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		c := t.capacities.of(b.ID)
		if b.Local != nil {
			d := *b.Local
			setCapacities(c, &d.CPU, &d.Memory, &d.DirectMemory, &d.BandwidthIn, &d.BandwidthOut)
			b.Local = &d
		}
		if b.Report != nil && b.Report.SystemResourceUsage != nil {
			report, u := *b.Report, *b.Report.SystemResourceUsage
			setCapacities(c, &u.CPU, &u.Memory, &u.DirectMemory, &u.BandwidthIn, &u.BandwidthOut)
			b.Report, report.SystemResourceUsage = &report, &u
		}
		if b.Load != nil {
			overrideLoadData(b, c, weights)
			if at := snap.LoadIndex(b.ID); at >= 0 {
				snap.Load[at].Data = *b.Load
			}
		}
	}
}

// overrideLoadData also rescales the figures that the broker computed from its own capacities.
func overrideLoadData(b *balance.Broker, c load.Capacity, weights load.Weights) {
	before, _ := b.Resources()
	d := *b.Load
	setCapacities(c, &d.CPU, &d.Memory, &d.DirectMemory, &d.BandwidthIn, &d.BandwidthOut)
	if b.Estimated { // its usage is only known relative to a guessed capacity
		d.CPU.Usage *= ratio(d.CPU.Limit, before.CPU.Limit)
		d.Memory.Usage *= ratio(d.Memory.Limit, before.Memory.Limit)
		d.DirectMemory.Usage *= ratio(d.DirectMemory.Limit, before.DirectMemory.Limit)
		if c.BandwidthIn > 0 {
			d.BandwidthIn.Usage = max(d.BandwidthIn.Usage, d.MsgThroughputIn*kbitPerByte)
		}
		if c.BandwidthOut > 0 {
			d.BandwidthOut.Usage = max(d.BandwidthOut.Usage, d.MsgThroughputOut*kbitPerByte)
		}
	}
	b.Load = &d
	after, _ := b.Resources()
	if after == before {
		return
	}
	lag := 1.0
	if was := load.WeightedMax(before, weights); was > 0 {
		lag = d.WeightedMaxEMA / was
	}
	d.WeightedMaxEMA = lag * load.WeightedMax(after, weights)
	d.MaxResourceUsage = load.WeightedMax(after, load.Weights{CPU: 1, DirectMemory: 1, BandwidthIn: 1, BandwidthOut: 1})
}

// setCapacities takes the resources in the order of load.Capacity's fields.
func setCapacities(c load.Capacity, resources ...*event.ResourceUsage) {
	for i, x := range [...]float64{c.CPU, c.Memory, c.DirectMemory, c.BandwidthIn, c.BandwidthOut} {
		if x > 0 {
			resources[i].Limit = x
		}
	}
}
