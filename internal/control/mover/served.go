package mover

import (
	"cmp"
	"context"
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
// serves the bundle, the wanted clients are back and messages flow. A bundle that is not served has failed to move,
// and with canReturn it goes back to its source, which ends the outage without needing a new plan.
func (m *Mover) verify(ctx context.Context, d plan.Decision, out engine.Outcome, want []cluster.TopicClients,
	requested time.Time, canReturn bool) engine.Outcome {
	if len(want) == 0 || !out.Moved() {
		return out
	}
	ctx = cluster.DespiteHalt(ctx) // a pause must not leave the bundle on a broker that fails its clients
	last := engine.LastLoad(d)
	counts, l, why := m.awaitClients(ctx, last, out.Owner, want, requested)
	if out.Loads = l.entries(out.Owner); why != "" {
		out.Result, out.Why = engine.Failed, join(out.Why, why)
	}
	switch asked := m.o.Clock.Now(); {
	case why == "":
		counts = m.checkClients(ctx, d, &out, counts, requested, l.ended, canReturn)
	case out.Owner == "" || ctx.Err() != nil:
	case !canReturn: // its source did not serve it either
		out.Unloadable = !l.loading && m.healthy(ctx, out.Owner) && m.healthy(ctx, d.Source)
	case !m.anotherIsHealthy(ctx, out.Owner, d.Source):
		out.Why = join(out.Why, "it stays there because no other broker passed its health check: check BookKeeper "+
			"and the metadata store")
	// Checks that hang and then pass have seen an outage end. The bundle would only have to load again elsewhere.
	case m.o.Clock.Now().Sub(asked) >= ownerGrace && (d.Is(plan.Drain) || m.wayBack(ctx, d, out.Owner).Destination == ""):
		out.Why = join(out.Why, "it stays there because an outage may just have ended, and its source cannot take it back")
	default:
		out.Faulty = out.Owner
		if !m.moveBack(ctx, d, &out, want) {
			break
		}
		wasLoading := l.loading
		counts, l, why = m.awaitClients(ctx, max(last, l.took), out.Owner, want, requested)
		if why != "" || wasLoading && l.took > m.o.LoadTimeout {
			out.Faulty = "" // the cause is not one broker
		}
		out.Unloadable = why != "" && !l.loading && ctx.Err() == nil && m.healthy(ctx, out.Owner)
		out.Why, out.Loads = join(out.Why, why), append(out.Loads, l.entries(out.Owner)...)
	}
	out.Unserved, out.UnservedMillis = out.Unserved || why != "", l.ended.Sub(requested).Milliseconds()
	var silent []engine.Absent
	if !out.Unserved {
		silent = m.awaitFlow(ctx, out.Owner, counts)
	}
	if out.Absent = append(absent(counts), silent...); len(out.Absent) > 0 {
		out.Why = join(out.Why, engine.DescribeAbsent(out.Absent))
		out.Unverified = out.Unverified || ctx.Err() != nil && out.Faulty == ""
	}
	return out
}

// moveBack takes a bundle from its new owner, records that in the outcome, and reports whether it has left.
func (m *Mover) moveBack(ctx context.Context, d plan.Decision, out *engine.Outcome, want []cluster.TopicClients) bool {
	if m.hasLeft(ctx, out.Owner) { // an unload would hit the next owner
		out.Why = join(out.Why, out.Owner+" has left the registry, so Pulsar reassigns the bundle")
		return false
	}
	way, f := m.wayBack(ctx, d, out.Owner), &flight{}
	if !m.o.Reported {
		o, _ := m.o.Owners.Owner(ctx, d.Bundle, out.Owner) // without a version, it is followed as without the log
		f.version = o.Version
	}
	c := m.newClaim(d.Bundle, want)
	c.returning, c.racing = true, c.avoidsHints(way)
	back := m.transfer(ctx, way, c, f, false)
	out.Attempts += back.Attempts
	if !back.Moved() {
		out.Why = join(out.Why, "it could not be moved back: "+back.Why)
		return false
	}
	out.Owner, out.Why = back.Owner, join(out.Why, "it went to "+cmp.Or(back.Owner, "no broker")+" instead")
	return true
}

// wayBack is the move that takes a bundle from a broker that does not serve it.
func (m *Mover) wayBack(ctx context.Context, d plan.Decision, from string) plan.Decision {
	d.Source, d.Destination = from, d.Source
	ids, err := m.o.Cluster.BrokerIDs(ctx)
	if err == nil && !slices.Contains(ids, d.Destination) || m.admit(ctx, as(plan.Return, d)) != nil {
		d.Destination = "" // the cluster chooses
	}
	return d
}

// awaitClients counts until the wanted clients are connected or time is up. If the bundle is not served, it says why.
// A broker that has just started owns bundles seconds before it serves them. last is the bundle's last load time.
func (m *Mover) awaitClients(ctx context.Context, last time.Duration, owner string, want []cluster.TopicClients,
	requested time.Time) (counts []count, l load, why string) {
	going, end := graceContext(ctx, m.o.Clock)
	defer end()
	g := grace{ctx: ctx, clock: m.o.Clock, deadline: m.o.Clock.Now().Add(m.o.Verify)}
	counts = newCounts(want)
	ended := m.loading(owner, want[0].Topic)
	l = m.awaitLoad(going, &g, last, owner, counts)
	if ended(l.err == nil); l.err != nil {
		for i := range counts {
			counts[i].err = l.err
		}
		return counts, l, g.why(l.why(owner))
	}
	now := m.o.Clock.Now()
	if until := now.Add(min(max(now.Sub(requested), minReconnect), maxReconnect)); !g.stopped {
		g.deadline = until
	}
	for pause := firstPause; some(counts, incomplete); pause = min(2*pause, maxPause) {
		if g.over() || g.sleep(pause) != nil {
			break
		}
		m.countWithin(going, max(g.deadline.Sub(m.o.Clock.Now()), countLimit), owner, counts, incomplete)
	}
	return counts, l, ""
}

func join(why, more string) string {
	if why == "" || more == "" {
		return why + more
	}
	return why + "; " + more
}
