// Package mover executes decisions through the admin API or the ownership channel, and verifies each: a move is done
// when the new owner serves the bundle, its clients are back and messages flow, whatever the request said.
//
// # Known limits
//
//   - Clients are checked on the topics that the source's statistics list, which can take a minute for a new topic. A
//     move is done even if none was checked. A check that a failover cuts short moves nothing back.
//   - A starved source must still disconnect its clients, and it delays every moved client whose lookup reaches it.
package mover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Options are what a mover is made of.
type Options struct {
	Cluster cluster.Cluster // changed by the holder of the lock alone (leader.Locked), except for Rescue
	Owners  cluster.Owners
	Clock   cluster.Clock
	// Reported: the cluster does not run the Extensible load manager, which brings a bundle to its destination by itself.
	// There the destination is told to take it, and a client that comes first may bring it elsewhere.
	Reported bool
	Hints    Hints         // nil unless the cluster runs the Modular load manager
	Attempts int           // most requests for one move, where Reported; 0 = 1
	Request  time.Duration // limit of one request
	Verify   time.Duration // from the request until the new owner must be seen
	Poll     time.Duration // between two looks at the owner
	// LoadTimeout is the brokers' topicLoadTimeoutSeconds; 0 = Pulsar's default.
	LoadTimeout time.Duration
	// Healthy runs a broker's health check; nil = every broker counts as healthy.
	Healthy func(ctx context.Context, broker string) error
	// Stalled reports whether a broker is known to be stalled; nil = none is.
	Stalled func(broker string) bool
	// Prompt reports whether a broker's admin API answers at once; nil = that is not known of any.
	Prompt func(ctx context.Context, broker string) bool
	// MixesListeners means that a lookup without a listener can misdirect a client's concurrent one.
	MixesListeners bool
	// GuardsCommits reports whether transactions are enabled and protected by now, so any bundle may come to use them.
	// It may be nil.
	GuardsCommits func() bool
	// Channel moves the bundles of dead and failing brokers, and needs Liveness; nil = all moves use the admin API.
	Channel  cluster.Channel
	Liveness cluster.Liveness
}

// Mover carries decisions out. Several may be under way at once.
//
// Without the Extensible load manager it asks again, up to a limit, when a bundle did not go where it should, as long
// as the destination is still there.
type Mover struct {
	// Checked is Run behind the checks before a move, for one that is part of another decision; nil = there are none.
	Checked func(context.Context, plan.Decision) engine.Outcome

	o    Options
	gate Gate // nil = every request is admitted

	topicless atomic.Bool // the cluster is a simulation that lists no topics

	mu       sync.Mutex
	brokers  map[string]*broker     // by id
	pending  map[string]pendingLoad // by topic
	unloaded map[string]time.Time   // by bundle, of those that use transactions
	leader   string                 // of the load manager
	leaderAt time.Time
}

// New makes a mover.
func New(o Options) *Mover {
	if !o.Reported || o.Attempts < 1 {
		o.Attempts = 1
	}
	if o.LoadTimeout <= 0 {
		o.LoadTimeout = defaultLoadTimeout
	}
	return &Mover{o: o, brokers: map[string]*broker{}, pending: map[string]pendingLoad{},
		unloaded: map[string]time.Time{}}
}

// Run carries one decision out. When ctx ends nothing further is asked, and what is under way is followed for a bounded
// time; its cause says why. A request whose outcome is not known is never repeated.
func (m *Mover) Run(ctx context.Context, d plan.Decision) engine.Outcome {
	neighbors := m.neighbors(ctx, d)
	out := m.runInTurn(ctx, d)
	m.checkNeighbors(ctx, neighbors, &out)
	return out
}

