package inspect

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
)

// ClosedByOutage returns the restart gate's answer if the brokers' health checks show an outage, and otherwise nil. It
// reads no topic, so it ends within about brokerwatch.HealthLimit when storage hangs.
func ClosedByOutage(ctx context.Context, c *connect.Cluster, want int) *drain.Opening {
	ids, err := c.Admin.BrokerIDs(ctx)
	if err != nil {
		return nil // the gate reads them too, and reports this
	}
	why := outage(ctx, c, ids, ids)
	if why.Code != placement.AllFailHealthCheck.ID { // anything less depends on the brokers' load
		return nil
	}
	return &drain.Opening{Brokers: len(ids), Want: want, Why: []plan.LeftOut{{Why: why}}}
}

// Outage returns the outage that the brokers' health checks show, or the zero reason. It reads no topic, and checks
// only one broker, chosen at random, unless that one fails.
func Outage(ctx context.Context, c *connect.Cluster) plan.Reason {
	ids, err := c.Admin.BrokerIDs(ctx)
	if err != nil || len(ids) == 0 {
		return plan.Reason{}
	}
	return outage(ctx, c, ids, []string{ids[rand.N(len(ids))]})
}

// outage checks some of the registered brokers, and the others if one of those fails.
func outage(ctx context.Context, c *connect.Cluster, registered, first []string) plan.Reason {
	snap := checked(ctx, c, registered, first)
	if ctx.Err() != nil {
		return plan.Reason{}
	}
	return placement.Outage(snap)
}

// Unhealthy returns the fault of each broker that fails its health check or is on probation. If the cause is shared, it
// returns the outage instead. What cannot be read is left out: the restart gate reports that.
func Unhealthy(ctx context.Context, c *connect.Cluster) (faults map[string]string, outage plan.Reason) {
	ids, err := c.Admin.BrokerIDs(ctx)
	if err != nil {
		return nil, outage
	}
	snap := checked(ctx, c, ids, ids)
	if outage = placement.Outage(snap); !outage.IsZero() {
		return nil, outage
	}
	orders, _ := recentOrders(ctx, c)
	snap.Now, faults = time.Now().UnixMilli(), map[string]string{}
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; orders.Faults[b.ID].At > 0 { // a restart has ended the probation
			p, _ := c.Admin.Process(ctx, b.ID, !c.Extensible())
			b.StartedAt = p.StartedAt
			if p.Uptime > 0 {
				b.StartedAt = p.ReadAt.Add(-p.Uptime).UnixMilli()
			}
		}
	}
	for _, b := range orders.WithProbations(snap).Brokers {
		if h := b.CurrentHealth(); !h.IsZero() {
			faults[b.ID] = h.String()
		}
	}
	return faults, outage
}

// checked returns a snapshot that has nothing but the brokers' health.
func checked(ctx context.Context, c *connect.Cluster, registered, first []string) *balance.Snapshot {
	snap := &balance.Snapshot{Settings: c.Settings.Settings}
	for _, id := range registered {
		snap.Brokers = append(snap.Brokers, balance.Broker{ID: id})
	}
	return c.Checked(ctx, nil, snap.Index(), brokerwatch.Inquiry{Brokers: first})
}

// spotChecked returns a copy of a snapshot with a fresh health check of one broker that responds, and of the others if
// that fails. This is enough to find an outage.
func spotChecked(ctx context.Context, c *connect.Cluster, views source.View, snap *balance.Snapshot) *balance.Snapshot {
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; b.Stale.IsZero() && b.CurrentHealth().IsZero() {
			return c.Checked(ctx, views, snap, brokerwatch.Inquiry{Brokers: []string{b.ID}})
		}
	}
	return snap
}
