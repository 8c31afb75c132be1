package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/topics/event"
)

// DrainOrder is an active drain: a request to empty a broker and keep it empty until an undrain. Every cycle plans its
// moves again, so it also moves the bundles that Pulsar assigns to the broker later.
type DrainOrder struct {
	Since  int64    `json:"since"` // Unix ms; repeating the drain does not change it
	By     string   `json:"by,omitempty"`
	Reason string   `json:"reason,omitempty"`
	Also   []string `json:"also,omitempty"` // other brokers that must not receive its bundles

	Owner        string `json:"owner,omitempty"`        // see DrainArgs; "" = an operator
	Decommission bool   `json:"decommission,omitempty"` // the broker will not return

	Prefer         []string `json:"prefer,omitempty"`         // see DrainArgs
	AllowTopicLoss bool     `json:"allowTopicLoss,omitempty"` // likewise

	Accept  []plan.Waiver `json:"accept,omitempty"`  // likewise
	Renewed int64         `json:"renewed,omitempty"` // Unix ms when the order was last repeated
	// TerminatingUntil is set in an operator's order when its pod terminates, in Unix ms.
	TerminatingUntil int64 `json:"terminatingUntil,omitempty"`
}

// Drained is the progress of a drain in one cycle.
type Drained struct {
	Broker string `json:"broker"`
	Leave  int    `json:"leave"` // bundles that leave now, or as soon as the budgets allow
	// Wait counts the bundles that cannot be planned now but can leave later, including those in flight. It is also
	// positive while the observation cannot confirm that the broker is empty.
	Wait int `json:"wait"`
	Stay int `json:"stay"` // bundles that no other broker may take, or that are the broker's own
	// Stuck names the bundles that make no progress, once no other bundle is left to move; see Engine.stuck.
	Stuck []string `json:"stuck,omitempty"`
	Gone  bool     `json:"gone,omitempty"` // the broker is not registered
}

// Empty reports whether the broker has no bundle left that could leave.
func (d Drained) Empty() bool { return d.Gone || d.Leave+d.Wait == 0 }

// phrase says whether the broker is still draining.
func (d Drained) phrase() string {
	if d.Empty() {
		return d.Broker + " is drained"
	}
	return d.Broker + " is draining"
}

// stuckFrom is the number of consecutive failed moves after which a drain reports a bundle as stuck.
const stuckFrom = 5

// DrainStands reports an active drain in each cycle.
var DrainStands = plan.Code{ID: "DRAIN_STANDS",
	Template: "{broker} has an active drain since {since} by {by}; ballast undrain ends it. Reason: {reason}"}

// drained returns the sorted ids of the brokers with an active drain, whether they are empty yet or not.
func (e *Engine) drained() []string { return slices.Sorted(maps.Keys(e.state.Drains)) }

// drain plans the moves of the active drains and reports their progress. A drain is requested explicitly, so neither a
// pause nor a plan awaiting approval blocks it.
func (e *Engine) drain(p *planning) {
	for _, id := range e.drained() {
		order := e.state.Drains[id]
		by, reason := cmp.Or(order.By, "an operator"), cmp.Or(order.Reason, "no reason given")
		doubts := e.told(p, id)
		made := drain.Of(e.drainInput(p.snap, p.Snapshot, p.policies, id, order))
		e.keepUnloadable(&made, p.At)
		if e.stopsSafely(p.Snapshot, id, made) {
			leaveToShutdown(&made, p.snap, order)
		}
		harmed := holdBackHarms(&made, p.snap, order)
		awaitHeadroom(&made, p.snap, id, order)
		owners := map[string]string{}
		for i := range made.Decisions {
			d := &made.Decisions[i]
			d.Why.Text += fmt.Sprintf("; %s ordered it: %s", by, reason)
			owners[d.Bundle] = d.Destination
		}
		made.Waiting = append(made.Waiting, doubts...)
		p.Drains = append(p.Drains, Drained{Broker: id, Leave: len(made.Decisions), Wait: len(made.Waiting),
			Stay: len(made.Stay), Stuck: e.stuck(made, harmed), Gone: p.Snapshot.BrokerIndex(id) < 0})
		p.Plan.Decisions = append(p.Plan.Decisions, made.Decisions...)
		for _, hot := range made.Advice() {
			same := func(l plan.LeftOut) bool { return l.Broker == hot.Broker && l.Why.Code == hot.Why.Code }
			if !slices.ContainsFunc(p.Plan.Advice, same) {
				p.Plan.Advice = append(p.Plan.Advice, hot)
			}
		}
		p.LeftOut = append(p.LeftOut, order.Stands(id))
		p.LeftOut = slices.Concat(p.LeftOut, made.Stay, made.Waiting)
		if len(owners) > 0 {
			stays := p.snap.Stays
			p.snap = p.snap.WithOwners(owners) // the next broker's bundles are placed with these in mind
			p.snap.Stays = stays
		}
	}
	e.awaitMoves(p)
}

