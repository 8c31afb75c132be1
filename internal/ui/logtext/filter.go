package logtext

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// Filter chooses records. A zero field chooses all.
type Filter struct {
	Bundle string // tenant/ns/0x........_0x........
	Broker string // host:port, or as tables show it: without what all of them end in
	Cycle  int64
	Kinds  []engine.Kind
	Since  int64 // Unix ms

	Incident  string // its ID
	Namespace string // tenant/ns
}

// Always is the filter for all times.
func (f Filter) Always() Filter {
	f.Since = 0
	return f
}

// Match says whether a record is chosen.
func (f Filter) Match(r engine.Record) bool {
	switch {
	case r.At < f.Since, f.Cycle > 0 && r.Cycle != f.Cycle, len(f.Kinds) > 0 && !slices.Contains(f.Kinds, r.Kind):
		return false
	case f.Incident != "":
		return r.Incident != nil && r.Incident.ID == f.Incident
	case r.Incident != nil && r.Incident.MergedInto != "":
		return false
	case f.Bundle != "" && !about(r, func(d plan.Decision) bool { return d.Bundle == f.Bundle },
		func(l plan.LeftOut) bool { return l.Bundle == f.Bundle }):
		return false
	case f.Namespace != "":
		return r.Incident != nil && r.Incident.Namespace == f.Namespace ||
			about(r, func(d plan.Decision) bool { return f.holds(d.Bundle) },
				func(l plan.LeftOut) bool { return f.holds(l.Bundle) })
	case f.Broker != "":
		return slices.ContainsFunc(r.Missing, f.named) ||
			about(r, func(d plan.Decision) bool { return f.named(d.Source) || f.named(d.Destination) },
				func(l plan.LeftOut) bool { return f.named(l.Broker) || f.named(l.Other) })
	}
	return true
}

// holds reports whether a bundle is in the namespace.
func (f Filter) holds(bundle string) bool { return strings.HasPrefix(bundle, f.Namespace+"/0x") }

// named says whether an id is that of the broker.
func (f Filter) named(id string) bool {
	rest, begins := strings.CutPrefix(id, f.Broker)
	return begins && (rest == "" || !strings.Contains(f.Broker, ":") && (rest[0] == '.' || rest[0] == ':'))
}

// id is the whole id of the broker, as the records have it.
func (f Filter) id(records []engine.Record) string {
	found := f.Broker
	take := func(ids ...string) bool {
		at := slices.IndexFunc(ids, f.named)
		if at >= 0 {
			found = ids[at]
		}
		return at >= 0
	}
	for i := range records {
		if take(records[i].Missing...) || about(records[i],
			func(d plan.Decision) bool { return take(d.Source, d.Destination) },
			func(l plan.LeftOut) bool { return take(l.Broker, l.Other) }) {
			break
		}
	}
	return found
}

// about says whether any decision or left-out entry of a record is wanted.
func about(r engine.Record, decision func(plan.Decision) bool, leftOut func(plan.LeftOut) bool) bool {
	switch {
	case r.Incident != nil:
		return involves(r.Incident, leftOut)
	case r.Command != nil:
		args := ordered(r.Command)
		return slices.ContainsFunc(args.Decisions, decision) || leftOut(plan.LeftOut{Broker: args.Broker})
	case slices.ContainsFunc(r.Drains, func(d engine.Drained) bool { return leftOut(plan.LeftOut{Broker: d.Broker}) }):
		return true
	case r.Decision != nil && decision(*r.Decision), r.Outcome != nil && decision(r.Outcome.Decision):
		return true
	case r.Plan != nil && slices.ContainsFunc(r.Plan.Decisions, decision), slices.ContainsFunc(r.LeftOut, leftOut):
		return true
	case slices.ContainsFunc(r.Clients, func(a engine.Absence) bool {
		return leftOut(plan.LeftOut{Bundle: a.Bundle, Broker: a.Broker})
	}):
		return true
	}
	return r.Review != nil && slices.ContainsFunc(r.Review.Decisions, decision)
}