func (m *Mover) runInTurn(ctx context.Context, d plan.Decision) engine.Outcome {
	if d.SplitsSegment() {
		return m.splitSegment(ctx, d)
	}
	if d.Topic != "" {
		return m.unloadTopic(ctx, d)
	}
	if d.Waives(plan.AtShutdown) && m.transactional(d) {
		return m.leaveToShutdown(ctx, d)
	}
	var live contents
	if d.Action != plan.Split && !d.Is(plan.Reassignment) {
		if live = m.liveTopics(ctx, d); len(live.topics) > 0 && !cluster.InWave(ctx) {
			defer m.awaitTurn(ctx, d, live.arrived)()
		}
	}
	start := m.o.Clock.Now()
	out := m.run(ctx, d, live)
	out.Decision, out.Millis = d, m.o.Clock.Now().Sub(start).Milliseconds()
	return out
}

func (m *Mover) run(ctx context.Context, d plan.Decision, live contents) engine.Outcome {
	if d.Is(plan.Reassignment) {
		return m.reassign(ctx, d)
	}
	present, why := m.changed(ctx, d)
	if why != "" && ctx.Err() == nil {
		return engine.Outcome{Result: engine.Skipped, Why: why}
	}
	if d.Action == plan.Split {
		return m.split(ctx, d)
	}
	checked := m.o.Clock.Now()
	topics := live.topics
	if !live.empty && m.postpones(ctx, d, topics) {
		return engine.Outcome{Result: engine.Skipped,
			Why: "not started: the statistics of " + d.Source + " do not list its topics, so it cannot be a canary"}
	}
	// No client waits for an idle bundle or races for it. Sparing the brokers that work shortens a large drain.
	idle := d.Is(plan.Drain) && len(topics) == 0 && d.MsgRate == 0 && d.Throughput == 0
	if !idle {
		m.prepare(ctx, d)
	}
	before := uncounted(topics)
	if !d.Evacuates() { // a failing source needs all its time for the unloads
		before = m.countSettled(ctx, d.Source, topics)
	}
	if d.Is(plan.Rescue) && some(before, func(c *count) bool { return c.now != nil && c.now.Total() > 0 }) {
		return engine.Outcome{Result: engine.Skipped, Why: "not started: its clients have reached " + d.Source}
	}
	want, connected := expected(d.Bundle, surviving(d, before))
	if cluster.InWave(ctx) {
		cluster.AwaitWave(ctx, m.o.Clock, gatherLimit)
		defer m.awaitTurn(ctx, d, time.Time{})()
	}
	if m.o.Clock.Now().Sub(checked) >= checkLife {
		if present, why = m.changed(ctx, d); why != "" && ctx.Err() == nil {
			return engine.Outcome{Result: engine.Skipped, Why: why}
		}
	}
	requested := m.o.Clock.Now()
	c := m.newClaim(d.Bundle, topics)
	out := m.transferTransactional(ctx, d, c, &flight{version: present.Version}, idle)
	if out = m.verify(ctx, d, out, want, requested, !refuses(before)); out.Owner != "" && len(connected) > 0 {
		m.arrive(d, out.Owner, connected)
	}
	return out
}

// transfer unloads a bundle, and again if it went to the wrong broker.
func (m *Mover) transfer(ctx context.Context, d plan.Decision, c *claim, f *flight, idle bool) engine.Outcome {
	out := m.unload(ctx, d, d.Source, c, f, idle)
	for out.Attempts > 0 && out.Attempts < m.o.Attempts && m.again(ctx, d, out) {
		if m.o.Clock.Sleep(ctx, restBefore) != nil {
			break // stopped: what came of the request before stands
		}
		next := m.unload(ctx, d, out.Owner, c, f, false)
		if next.Attempts == 0 || next.Result == engine.Refused {
			out.Why += "; asking again: " + next.Why
			break
		}
		next.Attempts += out.Attempts
		out = next
	}
	return out
}

// checkLife is how long the result of changed holds. Preparations wait longer for a lost source, whose bundle Pulsar
// can reassign meanwhile.
const checkLife = 10 * time.Second

