package inspect

import (
	"context"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
)

// ClosedByOutage returns the restart gate's answer if the brokers' health checks show an outage, and otherwise nil. It
// reads no topic, so it ends within about source.HealthLimit when storage hangs.
func ClosedByOutage(ctx context.Context, c *connect.Cluster, want int) *drain.Opening {
	ids, err := c.Admin.BrokerIDs(ctx)
	if err != nil {
		return nil // the gate reads them too, and reports this
	}
	snap := &balance.Snapshot{Settings: c.Settings.Settings}
	for _, id := range ids {
		snap.Brokers = append(snap.Brokers, balance.Broker{ID: id})
	}
	why := placement.Outage(c.Checked(ctx, nil, snap.Index(), source.Inquiry{}))
	if why.Code != placement.AllFailHealthCheck.ID || ctx.Err() != nil { // anything less depends on the brokers' load
		return nil
	}
	return &drain.Opening{Brokers: len(ids), Want: want, Why: []plan.LeftOut{{Why: why}}}
}

// spotChecked returns a copy of a snapshot with a fresh health check of one broker that responds, and of the others if
// that fails. This is enough to find an outage.
func spotChecked(ctx context.Context, c *connect.Cluster, views source.View, snap *balance.Snapshot) *balance.Snapshot {
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; b.Stale.IsZero() && b.Unhealthy == "" {
			return c.Checked(ctx, views, snap, source.Inquiry{Brokers: []string{b.ID}})
		}
	}
	return snap
}
