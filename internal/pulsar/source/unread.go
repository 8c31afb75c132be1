package source

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/reporter"
	"github.com/ballast-lb/ballast/topics/event"
)

// markSlow records which brokers have a very slow admin API.
func (a *assessor) markSlow(snap *balance.Snapshot) {
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		h := b.CurrentHealth()
		h.SlowAdminAPI = b.Stale.IsZero() && cluster.ContactWith(a.cluster, b.ID).Delay > balance.SlowAnswer
		b.SetHealth(h)
	}
}

// weighUnknown fills in Look.Partial and Look.Unrelieved from the brokers without load data.
func (a *assessor) weighUnknown(look *cluster.Look) {
	snap, before, highest := look.Snapshot, a.usage, 0.0
	a.usage = make(map[string]float64, len(before))
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if u, ok := b.Resources(); ok {
			a.usage[b.ID] = brokerwatch.Utilization(u)
			highest = max(highest, a.usage[b.ID])
		} else if last, ok := before[b.ID]; ok {
			a.usage[b.ID] = last
		}
	}
	near := brokerwatch.NearOverload(snap)
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		last, seen := a.usage[b.ID]
		if b.Stale.IsZero() || seen && servesNothing(snap, b) {
			continue
		}
		because := func(doubt string) plan.Reason {
			return cluster.BlindBroker.Because(plan.S("broker", b.ID), plan.S("why", b.Stale.String()+"; "+doubt))
		}
		// A surge can silence a broker before any report shows it, so a low last reading proves nothing.
		switch code, contact := b.Stale.Code, cluster.ContactWith(a.cluster, b.ID); {
		case contact.Hangs, contact.Delay >= cluster.Lagging, code == reporter.NoAnswer.ID,
			code == reporter.NotRead.ID && last >= near:
			look.Partial, look.Unrelieved = because("it may be overloaded, so the others are not rebalanced"), true
			return
		case last > highest && look.Partial.IsZero():
			look.Partial = because("it was the busiest broker, so the others are not rebalanced")
		}
	}
}

// servesNothing reports whether a broker's bundles had no client traffic when they were last measured.
func servesNothing(snap *balance.Snapshot, b *balance.Broker) bool {
	var sum loadmodel.Traffic
	for _, i := range b.Bundles {
		if x := &snap.Bundles[i]; event.IsOrdinary(x.Name) {
			sum = sum.Plus(loadmodel.TrafficOf(&x.Stats))
		}
	}
	return sum.Idle()
}