// drainInput returns the input for planning one broker's drain beside the other active ones. snap is observed with the
// moves in flight completed.
func (e *Engine) drainInput(snap, observed *balance.Snapshot, policies *policy.View, id string,
	order DrainOrder) drain.Input {
	return drain.Input{Snapshot: snap, Policies: policies, Broker: id, Prefer: order.Prefer,
		Others: order.Also, With: e.drained(), Deadline: order.Terminating(snap.Now), Untried: e.state.untried(observed),
		Failures: e.state.Guard.Failures, Points: e.o.Limits.DrainPoints, NoSpread: e.o.Limits.NoSpread}
}

// told compares a draining broker's entry in Looked.Owned with the snapshot, and returns the disagreements or the
// error that keep it from counting as empty. If the snapshot's ownership comes from load reports, the entry is newer
// and corrects the snapshot instead.
func (e *Engine) told(p *planning, id string) []plan.LeftOut {
	told, asked := p.looked.Owned[id]
	switch {
	case !asked || p.snap.BrokerIndex(id) < 0:
		return nil
	case told.Err != nil:
		return []plan.LeftOut{{Broker: id, Why: drain.NotTold.Because(plan.S("broker", id),
			plan.S("error", told.Err.Error()))}}
	case e.o.Reported:
		p.seen, p.snap = drain.Told(p.seen, id, told.Bundles), drain.Told(p.snap, id, told.Bundles)
		return nil
	}
	return drain.Doubts(p.snap, id, told.Bundles)
}

// stuck returns the bundles of a drain that repeatedly failed to move, have no healthy destination, cannot be loaded
// or would harm clients. It returns none while another bundle can still move, or in an outage, because the drain waits
// for its end.
func (e *Engine) stuck(made drain.Plan, harmed []string) (out []string) {
	if !e.local.Hold.Why.IsZero() {
		return nil
	}
	for _, l := range made.Waiting {
		if l.Why.Code == drain.NoHealthyBroker.ID || l.Why.Code == Unloadable.ID || slices.Contains(harmed, l.Bundle) {
			out = append(out, l.Bundle)
		}
	}
	for _, d := range made.Decisions {
		if e.state.Guard.Failures[d.Bundle] < stuckFrom {
			return nil
		}
		out = append(out, d.Bundle)
	}
	return out
}

