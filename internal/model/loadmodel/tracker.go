package loadmodel

import (
	"cmp"
	"maps"
	"sync"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Tracker carries the model's history from one snapshot of a cluster to the next. The zero value uses the cluster's
// weights and reported capacities. It is safe for concurrent use.
type Tracker struct {
	Delays DelayRules // set before the first observation

	mu      sync.Mutex
	options                   // its weights are set with halfLife, for ballastLoadSource=derived
	before  *balance.Snapshot // a copy of the last snapshot, which always has a History; nil before the first
	adopted adoptedCapacities
}

// NewTracker returns a tracker that overrides the reported capacities, keyed by broker id or "*".
func NewTracker(own *settings.Ballast, capacities map[string]load.Capacity) *Tracker {
	t := &Tracker{options: options{capacities: capacities}}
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
	t.correctCapacities(snap)
	t.delays = t.Delays
	snap.History = reconcile(t.before, snap, t.options)
	t.noteGiven(snap)
	t.before = new(*snap)
}

// noteGiven writes the brokers' zones and the capacity overrides into a snapshot's new History, so that commands need
// not share the leader's configuration.
func (t *Tracker) noteGiven(snap *balance.Snapshot) {
	h, zones := snap.History, map[string]string{}
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; b.Zone != "" {
			zones[b.ID] = b.Zone
		}
	}
	if !maps.Equal(h.Zones, zones) || !maps.Equal(h.Overrides, t.capacities) {
		h.Zones, h.Overrides = zones, t.capacities
		h.Revision++
	}
}

// SetOverrides replaces the capacities that NewTracker was given.
func (t *Tracker) SetOverrides(capacities map[string]load.Capacity) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.capacities = capacities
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
	adopted := *h
	t.before = cmp.Or(t.before, &balance.Snapshot{History: new(loadstate.History)})
	adopted.Readings = t.before.History.Readings // they are not stored, and belong to this process's snapshot
	t.before.History, t.adopted = &adopted, adoptedCapacities{}
	for id, b := range h.Brokers {
		t.adopted[id] = b.Limit
	}
}

// ForgetLimit continues from the history that WithoutLimit leaves.
func (t *Tracker) ForgetLimit(broker string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.before != nil {
		t.before.History = WithoutLimit(t.before.History, broker)
	}
}
