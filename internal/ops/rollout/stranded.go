package rollout

import (
	"context"
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

// isolation evaluates the cluster's isolation policies; nil if it has none. Unlike all policies, they take one request.
func isolation(ctx context.Context, c *connect.Cluster) (*policy.View, error) {
	name, err := c.Admin.Name(ctx)
	if err != nil {
		return nil, err
	}
	policies, err := c.Admin.Isolation(ctx, name)
	if err != nil || len(policies) == 0 {
		return nil, err
	}
	brokers, err := c.Admin.Brokers(ctx)
	set := policy.New(policies, nil, nil, nil, policy.WithPorts(policy.HostPortUnknown))
	return set.Over((&balance.Snapshot{Brokers: brokers}).PolicyBrokers()), err
}

// classify sorts a broker's bundles by what isolation policies do to them while it is away.
func (b *Broker) classify(policies *policy.View, bundles []string) {
	without := policies.Without(b.ID)
	for _, bundle := range bundles {
		if without == nil {
			return
		}
		switch v := without.Allowed(event.NamespaceOf(bundle), true); {
		case !v.Frozen.IsZero():
		case !v.Others(b.ID):
			if b.Stranded++; !slices.Contains(b.Namespaces, v.Namespace) {
				b.Namespaces = append(b.Namespaces, v.Namespace)
			}
		case v.Failover:
			b.Failover++
		}
	}
}

// Obstacles says, for each broker that cannot be emptied, why and how to proceed.
func (p *Plan) Obstacles() (out []string) {
	for _, b := range p.Brokers {
		if b.Stranded > 0 {
			out = append(out, fmt.Sprintf("isolation policies allow only %s to serve %s, such as those of %s: add a secondary "+
				"broker to the policy, or pass --allow-unserved to leave them unserved during its restart",
				b.ID, units.Count(b.Stranded, "bundle"), slices.Min(b.Namespaces)))
		}
	}
	return out
}
