package brokerwatch

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// patrolEvery is the time between two health checks of a cluster without a known fault. Each goes to another broker.
const patrolEvery = 30 * time.Second

// patrol finds outages while no move causes a health check.
type patrol struct {
	cluster.Health
	due     time.Time
	calm    time.Time // of the last observation without a failing check; a check from before says nothing of a new fault
	turn    int       // counts the checks
	leading bool      // in the last observation
}

// Health returns what the checks have shown so far.
func (p *HealthMonitor) Health() cluster.Health {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.patrol.Health
}

// watchOutage checks the next broker when that is due; followUp checks the others if it fails. A process that has just
// lost the lock checks them all, because failing storage is a likely cause.
func (p *HealthMonitor) watchOutage(snap *balance.Snapshot, now time.Time, standby bool) {
	w := &p.patrol
	deposed := w.leading && standby
	w.leading = !standby
	if !placement.Outage(snap).IsZero() {
		w.OutageAt = now.UnixMilli()
	}
	brokers := slices.DeleteFunc(slices.Clone(snap.Brokers), func(b balance.Broker) bool {
		return b.Stale.Code == cluster.StaleNoAnswer.ID
	})
	if p.healthy == nil || len(brokers) == 0 || now.Before(w.due) && !deposed {
		return
	}
	if !deposed {
		brokers = brokers[w.turn%len(brokers):][:1]
	}
	w.due, w.turn = now.Add(patrolEvery), w.turn+1
	for i := range brokers {
		p.of(&brokers[i])
		p.check(brokers[i].ID, now, recheckUnhealthy, routine(p.healthy))
	}
}
