package whatif

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/pulsar/reassign"
)

// reassigned reports whether Ballast would place the bundles of the lost brokers. A lost zone closes no connections,
// so it is left to Pulsar.
func (s Scenario) reassigned(snap *balance.Snapshot) bool {
	return s.Reassigns && len(s.LoseZones) == 0 && !slices.Contains(s.Lose, snap.Leader) &&
		len(s.Lose) <= reassign.MostDead(len(snap.Brokers))
}

// reassign places the bundles of dead brokers as a leader does, and leaves the rest to Pulsar.
func (w world) reassign(snap *balance.Snapshot, dead []string) placed {
	made := drain.Orphans(drain.Input{Snapshot: snap, Policies: engine.PolicyView(snap), Others: w.drained}, dead)
	out := w.loseTypically(w.transfer(snap, made.Decisions), dead)
	out.moved += len(made.Decisions)
	return out
}
