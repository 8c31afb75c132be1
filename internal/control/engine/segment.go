package engine

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/topics/event"
)

// Reasons about a segment of a scalable topic that would overload any broker.
var (
	splitsSegment = plan.Code{ID: "SPLITS_SEGMENT",
		Template: "{segment} alone would take {utilization:%} of any broker, so no move can relieve {broker}"}
	SplitDidNotHelp = plan.Code{ID: "SEGMENT_SPLIT_DID_NOT_HELP",
		Template: "{segment} is a part of a segment that Ballast has split, and would still overload any broker: one key " +
			"may carry its traffic, so Ballast does not split it again; if it has many, run ballast split"}
	noRoomForHalf = plan.Code{ID: "SEGMENT_HALF_FITS_NOWHERE",
		Template: "{segment} would overload any broker, and no other has headroom for half of it: add a broker"}
	splitByHand = plan.Code{ID: "SEGMENT_NEEDS_SPLIT",
		Template: "{segment} would overload any broker, and ballastSplit is off: run ballast split {segment} --execute"}
)

// sealedRest is how long, in ms, a broker is not relieved after the split of its segment. Its link stays full for a
// while, because consumers finish the sealed segment there.
const sealedRest = 30_000

// splitSegments plans the split of each segment that overloads its broker and would overload any other, if another
// broker has headroom for a half. It plans one at a time, because two would choose the same receivers, and in one topic
// also predict the same IDs for their halves.
func (e *Engine) splitSegments(p *planning) {
	if e.o.Manager == nil || p.Review != nil || e.state.Outage.CatchingUp || e.recovering(p) {
		return
	}
	splitting := slices.ContainsFunc(e.state.Queue, func(t Task) bool { return t.Decision.SplitsSegment() })
	for _, t := range e.state.Begun {
		if t.Decision.SplitsSegment() {
			splitting = true
			p.sparesReceivers(t.Decision.Source)
		}
	}
	for name, t := range e.state.Treatments {
		if i := p.seen.BundleIndex(t.Bundle); i >= 0 && t.split(name) && p.At-t.At < sealedRest {
			p.sparesReceivers(p.seen.Bundles[i].Owner)
		}
	}
	segments := p.looked.Look.Segments
	if splitting || len(segments) == 0 {
		return
	}
	m := loadmodel.Of(p.seen)
	for _, broker := range slices.Sorted(maps.Keys(segments)) {
		if e.splitSegment(p, m, broker, segments[broker]) {
			return
		}
	}
}

// segmentDemand estimates what the clients of a segment ask for. While they wait, that is more than they get, by an
// unknown amount. Clients that catch up get more than they ask for, which the model's demand of their bundle bounds.
func segmentDemand(s cluster.BusySegment, bundle loadmodel.Traffic, waits bool) loadmodel.Traffic {
	const mostError = 1.5
	t := loadmodel.Traffic{BytesIn: s.Rates[0], BytesOut: s.Rates[1], Messages: s.Rates[2]}
	if waits {
		t = t.Times(loadmodel.Withheld)
	}
	return t.Times(min(1, mostError*bundle.BytesIn/max(t.BytesIn, 1)))
}

