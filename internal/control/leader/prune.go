package leader

import (
	"context"
	"errors"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
)

// pruner deletes old records beside the driver, because a sick broker may own their topic. The zero value is idle.
type pruner struct {
	journal *journal        // its own; nil = it has not run
	done    context.Context // of its last pass
	cancel  context.CancelFunc
}

// prune starts to remove the oldest records of the decision log beyond the retention, unless that is still in flight.
// Answers are needed for as long as their commands stand on their topic, so those are removed first.
func (d *driver) prune(ctx context.Context) {
	p := &d.pruner
	if d.follower == nil || d.Retention == (engine.Retention{}) || d.mute || p.done != nil && p.done.Err() == nil {
		return
	}
	commands, records := d.follower.answered(), d.follower.replay.Excess(d.Clock.Now(), d.Retention, pruned)
	if len(commands)+len(records) == 0 {
		return
	}
	if p.journal == nil {
		p.journal = newJournal(d.Log)
	}
	ctx, cancel := context.WithTimeout(ctx, storeLimit)
	p.cancel = cancel
	p.done = cluster.Beside(d.Clock, func() {
		defer cancel()
		err := p.journal.remove(ctx, topics.Commands, commands)
		if err == nil {
			err = p.journal.remove(ctx, topics.Decisions, records)
		}
		if !errors.Is(ctx.Err(), context.Canceled) {
			d.warn("cannot prune the decision log", err)
		}
	})
}

// stopPruning cancels the pass in flight, and waits for it.
func (d *driver) stopPruning() {
	p := &d.pruner
	if p.journal == nil {
		return
	}
	if p.cancel(); p.done.Err() == nil {
		_ = d.Clock.Sleep(p.done, storeLimit) // it ends with done
	}
	if p.done.Err() != nil {
		d.warn("close the decision log", p.journal.close())
	}
}
