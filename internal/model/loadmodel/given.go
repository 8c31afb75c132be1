package loadmodel

import (
	"maps"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
)

// noteGiven writes the brokers' zones and the capacity overrides into a snapshot's new History.
func noteGiven(snap *balance.Snapshot, overrides map[string]load.Capacity) {
	h, zones := snap.History, map[string]string{}
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; b.Zone != "" {
			zones[b.ID] = b.Zone
		}
	}
	if !maps.Equal(h.Zones, zones) || !maps.Equal(h.Overrides, overrides) {
		h.Zones, h.Overrides = zones, overrides
		h.Revision++
	}
}

// SetOverrides replaces the capacities that NewTracker was given.
func (t *Tracker) SetOverrides(capacities map[string]load.Capacity) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.capacities = capacities
}
