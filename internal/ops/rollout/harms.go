package rollout

import (
	"context"
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

// addHarms finds the harms that need consent. Bundles that use transactions need none if the engine can leave them to
// the shutdown of every broker, including those that receive them during the rollout.
func (p *Plan) addHarms(ctx context.Context, c *connect.Cluster, o Options) {
	accept := o.Accept
	if protection := c.Protection(); p.stopsAlone() && !protection.Simple && !protection.StrayHints {
		if i := slices.IndexFunc(p.Brokers, func(b Broker) bool { return b.Leads }); i < 0 {
			accept = append(slices.Clip(accept), plan.AtShutdown)
		} else if len(p.Brokers) > 1 {
			p.racing = p.Brokers[i].ID
		}
	}
	if p.Harms, p.Advice = operate.On(c).DrainHarms(ctx, accept, p.ids()...); !o.DryRun {
		p.Advice = nil
	}
}

// stopsAlone reports whether one broker restarts at a time, and an operator has drained no registered broker. Such a
// drain stays in force during its broker's restart, and leaves nothing to a shutdown.
func (p *Plan) stopsAlone() bool {
	drained := slices.ContainsFunc(p.KeepDrained, func(id string) bool {
		return slices.Contains(p.others, id) || slices.Contains(p.ids(), id)
	})
	return !drained && (!p.Batched || len(p.Brokers) == 1)
}

// Refusal returns an error that wraps an *operate.HarmError if the plan needs consent.
func (p *Plan) Refusal() error {
	err := operate.Stop("nothing was restarted", p.Harms)
	if p.racing != "" && slices.ContainsFunc(p.Harms, func(h operate.Harm) bool { return h.Accept == plan.CommitLoss }) {
		return fmt.Errorf("%w\nOnly the restart of Pulsar's leader, %s, can lose commits. Name the other brokers to "+
			"restart them safely", err, p.racing)
	}
	return err
}
