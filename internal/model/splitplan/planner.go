// Package splitplan fixes an imbalance that no move can: it splits a bundle at the boundary that balances traffic, and
// then moves the part. Apart from Request.Read it is pure.
//
// A bundle is split only if one part fits elsewhere without further moves, so two hot topics in one bundle can need a
// manual split. A fragile topic, whose clients a move would harm, is always in the part that stays.
package splitplan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// Why a bundle is split or its part moved, and why not.
var (
	ForBalance = plan.Code{ID: "SPLIT_FOR_BALANCE",
		Template: "{broker} is at {share:%} of its fair share and no whole bundle fits elsewhere; a split at {boundary} " +
			"lets {topics} topics move to {destination}, leaving {after:%}"}
	AroundFragile = plan.Code{ID: "SPLIT_AROUND_FRAGILE_TOPIC",
		Template: "{broker} is at {share:%} of its fair share, and a move of this bundle would harm the clients of " +
			"{topic}; a split at {boundary} separates that topic from load for {destination}, leaving {after:%}"}
	MovePart = plan.Code{ID: "SPLIT_PART_MOVES", Template: "{parent} was split so that this part can relieve {broker}"}
	HotTopic = plan.Code{ID: "SPLIT_HOT_TOPIC",
		Template: "one topic carries {part:%} of the bundle's traffic, and no split can divide a topic; partition the " +
			"topic, or split its segment if it is scalable"}
	AtLimit = plan.Code{ID: "SPLIT_BUNDLE_LIMIT",
		Template: "{namespace} has reached loadBalancerNamespaceMaximumBundles ({limit})"}
	SmallGain = plan.Code{ID: "SPLIT_GAIN_TOO_SMALL",
		Template: "a split would relieve the broker by {gain:%} of a fair share; it cannot be undone, so it needs {least:%}"}
	Unreadable = plan.Code{ID: "SPLIT_NO_STATISTICS", Template: "cannot choose a split boundary: {error}"}
)

// window is the interval, in ms, at which brokers measure their load. An imbalance must outlast it before the first
// split, and topic statistics are read once in it.
func window(snap *balance.Snapshot) int64 { return loadmodel.UsageInterval(snap.Settings) }

// Durations in windows.
const (
	followUp = 3 // after a split, in which its parts must appear and further ones need not wait again
	retry    = 5 // between reads of topic statistics that showed that no split helps
)

// Planner holds the little state that splitting needs. None is stored: after a failover the strategy moves the parts
// once the brokers have measured them. The zero value is ready to use.
type Planner struct {
	// Immediate treats every imbalance as lasting, for a one-shot plan.
	Immediate bool

	Wanted Request // the statistics to read before the next cycle

	StuckSince int64 // Unix ms; 0 = the strategy is not stuck
	StuckAt    int64 // when it last was
	SplitAt    int64 // when the parts of the last split appeared
	Topics     *Topics
	ReadAt     int64
	Futile     bool           // complete statistics showed that no split helps
	Cuts       map[string]Cut // by parent; copied at the start of each cycle
}

// Observe starts a cycle. It takes in newly read statistics, which may be nil, and returns the snapshot with the
// expected traffic of freshly split parts, which brokers report only a minute or two later.
func (p *Planner) Observe(snap *balance.Snapshot, topics *Topics) *balance.Snapshot {
	if p.Wanted = (Request{}); topics != nil {
		p.Topics, p.ReadAt, p.Futile = topics, snap.Now, false
	}
	if snap.Now-p.ReadAt > (retry+1)*window(snap) {
		p.Topics = nil
	}
	p.Cuts = maps.Clone(p.Cuts)
	out := snap
	for _, parent := range slices.Sorted(maps.Keys(p.Cuts)) {
		c := p.Cuts[parent]
		if c.DoneAt == 0 && (owned(snap, c.Moves.Bundle) || owned(snap, c.Stays.Bundle)) {
			c.DoneAt, p.SplitAt, p.Topics = snap.Now, snap.Now, nil
			p.Cuts[parent] = c
		}
		switch {
		case c.DoneAt == 0:
		case snap.Now-c.DoneAt > loadmodel.SettlingTime(snap.Settings):
			delete(p.Cuts, parent)
		default:
			out = c.overlay(out)
		}
	}
	return out
}

func owned(snap *balance.Snapshot, bundle string) bool {
	i := snap.BundleIndex(bundle)
	return i >= 0 && snap.Bundles[i].Owner != ""
}

