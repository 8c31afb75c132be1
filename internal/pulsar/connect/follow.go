package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v4"
	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/balance/strategies"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/reporter"
	"github.com/ballast-lb/ballast/internal/pulsar/rollcall"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/writethrough"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// Following says how a cluster is followed. What its brokers do not publish is read into a log in memory, unless it is
// to be published.
type Following struct {
	Publish  bool // what the brokers do not publish
	Keep     bool // the history of bundles, on the log; the process is on standby until its Service leads
	Estimate bool // brokers that were not heard, from their metrics
	Balancer bool // watch what the cluster's own balancer does
	// Continuous is for processes that observe every few seconds: an observation leaves slow reads to the next one.
	Continuous bool
	// Delay makes a command's observation measure whether clients are waiting, which takes seconds if a broker looks
	// delayed. A continuous process always does.
	Delay bool
	// Thorough makes it check the queues of the busiest brokers even if none looks delayed, which takes two seconds.
	Thorough bool
	// Unserved reads the policies and bundles of all namespaces, including those without a bundle on any broker.
	Unserved bool
	// Sketch leaves out the anti-affinity groups and the unserved bundles of a cluster with many namespaces, which take
	// two requests each. No move may be shown or made from such an observation.
	Sketch bool
	// Needs reports whether an observation must wait for a slow broker; nil = for all.
	Needs func(broker string) bool
	// Reports are those of a running leader. A command that only displays the load need not wait for newer ones.
	Reports []engine.Report
}

// Follow feeds views of the cluster until stop is called.
func (c *Cluster) Follow(ctx context.Context, o Following) (views source.View, stop func(), err error) {
	running, err := strategies.Running(c.Class)
	if err != nil {
		return nil, nil, err
	}
	if running == extensible.Name {
		return c.FollowPublished(ctx, o)
	}
	o.Publish = o.Publish && c.Admin.NonPersistentError(ctx) == nil
	f, err := c.newFollower(o, true)
	if err != nil {
		return nil, nil, err
	}
	log := c.Topics
	if !o.Publish {
		log = topics.NewMemory(topics.MemoryOptions{})
	}
	var local *writethrough.Log
	if o.Publish && o.Keep {
		local = writethrough.New(writethrough.Options{Remote: log, Create: f.cache.CreateTopic, Logger: c.Logger})
	}
	report := c.reporter(log, local, f)
	if local != nil {
		log = local
	}
	if views, err = c.reports(ctx, log, f, report.Stale); err != nil {
		return nil, nil, err
	}
	stop, err = c.start(ctx, f, views, report.Run)
	return views, stop, err
}

// FollowPublished follows the topics of the Extensible load manager, whichever one the cluster is configured with.
func (c *Cluster) FollowPublished(ctx context.Context, o Following) (views *source.Published, stop func(), err error) {
	f, err := c.newFollower(o, false)
	if err != nil {
		return nil, nil, err
	}
	views = source.NewPublished(c.publishedOptions(f))
	stop, err = c.start(ctx, f, views)
	return views, stop, err
}

// Complete ends Following.Sketch for a view from Follow, and reports whether its next observation will show more.
func (c *Cluster) Complete(views source.View) bool {
	found, _ := c.followers.Load(views)
	f, ok := found.(*follower)
	return ok && f.cache.Complete()
}

// Feed opens views and feeds them until stop is called. What feeds them runs beside.
func (c *Cluster) Feed(ctx context.Context, views source.View, feeds ...func(context.Context) error) (stop func(),
	err error) {
	if err := views.Open(ctx); err != nil {
		return nil, c.unread(ctx, err)
	}
	end := Background(ctx, append(feeds, views.Run)...)
	return func() {
		if err := errors.Join(end(), views.Close()); err != nil {
			c.Logger.Warn("stopped following the cluster", "error", err)
		}
	}, nil
}

// unread is why the topics cannot be read: the address is wrong, unless a broker is dead that may serve them.
func (c *Cluster) unread(ctx context.Context, err error) error {
	if _, silent, failed := c.Admin.Answers(ctx); failed == nil && len(silent) > 0 {
		return fmt.Errorf("%s: registered, but no answer. Another broker takes over its topics within a minute, "+
			"try again then: %w", strings.Join(slices.Sorted(maps.Keys(silent)), ", "), err)
	}
	return fmt.Errorf("the topics at %s (serviceUrl) cannot be read: %w", c.Settings.Ballast.ServiceURL, err)
}

