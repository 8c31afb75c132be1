package kube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

const (
	activeInterval = 500 * time.Millisecond // between reconciliations while pods are being replaced
	retryInterval  = 2 * time.Second
	idleInterval   = 30 * time.Second // while only the broker count is unresolved
)

// Engine is the part of leader.Service that the controller uses.
type Engine interface {
	State() (state engine.State, leading bool)
	Progress() []engine.Drained
	Submit(ctx context.Context, k engine.Command) (engine.Answer, error)
}

// Controller watches the broker StatefulSets and, on the leader, submits what Reconcile decides. Without Refs it only
// ends the drains that an earlier configuration left behind.
type Controller struct {
	Refs       []Ref
	Watch      func(ctx context.Context, ref Ref, update func(Set, error)) // Client.Watch
	Deleted    func(ctx context.Context, pod Ref) (bool, error)            // Client.Deleted
	AutoDrain  bool
	Engine     Engine
	Registered func(ctx context.Context) ([]string, error) // broker ids from Pulsar's registry
	Logger     *slog.Logger

	mu          sync.Mutex
	watched     map[Ref]watched
	undrainable map[string]string
	hooks       hookCounts

	warned []string // by the previous reconciliation
}

type watched struct {
	set Set // the last known state
	err error
}

// Run returns only when ctx ends. Failures are logged and retried, because balancing must continue without Kubernetes.
func (c *Controller) Run(ctx context.Context) error {
	var watches sync.WaitGroup
	defer watches.Wait()
	changed := make(chan struct{}, 1)
	for _, ref := range c.Refs {
		watches.Go(func() {
			c.Watch(ctx, ref, func(set Set, err error) {
				c.store(ref, watched{set, err})
				select {
				case changed <- struct{}{}:
				default:
				}
			})
		})
	}
	for {
		select {
		case <-time.After(c.reconcile(ctx)):
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *Controller) store(ref Ref, now watched) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watched == nil {
		c.watched = map[Ref]watched{}
	}
	switch before, seen := c.watched[ref]; {
	case now.err != nil && before.err == nil:
		c.Logger.Warn("cannot watch Kubernetes; balancing continues without automatic drains", "error", now.err)
	case now.err == nil && (!seen || before.err != nil):
		c.Logger.Info("watching StatefulSet", "name", ref.String(), "replicas", now.set.Replicas)
	}
	if now.err != nil {
		now.set = c.watched[ref].set
	}
	if c.AutoDrain {
		c.hooks.observe(c.watched[ref].set.Pods, now.set.Pods)
	}
	c.watched[ref] = now
}

// sets returns the readable StatefulSets.
func (c *Controller) sets() (sets Sets, incomplete bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ref := range c.Refs {
		if w, ok := c.watched[ref]; ok && w.err == nil {
			sets = append(sets, w.set)
		}
	}
	return sets, len(sets) < len(c.Refs)
}

// reconcile runs one pass and returns the delay until the next. A steady cluster costs no request.
func (c *Controller) reconcile(ctx context.Context) time.Duration {
	state, leading := c.Engine.State()
	o := Observation{Now: time.Now(), AutoDrain: c.AutoDrain, Drains: state.Drains}
	o.Expected = state.ExpectedBrokers(o.Now.UnixMilli())
	o.Sets, o.Incomplete = c.sets()
	resized := !o.Incomplete && len(o.Sets) > 0 && o.Sets.Replicas() != o.Expected
	if !leading || !resized && !o.replacing() {
		c.report(Plan{})
		return activeInterval
	}
	pass, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var plan Plan
	var err error
	if o.Registered, err = c.Registered(pass); err == nil {
		plan = Reconcile(o)
		err = c.apply(pass, plan)
	}
	if err != nil && ctx.Err() == nil {
		plan.Warnings = append(plan.Warnings, "retrying a Kubernetes change: "+err.Error())
	}
	c.report(plan)
	switch {
	case err != nil:
		return retryInterval
	case o.replacing():
		return activeInterval
	}
	return idleInterval
}

// replacing reports whether a drain may have to start or end.
func (o *Observation) replacing() bool {
	for _, order := range o.Drains {
		if _, _, ours := parseOwner(order.Owner); ours {
			return true
		}
	}
	return o.AutoDrain && slices.ContainsFunc(o.Sets, func(s Set) bool {
		return slices.ContainsFunc(s.Pods, func(p Pod) bool { return p.Terminating })
	})
}

// report logs new warnings and releases the hooks of pods that cannot be drained.
func (c *Controller) report(plan Plan) {
	for _, warning := range plan.Warnings {
		if !slices.Contains(c.warned, warning) {
			c.Logger.Warn(warning)
		}
	}
	c.warned = plan.Warnings
	c.mu.Lock()
	defer c.mu.Unlock()
	c.undrainable = plan.Undrainable
}

func (c *Controller) apply(ctx context.Context, plan Plan) error {
	var errs []error
	if plan.Expect > 0 {
		k := command(engine.CommandExpect, "StatefulSet replicas")
		errs = append(errs, c.submit(ctx, engine.With(k, engine.ExpectArgs{Brokers: plan.Expect})))
	}
	for _, x := range plan.Undrain {
		errs = append(errs, c.submit(ctx, engine.With(command(engine.CommandUndrain, x.Reason), x.DrainArgs)))
	}
	var drains errgroup.Group // concurrent drains share one cycle
	for _, x := range plan.Drain {
		drains.Go(func() error { return c.submit(ctx, engine.With(command(engine.CommandDrain, x.Reason), x.DrainArgs)) })
	}
	return errors.Join(append(errs, drains.Wait())...)
}

func command(what, reason string) engine.Command {
	k := engine.NewCommand(what, "Kubernetes", time.Now(), requestTimeout)
	k.Reason = reason
	return k
}

func (c *Controller) submit(ctx context.Context, k engine.Command) error {
	answer, err := c.Engine.Submit(ctx, k)
	if err != nil {
		return fmt.Errorf("%s (%s): %w", k.What, k.Reason, err)
	}
	if !answer.Done {
		return fmt.Errorf("%s (%s) was refused: %s", k.What, k.Reason, answer.Text)
	}
	c.Logger.Info("applied a Kubernetes change", "command", k.What, "reason", k.Reason)
	return nil
}
