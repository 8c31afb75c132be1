// Package rollout drains and restarts brokers, one at a time or in batches.
package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Restarter restarts brokers.
type Restarter interface {
	// Ready waits until the platform considers all brokers healthy and, unless next is "", would restart that broker.
	Ready(ctx context.Context, next string) error
	// Restart returns after the broker's old process has exited. It is called concurrently for the brokers of a batch.
	Restart(ctx context.Context, broker string) error
}

// Rollout executes a Plan.
type Rollout struct {
	*Plan
	// Gate waits until all brokers are serving, no move is in flight and, unless next is "", the others have headroom
	// for that broker's load.
	Gate func(ctx context.Context, next string) error
	// Batch returns the brokers that can restart with the first of those that are left, including it.
	Batch func(ctx context.Context, left []string) ([]string, error)
	// Drain empties brokers together, preferably onto those that have restarted. remaining more follow.
	Drain   func(ctx context.Context, brokers, restarted []string, remaining int) error
	Undrain func(ctx context.Context, broker string) error
	// Outage returns the failure of storage or metadata that the cluster shows now, or the zero reason. It may be nil.
	Outage func(ctx context.Context) plan.Reason
	// Unhealthy returns the brokers that a restart may fix. It may be nil, like Watch and Prove.
	Unhealthy func(ctx context.Context) []string
	// Watch is called before a broker is restarted.
	Watch func(ctx context.Context, broker string) Ended
	// Prove checks that clients can use a broker that has restarted. next is drained after it; "" = none.
	Prove func(ctx context.Context, broker, next string) error
	// Swept is Topics.Check. It is called between a restart and the next drain, and may be nil.
	Swept func(ctx context.Context) error

	Now func() time.Time
	Say func(format string, args ...any) // must be safe for concurrent use

	excused []string // see Excused

	progress
}

// Stopped is the error of a rollout that did not finish.
type Stopped struct {
	Step    string
	Left    []string // brokers that were not restarted
	Drained []string // brokers that the rollout left drained
	Err     error

	Restarting []string // the brokers whose restart began and did not finish
	Unproven   string   // the broker that has restarted, and that clients may be unable to use
}

func (s *Stopped) Error() string {
	return fmt.Sprintf("the rollout stopped while %s: %v", s.Step, s.Err)
}

func (s *Stopped) Unwrap() error { return s.Err }

// CannotServe is the error of a drain which has shown that a restarted broker does not serve the bundles it receives.
type CannotServe struct {
	Broker string
	Err    error
}

func (c *CannotServe) Error() string { return c.Err.Error() }

func (c *CannotServe) Unwrap() error { return c.Err }

// Run finishes an earlier rollout's work and restarts the brokers. It stops at the first failure with a *Stopped.
func (r *Rollout) Run(ctx context.Context) error {
	began := r.Now()
	r.forecast(began, len(r.Brokers))
	defer r.follow(ctx)()
	at := &Stopped{Left: r.ids(), Drained: slices.Clone(r.Unfinished)}
	r.enter(at, "starting")
	r.report()
	if at.Err = r.resume(ctx, at); at.Err != nil {
		return at
	}
	for len(at.Left) > 0 {
		started := r.Now()
		var batch []string
		if batch, at.Err = r.next(ctx, at); at.Err != nil {
			return at
		}
		if at.Err = r.restart(ctx, batch, at); at.Err != nil {
			return at
		}
		r.Say("%d of %d: %s restarted in %s", len(r.Brokers)-len(at.Left), len(r.Brokers), strings.Join(batch, ", "),
			units.Duration(r.Now().Sub(started)))
		r.forecast(began, len(at.Left))
		if at.Err = r.checkTopics(ctx, at); at.Err != nil {
			return at
		}
	}
	return nil
}

// Excused returns the brokers that may be unhealthy in the current call of Gate: their restart is still to come.
func (r *Rollout) Excused() []string { return r.excused }

func (r *Rollout) resume(ctx context.Context, at *Stopped) error {
	if len(r.Unfinished)+len(r.Unavailable) == 0 {
		return nil
	}
	r.Say("Waiting until all brokers are serving.")
	r.enter(at, "waiting for all brokers")
	if err := r.await(ctx, "", at.Left...); err != nil {
		return err
	}
	var soon []string // they are restarted next, so they stay empty
	for i, b := range r.Brokers {
		if i == 0 || r.Batched && b.Batch == r.Brokers[0].Batch {
			soon = append(soon, b.ID)
		}
	}
	return r.release(ctx, at, soon)
}

// release ends the drains that an earlier rollout left, except those of some brokers.
func (r *Rollout) release(ctx context.Context, at *Stopped, except []string) error {
	for _, id := range without(at.Drained, except...) {
		if err := r.undrain(ctx, id, at); err != nil {
			return err
		}
		r.Say("Undrained %s, which an earlier rollout left drained.", id)
	}
	return nil
}

// next waits until the next broker can be drained, and returns its batch.
func (r *Rollout) next(ctx context.Context, at *Stopped) ([]string, error) {
	var unhealthy []string
	if r.Unhealthy != nil {
		unhealthy = without(at.Left, without(at.Left, r.Unhealthy(ctx)...)...)
	}
	at.Left = append(unhealthy, without(at.Left, unhealthy...)...)
	first := at.Left[0]
	if len(unhealthy) > 0 {
		r.Say("%s is unhealthy, so it goes first.", first)
	}
	r.enter(at, "waiting to drain "+first)
	if err := r.await(ctx, first, unhealthy...); err != nil || r.alone(at.Left) || len(unhealthy) > 0 {
		return []string{first}, err
	}
	batch, err := r.Batch(ctx, at.Left)
	if err != nil { // the gate has allowed this one
		r.Say("Restarting %s alone, because the load or the zones cannot be read: %v", first, err)
		return []string{first}, ctx.Err()
	}
	for _, id := range batch[1:] {
		r.enter(at, "waiting to drain "+id)
		if err := step(ctx, r.Restarter.Ready(ctx, id)); err != nil {
			return nil, err
		}
	}
	return batch, nil
}

