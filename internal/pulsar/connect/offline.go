package connect

import (
	"log/slog"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// OfflineEngine returns the engine options that `ballast run` derives for a cluster of this Pulsar version and load
// manager class, without connecting to it. The guard's limits are not set. An error names an invalid setting.
func OfflineEngine(version, class string, mode engine.Mode, layers ...settings.Layer) (engine.Options, error) {
	l, err := settings.Resolve(version, layers...)
	if err != nil {
		return engine.Options{}, err
	}
	planAnyway(l)
	c := &Cluster{Settings: l, Version: version, Class: class, Logger: slog.New(slog.DiscardHandler)}
	o, _, err := c.Engine(mode)
	return o, err
}
