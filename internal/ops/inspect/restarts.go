package inspect

import (
	"context"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

// RestartFacts observes the load that decides whether brokers can be replaced. The drained brokers take no load.
func RestartFacts(ctx context.Context, c *connect.Cluster, drained []string) (*drain.Facts, error) {
	seen, err := Observe(ctx, c, ObserveOptions{Following: connect.Following{Estimate: true, Delay: true}})
	if err != nil {
		return nil, err
	}
	defer seen.Stop()
	snap := c.Checked(ctx, seen.Views, seen.Look.Snapshot, brokerwatch.Inquiry{})
	return &drain.Facts{Snapshot: snap, Policies: engine.PolicyView(snap), Drained: drained, Room: true}, nil
}

// Restarts predicts which of the brokers the gate would find no room to replace, and says what that assumes.
func Restarts(f drain.Facts, brokers []string) []plan.LeftOut {
	var out []plan.LeftOut
	for _, id := range brokers {
		f.Next = id
		why := append(f.NoRoom(id), f.Understated()...)
		out = append(out, why[:min(len(why), 1)]...)
	}
	f.Next = ""
	if caveat := f.Caveat(nil); !caveat.IsZero() {
		out = slices.Insert(out, 0, plan.LeftOut{Why: caveat})
	}
	return out
}
