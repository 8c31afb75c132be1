package inspect

import (
	"context"

	"github.com/ballast-lb/ballast/internal/kube"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/util/configfile"
)

// zones reads every source of zones. If the overrides file or the failure domains cannot be read, other checks say so,
// and a broker's zone is not reported as missing.
func (e *examination) zones(ctx context.Context) {
	own := e.Settings.Ballast
	overrides, err := configfile.ReadOverrides(own.BallastCapacityOverridesFile)
	if err != nil {
		return
	}
	z := &doctor.ZoneFacts{Needed: own.BallastSurviveZoneLoss}
	z.Overrides = overrides.Zones
	if e.orders.Model != nil {
		z.Leader = e.orders.Model.Zones
	}
	if z.Domains, err = e.Admin.FailureDomains(ctx, e.facts.Cluster); err != nil {
		return
	}
	ids := e.facts.BrokerIDs()
	if z.Nodes, err = kube.NodeZones(ctx, own, ids); err != nil && e.facts.Kubernetes != nil {
		z.NodesError = err.Error()
	}
	for id := range overrides.Zones {
		if _, listed := overrides.Capacities[id]; !listed {
			e.facts.Overridden = append(e.facts.Overridden, id)
		}
	}
	e.facts.Zones = z
}