// splitSegment puts the split before a plan's moves, so that the guard blocks a move of the segment's bundle. It
// reports whether the split can start.
func (e *Engine) splitSegment(p *planning, m *loadmodel.Model, broker string, s cluster.BusySegment) (starts bool) {
	snap := p.seen
	source := snap.BrokerIndex(broker)
	if source < 0 {
		return false
	}
	b := &snap.Brokers[source]
	catchesUp := snap.History != nil && snap.History.Brokers[broker].CatchUp.Until > snap.Now // after a move or a split
	waits := delay.Growing(b) && b.Delay.Cause.OfBroker() && !b.Delay.Stalled
	if catchesUp || !waits && !m.Overloaded(source) {
		return false
	}
	_, namespace := event.Topic(s.Name)
	bundle := cluster.BundleWith(snap.Bundles, namespace, event.TopicHash(s.Name))
	if bundle < 0 || snap.Bundles[bundle].Owner != broker {
		return false
	}
	name, demand := snap.Bundles[bundle].Name, segmentDemand(s, loadmodel.ReadingsOf(snap).Of(bundle).Traffic, waits)
	least, receivers := m.UtilizationAt(source, demand), e.state.Receivers(snap, name, broker)
	for _, id := range receivers {
		least = min(least, m.UtilizationAt(snap.BrokerIndex(id), demand))
	}
	sameBundle := func(d plan.Decision) bool { return d.Bundle == name }
	switch t := e.state.Treatments[s.Name]; {
	case least <= m.Threshold, len(receivers) == 0, p.At < max(t.At+remedyWait, t.Retry):
	case e.state.underWay(name), slices.ContainsFunc(e.state.Queue, func(t Task) bool { return sameBundle(t.Decision) }):
	case e.state.wasSplit(s.Name, p.At):
		p.Plan.Advice = append(p.Plan.Advice, plan.LeftOut{Bundle: name, Broker: broker,
			Why: SplitDidNotHelp.Because(plan.S("segment", s.Name))})
	case m.UtilizationWith(snap.BrokerIndex(receivers[0]), demand.Times(0.5)) >= 1:
		p.Plan.Advice = append(p.Plan.Advice, plan.LeftOut{Bundle: name, Broker: broker,
			Why: noRoomForHalf.Because(plan.S("segment", s.Name))})
	case e.o.Split == SplitOff || e.o.Split == "":
		p.Plan.Advice = append(p.Plan.Advice, plan.LeftOut{Bundle: name, Broker: broker,
			Why: splitByHand.Because(plan.S("segment", s.Name))})
	default:
		d := plan.Decision{Action: plan.Split, Bundle: name, Topic: s.Name, Source: broker, Receivers: receivers,
			Topics: 1, Intent: plan.Intent{Kind: plan.Relief, Urgency: plan.Urgent},
			Why: splitsSegment.Because(plan.S("segment", s.Name), plan.N("utilization", least), plan.S("broker", broker))}
		if starts = len(e.check(p.seen, []plan.Decision{d}, p.policies).Run) > 0; starts {
			p.sparesReceivers(broker)
		}
		p.Plan.Decisions, p.Plan.Outcome = append([]plan.Decision{d}, p.Plan.Decisions...), d.Why
	}
	return starts
}

// sparesReceivers drops the relief of a broker whose segment is being split. The halves leave it, and its other bundles
// would take the headroom in which their clients catch up.
func (p *planning) sparesReceivers(source string) {
	relieves := func(d plan.Decision) bool { return d.Source == source && d.Purpose().Kind == plan.Relief }
	var groups []string
	for _, d := range p.Plan.Decisions {
		if relieves(d) && d.Group != "" {
			groups = append(groups, d.Group)
		}
	}
	p.Plan.Decisions = slices.DeleteFunc(slices.Clone(p.Plan.Decisions), func(d plan.Decision) bool {
		return relieves(d) || slices.Contains(groups, d.Group)
	})
}

// restHalves starts the cooldown of the halves that a split has put on other brokers. A move would interrupt their
// catch-up, on the strength of a guess at their traffic.
func (s *State) restHalves(o *Outcome, at int64) {
	for _, half := range o.Parts {
		if o.Decision.SplitsSegment() && half.Owner != "" && half.Owner != o.Decision.Source {
			s.Guard = guard.Placed(s.Guard, half.Bundle, at)
		}
	}
}

// split reports whether the treatment of a topic was the split of a segment.
func (t Treatment) split(topic string) bool {
	return cluster.IsSegment(topic) && t.Times > 0 && !t.Moved
}

// wasSplit reports whether a segment is a part of one that Ballast has split by itself within a day.
func (s *State) wasSplit(name string, now int64) bool {
	segment, _ := cluster.ParseSegment(name)
	for treated, t := range s.Treatments {
		if parent, ok := cluster.ParseSegment(treated); ok && segment.Within(parent) && t.split(treated) &&
			now-t.At < treatmentLife {
			return true
		}
	}
	return false
}

// Receivers returns up to two other brokers for the halves of a segment in a bundle, the least utilized first.
func (s *State) Receivers(snap *balance.Snapshot, bundle, source string) (ids []string) {
	snap = s.WithProbations(snap)
	m, view := loadmodel.Of(snap), PolicyView(snap)
	conditions := placement.Assess(snap, m.Scale)
	var allowed policy.Verdict
	if view != nil {
		allowed = view.Allowed(event.NamespaceOf(bundle), true)
	}
	for i, id := range snap.BrokerIDs() {
		_, draining := s.Drains[id]
		forbidden := !allowed.Frozen.IsZero() || allowed.Brokers != nil && !allowed.Brokers[i].Allowed
		if id != source && !draining && !forbidden && !conditions.Of(i).Bars() && snap.Brokers[i].Stale.IsZero() {
			ids = append(ids, id)
		}
	}
	slices.SortStableFunc(ids, func(a, b string) int {
		return cmp.Compare(m.Utilization(snap.BrokerIndex(a)), m.Utilization(snap.BrokerIndex(b)))
	})
	return ids[:min(len(ids), 2)]
}
