package inspect

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/migrate"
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
	switch {
	case b.Local != nil || b.Simple != nil:
		return json.RawMessage(b.Document), nil
	case b.Runs() != migrate.Extensible:
		return nil, fmt.Errorf("cannot read the load report of %s: %s", broker, b.Error)
	}
	return rebuild(ctx, c, p, b)
}

// rebuild makes the report of an Extensible broker.
func rebuild(ctx context.Context, c *connect.Cluster, p *Load, b *BrokerLoad) (json.Marshaler, error) {
	config, err := c.Admin.RuntimeConfigOf(ctx, b.ID)
	if err != nil {
		return nil, err
	}
	src := loadreport.Sources{Broker: b.ID, Version: b.Version, Class: b.Configured, Config: config, Now: p.at.UnixMilli(),
		Stats: b.stats, Top: b.top}
	if b.statsRead {
		src.StatsFrom = statsSource
	}
	if b.Load != nil {
		src.Load, src.Heard, src.Estimated = b.Load.Load, b.Load.LoadHeard, b.Load.Estimated
	}
	for name, bundle := range p.states {
		if bundle.Owner == b.ID {
			src.Owned = append(src.Owned, name)
		}
	}
	return loadreport.Rebuild(src), nil
}
