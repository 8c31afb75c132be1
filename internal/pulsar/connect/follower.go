package connect

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/precheck"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/util/configfile"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// follower is what a view, its reporter and the Service on it share.
type follower struct {
	Following
	cache      *admin.Cache
	process    source.Process
	derived    *load.Derived
	zones      zoneFinder
	partitions *partitionFinder            // nil = none are read
	reads      fetch.Group                 // of annotate, and of the checks ahead of moves
	lock       atomic.Pointer[leader.Lock] // of the first Service on the view
	compatible atomic.Bool                 // the stored formats passed the check of the last election
}

// newFollower starts nothing. reported: the cluster's ownership is on no topic, so its bundles must be listed.
func (c *Cluster) newFollower(o Following, reported bool) (*follower, error) {
	own := c.Settings.Ballast
	overrides, err := configfile.ReadOverrides(own.BallastCapacityOverridesFile)
	if err != nil {
		return nil, err
	}
	for _, warning := range overrides.Warnings {
		c.Logger.Warn(warning)
	}
	f := &follower{Following: o, zones: zoneFinder{overrides: overrides.Zones, logger: c.Logger}}
	if len(own.BallastKubeStatefulSets) > 0 && c.nodeZones != nil {
		f.zones.readNodes = func(ctx context.Context, brokers []string) (map[string]string, error) {
			return c.nodeZones(ctx, own, brokers)
		}
	}
	if o.Continuous && !c.Limits.NoSpread && c.Admin != nil {
		f.partitions = &partitionFinder{read: c.partitioned}
	}
	f.cache = admin.NewCache(c.Admin, admin.CacheOptions{Continuous: o.Continuous, Bundles: reported,
		Unserved: o.Unserved, Sketch: o.Sketch, Standby: f.standby, Needs: o.Needs})
	f.process = source.Process{Continuous: o.Continuous, Standby: f.standby, BlindFraction: c.Limits.SilentFraction,
		Tracker: loadmodel.NewTracker(own, overrides.Capacities), Annotate: f.annotate,
		Clients: brokerwatch.NewHealthMonitor(c.Admin.Counters, c.clientMetricsInterval(), c.Logger)}
	c.watch(f, c.watching(o), o.Keep)
	f.derived, err = c.derived(overrides.Capacities)
	return f, err
}

// annotate implements source.Process.Annotate.
func (f *follower) annotate(ctx context.Context, snap *balance.Snapshot) {
	f.zones.assign(ctx, &f.reads, snap)
	if f.partitions != nil && !f.standby() {
		f.partitions.assign(&f.reads, snap)
	}
}

// standby reports whether this is a governing process that does not lead.
func (f *follower) standby() bool {
	lock := f.lock.Load()
	return f.Keep && (lock == nil || lock.Held() != nil)
}

// clientMetricsInterval is the time between two scrapes of a broker in a move; 0 = never.
func (c *Cluster) clientMetricsInterval() time.Duration {
	interval := c.Settings.Ballast.BallastClientMetricsInterval
	if interval == 0 || c.Limits.MaxLatency == 0 && c.Limits.MaxReconnects == 0 {
		return 0
	}
	if seconds, err := strconv.Atoi(c.Runtime["managedLedgerStatsPeriodSeconds"]); err == nil &&
		c.Runtime["metricsBufferResponse"] == "true" { // one response serves a whole period
		return max(interval, time.Duration(seconds)*time.Second)
	}
	return interval
}

// start feeds a follower's view until stop is called.
func (c *Cluster) start(ctx context.Context, f *follower, views source.View,
	feeds ...func(context.Context) error) (stop func(), err error) {
	if f.Keep {
		feeds = append(feeds, c.spaceCompactions)
	}
	if f.Continuous && c.Admin != nil {
		feeds = append(feeds, c.warnOfLocalLoadData)
	}
	end, err := c.Feed(ctx, views, feeds...)
	if err != nil {
		return nil, err
	}
	f.process.Watcher.Open(context.WithoutCancel(ctx))
	c.followers.Store(views, f)
	return func() {
		c.followers.Delete(views)
		end()
		f.process.Clients.Close()
		f.process.Watcher.Close()
		f.reads.Close()
		f.cache.Stop()
	}, nil
}

// attach connects a Service to the follower of its view.
func (c *Cluster) attach(views source.View, s *leader.Service) *leader.Service {
	found, _ := c.followers.Load(views)
	if f, ok := found.(*follower); ok {
		f.lock.CompareAndSwap(nil, s.Lock)
		s.Adopt = func(h *loadstate.History) { c.Adopt(views, h) }
		s.ForgetLimit = f.process.Tracker.ForgetLimit
		s.Compatible = func(ctx context.Context) error {
			err := c.compatible(ctx)
			f.compatible.Store(err == nil)
			return err
		}
		s.Cluster = f.cache
		readers := precheck.Readers{Clock: s.Clock, Topics: c.Admin, Policies: f.cache,
			Health: f.process.Clients.CheckWith(c.healthy), Transactions: &c.transactions}
		if s.Engine.Mode == engine.Govern {
			readers.Destinations = c.healthy
			c.ledgers.enabled.Store(true)
		}
		if f.Continuous {
			readers.Ahead, readers.Leads = &f.reads, func() bool { return !f.standby() }
		}
		c.Checks().Install(s, readers)
	}
	return s
}
