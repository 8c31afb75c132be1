package mover

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// rescueLimit is how long a rescue may start requests. A process that is stopping waits for it.
const rescueLimit = 30 * time.Second

// rescue moves a bundle with the leader's topics again if an unhealthy broker has just received it. The first move may
// have cost the lock, and no successor can lead without these topics. So it needs no lock, and outlives ctx.
func (m *Mover) rescue(ctx context.Context, d plan.Decision, c *claim, out engine.Outcome) engine.Outcome {
	if m.o.Unlocked == nil || !m.o.Reported || out.Attempts == 0 || !holdsLeaderTopics(d.Bundle) {
		return out
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rescueLimit)
	defer cancel()
	away := d
	if away.Source = out.Owner; away.Source == "" { // the move was stopped before the bundle arrived
		now, _ := m.o.Owners.Owner(ctx, d.Bundle, d.Destination, d.Source) // without an owner, nothing is rescued
		away.Source = now.Owner
	}
	if away.Source == d.Source || m.healthy(ctx, away.Source) {
		return out
	}
	why := away.Source + " received Ballast's topics but failed its health check"
	if away.Destination = m.refuge(ctx, d, away.Source); away.Destination == "" {
		out.Why = join(out.Why, why+", and no other broker passed one")
		return out
	}
	o := m.o
	o.Cluster = o.Unlocked
	next := New(o).transfer(ctx, away, c, false)
	next.Attempts, next.Why = next.Attempts+out.Attempts, join(why, next.Why)
	switch {
	case !next.Moved():
		next.Result, next.Owner = engine.Failed, cmp.Or(next.Owner, away.Source)
		if next.Unserved = next.Owner == away.Source; next.Unserved {
			next.Faulty = away.Source
		}
	case next.Owner == d.Source:
		next.Result, next.Why = engine.Failed, join(next.Why, "it went back to "+d.Source)
	case d.Destination == "" || next.Owner == d.Destination:
		next.Result = engine.Done
	case next.Owner != "":
		next.Result = engine.Elsewhere
	}
	return next
}

// holdsLeaderTopics reports whether a bundle has one of the topics without which no instance can lead.
func holdsLeaderTopics(bundle string) bool {
	b, err := event.ParseBundle(bundle)
	return err == nil && b.Namespace == event.SystemNamespace &&
		slices.ContainsFunc([]string{topics.Leader, topics.Takeover, topics.Decisions, topics.Commands},
			func(topic string) bool { return b.Range.Contains(event.TopicHash(topic)) })
}

// refuge returns a healthy broker other than the owner, or "". It prefers the move's destination. The source comes
// last, because the next leader would move the bundle from there again. The candidates are checked at the same time,
// so that brokers that hang do not use up the rescue's time.
func (m *Mover) refuge(ctx context.Context, d plan.Decision, owner string) string {
	others, _ := m.o.Cluster.BrokerIDs(ctx) // without the registry, only the move's brokers are checked
	others = slices.DeleteFunc(slices.Clone(others), func(id string) bool {
		return id == owner || id == d.Destination || id == d.Source
	})
	candidates := slices.Concat([]string{d.Destination}, others[:min(len(others), witnesses)], []string{d.Source})
	var checks sync.WaitGroup
	defer checks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	passed := make([]chan bool, len(candidates))
	for i, id := range candidates {
		passed[i] = make(chan bool, 1)
		checks.Go(func() { passed[i] <- id != "" && id != owner && m.healthy(ctx, id) })
	}
	for i, id := range candidates {
		if <-passed[i] {
			return id
		}
	}
	return ""
}
