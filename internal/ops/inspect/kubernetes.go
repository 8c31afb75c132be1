package inspect

import (
	"context"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/kube"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/util/configfile"
)

// addKubernetes adds the configured StatefulSets to facts that already list the brokers.
func addKubernetes(ctx context.Context, own *settings.Ballast, f *doctor.Facts) error {
	client, refs, err := kube.FromSettings(own)
	if client == nil {
		return err
	}
	sets, err := client.Read(ctx, refs)
	if err != nil {
		return err
	}
	f.Kubernetes = &doctor.KubernetesFacts{Sets: sets, AutoDrain: own.BallastKubeAutoDrain, LosesDNS: map[kube.Ref]bool{}}
	if f.Kubernetes.Capacities, err = configfile.Capacities(own.BallastCapacityOverridesFile); err != nil {
		return err
	}
	if !own.BallastKubeAutoDrain {
		return nil
	}
	ids := f.BrokerIDs()
	for _, set := range sets {
		if f.Kubernetes.LosesDNS[set.Ref], err = client.LosesDNS(ctx, &set, ids); err != nil {
			return err
		}
	}
	return nil
}
