package drive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
)

// Shipped runs Ballast as `ballast run --mode govern --take-over` assembles it, on an Extensible cluster that places
// unowned bundles itself.
type Shipped struct {
	Layers     []settings.Layer      // override the default settings
	Instrument func(*engine.Options) // lets a caller time the planner; may be nil
	Ended      func(*engine.Cycle)   // called after every cycle; may be nil

	Stepped func(*engine.Engine, time.Time, engine.Event, engine.Effects) // as in leader.Service
}

// Run starts Ballast after the scenario's Settle and stops it at the scenario's end. Cycles are not retained.
func (o Shipped) Run(ctx context.Context, s scenario.Scenario) (_ *scenario.Run, err error) {
	s.Config.Kind = simulate.Extensible
	run, err := s.Start(extensible.New(nil, nil, extensible.Options{}))
	if err != nil {
		return nil, err
	}
	// A built-in shedding cycle that falls on Ballast's first moment must not get ahead of the take-over.
	run.Cluster.After(s.Settle, func() { run.Cluster.Hold(true) })
	run.Cluster.After(s.Settle+time.Second, func() { run.Cluster.Hold(false) })
	e, err := simulate.NewEmbedded(ctx, run.Cluster, simulate.EmbeddedOptions{SelfDriven: true})
	if err != nil {
		return nil, fmt.Errorf("start the simulated cluster: %w", err)
	}
	defer func() { err = errors.Join(err, e.Close()) }()
	parts, err := connect.Simulated(ctx, e, e.Log(), run.Cluster.Version(), o.Layers...)
	if err != nil {
		return nil, err
	}
	parts.Engine.Seed, parts.Mover.Clock = s.Config.Seed, e
	if o.Instrument != nil {
		o.Instrument(&parts.Engine)
	}
	if err := parts.Source.Open(ctx); err != nil {
		return nil, fmt.Errorf("open the source: %w", err)
	}
	defer func() { err = errors.Join(err, parts.Source.Close()) }()
	if err := follow(ctx, e, parts.Source, s.Settle); err != nil {
		return nil, fmt.Errorf("let the cluster settle: %w", err)
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	clock := &idleClock{untilClock: untilClock{e, parts.Source, e.Now().Add(s.Duration), stop}}
	service := Options{}.withDefaults(run.Cluster).service(e, parts.Source, parts.Mover, clock)
	service.Engine, service.Stepped = parts.Engine, o.Stepped
	// Nothing reads old decisions or lock records here, and keeping them would make memory grow with simulated time.
	service.Log = topics.NewMemory(topics.MemoryOptions{Now: e.Now, Retain: 200})
	service.Lock = leader.NewLock(service.Log, topics.Leader, "simulation", 5*time.Second, e.Now)
	service.Retention = engine.Retention{Records: 100}
	service.Ended = func(cy *engine.Cycle) {
		clock.nextCycle = time.UnixMilli(cy.At).Add(parts.Engine.Interval)
		if o.Ended != nil {
			o.Ended(cy)
		}
	}
	if err := service.Run(running); err != nil && !errors.Is(err, context.Canceled) {
		return nil, err
	}
	return run, errors.Join(ctx.Err(), run.Err())
}

// idleClock skips from the end of a cycle to the next one. In between, the leader only polls for operator commands,
// and a simulation has none.
type idleClock struct {
	untilClock
	nextCycle time.Time
}

// Sleep waits for d, or until the next cycle if one has just ended.
func (c *idleClock) Sleep(ctx context.Context, d time.Duration) error {
	if idle := min(c.nextCycle.Sub(c.Now()), c.end.Sub(c.Now())); idle > d {
		if err := c.Advance(ctx, idle-d); err != nil {
			return err
		}
	}
	return c.untilClock.Sleep(ctx, d)
}
