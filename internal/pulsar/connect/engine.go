package connect

import (
	"context"
	"strconv"
	"time"
	_ "time/tzdata" // maintenance windows name time zones, also where the system has no table of them

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/balance/strategies"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/modular"
)

// planLife is how old a plan may become while it is carried out.
const planLife = 2 * time.Minute

// Engine is what an engine is made of that balances the cluster in a mode.
func (c *Cluster) Engine(mode engine.Mode) (engine.Options, strategies.Choice, error) {
	m, choice, err := c.Manager()
	if err != nil {
		return engine.Options{}, choice, err
	}
	own := c.Settings.Ballast
	o := c.Obeying(mode)
	o.Manager, o.Strategy = c.Planner(m), choice.Manager+"/"+choice.Shedder
	o.Seed, o.Interval = uint64(time.Now().UnixNano()), c.interval(choice)
	o.Review, o.Split = own.BallastReview, engine.Splitting(own.BallastSplit)
	if explains, ok := m.(engine.Explainer); mode == engine.Observe && ok && !o.Reported {
		o.Explain = explains
	} else if mode == engine.Observe && o.Reported {
		o.Explain = engine.Explaining{Manager: m}
	}
	return o, choice, nil
}

// Obeying is what an engine is made of that plans nothing by itself: it carries out what operators order.
func (c *Cluster) Obeying(mode engine.Mode) engine.Options {
	return engine.Options{Instance: c.Instance, Mode: mode, Limits: c.Limits, Interval: 5 * time.Second,
		PlanLife: planLife, Reported: !c.Extensible(), Protection: c.Protection()}
}

// Service runs an engine on the cluster that it sees through views.
func (c *Cluster) Service(views source.View, o engine.Options) *leader.Service {
	lock := c.Lock()
	moves, rescues := c.moverOptions(leader.Locked(c.Admin, lock), views), c.moverOptions(c.Admin, views)
	service := &leader.Service{Engine: o, Cluster: c.Admin, Viewer: views, Clock: cluster.SystemClock{},
		Logger: c.Logger, Log: c.Topics, Lock: lock}
	c.writeOwnership(service, views, &moves, &rescues)
	service.Mover = mover.New(moves)
	service.Owned = source.Holdings{Cluster: c.Admin, Owners: views, Reported: o.Reported}.Track
	service.Compatible, service.Rescue = c.compatible, c.rescue(views, rescues)
	service.WhileLeading = c.Retention().Run
	return c.attach(views, service)
}

// Rescue returns leader.Service.Rescue. It respects the isolation policies of the last observation.
func (c *Cluster) Rescue(views source.View) func(context.Context, []string) []engine.Outcome {
	return c.rescue(views, c.moverOptions(c.Admin, views))
}

func (c *Cluster) rescue(views source.View, o mover.Options) func(context.Context, []string) []engine.Outcome {
	unlocked, probe := mover.New(o), c.probe(views)
	return func(ctx context.Context, avoided []string) []engine.Outcome {
		var policies *policy.View
		if snap := probe.Last(); snap != nil {
			policies = engine.PolicyView(snap)
		}
		return unlocked.Rescue(ctx, policies, avoided)
	}
}

// interval is the pause between two cycles. Pulsar's strategies count in how many cycles they saw a thing: theirs are a
// minute apart, as Pulsar's own (loadBalancerSheddingIntervalMinutes), unless somebody wants something else.
func (c *Cluster) interval(choice strategies.Choice) time.Duration {
	if v, ok := c.Settings.Value("ballastCycleInterval"); choice.Shedder != hindsight.Name && ok &&
		v.Origin == settings.OriginDefault {
		return time.Minute
	}
	return c.Settings.Ballast.BallastCycleInterval
}

// moverOptions configure how decisions are executed.
func (c *Cluster) moverOptions(on cluster.Cluster, views source.View) mover.Options {
	own := c.Settings.Ballast
	o := mover.Options{Cluster: on, Owners: views, Clock: cluster.SystemClock{}, Reported: !c.Extensible(),
		Attempts: int(own.BallastUnloadAttempts), Request: own.BallastUnloadTimeout, Verify: own.BallastVerifyTimeout,
		Poll: 50 * time.Millisecond, Healthy: c.healthy}
	if c.Admin != nil {
		o.Stalled = func(broker string) bool {
			condition := c.Admin.Admission.Of(broker)
			return condition.Stalled || condition.Failing
		}
	}
	if seconds, err := strconv.ParseInt(c.Runtime["topicLoadTimeoutSeconds"], 10, 32); err == nil {
		o.LoadTimeout = time.Duration(seconds) * time.Second
	}
	if o.Reported || source.InMetadataStore(c.Settings.Settings) {
		o.Poll = 200 * time.Millisecond // the brokers are asked who owns a bundle
	}
	if running, err := strategies.Running(c.Class); err == nil && running == modular.Name {
		o.Hints, o.MixesListeners = c.Admin, advise.MixesListeners(c.Version, c.Runtime["advertisedListeners"])
		if atStart := c.LosesCommits(); c.Protection().Detected {
			o.GuardsCommits = func() bool { return atStart || c.transactions.Load() }
		}
	}
	return o
}

// guardLimits are the guard's limits as the settings give them. An error names the window whose time zone is not known.
func guardLimits(l *settings.Layered) (guard.Limits, error) {
	_, choice, _ := strategies.New(l) // an invalid strategy is reported when the engine is built
	limits, err := guard.FromSettings(l.Ballast, l.Settings, choice.Shedder, planLife, time.LoadLocation)
	if v, ok := l.Value("ballastMaxMovesAtOnce"); ok && v.Origin != settings.OriginDefault {
		limits.ReliefAtOnce, limits.EvacuateAtOnce = limits.MovesAtOnce, 0 // an operator's limit holds for all moves
	}
	return limits, err
}
