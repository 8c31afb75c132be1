package mover

import (
	"context"
	"fmt"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// unloadTopic unloads the one topic of a decision, once. It is done when its owner has loaded it again. The outcome
// lists the clients that are not back within Options.Verify, or are silent.
func (m *Mover) unloadTopic(ctx context.Context, d plan.Decision) (out engine.Outcome) {
	start := m.o.Clock.Now()
	defer func() { out.Decision, out.Millis = d, m.o.Clock.Now().Sub(start).Milliseconds() }()
	if _, why := m.changed(ctx, d); why != "" && ctx.Err() == nil {
		return engine.Outcome{Result: engine.Skipped, Why: why}
	}
	counts := newCounts([]cluster.TopicClients{{Topic: d.Topic}})
	recount := func(ctx context.Context) {
		m.countWithin(ctx, recountLimit, d.Source, counts, func(*count) bool { return true })
	}
	if recount(ctx); counts[0].now != nil {
		counts[0] = count{want: *counts[0].now}
	}
	going, end, nothing, err := m.request(ctx, d, func(ctx context.Context) error {
		return cluster.UnloadTopic(ctx, m.o.Cluster, d.Source, d.Topic)
	})
	if nothing != nil {
		return *nothing
	}
	defer end()
	if out = (engine.Outcome{Result: engine.Failed, Owner: d.Source, Attempts: 1}); err != nil {
		out.Why = err.Error()
		return out
	}
	deadline := m.o.Clock.Now().Add(m.o.Verify)
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		recount(going)
		if counts[0].err == nil && !incomplete(&counts[0]) || !m.o.Clock.Now().Before(deadline) ||
			m.o.Clock.Sleep(ctx, pause) != nil {
			break
		}
	}
	if err := unserved(counts); err != nil {
		out.Why = fmt.Sprintf("it was unloaded, but has not loaded again: %v", err)
		return out
	}
	silent := m.awaitFlow(ctx, d.Source, counts)
	out.Result, out.Absent = engine.Done, append(absent(counts), silent...)
	return out
}

// followTopic is Follow for the unload of a topic or the split of a segment, which must not be repeated.
func followTopic(d plan.Decision) engine.Outcome {
	return engine.Outcome{Decision: d, Result: engine.Failed, Owner: d.Source, Inherited: true,
		Why: "the previous leader did not see its end"}
}
