package connect

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// zonesWait is how long an observation waits for the zones.
const zonesWait = 3 * time.Second

// How long the zones from Kubernetes are reused: while the brokers stay the same, and after a change or a failure.
const nodeZonesAge, nodeZonesRetry = 5 * time.Minute, 10 * time.Second

// zoneFinder gives the brokers of every observation their zones.
type zoneFinder struct {
	overrides map[string]string
	leaders   map[string]string                                                      // see Cluster.Adopt
	readNodes func(ctx context.Context, brokers []string) (map[string]string, error) // nil without Kubernetes
	logger    *slog.Logger

	nodes fetch.Value[map[string]string]
	asked []string // the brokers of the last read
}

// assign keeps the last known zones while Kubernetes cannot be read. Only the first read delays an observation.
func (z *zoneFinder) assign(ctx context.Context, reads *fetch.Group, snap *balance.Snapshot) {
	if z.readNodes != nil && len(snap.Brokers) > 0 {
		z.refresh(ctx, reads, time.UnixMilli(snap.Now), snap.BrokerIDs())
	}
	placement.ZoneSources{Overrides: z.overrides, Leader: z.leaders, Domains: snap.Policies.Domains(),
		Nodes: z.nodes.State().Value}.Assign(snap.Brokers)
}

func (z *zoneFinder) refresh(ctx context.Context, reads *fetch.Group, now time.Time, brokers []string) {
	before, age := z.nodes.State(), nodeZonesAge
	if before.Err != nil || !slices.Equal(brokers, z.asked) { // a pod that was replaced may be in another zone
		age = nodeZonesRetry
	}
	done := z.nodes.Refresh(reads, now, age, func(ctx context.Context) (map[string]string, error) {
		zones, err := z.readNodes(ctx, brokers)
		if errors.Is(err, fs.ErrPermission) {
			return zones, nil
		}
		if err != nil && before.Err == nil && ctx.Err() == nil {
			z.logger.Warn("cannot read the brokers' zones from Kubernetes", "error", err)
		}
		return zones, err
	})
	if done == nil {
		return
	}
	if z.asked = brokers; !before.Finished() {
		fetch.Wait(ctx, zonesWait, done)
	}
}