// overlay returns a snapshot in which the parts replace their parent. Each has its expected traffic, until statistics
// cover only the time since the split.
func (c *Cut) overlay(snap *balance.Snapshot) *balance.Snapshot {
	owners := map[string]string{}
	if owned(snap, c.Parent) {
		owners[c.Parent] = ""
	}
	out := snap.WithOwners(owners)
	for _, part := range [...]event.NamedBundleStats{c.Moves, c.Stays} {
		if i := out.BundleIndex(part.Bundle); i >= 0 {
			if b := &out.Bundles[i]; !b.Known || b.MeasuredAt-loadmodel.Interval(snap.Settings) < c.DoneAt {
				b.Stats, b.Known, b.MeasuredAt = part.Stats, true, c.DoneAt
			}
		}
	}
	return out
}

// Moves returns the moves of freshly split parts that are still on their source.
func (p *Planner) Moves(snap *balance.Snapshot) (moves []plan.Decision) {
	for _, parent := range slices.Sorted(maps.Keys(p.Cuts)) {
		c := p.Cuts[parent]
		i := snap.BundleIndex(c.Moves.Bundle)
		if c.DoneAt == 0 || snap.Now-c.DoneAt > loadmodel.ReportDelay || i < 0 || snap.Bundles[i].Owner != c.Source ||
			snap.BrokerIndex(c.Source) < 0 || snap.BrokerIndex(c.Destination) < 0 {
			continue
		}
		s, intent := &c.Moves.Stats, plan.Intent{}
		if c.Relief {
			intent = plan.Intent{Kind: plan.Relief, Urgency: plan.Urgent}
		}
		moves = append(moves, plan.Decision{Action: plan.Transfer, Bundle: c.Moves.Bundle, Source: c.Source,
			Destination: c.Destination, Label: "Success", PulsarReason: "Overloaded", Throughput: load.Throughput(s),
			MsgRate: load.MsgRate(s), Topics: s.Topics, Intent: intent,
			Why: MovePart.Because(plan.S("parent", parent), plan.S("broker", c.Source))})
	}
	return moves
}

// Splits plans splits in a cycle without moves. stuck says that the strategy found an imbalance worth fixing and no
// move that helps. policies may be nil.
func (p *Planner) Splits(snap *balance.Snapshot, policies *policy.View, obstacles Obstacles, stuck bool,
	trace *plan.Trace) []plan.Decision {
	w := window(snap)
	maps.DeleteFunc(p.Cuts, func(_ string, c Cut) bool { return c.DoneAt == 0 && snap.Now-c.PlannedAt > followUp*w })
	if !p.due(snap.Now, w, stuck) && !(stuck && (overloaded(snap) || HoldsUpRelief(snap, obstacles))) {
		return nil
	}
	s := newSearch(snap, policies, obstacles, trace)
	s.begun = p.SplitAt != 0 && snap.Now-p.SplitAt < followUp*w
	if age := snap.Now - p.ReadAt; p.Topics == nil || age >= retry*w || age >= w && !p.Futile {
		p.Wanted = s.request()
	}
	if p.Topics == nil {
		return nil
	}
	if p.Topics.Error != "" {
		trace.Skip("", "", "", Unreadable.Because(plan.S("error", p.Topics.Error)))
	}
	cuts := s.cuts(p.Topics)
	if p.Futile = len(cuts) == 0 && !s.incomplete; snap.Now-p.ReadAt > 2*w {
		return nil // too old for a step that cannot be undone
	}
	var splits []plan.Decision
	for _, c := range cuts {
		if p.Cuts == nil {
			p.Cuts = map[string]Cut{}
		}
		p.Cuts[c.Parent], splits = c, append(splits, c.Decision)
	}
	return splits
}

// Interrupt restarts the wait for a lasting imbalance, after a cycle that planned moves or could not plan.
func (p *Planner) Interrupt() { p.StuckSince = 0 }

func (p *Planner) due(now, window int64, stuck bool) bool {
	if !stuck && now-p.StuckAt > loadmodel.ReportDelay { // the strategy may briefly report something else
		p.Interrupt()
	}
	if stuck {
		p.StuckSince, p.StuckAt = cmp.Or(p.StuckSince, now), now
	}
	// Follow-up splits do not extend their own window, or noise could keep them going.
	return stuck && (p.Immediate || now-p.StuckSince >= window) || now-min(p.SplitAt, p.StuckAt) < followUp*window
}

// overloaded reports whether the most loaded broker is above the overload threshold and balance would end that. Its
// split does not wait.
func overloaded(snap *balance.Snapshot) bool {
	m := loadmodel.Of(snap)
	_, top := m.Imbalance()
	return top >= 0 && curable(m, top)
}

// curable reports whether a broker is above the overload threshold, and would not be at its fair share.
func curable(m *loadmodel.Model, broker int) bool {
	utilization := m.Utilization(broker)
	return utilization > m.Threshold && utilization-m.Load(broker)+m.FairLoad(broker) < m.Threshold
}