func (r *Rollout) restart(ctx context.Context, batch []string, at *Stopped) error {
	if err := r.release(ctx, at, batch); err != nil {
		return err
	}
	names := strings.Join(batch, ", ")
	r.enter(at, "draining "+names)
	at.Drained = batch
	if err := r.Drain(ctx, batch, r.restarted(at.Left), len(at.Left)-len(batch)); err != nil {
		if faulty, ok := errors.AsType[*CannotServe](err); ok {
			return r.withdraw(ctx, faulty.Broker, at, r.callOff(ctx, batch, at, err))
		}
		return err
	}
	r.enter(at, "waiting to restart "+names) // another broker may have failed during the drain
	if err := r.await(ctx, "", r.excused...); err != nil {
		return err
	}
	r.enter(at, "restarting "+names)
	ended := r.watch(ctx, batch)
	if err := r.restartAll(ctx, batch, ended, at); err != nil {
		return err
	}
	r.enter(at, "waiting for "+names+" to serve")
	if err := r.await(ctx, "", at.Left...); err != nil {
		return err
	}
	for i, id := range batch { // it may have left the registry only because it lost its metadata session
		if err := step(ctx, ended[i](ctx)); err != nil {
			at.Left, at.Restarting = slices.Insert(at.Left, 0, id), []string{id}
			return err
		}
	}
	for _, id := range batch {
		if err := r.undrain(ctx, id, at); err != nil {
			return err
		}
	}
	return nil
}

func (r *Rollout) watch(ctx context.Context, batch []string) (ended []Ended) {
	for _, id := range batch {
		if r.Watch == nil {
			ended = append(ended, func(context.Context) error { return nil })
		} else {
			ended = append(ended, r.Watch(ctx, id))
		}
	}
	return ended
}

// restartAll restarts drained brokers at once. A failure does not cancel the others: a restart that is interrupted can
// leave its broker down. Kubernetes admits their evictions only as far as disruption budgets allow.
func (r *Rollout) restartAll(ctx context.Context, batch []string, ended []Ended, at *Stopped) error {
	errs := make([]error, len(batch))
	var restarts sync.WaitGroup
	for i, id := range batch {
		restarts.Go(func() {
			if errs[i] = step(ctx, r.Restarter.Restart(ctx, id)); errs[i] == nil {
				errs[i] = step(ctx, ended[i](ctx))
			}
		})
	}
	restarts.Wait()
	for i, id := range batch {
		switch err := errs[i]; {
		case err == nil:
			at.Left = without(at.Left, id)
		case !errors.Is(err, errNotEvicted):
			at.Restarting = append(at.Restarting, id)
		}
	}
	return errors.Join(errs...)
}

// await waits for the platform and the gate. The excused brokers may be unhealthy.
func (r *Rollout) await(ctx context.Context, next string, excused ...string) error {
	r.excused = excused
	if s, ok := r.Restarter.(*statefulSets); ok {
		s.excused = excused
	}
	if err := step(ctx, r.Restarter.Ready(ctx, next)); err != nil {
		return err
	}
	return step(ctx, r.Gate(ctx, next))
}

// step takes the result of a step that can last as long as the rollout's limit, and counts its end as progress.
func step(ctx context.Context, err error) error {
	cluster.Progressed(ctx)
	return err
}

// undrain returns a broker to service, and proves that clients can use it unless its restart is still to come.
func (r *Rollout) undrain(ctx context.Context, id string, at *Stopped) error {
	r.enter(at, "undraining "+id)
	if slices.Contains(r.KeepDrained, id) {
		r.Say("%s was drained before the rollout and stays drained: run ballast undrain %s", id, Quote(id))
		at.Drained = without(at.Drained, id)
		return nil
	}
	if err := r.Undrain(ctx, id); err != nil {
		return err
	}
	at.Drained = without(at.Drained, id)
	if r.Prove == nil || slices.Contains(at.Left, id) {
		return nil
	}
	r.enter(at, "checking that clients can use "+id)
	next := ""
	if len(at.Left) > 0 {
		next = at.Left[0]
	}
	if err := step(ctx, r.Prove(ctx, id, next)); err != nil {
		return r.withdraw(ctx, id, at, err)
	}
	return nil
}

// callOff undrains a batch that has not restarted, because its capacity is needed. It adds its failures to err.
func (r *Rollout) callOff(ctx context.Context, batch []string, at *Stopped, err error) error {
	for _, id := range without(batch, r.KeepDrained...) {
		if failed := r.Undrain(ctx, id); failed != nil {
			err = fmt.Errorf("%w; undraining %s failed: %w", err, id, failed)
			continue
		}
		at.Drained = without(at.Drained, id)
	}
	return err
}

// withdraw drains a restarted broker that clients cannot use, and lists it for another restart. It adds its failure to
// err.
func (r *Rollout) withdraw(ctx context.Context, id string, at *Stopped, err error) error {
	at.Unproven, at.Left = id, slices.Insert(at.Left, 0, id)
	if ctx.Err() != nil {
		return err
	}
	at.Drained = append(at.Drained, id)
	if failed := r.Drain(ctx, []string{id}, nil, 0); failed != nil {
		return fmt.Errorf("%w; draining it again failed: %w", err, failed)
	}
	return err
}
