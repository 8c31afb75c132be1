// Package backend connects the dashboard to a cluster.
package backend

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/strategies"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	loadhistory "github.com/ballast-lb/ballast/internal/model/history"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/topics"
)

// Engine implements dashboard.Engine.
type Engine struct {
	*operate.Session
	hub    *dashboard.Hub
	user   string
	views  source.View
	keeper *inspect.Gatekeeper // nil until somebody asks

	log atomic.Pointer[func() bool] // reports whether the hub's copy of the decision log is current; nil = not read yet
}

// New returns the engine of a session. Commands that needed no login are attributed to user.
func New(s *operate.Session, views source.View, hub *dashboard.Hub, user string) *Engine {
	return &Engine{Session: s, views: views, hub: hub, user: user}
}

var _ dashboard.Engine = (*Engine)(nil)

// logAgain is after which time a topic is looked for again that does not exist yet.
const logAgain = 2 * time.Second

// Log implements dashboard.Engine.
func (e *Engine) Log(ctx context.Context, take func(engine.Record)) error {
	return e.each(ctx, topics.Decisions, func(m topics.Message) {
		if r, err := engine.DecodeRecord(m.Payload); err == nil { // others are of a later version
			take(r)
		}
	})
}

// each hands over what a compacted topic holds, and then what comes, until ctx ends. A topic that does not exist yet is
// waited for.
func (e *Engine) each(ctx context.Context, topic string, take func(topics.Message)) error {
	o := topics.SubscribeOptions{From: topics.Earliest, Compacted: true, Existing: true}
	sub, err := e.Topics.Subscribe(ctx, topic, o)
	current := func(status func() bool) {
		if topic == topics.Decisions {
			e.log.Store(&status)
		}
	}
	defer current(func() bool { return false })
	for errors.Is(err, topics.ErrNoTopic) {
		current(func() bool { return true })
		if err := (cluster.SystemClock{}).Sleep(ctx, logAgain); err != nil {
			return err
		}
		sub, err = e.Topics.Subscribe(ctx, topic, o)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", topic, err)
	}
	defer sub.Close()
	current(func() bool {
		st := sub.Status()
		return st.Connected && st.CaughtUp
	})
	for {
		m, err := sub.Receive(ctx)
		if err != nil {
			return fmt.Errorf("read %s: %w", topic, err)
		}
		if !m.Tombstone() {
			take(m)
		}
	}
}

// History implements dashboard.Engine.
func (e *Engine) History(ctx context.Context, take func(string, []byte) error,
	writes <-chan []loadhistory.Kept) error {
	var pub topics.Publisher
	defer func() {
		if pub != nil {
			_ = pub.Close() // what was sent is there
		}
	}()
	write := func(list []loadhistory.Kept) (err error) {
		if pub == nil {
			if err := e.Admin.CreateTopic(ctx, topics.History); err != nil { // automatic creation may be off
				return err
			}
			if pub, err = e.Topics.Publisher(ctx, topics.History, topics.PublishOptions{}); err != nil {
				return err
			}
		}
		for _, k := range list {
			if _, err := pub.Publish(ctx, k.Key, k.Payload); err != nil {
				return err
			}
		}
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return e.each(ctx, topics.History, func(m topics.Message) {
			if err := take(m.Key, m.Payload); err != nil {
				e.Logger.Debug("skipping an unreadable load history record", "error", err)
			}
		})
	})
	g.Go(func() error {
		for {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case list := <-writes:
				if err := write(list); err != nil && ctx.Err() == nil {
					e.Logger.Warn("cannot store the load history", "error", err)
				}
			}
		}
	})
	return g.Wait()
}

// Look implements dashboard.Engine.
func (e *Engine) Look(ctx context.Context) (*balance.Snapshot, error) {
	look, err := e.views.Look(ctx, time.Now())
	if err != nil {
		return nil, err
	}
	return look.Snapshot, nil
}

// Connections implements dashboard.Engine.
func (e *Engine) Connections(ctx context.Context, broker string) ([]cluster.Connections, error) {
	topics, err := e.Admin.Connections(cluster.WithClass(ctx, cluster.ClassMeasurement), broker)
	if err != nil {
		e.Logger.Debug("cannot count the clients that have reconnected", "broker", broker, "error", err)
	}
	return topics, err
}

// Gate implements dashboard.Engine. Looks are the engine's own: what brokers' clients see is told to the first who
// looks.
func (e *Engine) Gate(ctx context.Context, last func() *engine.Cycle, want int,
	drains map[string]engine.DrainOrder) (*drain.Opening, error) {
	if e.keeper == nil {
		e.keeper = inspect.NewGatekeeper(e.Cluster, e.views)
	}
	seen := func() (*cluster.Look, error) {
		cy := last()
		return &cluster.Look{Snapshot: cy.Snapshot, Missing: cy.Missing, Frozen: cy.Frozen}, nil
	}
	q := inspect.Question{Want: want, Calm: inspect.DefaultCalm}
	if status := e.log.Load(); status != nil && (*status)() {
		q.Orders = &engine.State{Drains: drains} // otherwise the gate reads the log itself, and closes if it cannot
	}
	return e.keeper.Judge(ctx, seen, q)
}

// maxProjectedCycles bounds the hit counts that a projection can assume: it plans one cycle for each hit.
const maxProjectedCycles = 100

// Project implements dashboard.Engine.
func (e *Engine) Project(snap *balance.Snapshot, s whatif.Scenario,
	set map[string]string) (p whatif.Projection, err error) {
	layered := e.Settings
	if len(set) > 0 {
		if layered, err = e.Assuming(set); err != nil {
			return p, err
		}
		changed := *snap
		changed.Settings = layered.Settings
		snap = changed.Index()
	}
	manager, _, err := strategies.For(layered, e.Class)
	if err != nil {
		return p, err
	}
	hits := engine.HitsAsked(layered.Settings)
	if hits > max(maxProjectedCycles, engine.HitsAsked(e.Settings.Settings)) {
		return p, fmt.Errorf("the hit counts ask for %d cycles: a projection plans at most %d", hits, maxProjectedCycles)
	}
	s.Reassigns = s.Reassigns && e.CannotReassign() == nil
	s.Placer, _, _ = e.Placer(layered) // without one, as for a custom class, the manager places
	limit := float64(layered.Settings.LoadBalancerBrokerOverloadedThresholdPercentage) / 100
	return whatif.Of(snap, s, e.Planner(manager), limit, hits, rand.New(rand.NewPCG(1, 1))), nil
}

// Run feeds the decision log to the hub until ctx ends, retrying after errors.
func (e *Engine) Run(ctx context.Context) error {
	for {
		err := e.hub.Run(ctx, e)
		if ctx.Err() == nil {
			e.Logger.Warn("the dashboard cannot read the decision log; retrying", "error", err)
		}
		if err := (cluster.SystemClock{}).Sleep(ctx, 10*time.Second); err != nil {
			return err
		}
	}
}
