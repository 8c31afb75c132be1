package source

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

const (
	// blindAfter is how long load data must be unusable to count as blindness. A broker restart, a topic that moves and a
	// crashed broker's metadata session all end sooner.
	blindAfter = 45 * time.Second
	// busiestLead is how many times the traffic of any other broker one must carry for its faulty bundle statistics to
	// stop all balancing. Below that, estimates from its totals are good enough.
	busiestLead = 2
)

// assessor completes observations: it feeds the load model and determines Look.Blind.
type assessor struct {
	Process
	cluster cluster.Cluster
	usage   map[string]float64   // each broker's last known utilization
	started time.Time            // of the first observation that was not frozen
	lagging bool                 // statistics lagged ownership soon after that
	since   map[string]time.Time // when each current fault began, by broker id; "" = of the cluster
}

// gaps is what a view knows about its own input.
type gaps struct {
	unreadable plan.Reason // why a load topic cannot be read, if that does not freeze the observation
	// passive: the view only listens to brokers that publish rarely, and only their heaviest bundles.
	passive bool
}

func (a *assessor) assess(ctx context.Context, look *cluster.Look, now time.Time, g gaps) {
	snap := look.Snapshot
	if a.Annotate != nil {
		a.Annotate(ctx, snap)
	}
	snap.Policies.KeepBrokers(func(id string) bool { return snap.BrokerIndex(id) >= 0 })
	a.markSlow(snap)
	a.Clients.Observe(snap, now, a.Standby())
	a.weighUnknown(look)
	if a.started.IsZero() && len(look.Frozen) == 0 {
		a.started = now
	}
	var mismatches []loadmodel.Mismatch
	if !a.started.IsZero() { // the model calibrates on its first snapshot, which must be complete
		a.Watcher.Observe(ctx, snap, !a.Standby())
		if a.Clients != nil && a.Clients.Health().Passed { // a check that has never passed shows no outage
			a.Tracker.NoteOutage(a.Clients.Health().OutageAt)
		}
		a.Tracker.Observe(snap)
		a.Watcher.Judged(snap)
		look.Segments = a.Watcher.Segments()
		a.Clients.Judged(snap)
		mismatches = a.mismatches(snap, now, g)
	}
	before := a.since
	a.since = map[string]time.Time{}
	lasting := func(key string, why plan.Reason) bool {
		if why.IsZero() {
			return false
		}
		if a.since[key] = before[key]; a.since[key].IsZero() {
			a.since[key] = now
		}
		return now.Sub(a.since[key]) >= a.grace(snap, why, g)
	}
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; lasting(b.ID, b.Stale) {
			look.Blind = append(look.Blind, blindBroker(b.ID, b.Stale))
		}
	}
	for _, m := range mismatches {
		look.Blind = append(look.Blind, blindBroker(m.Broker, m.Reason()))
	}
	why := a.tooBlind(look, mismatches)
	if fault := clusterFault(look, g); lasting("", fault) {
		why = fault.String()
	}
	if why != "" {
		look.Blind = slices.Insert(look.Blind, 0, cluster.BlindCluster.Because(plan.S("why", why)))
	}
}

func blindBroker(id string, why plan.Reason) plan.Reason {
	return cluster.BlindBroker.Because(plan.S("broker", id), plan.S("why", why.String()))
}

// grace is how long a fault must last to count as blindness. A one-shot command cannot wait for it to pass.
func (a *assessor) grace(snap *balance.Snapshot, why plan.Reason, g gaps) time.Duration {
	switch {
	case why.Code == StaleUnpublished.ID && g.passive:
		return steady(snap.Settings)
	case a.Continuous:
		return blindAfter
	}
	return 0
}

// mismatches returns the brokers whose bundles do not add up to their own totals. The model allows for the moves it has
// seen; those from before the first observation show only as statistics that lag ownership.
func (a *assessor) mismatches(snap *balance.Snapshot, now time.Time, g gaps) []loadmodel.Mismatch {
	if now.Sub(a.started).Milliseconds() < loadmodel.SettlingTime(snap.Settings) {
		if a.lagging = a.lagging || loadmodel.StatisticsLag(snap); a.lagging {
			return nil
		}
	}
	if g.passive && a.Standby() { // its figures of unpublished bundles are missing or old
		return nil
	}
	return loadmodel.Mismatches(snap)
}

// clusterFault returns what prevents all balancing, apart from the load data of single brokers.
func clusterFault(look *cluster.Look, g gaps) plan.Reason {
	switch {
	case len(look.Frozen) > 0:
		return look.Frozen[0]
	case !g.unreadable.IsZero():
		return g.unreadable
	}
	if why := look.Snapshot.Policies.Definition().Unread[""]; why != "" {
		return plan.Reason{Code: cluster.BlindCluster.ID, Text: "its policies are unknown: " + why}
	}
	return plan.Reason{}
}

// tooBlind says why the brokers in look.Blind prevent balancing the others, or returns "".
func (a *assessor) tooBlind(look *cluster.Look, mismatches []loadmodel.Mismatch) string {
	brokers := look.Snapshot.Brokers
	blind, all := len(look.Blind), len(brokers)
	if blind > 0 && all-blind < 2 || blind >= 2 && a.BlindFraction > 0 && float64(blind) > a.BlindFraction*float64(all) {
		return fmt.Sprintf("the load of %d of %d brokers is unknown", blind, all)
	}
	for _, m := range mismatches {
		if !slices.ContainsFunc(brokers, func(b balance.Broker) bool {
			t, _ := loadmodel.Reported(&b)
			return b.ID != m.Broker && busiestLead*t.Bytes() >= m.Reported.Bytes()
		}) {
			return "the bundles of the busiest broker do not explain its traffic: " + m.Reason().String()
		}
	}
	return ""
}