// changed returns the bundle's ownership, and what has changed since the plan was made; "" = the decision still holds.
func (m *Mover) changed(ctx context.Context, d plan.Decision) (o cluster.Ownership, why string) {
	if d.Destination != "" {
		brokers, err := m.o.Cluster.BrokerIDs(ctx)
		if err != nil {
			return o, fmt.Sprintf("the registry cannot be read: %v", err)
		}
		if !slices.Contains(brokers, d.Destination) {
			return o, fmt.Sprintf("the destination %s is no longer registered", d.Destination)
		}
	}
	o, err := m.o.Owners.Owner(ctx, d.Bundle, d.Source, d.Destination)
	if err != nil {
		return o, fmt.Sprintf("the owner cannot be read: %v", err)
	}
	if o.Owner != d.Source || o.State != event.Owned {
		return o, fmt.Sprintf("%s; the plan expected %s to own it", describe(o), d.Source)
	}
	return o, ""
}

// isFree reports whether the next lookup of a bundle gives it an owner.
func isFree(o cluster.Ownership) bool { return o.State == event.Free || o.State == event.Init }

// describe says where a bundle is, for the reason of an outcome.
func describe(o cluster.Ownership) string {
	switch {
	case o.Owner == "":
		return fmt.Sprintf("the bundle has no owner (state %s)", o.State)
	case o.State == event.Owned:
		return "the bundle is owned by " + o.Owner
	}
	return fmt.Sprintf("the bundle is in state %s on %s", o.State, o.Owner)
}

// request sends the request of a decision, if it is admitted and ctx has not ended. What was sent is followed beyond
// the end of ctx: going is for that, and must be ended. An outcome is returned when nothing came of the request.
func (m *Mover) request(ctx context.Context, d plan.Decision, send func(context.Context) error) (going context.Context,
	end func(), out *engine.Outcome, err error) {
	refused := m.admit(ctx, d)
	if ctx.Err() != nil {
		return nil, nil, &engine.Outcome{Result: engine.Skipped, Why: stopped(ctx)}, nil
	}
	if refused != nil {
		return nil, nil, refused, nil
	}
	going, end = graceContext(ctx, m.o.Clock)
	limited, cancel := context.WithTimeout(going, m.o.Request)
	late := m.afterWait(ctx, d)
	err = send(cluster.WithAdmission(limited, late.admit))
	cancel()
	var lock interface{ NotHolder() bool }
	switch {
	case late.refused != nil:
		out = late.refused
	case errors.As(err, &lock) && lock.NotHolder():
		out = &engine.Outcome{Result: engine.Skipped, Why: err.Error()}
	case cluster.WasRefused(err):
		out = &engine.Outcome{Result: engine.Refused, Why: err.Error(), Attempts: 1}
	default:
		return going, end, nil, err
	}
	end()
	return nil, nil, out, err
}

// unload asks a bundle's owner to unload it, and looks where it goes. It asks again only to reopen closed topics.
func (m *Mover) unload(ctx context.Context, d plan.Decision, owner string, c *claim, f *flight,
	idle bool) engine.Outcome {
	return m.reopen(ctx, d, c, f, m.unloadOnce(ctx, d, owner, c, f, idle))
}

func (m *Mover) unloadOnce(ctx context.Context, d plan.Decision, owner string, c *claim, f *flight,
	idle bool) engine.Outcome {
	sent := d
	if sent.Source = owner; f.reopening {
		sent = as(plan.Reopening, sent)
	} else if c.returning {
		sent = as(plan.Return, sent)
	}
	going, end, nothing, err := m.request(ctx, sent, func(ctx context.Context) error {
		if !idle {
			defer m.take(ctx, d, *c)()
		}
		return m.send(ctx, d, owner, c)
	})
	if nothing != nil {
		return *nothing
	}
	defer end()
	out := m.awaitOverride(ctx, d, c, f, m.landed(ctx, going, d, c, f, err, idle))
	out.Attempts = 1
	if err != nil && out.Result != engine.Done {
		out.Why = fmt.Sprintf("%v; %s", err, out.Why)
		if out.Result == engine.TimedOut {
			out.Result = engine.Failed
		}
	}
	return out
}

