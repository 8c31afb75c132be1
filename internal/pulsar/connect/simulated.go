package connect

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/balance/strategies"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/precheck"
	"github.com/ballast-lb/ballast/internal/pulsar/reporter"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// SimulatedCluster is a cluster with its own time. Its brokers are checked if it also has Healthy and Counters, as
// admin.Client does, and its topics if it is a precheck.Inspector.
type SimulatedCluster interface {
	cluster.Cluster
	cluster.Clock
	reporter.Cluster
	source.ReportCluster
	// Probes returns nil if the cluster's clients never wait.
	Probes(ctx context.Context) (cluster.Probed, error)
	// Admission decides which requests its brokers get.
	Admission() *cluster.Admission
	// PackTopBundles switches the brokers' top bundles to a faster encoding, and returns its decoder.
	PackTopBundles() func([]byte) (event.TopBundlesLoadData, error)
}

// SteppedView is a view that is fed by CatchUp instead of Run.
type SteppedView interface {
	source.View
	CatchUp(ctx context.Context) error
}

// Parts are the components of Ballast, for a caller that drives them in simulated time.
type Parts struct {
	Source SteppedView
	Engine engine.Options
	Mover  mover.Options
	// Attach completes a Service that was made of the other parts.
	Attach func(*leader.Service)
}

// Simulated assembles Ballast for a simulated cluster with the functions that `ballast run` uses. layers override the
// cluster's configuration and the defaults; an error names an invalid setting.
func Simulated(ctx context.Context, on SimulatedCluster, log topics.Log, version string, mode engine.Mode,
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
	watching := brokerwatch.Options{Admission: on.Admission(), Now: on.Now, Inline: true}
	watching.Counters, _ = on.(cluster.Sampled)
	if watching.Probes, err = on.Probes(ctx); err != nil {
		return Parts{}, fmt.Errorf("probe the simulated cluster: %w", err)
	}
	c.watch(f, watching, mode == engine.Govern)
	f.process.Clients = nil
	checked, checks := on.(interface {
		Healthy(context.Context, string) error
		Counters(context.Context, string) (cluster.Counters, error)
	})
	if checks {
		f.process.Clients = brokerwatch.NewHealthMonitor(checked.Counters, c.clientMetricsInterval(), c.Logger).Inline().
			CheckWith(checked.Healthy)
	}
	var p Parts
	if p.Source, err = c.steppedView(on, f); err != nil {
		return Parts{}, err
	}
	p.Mover = c.moverOptions(on, p.Source)
	if p.Mover.Clock, p.Mover.Hints, p.Mover.Healthy = on, nil, nil; checks {
		p.Mover.Healthy = checked.Healthy
	}
	c.simulateOwnership(ctx, on, &p.Mover)
	p.Attach = func(s *leader.Service) {
		s.Liveness = p.Mover.Liveness
		s.ForgetLimit = f.process.Tracker.ForgetLimit
		s.Owned = source.Holdings{Cluster: on, Owners: p.Source, Reported: !c.Extensible()}.Track
		readers := precheck.Readers{Clock: on}
		readers.Topics, _ = on.(precheck.Inspector)
		if checks {
			readers.Health, readers.Destinations = f.process.Clients, checked.Healthy
		}
		c.Checks().Install(s, readers)
	}
	p.Engine, _, err = c.Engine(mode)
	return p, err
}

func (c *Cluster) steppedView(on SimulatedCluster, f *follower) (SteppedView, error) {
	if c.Extensible() {
		o := c.publishedOptions(f)
		o.Cluster, o.Stepwise, o.DecodeTop, o.Now = on, true, on.PackTopBundles(), on.Now
		return source.NewPublished(o), nil
	}
	own, set := c.Settings.Ballast, c.Settings.Settings
	repairs, err := strategies.ModularOptions(own.BallastRepairs)
	v := &polledView{clock: on, interval: reporter.Interval(own, set)}
	v.reporter = reporter.New(reporter.Options{Cluster: on, Log: c.Topics, Settings: set, Version: c.Version, Clock: on,
		Interval: v.interval, Reuse: reporter.Reuse(own, set), Concurrent: 1, Logger: c.Logger})
	v.Reported = source.NewReported(source.ReportedOptions{Cluster: on, Log: c.Topics, Settings: set, Version: c.Version,
		History: source.NewHistory(source.HistoryOptions{Log: c.Topics, Keep: true, Stepwise: true, Logger: c.Logger}),
		Class:   c.Class, Stale: 3*v.interval + 10*time.Second, Faults: v.reporter.Stale, Repairs: repairs,
		Derived: f.derived, Process: f.process, Stepwise: true, Now: on.Now, Logger: c.Logger})
	return v, err
}

// polledView is the view of a Modular or Simple cluster together with the reporter that feeds it.
type polledView struct {
	*source.Reported
	reporter *reporter.Reporter
	clock    cluster.Clock
	interval time.Duration
	next     time.Time
}

// CatchUp reads the load reports when that is due, and takes in what is on the log.
func (v *polledView) CatchUp(ctx context.Context) error {
	if now := v.clock.Now(); !now.Before(v.next) {
		v.next = now.Add(v.interval)
		if _, err := v.reporter.Poll(ctx, now); err != nil && ctx.Err() != nil {
			return fmt.Errorf("read the load reports: %w", err)
		}
	}
	return v.Reported.CatchUp(ctx)
}
