package leader

import (
	"context"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// moveAll begins the moves of one step. Those that leave a broker together share a wave.
func (d *driver) moveAll(ctx context.Context, moves []engine.Move) {
	waves := map[string]*cluster.Wave{}
	runs := make([]func(context.Context) engine.Event, len(moves))
	for i, m := range moves {
		runs[i] = func(ctx context.Context) engine.Event { return d.move(ctx, m) }
		if !m.Together {
			continue
		}
		if waves[m.Decision.Source] == nil {
			waves[m.Decision.Source] = new(cluster.Wave)
		}
		enter, leave := waves[m.Decision.Source].Join()
		runs[i] = func(ctx context.Context) engine.Event {
			defer leave()
			return d.move(enter(ctx), m)
		}
	}
	for i, m := range moves {
		d.beside(ctx, m.Key, runs[i])
	}
}

// move executes a decision, or finds out what came of an earlier leader's.
func (d *driver) move(ctx context.Context, m engine.Move) engine.Event {
	var out engine.Outcome
	if m.Until.IsZero() {
		out = d.Mover.Run(ctx, m.Decision)
	} else {
		out = d.Mover.Follow(ctx, m.Decision, m.Begun, m.Until)
	}
	if out.Result == "" {
		return nil // nobody knows yet: the next leader finds out
	}
	return engine.Ended{Key: m.Key, Outcome: out}
}