// again says whether it makes sense to ask once more.
func (m *Mover) again(ctx context.Context, d plan.Decision, out engine.Outcome) bool {
	if out.Result != engine.Elsewhere && out.Result != engine.Failed || out.Owner == "" || ctx.Err() != nil {
		return false
	}
	if d.Destination == "" {
		return out.Owner == d.Source
	}
	if d.Evacuates() && out.Result == engine.Elsewhere && m.healthy(ctx, out.Owner) {
		return false // another unload could return it to the failing broker
	}
	if ids, err := m.o.Cluster.BrokerIDs(ctx); err == nil && !slices.Contains(ids, d.Source) {
		return false // its clients have just lost their broker, and the next plan knows the cluster without it
	}
	return m.canReceive(ctx, d.Destination)
}

// releaseLimit is how long an idle bundle that was released is offered to its destination. No client waits for it.
const releaseLimit = 3 * time.Second

// evacuationLimit is how long a failing source gets to release a bundle after its unload was not answered.
const evacuationLimit = 90 * time.Second

// landed waits until the bundle has the wanted owner, or another, or nobody, or time is up. failure is the error
// of the unload's request.
func (m *Mover) landed(ctx, going context.Context, d plan.Decision, c *claim, f *flight, failure error,
	idle bool) engine.Outcome {
	binding, unloaded := !m.o.Reported, failure == nil
	begun := m.o.Clock.Now()
	g := grace{ctx: ctx, clock: m.o.Clock, deadline: begun.Add(m.o.Verify)}
	// A failing source executes an unload long after the request has timed out. Left to Pulsar, the bundle could return.
	// A rescue of Ballast's own topics does not wait for that, because it would delay the fallback.
	late := d.Evacuates() && !d.Is(plan.Reassignment) && event.IsOrdinary(d.Bundle) &&
		(errors.Is(failure, context.DeadlineExceeded) || unloaded && m.o.Channel != nil)
	// A source gives up waiting for a stuck topic after a minute by default, and only then releases its bundle.
	if late || !unloaded && d.Is(plan.Remedy) {
		g.deadline = begun.Add(max(m.o.Verify, evacuationLimit))
	}
	for pause := takeEvery; ; pause = min(2*pause, m.o.Poll) {
		near := []string{d.Destination, d.Source}
		if d.Evacuates() {
			near = near[:1]
		}
		if !binding && (unloaded || late) {
			// The last one is asked first. A broker that is losing the race for the bundle would fail, and log an error.
			if id := c.lookUp(going, d.Destination, m.o.Clock.Now().Sub(begun) >= hintLimit); id != "" && id != d.Source {
				near = append(near, id)
			}
		}
		o, err := m.o.Owners.Owner(going, d.Bundle, near...)
		last := describe(o)
		free := err == nil && isFree(o)
		unloaded = unloaded || free && !binding // a request that failed can still have released it
		switch {
		case err != nil:
			last = err.Error()
		case !d.Is(plan.Reassignment) && m.orphaned(d, o):
			return sourceDied(d)
		case binding && d.Destination == "" && free:
			return engine.Outcome{Result: engine.Done} // released; its next lookup gives it an owner
		case f.returned(d, o, m.o.Clock.Now()), o.State == event.Owned && o.Owner == d.Source && unloaded && !binding:
			return engine.Outcome{Result: engine.Failed, Owner: o.Owner, Why: "the cluster reassigned it to " + o.Owner}
		case o.State != event.Owned, o.Owner == d.Source:
		case d.Destination == "" || o.Owner == d.Destination:
			return engine.Outcome{Result: engine.Done, Owner: o.Owner}
		default:
			return engine.Outcome{Result: engine.Elsewhere, Owner: o.Owner, Why: fmt.Sprintf("%s owns it, not %s", o.Owner,
				d.Destination)}
		}
		waited := m.o.Clock.Now().Sub(begun).Round(time.Millisecond)
		if !binding && free && unloaded && (g.over() || idle && waited >= releaseLimit) {
			return engine.Outcome{Result: engine.Done, Why: fmt.Sprintf("released; no client looked it up within %v", waited)}
		}
		if g.over() || going.Err() != nil { // the request may have used up the grace
			return engine.Outcome{Result: engine.TimedOut, Owner: o.Owner, Why: g.why(fmt.Sprintf("after %v %s", waited, last))}
		}
		if m.o.Hints == nil {
			pause = m.o.Poll // only the leader's view can lag the unload for a moment
		}
		if err := g.sleep(pause); err != nil {
			return engine.Outcome{Result: engine.TimedOut, Owner: o.Owner, Why: err.Error()}
		}
	}
}

