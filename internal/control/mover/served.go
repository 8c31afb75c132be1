package mover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// Once a bundle is served, its clients get as long as they had to wait for that, within these limits: their backoff
// has grown meanwhile.
const (
	minReconnect = 5 * time.Second
	maxReconnect = 10 * time.Second
)

// verify completes the outcome of a move whose unload was requested at the given time. It waits until the new owner
// serves the bundle and the wanted clients are back. A bundle that is not served has failed to move, and with
// canReturn it goes back to its source, which ends the outage without needing a new plan.
func (m *Mover) verify(ctx context.Context, d plan.Decision, out engine.Outcome, want []cluster.TopicClients,
	requested time.Time, canReturn bool) engine.Outcome {
	if len(want) == 0 || !out.Moved() {
		return out
	}
	counts, why := m.awaitClients(ctx, out.Owner, want, requested)
	if why != "" {
		out.Result, out.Unserved, out.Why = engine.Failed, true, join(out.Why, why)
	}
	if why != "" && canReturn && out.Owner != "" && ctx.Err() == nil {
		out.Faulty = out.Owner
		back := m.transfer(ctx, m.wayBack(ctx, d, out.Owner), m.newClaim(d.Bundle, want), false)
		out.Attempts += back.Attempts
		if back.Moved() {
			out.Owner, out.Why = back.Owner, join(out.Why, "it went to "+cmp.Or(back.Owner, "no broker")+" instead")
			if counts, why = m.awaitClients(ctx, back.Owner, want, requested); why != "" {
				out.Faulty = "" // the cause is not one broker
			}
			out.Unserved, out.Why = why != "", join(out.Why, why)
		} else {
			out.Why = join(out.Why, "it could not be moved back: "+back.Why)
		}
	}
	if out.Absent = absent(counts); len(out.Absent) > 0 {
		out.Why = join(out.Why, engine.DescribeAbsent(out.Absent))
	}
	return out
}

// wayBack is the move that takes a bundle from a broker that does not serve it.
func (m *Mover) wayBack(ctx context.Context, d plan.Decision, from string) plan.Decision {
	d.Source, d.Destination = from, d.Source
	if ids, err := m.o.Cluster.BrokerIDs(ctx); err == nil && !slices.Contains(ids, d.Destination) {
		d.Destination = "" // the cluster chooses
	}
	return d
}

// awaitClients counts until the wanted clients are connected or time is up. If the bundle is not served, it says why.
// A broker that has just started owns bundles seconds before it serves them.
func (m *Mover) awaitClients(ctx context.Context, owner string, want []cluster.TopicClients,
	requested time.Time) (counts []count, why string) {
	going, end := graceContext(ctx, m.o.Clock)
	defer end()
	g := grace{ctx: ctx, clock: m.o.Clock, deadline: m.o.Clock.Now().Add(m.o.Verify)}
	ask := func(counts []count, chosen func(*count) bool) {
		limited, cancel := context.WithTimeout(going, max(g.deadline.Sub(m.o.Clock.Now()), countLimit))
		defer cancel()
		m.count(limited, owner, counts, chosen)
	}
	counts = newCounts(want)
	// A few topics are enough to tell whether the broker serves the bundle.
	probes := counts[:min(len(counts), countWidth)]
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		ask(probes, func(*count) bool { return true })
		err := unserved(probes)
		if err == nil {
			break
		}
		if g.over() || g.sleep(pause) != nil {
			for i := range counts {
				counts[i].err = err
			}
			return counts, g.why(fmt.Sprintf("%s does not serve its topics: %v", cmp.Or(owner, "the new owner"), err))
		}
	}
	now := m.o.Clock.Now()
	if until := now.Add(min(max(now.Sub(requested), minReconnect), maxReconnect)); !g.stopped {
		g.deadline = until
	}
	ask(counts[len(probes):], func(*count) bool { return true })
	for pause := firstPause; some(counts, incomplete); pause = min(2*pause, maxPause) {
		if g.over() || g.sleep(pause) != nil {
			break
		}
		ask(counts, incomplete)
	}
	return counts, ""
}

func join(why, more string) string {
	if why == "" || more == "" {
		return why + more
	}
	return why + "; " + more
}
