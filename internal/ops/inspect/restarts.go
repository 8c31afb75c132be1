package inspect

import (
	"context"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

// Restarts predicts from the present load which of the brokers the gate would find no room to replace, and says what
// that assumes. The drained brokers take no load.
func Restarts(ctx context.Context, c *connect.Cluster, brokers, drained []string) ([]plan.LeftOut, error) {
	views, stop, err := c.Follow(ctx, connect.Following{Estimate: true})
	if err != nil {
		return nil, err
	}
	defer stop()
	AdoptLeader(ctx, c, views)
	look, err := connect.Read(ctx, views, reportsWait)
	if err != nil {
		return nil, err
	}
	f := drain.Facts{Snapshot: look.Snapshot, Policies: engine.PolicyView(look.Snapshot), Drained: drained, Room: true}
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
	return out, nil
}
