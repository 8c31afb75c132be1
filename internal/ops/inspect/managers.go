// Package inspect asks a cluster for what operators want to know of it: which load manager its brokers run, what a
// migration would meet, what may be wrong. Packages manager and doctor judge that.
package inspect

import (
	"context"
	"errors"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics"
)

// Managers asks every broker what it runs.
func Managers(ctx context.Context, s *connect.Cluster) (*migrate.Cluster, error) {
	brokers, silent, err := s.Admin.Answers(ctx)
	if err != nil {
		return nil, err
	}
	c := &migrate.Cluster{Version: s.Version, Brokers: make([]migrate.Broker, len(brokers))}
	if c.Dynamic, err = s.Admin.DynamicConfig(ctx); err != nil {
		return nil, err
	}
	_, dynamic := c.Dynamic[migrate.Key]
	var g errgroup.Group
	g.SetLimit(8)
	for i := range brokers {
		g.Go(func() error {
			c.Brokers[i] = managerOf(ctx, s, dynamic, brokers[i].ID, brokers[i].Version, brokers[i].LoadManager,
				silent[brokers[i].ID])
			return nil
		})
	}
	_ = g.Wait() // what a broker did not answer is in its Error
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if c.Name, err = s.Admin.Name(ctx); err != nil {
		return nil, err
	}
	if c.Leader, err = s.Admin.Leader(ctx); err != nil {
		return nil, err
	}
	keys, err := s.Admin.DynamicConfigNames(ctx)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		c.Settable = c.Settable || key == migrate.Key
	}
	if c.Settings, _, err = clusterSettings(ctx, s); err != nil {
		return nil, err
	}
	return c, nil
}

// ManagersAndBallast is Managers, and whether a Ballast process governs.
func ManagersAndBallast(ctx context.Context, s *connect.Cluster) (*migrate.Cluster, error) {
	c, err := Managers(ctx, s)
	if err != nil {
		return nil, err
	}
	producers, err := s.Admin.Publishers(ctx, topics.Leader)
	c.Governing = producers > 0
	return c, err
}

// clusterSettings are the settings that the cluster runs with, without Ballast's own, and the configuration that
// they were read from.
func clusterSettings(ctx context.Context, s *connect.Cluster) (*settings.Settings, map[string]string, error) {
	runtime, err := s.Admin.RuntimeConfig(ctx)
	if err != nil {
		return nil, nil, err
	}
	l, err := settings.Resolve(s.Version, settings.ClusterLayer(s.Settings.Ballast.WebServiceURL, runtime))
	if err != nil {
		return nil, nil, err
	}
	return l.Settings, runtime, nil
}

// managerOf is what a broker says about its load manager. dynamic says whether one is set in the metadata store.
func managerOf(ctx context.Context, s *connect.Cluster, dynamic bool, id, version, class string,
	failed error) migrate.Broker {
	b := migrate.Broker{ID: id, Version: version, Configured: class}
	if failed != nil {
		b.Error = failed.Error()
		return b
	}
	var begun int64 // Modular: when its load manager started
	report, err := s.Admin.LoadReport(ctx, id)
	switch {
	case errors.Is(err, webclient.Unsupported):
		b.Report = migrate.UnsupportedReport
	case err != nil:
		b.Error = err.Error()
	case report.Simple != nil:
		b.Report, b.Named = migrate.LoadReport, report.Simple.LoadManagerClassName
	default:
		b.Report, b.Named = migrate.LocalBrokerData, report.Local.LoadManagerClassName
		begun = report.Local.StartTimestamp
	}
	if runs := b.Runs(); runs == migrate.Simple || runs == migrate.Modular {
		ranBefore(ctx, s, &b, begun, dynamic)
	}
	return b
}

// ranBefore fills in what a broker's process has run before, which its metrics tell.
func ranBefore(ctx context.Context, s *connect.Cluster, b *migrate.Broker, begun int64, dynamic bool) {
	const processStart = "process_start_time_seconds"
	samples, err := s.Admin.Metrics(ctx, b.ID, processStart, migrate.ModularMetric)
	if err != nil {
		b.RanUnknown = err.Error()
		return
	}
	process, made := int64(0), false
	for _, x := range samples {
		if x.Name == processStart {
			process = int64(x.Value * 1000)
		}
		made = made || strings.HasPrefix(x.Name, migrate.ModularMetric)
	}
	if process == 0 {
		b.RanUnknown = "its metrics have no " + processStart
	}
	b.Ran = migrate.RanBefore(b.Runs(), process, begun, made, dynamic)
}
