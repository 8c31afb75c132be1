package leader

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

const (
	blindTime      = 30 * time.Second // limit of an observation, unless the last one took over a quarter of that
	firstLookLimit = 5 * time.Minute  // limit of the first one
	askLimit       = 5 * time.Second  // for what an observation asks of a single broker
	configEvery    = 30 * time.Second // between two reads of one broker's runtime configuration
)

// holdings lists the bundles of one draining broker.
type holdings = func(context.Context, *balance.Snapshot) ([]string, error)

// track returns the holdings of the draining brokers, and forgets the drains that have ended.
func (d *driver) track(brokers []string) map[string]holdings {
	draining := map[string]holdings{}
	for _, id := range brokers {
		switch {
		case d.draining[id] != nil:
			draining[id] = d.draining[id]
		case d.Owned != nil:
			draining[id] = d.Owned(id)
		case !d.Engine.Reported: // asking any other broker directly can deadlock it
			draining[id] = func(ctx context.Context, _ *balance.Snapshot) ([]string, error) {
				return d.Cluster.Owned(ctx, id)
			}
		}
	}
	d.draining = maps.Clone(draining)
	return draining
}

// retrack starts over for each broker whose drain is ordered again: the sender waits to hear that it is empty now.
func (d *driver) retrack(records []engine.Record) {
	for i := range records {
		var args engine.DrainArgs
		if r := &records[i]; r.Kind == engine.KindCommand && r.Command.What == engine.CommandDrain && r.Answer.Done &&
			json.Unmarshal(r.Command.Args, &args) == nil {
			delete(d.draining, args.Broker)
		}
	}
}

// forgetLimits tells the load model of the limits that records forget.
func (d *driver) forgetLimits(records []engine.Record) {
	for i := range records {
		if id := records[i].ForgottenLimit(); id != "" && d.ForgetLimit != nil {
			d.ForgetLimit(id)
		}
	}
}

// look observes the cluster, and asks what some brokers own.
func (d *driver) look(ctx context.Context, owned []string) {
	began, limit := d.Clock.Now().Round(0), max(blindTime, 4*d.looked)
	if d.looked == 0 {
		limit = firstLookLimit
	}
	topics, draining := d.engine.TopicsWanted(), d.track(owned)
	yielded, expiring := d.shedding.yielded || d.shedding.unsure, d.expiring(d.engine.State())
	state := d.engine.State()
	costs := state.Costs.Without(func(c balance.MoveCost) bool {
		return c.Kind == balance.CostAtShutdown && !state.Drains[c.Broker].Left(c)
	})
	d.beside(ctx, "", func(ctx context.Context) engine.Event {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		x := engine.Looked{Began: began, Owned: map[string]engine.Told{}, Yielded: yielded, Expiring: expiring}
		at := time.Now()
		if x.Look, x.Err = d.Viewer.Look(ctx, began); x.Err != nil {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				x.Err = fmt.Errorf("no answer within %v: %w", limit.Round(time.Second), x.Err)
			}
			return x
		}
		d.looked = max(time.Since(at), 1)
		d.keeper.observed(x.Look.Snapshot) // a stalled broker can hold up the driver with a write
		x.Config = d.readConfig(ctx, began, yielded)
		if reader, ok := d.Cluster.(cluster.TopicReader); ok {
			x.Topics = topics.Read(ctx, reader)
		}
		if len(x.Look.Frozen) > 0 {
			draining = nil // the snapshot is incomplete, and nothing is planned on it
		}
		for _, id := range slices.Sorted(maps.Keys(draining)) {
			asking, cancel := context.WithTimeout(ctx, askLimit)
			snap := *x.Look.Snapshot
			snap.Costs = costs // they name the bundles that are left to the shutdown
			bundles, err := draining[id](asking, &snap)
			cancel()
			x.Owned[id] = engine.Told{Bundles: bundles, Err: err}
		}
		if d.Engine.Mode != engine.Govern {
			d.watchBuiltIn(ctx, x.Config)
		}
		x.Look.Dead = d.deadBrokers()
		return x
	})
}

// runtimeConfig is the last runtime configuration read.
type runtimeConfig struct {
	values map[string]string
	at     time.Time
}

// readConfig returns a recent runtime configuration, or nil if it is unreadable. A value that would stop the leader or
// raise an alert is read again every time.
func (d *driver) readConfig(ctx context.Context, now time.Time, yielded bool) map[string]string {
	c := &d.config
	conflict := d.TakeOvers != nil && d.follower != nil && !yielded && engine.BuiltInShedding(c.values)
	if c.values != nil && now.Sub(c.at) < configEvery && !conflict && d.alone.IsZero() {
		return c.values
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	values, err := d.Cluster.RuntimeConfig(ctx)
	if err != nil {
		d.Logger.Debug("cannot read the runtime configuration", "error", err)
		values = nil
	}
	c.values, c.at = values, now
	return values
}