// Follow looks what comes of a request that an earlier leader may have sent since begun, until it can have no effect
// any more.
func (m *Mover) Follow(ctx context.Context, d plan.Decision, begun, until time.Time) engine.Outcome {
	if d.Topic != "" {
		return followTopic(d)
	}
	for {
		o, err := m.o.Owners.Owner(ctx, d.Bundle, d.Destination, d.Source)
		out, settled := m.found(d, o, err)
		if f := m.inherit(d, o, begun); f != nil && err == nil && !settled {
			c := m.newClaim(d.Bundle, nil)
			out.Result = engine.TimedOut
			out, settled = m.reopen(ctx, d, c, f, m.awaitOverride(ctx, d, c, f, out)), true
		}
		out.Decision, out.Inherited = d, true
		if settled && out.Moved() && d.Action != plan.Split {
			// Nobody counted its clients before the move, but the source's statistics may still name a topic.
			topics := m.liveTopics(ctx, d).topics
			probe, _ := expected(d.Bundle, newCounts(topics))
			if engine.ClientCheckOf(d).Canary {
				probe = topics // a canary must not pass unchecked
			}
			return m.verify(ctx, d, out, probe, m.o.Clock.Now(), true)
		}
		if settled {
			return out
		}
		if !m.o.Clock.Now().Before(until) {
			out.Result = engine.Unknown
			return out
		}
		if m.o.Clock.Sleep(ctx, min(until.Sub(m.o.Clock.Now()), 10*m.o.Poll)) != nil {
			out.Result = "" // the next leader finds out
			return out
		}
	}
}

// found is what came of an earlier request, as far as the owner of the bundle tells.
func (m *Mover) found(d plan.Decision, o cluster.Ownership, err error) (out engine.Outcome, settled bool) {
	out.Owner = o.Owner
	switch {
	case err != nil:
		out.Why = err.Error()
		return out, false
	case m.orphaned(d, o):
		out = sourceDied(d)
	case o.State == event.Owned && o.Owner == d.Source:
		out.Why = fmt.Sprintf("%s still owns it", d.Source)
		return out, false
	case d.Action == plan.Split && o.State == event.Owned:
		out.Result, out.Why = engine.Failed, fmt.Sprintf("%s owns it, undivided", o.Owner)
	case d.Action == plan.Split && (isFree(o) || o.State == event.Deleted):
		out.Result = engine.Done // a bundle that was split is nobody's
	case o.State == event.Owned && (d.Destination == "" || o.Owner == d.Destination):
		out.Result = engine.Done
	case o.State == event.Owned:
		out.Result, out.Why = engine.Elsewhere, fmt.Sprintf("%s owns it, not %s", o.Owner, d.Destination)
	case d.Destination == "" && isFree(o):
		out.Result = engine.Done
	default:
		out.Why = describe(o)
		return out, false
	}
	return out, true
}