func clockTime(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05 UTC") }

// startDrain validates a drain against the latest observation and returns its answer.
func (e *Engine) startDrain(k Command) (Answer, error) {
	args, err := k.drain()
	if err != nil {
		return Answer{}, err
	}
	if err := e.mayDrain(args); err != nil {
		return Answer{}, err
	}
	if err := e.checkHeadroom(e.observed, args); err != nil {
		return Answer{}, err
	}
	a := Answer{Done: true, Text: fmt.Sprintf("%s is draining, and receives no bundles until ballast undrain %[1]s",
		args.Broker)}
	switch order, draining := e.state.Drains[args.Broker]; {
	case args.Owner != "" && draining && order.Owner == "":
		a.Text = args.Broker + " is already draining at an operator's request"
	case args.Owner != "":
		a.Text = args.Broker + " is draining"
	case args.Decommission:
		a.Expected = e.expectedWithout(args)
		a.Text = fmt.Sprintf("%s is draining for removal; the expected broker count is %d", args.Broker, a.Expected)
	}
	if accepted := plan.JoinHarms(args.Accept); accepted != "" {
		a.Text += "; accepted harms: " + accepted
	}
	a.Text += e.allTheSame()
	if why := guard.BacksOff(e.state.Guard, e.now.UnixMilli(), e.o.Limits); !why.IsZero() &&
		!strings.HasPrefix(args.Owner, PodOwner) {
		a.Text += fmt.Sprintf(". But %s; %s", why, endsBackOff)
	}
	e.due, e.last = e.now, e.now // the next observation also lists the broker's bundles
	return a, nil
}

// mayDrain checks that the brokers are known and that one remains to serve. A broker that left during or after its
// drain can still be decommissioned.
func (e *Engine) mayDrain(args DrainArgs) error {
	_, draining := e.state.Drains[args.Broker]
	_, awaited := e.state.Guard.Back[args.Broker]
	for _, id := range append([]string{args.Broker}, args.Also...) {
		removed := id == args.Broker && args.Decommission && (draining || awaited)
		if !removed && !slices.Contains(e.local.Registered, id) {
			return fmt.Errorf("broker is %q: it must be a registered broker, one of %s", id,
				strings.Join(e.local.Registered, ", "))
		}
	}
	remains := func(id string) bool { return id != args.Broker && !slices.Contains(args.Also, id) }
	if !slices.ContainsFunc(e.serving(), remains) {
		return fmt.Errorf("cannot drain %s: no other broker would remain to serve its bundles", args.Broker)
	}
	return nil
}

// serving returns the registered brokers that are not draining.
func (e *Engine) serving() []string {
	return slices.DeleteFunc(slices.Clone(e.local.Registered), func(id string) bool {
		_, draining := e.state.Drains[id]
		return draining
	})
}

// undrain validates the end of a drain and returns its answer.
func (e *Engine) undrain(k Command) (Answer, error) {
	args, err := k.drain()
	if err != nil {
		return Answer{}, err
	}
	order, draining := e.state.Drains[args.Broker]
	switch {
	case !draining:
		return Answer{}, fmt.Errorf("%s is not drained; drained brokers: %s", args.Broker,
			cmp.Or(strings.Join(e.drained(), ", "), "none"))
	case args.Owner != "" && args.Owner != order.Owner:
		return Answer{}, fmt.Errorf("the drain of %s belongs to %s, so %s cannot end it", args.Broker,
			cmp.Or(order.Owner, "an operator"), args.Owner)
	}
	e.due = e.now
	if args.Decommission {
		return Answer{Done: true, Text: args.Broker + " is decommissioned"}, nil
	}
	a := Answer{Done: true,
		Text: fmt.Sprintf("%s can receive bundles again; its drain began at %s", args.Broker, clockTime(order.Since))}
	if n := e.state.ExpectedBrokers(e.now.UnixMilli()); n > 0 && order.Decommission && order.Owner == "" {
		a.Expected = max(n, min(n+1, len(e.local.Registered)))
	}
	return a, nil
}

// harmsAmong returns the client harms among some waivers, each once. It drops the others, which only the engine can
// grant.
func harmsAmong(waivers []plan.Waiver) (harms []plan.Waiver) {
	for _, harm := range plan.Harms() {
		if slices.Contains(waivers, harm) {
			harms = append(harms, harm)
		}
	}
	return harms
}

// applyDrain applies an accepted drain command at a time in Unix ms.
func (s *State) applyDrain(k *Command, args DrainArgs, at int64) {
	order := DrainOrder{Since: at, By: k.By, Reason: k.Reason, Also: args.Also, Owner: args.Owner,
		Decommission: args.Decommission, Prefer: args.Prefer, AllowTopicLoss: args.AllowTopicLoss}
	order.Accept = harmsAmong(args.Accept)
	if before, draining := s.Drains[args.Broker]; draining {
		if args.Owner != "" && before.Owner == "" { // the operator's order stays, and gains a rollout's consent
			before.Accept = harmsAmong(slices.Concat(before.Accept, args.Accept))
			if order.Terminating(at) {
				before.TerminatingUntil = at + terminationLasts.Milliseconds()
			}
			s.Drains = maps.Clone(s.Drains)
			s.Drains[args.Broker] = before
			return
		}
		order.Since, order.Renewed = before.Since, at
		order.Decommission = order.Decommission || before.Decommission && before.Owner == ""
	}
	drains := map[string]DrainOrder{}
	maps.Copy(drains, s.Drains)
	drains[args.Broker] = order
	s.setGuard(guard.Drain(s.guard(), args.Broker, order.Since))
	s.Drains = drains
	if args.More > 0 {
		s.Guard = guard.Follow(s.Guard, args.More)
	}
}

// applyUndrain applies an accepted undrain command at a time in Unix ms.
func (s *State) applyUndrain(args DrainArgs, at int64) {
	s.setGuard(guard.Undrain(s.guard(), args.Broker, at))
	if args.Decommission || s.Drains[args.Broker].Decommission {
		s.Guard.Back = without(s.Guard.Back, args.Broker)
	}
	if args.Decommission { // it has left as planned, which the guard must not count as a crash
		s.Guard.Seen = without(s.Guard.Seen, args.Broker)
	}
	s.Drains = without(s.Drains, args.Broker)
}

// without returns a copy of a map without one key.
func without[V any](m map[string]V, key string) map[string]V {
	m = maps.Clone(m)
	delete(m, key)
	return m
}

// PodOwner is the prefix of the Owner of a drain whose pod is terminating. It is stored, so it must not change.
const PodOwner = "pod/"

// terminationLasts is how long an operator's drain counts as that of a terminating pod, unless Kubernetes repeats it.
// It must expire because the drain outlives the pod, and the clients of the next pod need the usual protection.
const terminationLasts = 5 * time.Minute

// Terminating reports whether the drain's pod is terminating at a time in Unix ms, and so stops whether it is empty or
// not.
func (o DrainOrder) Terminating(now int64) bool {
	return strings.HasPrefix(o.Owner, PodOwner) || now < o.TerminatingUntil
}

// hasDeadline reports whether a decision drains a terminating pod. No backoff applies to it.
func (s *State) hasDeadline(d plan.Decision) bool {
	return d.Is(plan.Drain) && s.Drains[d.Source].Terminating(s.Planned)
}

// checkWithDeadlines runs the guard's check so that a backoff blocks only the decisions without a deadline.
func (e *Engine) checkWithDeadlines(snap *balance.Snapshot, ds []plan.Decision, st guard.State,
	check func(*balance.Snapshot, []plan.Decision, guard.State) guard.Verdict) guard.Verdict {
	urgent := slices.DeleteFunc(slices.Clone(ds), func(d plan.Decision) bool { return !e.state.hasDeadline(d) })
	if len(urgent) == 0 || guard.BacksOff(st, snap.Now, e.o.Limits).IsZero() {
		return check(snap, ds, st)
	}
	v := check(snap, urgent, guard.EndBackOff(st))
	others := check(snap, slices.DeleteFunc(slices.Clone(ds), e.state.hasDeadline), st)
	v.Run, v.Refused = append(v.Run, others.Run...), append(v.Refused, others.Refused...)
	return v
}

// overloadError refuses a drain that would overload a broker.
type overloadError struct{ hot plan.LeftOut }

func (e overloadError) Error() string {
	return "the other brokers lack the headroom for this drain: " + e.hot.Why.Readable() + " (" + e.hot.Why.Code + ")"
}

// MayOverload reports whether a broker's drain proceeds although it overloads others. The clients of a broker that is
// failing or about to stop have no better choice.
func (o DrainOrder) MayOverload(snap *balance.Snapshot, broker string) bool {
	i := snap.BrokerIndex(broker)
	if i < 0 || o.Terminating(snap.Now) || slices.Contains(o.Accept, plan.Overload) {
		return true
	}
	b := &snap.Brokers[i]
	return !b.CurrentHealth().IsZero() || !b.Stale.IsZero() || slices.Contains(failing(snap), broker)
}

// checkHeadroom refuses a new drain that needs the consent to overload. snap is nil before the first observation.
func (e *Engine) checkHeadroom(snap *balance.Snapshot, args DrainArgs) error {
	order := DrainOrder{Owner: args.Owner, Accept: args.Accept, Also: args.Also, Prefer: args.Prefer}
	before, draining := e.state.Drains[args.Broker]
	if snap == nil || order.MayOverload(snap, args.Broker) || draining && args.Owner != "" && before.Owner == "" {
		return nil
	}
	made := drain.Of(e.drainInput(e.projected(snap), snap, PolicyView(snap), args.Broker, order))
	if len(made.Hot) > 0 && len(made.Decisions) > 0 {
		return overloadError{made.Hot[0]}
	}
	return nil
}

// awaitHeadroom defers all moves of a drain while it would overload a broker without consent.
func awaitHeadroom(made *drain.Plan, snap *balance.Snapshot, broker string, order DrainOrder) {
	if len(made.Hot) == 0 || order.MayOverload(snap, broker) {
		return
	}
	for _, d := range made.Decisions {
		made.Waiting = append(made.Waiting, plan.LeftOut{Bundle: d.Bundle, Broker: broker, Why: made.Hot[0].Why})
	}
	made.Decisions = nil
}

// SystemLast defers a drain's moves of pulsar/system, because moving the lock's topic makes the leader step down.
var SystemLast = plan.Code{ID: "DRAIN_SYSTEM_LAST",
	Template: "it can hold Ballast's own topics, so it moves after the clients' bundles"}

// awaitMoves counts the moves in flight off a draining broker as waiting, so that it is not reported as empty before
// their outcomes are known. It also orders the planned moves by deferring some to a later cycle:
//
//   - Bundles that use transactions move after their broker's transaction coordinators.
//   - The other bundles of pulsar/system move after the clients' bundles, except those whose move has failed.
func (e *Engine) awaitMoves(p *planning) {
	wait := func(d plan.Decision, why plan.Reason, planned int) {
		if i := slices.IndexFunc(p.Drains, func(x Drained) bool { return x.Broker == d.Source }); i >= 0 {
			p.Drains[i].Wait, p.Drains[i].Leave = p.Drains[i].Wait+1, p.Drains[i].Leave-planned
			p.LeftOut = append(p.LeftOut, plan.LeftOut{Bundle: d.Bundle, Broker: d.Source, Why: why})
		}
	}
	pending := func(d plan.Decision) bool { return !event.IsSystem(d.Bundle) && e.state.Guard.Failures[d.Bundle] == 0 }
	clients := slices.ContainsFunc(p.Plan.Decisions, pending)
	for _, t := range e.state.Begun {
		d := t.Decision
		clients = clients || pending(d)
		counted := slices.ContainsFunc(p.Plan.Decisions, func(x plan.Decision) bool { return x.Bundle == d.Bundle }) ||
			slices.ContainsFunc(p.LeftOut, func(l plan.LeftOut) bool { return l.Bundle == d.Bundle && drain.Waits(l) })
		if !counted && d.Action != plan.Split {
			wait(d, drain.OnWay.Because(plan.S("state", "moving")), 0)
		}
	}
	afterCoordinators := e.awaitsCoordinators(p)
	p.Plan.Decisions = slices.DeleteFunc(p.Plan.Decisions, func(d plan.Decision) bool {
		if afterCoordinators(d) {
			wait(d, CoordinatorsFirst.Because(), 1)
			return true
		}
		held := clients && event.IsSystem(d.Bundle) && d.Is(plan.Drain) && !e.movesCoordinator(d)
		if held {
			wait(d, SystemLast.Because(), 1)
		}
		return held
	})
}

// CoordinatorsFirst defers a drain's move of a bundle that uses transactions.
var CoordinatorsFirst = plan.Code{ID: "DRAIN_COORDINATORS_FIRST",
	Template: "it uses transactions, so it moves after the broker's transaction coordinators"}

// movesCoordinator reports whether a decision moves a transaction coordinator that a drain is waiting for. The check
// before a move finds those, and adds their bundles to State.Costs.
func (e *Engine) movesCoordinator(d plan.Decision) bool {
	return e.o.Protection.Detected && event.IsSystem(d.Bundle) &&
		slices.ContainsFunc(e.state.Costs.Of(d.Bundle), func(c balance.MoveCost) bool {
			return c.Kind == balance.CostTransactions && c.Scope != event.NamespaceOf(d.Bundle)
		})
}

// awaitsCoordinators returns a test for the planned moves that must follow those of their source's coordinators. A
// coordinator that has failed to move twice delays nothing.
func (e *Engine) awaitsCoordinators(p *planning) func(plan.Decision) bool {
	hosts := map[string]bool{}
	note := func(d plan.Decision) {
		if e.movesCoordinator(d) && e.state.Guard.Failures[d.Bundle] < 2 {
			hosts[d.Source] = true
		}
	}
	for _, d := range p.Plan.Decisions {
		note(d)
	}
	for _, t := range e.state.Begun {
		note(t.Decision)
	}
	return func(d plan.Decision) bool {
		return hosts[d.Source] && event.IsOrdinary(d.Bundle) &&
			!e.o.Protection.Pins(e.state.Costs, event.NamespaceOf(d.Bundle)).IsZero()
	}
}

// RolloutOwner is the Owner of a rollout's drains. It is stored, so it must not change.
const RolloutOwner = "rollout"

// stopsSafely reports whether bundles that use transactions can be left to a draining broker's shutdown. The broker
// must be about to stop, and other brokers must not race for the bundles that it releases. A stopping broker leaves
// the registry first, and Modular's leader then gives every lookup of a bundle the same answer. While that leader
// itself stops, and always on Simple, each broker answers by itself.
func (e *Engine) stopsSafely(snap *balance.Snapshot, id string, made drain.Plan) bool {
	order := e.state.Drains[id]
	p := e.o.Protection
	// A stray hint can still lose a commit. That takes consent, but is less likely than a race in a drain.
	restarts := order.Owner == RolloutOwner && (!p.StrayHints || slices.Contains(order.Accept, plan.CommitLoss))
	if !p.Detected || p.Simple || !restarts && !order.Terminating(snap.Now) {
		return false
	}
	if slices.ContainsFunc(made.Stay, func(l plan.LeftOut) bool { return event.IsSystem(l.Bundle) }) {
		return false // it may hold a coordinator
	}
	// Pulsar knows of no drain, and could assign the bundles to another broker that is about to stop.
	alone := len(order.Also) == 0 && !slices.ContainsFunc(e.drained(), func(other string) bool {
		return other != id && snap.BrokerIndex(other) >= 0
	})
	return alone && snap.Leader != id && snap.Leader != ""
}

// Left reports whether a finding about the draining broker records that a bundle was left to its shutdown, since this
// drain began or was last repeated.
func (o DrainOrder) Left(c balance.MoveCost) bool {
	return c.Kind == balance.CostAtShutdown && c.At >= max(o.Since, o.Renewed)
}

// leaveToShutdown lets a drain's bundles stay if they use transactions. Each is first planned like any other, so that
// it is checked for other harms and its readers are protected. The mover then reports that it has left it in place.
func leaveToShutdown(made *drain.Plan, snap *balance.Snapshot, order DrainOrder) {
	var moves []plan.Decision
	for _, d := range made.Decisions {
		costs := snap.Costs.Of(d.Bundle)
		i := slices.IndexFunc(costs, func(c balance.MoveCost) bool {
			return c.Broker == d.Source && order.Left(c)
		})
		if i < 0 {
			moves = append(moves, d.Waiving(plan.AtShutdown))
		} else {
			made.Stay = append(made.Stay, plan.LeftOut{Bundle: d.Bundle, Broker: d.Source, Why: costs[i].Reason()})
		}
	}
	made.Decisions = moves
}
