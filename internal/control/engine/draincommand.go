package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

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
	e.due, e.last = e.now, e.now // the next observation also asks the broker what it owns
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

// harmsAmong returns the harms among some waivers, each once. A sender cannot grant the engine's own waivers.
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
