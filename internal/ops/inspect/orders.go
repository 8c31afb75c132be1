package inspect

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/topics"
)

// Orders are what operators ordered and what still holds, by the decision log: also of a leader that is gone.
func Orders(ctx context.Context, log topics.Log) (engine.State, error) {
	ctx, log, cancel := whileDelivered(ctx, log)
	defer cancel()
	state, err := leader.ReadState(ctx, log)
	if errors.Is(err, topics.ErrNoTopic) {
		return engine.State{}, nil
	}
	if err != nil {
		return engine.State{}, stalled(ctx, topics.Decisions, err)
	}
	now := time.Now().UnixMilli()
	orders := state.Orders(now)
	if orders.Model == nil {
		orders.Model = observedLimits(state.Model, now)
	}
	return orders, nil
}

// Records returns what the decision log holds, oldest first, or nothing if there is none.
func Records(ctx context.Context, log topics.Log) (records []engine.Record, err error) {
	ctx, log, cancel := whileDelivered(ctx, log)
	defer cancel()
	all, sub, err := leader.ReadLog(ctx, log)
	if errors.Is(err, topics.ErrNoTopic) {
		return nil, nil
	}
	if err != nil {
		return nil, stalled(ctx, topics.Decisions, err)
	}
	for _, r := range all {
		records = append(records, r.Record)
	}
	return records, sub.Close()
}

// observedLimits returns a model with nothing but the observed limits of another that still hold at now (Unix ms), or
// nil if none does. They outlast the leader that found them, unlike its averages.
func observedLimits(model *loadstate.History, now int64) *loadstate.History {
	if model == nil {
		return nil
	}
	out := &loadstate.History{At: now - time.Hour.Milliseconds(), Limits: maps.Clone(model.Limits),
		Brokers: map[string]loadstate.BrokerHistory{}}
	maps.DeleteFunc(out.Limits, func(_ string, l loadstate.ObservedLimit) bool { return l.Until <= now })
	found := len(out.Limits) > 0
	for id, b := range model.Brokers {
		kept := loadstate.BrokerHistory{Limit: b.Limit}
		if b.Delay.Limit.Until > now {
			kept.Delay.Limit, kept.Delay.Last, found = b.Delay.Limit, b.Delay.Last, true
		}
		out.Brokers[id] = kept
	}
	if !found {
		return nil
	}
	return out
}

// leaderWait is how long recentOrders waits for the decision log, whose broker may be restarting.
const leaderWait = 5 * time.Second

// recentOrders is Orders for a caller that can go on without them, or tries again.
func recentOrders(ctx context.Context, c *connect.Cluster) (engine.State, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	return Orders(ctx, c.Topics)
}
