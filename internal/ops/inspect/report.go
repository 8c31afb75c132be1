package inspect

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
)

// Report is the load report of a broker, as it answers it or rebuilt.
func Report(ctx context.Context, c *connect.Cluster, broker string, wait time.Duration) (json.Marshaler, error) {
	w := NewWatcher(c)
	defer w.Close()
	p, err := w.Look(ctx, broker, wait)
	if err != nil {
		return nil, err
	}
	b := &p.Brokers[0]
	if b.Error != nil {
		return nil, fmt.Errorf("cannot read the load report of %s: %w", broker, b.Error)
	}
	if !b.Extensible {
		return json.RawMessage(b.Document), nil
	}
	x := &b.Broker
	src := loadreport.Sources{Broker: broker, Version: x.Version, Class: x.LoadManager, Now: p.snap.Now, Load: x.Load,
		Heard: x.LoadHeard, Estimated: x.Estimated}
	if at := p.snap.LoadIndex(broker); at >= 0 {
		src.Top = p.snap.Load[at].TopBundles
	}
	for _, i := range x.Bundles {
		src.Owned = append(src.Owned, p.snap.Bundles[i].Name)
	}
	if src.Config, err = c.Admin.RuntimeConfigOf(ctx, broker); err != nil {
		return nil, err
	}
	if src.Stats, err = c.Admin.BundleStats(ctx, broker); err == nil {
		src.StatsFrom = "the statistics of its topics"
	}
	return loadreport.Rebuild(src), nil
}
