package connect

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/topics"
)

// Parts are the components of a governing Ballast, for a caller that drives them in simulated time.
type Parts struct {
	Source *source.Published
	Engine engine.Options
	Mover  mover.Options // the caller replaces its Clock
}

// Simulated assembles Ballast for a simulated Extensible cluster with the functions that `ballast run` uses. layers
// override the cluster's configuration and the defaults; an error names an invalid setting.
func Simulated(ctx context.Context, on cluster.Cluster, log topics.Log, version string,
	layers ...settings.Layer) (Parts, error) {
	runtime, err := on.RuntimeConfig(ctx)
	if err != nil {
		return Parts{}, fmt.Errorf("read the simulated configuration: %w", err)
	}
	c := &Cluster{Topics: log, Runtime: runtime, Version: version, Class: runtime["loadManagerClassName"],
		Instance: "simulation", Logger: slog.New(slog.DiscardHandler),
		layers: append([]settings.Layer{settings.ClusterLayer("simulation", runtime)}, layers...)}
	if c.Settings, err = Resolve(version, c.layers...); err != nil {
		return Parts{}, err
	}
	planAnyway(c.Settings)
	if c.Limits, err = guardLimits(c.Settings); err != nil {
		return Parts{}, err
	}
	f, err := c.newFollower(Following{Estimate: true, Continuous: true}, false)
	if err != nil {
		return Parts{}, err
	}
	options := c.publishedOptions(f)
	options.Cluster, options.Stepwise, options.Process.Clients = on, true, nil
	views := source.NewPublished(options)
	o, _, err := c.Engine(engine.Govern)
	return Parts{Source: views, Engine: o, Mover: c.moverOptions(on, views)}, err
}