// CaughtUp waits until the ownership topic was read to its end.
func CaughtUp(ctx context.Context, views *source.Published, wait time.Duration) error {
	clock := cluster.SystemClock{}
	for end := clock.Now().Add(wait); !views.CaughtUp(); {
		if why := rollcall.AbandonedTopic(views.ChannelSubscription()); why != nil {
			return why
		}
		if clock.Now().After(end) {
			return fmt.Errorf("it was not read to its end within %v", wait)
		}
		if err := clock.Sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// Read is the first look at what views have read: the ownership topic to its end, or the brokers' load reports, those
// that come in time.
func Read(ctx context.Context, views source.View, wait time.Duration) (*cluster.Look, error) {
	clock := cluster.SystemClock{}
	if published, ok := views.(*source.Published); ok {
		if err := CaughtUp(ctx, published, wait); err != nil && !errors.Is(err, webclient.ErrAbandoned) {
			return nil, fmt.Errorf("%s: %w", topics.ServiceUnitState, err)
		}
		return views.Look(ctx, clock.Now())
	}
	look, err := source.Trusted(ctx, views, clock, wait)
	if errors.Is(err, source.ErrFrozen) {
		err = nil // the look says why
	}
	return look, err
}

// Background runs functions until stop is called or one of them fails. They outlive ctx: what is under way when the
// process is told to stop is followed until it has ended.
func Background(ctx context.Context, runs ...func(context.Context) error) (stop func() error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	g, ctx := errgroup.WithContext(ctx)
	for _, run := range runs {
		g.Go(func() error { return run(ctx) })
	}
	return func() error {
		cancel()
		if err := g.Wait(); !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	}
}

// unpublished is a cluster whose reports are read into a log of our own: no topic is made for them.
type unpublished struct{ reporter.Cluster }

// CreateTopic does nothing.
func (unpublished) CreateTopic(context.Context, string) error { return nil }

// heartbeatRounds is after how many rounds the reporter publishes an unchanged load report again.
const heartbeatRounds = 3

// reporter reads what brokers do not publish into a log. On the cluster's own log only one process does.
func (c *Cluster) reporter(log topics.Log, local *writethrough.Log, f *follower) *reporter.Reporter {
	own := c.Settings.Ballast
	o := reporter.Options{Cluster: unpublished{f.cache}, Log: log, Settings: c.Settings.Settings, Version: c.Version,
		Clock: cluster.SystemClock{}, Interval: reporter.Interval(own, c.Settings.Settings), Logger: c.Logger,
		Metrics: c.Reported, Patience: cluster.SlowLimit, Local: local}
	if f.Continuous {
		o.Reuse = reporter.Reuse(own, c.Settings.Settings)
	} else {
		o.Timeout = 10 * time.Second // no later observation would include a slow broker
	}
	if f.Publish {
		o.Cluster, o.Lock, o.Heartbeat = f.cache, c.lockOn(topics.Reporter), heartbeatRounds*o.Interval-o.Interval/2
	}
	if f.Publish && f.Keep {
		o.Active = func() bool { return !f.standby() && f.compatible.Load() }
	}
	return reporter.New(o)
}

// publishedOptions configure the view of a cluster whose brokers publish their load and their ownership.
func (c *Cluster) publishedOptions(f *follower) source.PublishedOptions {
	set := c.Settings.Settings
	return source.PublishedOptions{
		Cluster: f.cache, Log: c.Topics, Settings: set, Version: c.Version,
		Estimate: f.Estimate, Balancer: f.Balancer, Process: f.process, Derived: f.derived, Logger: c.Logger,
		Silence: 2 * time.Duration(max(set.LoadBalancerReportUpdateMaxIntervalMinutes, 1)) * time.Minute,
		Relayed: c.relayed(f.Reports),
	}
}

// relayed converts a leader's reports. Pulsar's strategies get none: they also need each broker's list of top bundles,
// which only the broker or an estimate provides.
func (c *Cluster) relayed(reports []engine.Report) map[string]source.Heard[event.BrokerLoadData] {
	if len(reports) == 0 {
		return nil
	}
	if _, choice, err := c.Manager(); err != nil || choice.Shedder != hindsight.Name {
		return nil
	}
	all := make(map[string]source.Heard[event.BrokerLoadData], len(reports))
	for _, r := range reports {
		all[r.Broker] = source.Heard[event.BrokerLoadData]{Key: r.Broker, Value: r.Load(), At: r.Heard,
			Estimated: r.Estimated}
	}
	return all
}

// reports returns the view of a cluster whose brokers only report. The leader keeps the history.
func (c *Cluster) reports(ctx context.Context, log topics.Log, f *follower,
	faults func() map[string]plan.Reason) (*source.Reported, error) {
	repairs, err := strategies.ModularOptions(c.Settings.Ballast.BallastRepairs)
	if err != nil {
		return nil, err
	}
	if f.Publish && !f.Keep { // automatic creation may be off; with Keep, the write-through log creates it
		if err := c.create(ctx, topics.LocalBrokerData); err != nil {
			return nil, err
		}
	}
	const slack = 10 * time.Second
	interval := reporter.Interval(c.Settings.Ballast, c.Settings.Settings)
	o := source.ReportedOptions{
		Cluster: f.cache, Log: log, Settings: c.Settings.Settings, Version: c.Version, Class: c.Class,
		History: source.NewHistory(source.HistoryOptions{Log: c.Topics, Keep: f.Keep, Create: c.create, Logger: c.Logger}),
		Stale:   3*interval + slack,
		Faults:  faults, Repairs: repairs, Derived: f.derived, Balancer: f.Balancer, Process: f.process, Logger: c.Logger,
	}
	if f.Publish { // the topic is non-persistent, so one heartbeat may get lost
		o.Interval, o.Stale = interval, 2*heartbeatRounds*interval+slack
	}
	return source.NewReported(o), nil
}

// create makes a topic. Its broker may be restarting: the cluster gives the topic to another one as soon as it has
// noticed, within a minute.
func (c *Cluster) create(ctx context.Context, topic string) error {
	return backoff.RetryNotify(func() error {
		err := c.Admin.CreateTopic(ctx, topic)
		if failed := (*webclient.Error)(nil); errors.As(err, &failed) && failed.Temporary || webclient.Unowned(err) {
			return err
		}
		return backoff.Permanent(err)
	}, backoff.WithContext(backoff.NewExponentialBackOff(backoff.WithMaxElapsedTime(time.Minute)), ctx),
		func(err error, _ time.Duration) {
			c.Logger.Info("cannot create a topic yet; its broker may be restarting; retrying", "topic", topic, "why", err)
		})
}

// derived is our own average of the load, nil when the settings ask for the published one.
func (c *Cluster) derived(capacities map[string]load.Capacity) (*load.Derived, error) {
	own := c.Settings.Ballast
	if own.BallastLoadSource != "derived" {
		return nil, nil
	}
	return load.NewDerived(load.DeriveRules{
		Weights: load.Weights{
			CPU: own.BallastCPUWeight, Memory: own.BallastMemoryWeight, DirectMemory: own.BallastDirectMemoryWeight,
			BandwidthIn: own.BallastBandwidthInWeight, BandwidthOut: own.BallastBandwidthOutWeight,
		},
		HalfLifeMillis: own.BallastLoadHalfLife.Milliseconds(), Capacities: capacities,
	})
}

// Manager is the load manager that the settings name.
func (c *Cluster) Manager() (balance.Manager, strategies.Choice, error) {
	return strategies.For(c.Settings, c.Class)
}

// Placer returns the load manager with which the brokers themselves place unowned bundles under some settings, and the
// name of its placement strategy.
func (c *Cluster) Placer(l *settings.Layered) (balance.Manager, string, error) {
	theirs, own := *l, *l.Ballast
	theirs.Ballast, own.BallastStrategy = &own, "Pulsar"
	m, choice, err := strategies.For(&theirs, c.Class)
	if err != nil {
		return nil, "", fmt.Errorf("the cluster's placement strategy: %w", err)
	}
	return c.Planner(m), cmp.Or(choice.Placer, choice.Manager), nil
}

// Extensible says whether the cluster runs the Extensible load manager. Others' brokers publish neither their load nor
// who owns what.
func (c *Cluster) Extensible() bool {
	running, err := strategies.Running(c.Class)
	return err != nil || running == extensible.Name
}

// Planner is a load manager as the engine uses it.
func (c *Cluster) Planner(m balance.Manager) balance.Manager {
	if c.Extensible() {
		return m
	}
	return engine.OnReports(m)
}
