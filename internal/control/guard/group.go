package guard

import (
	"maps"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// Moves that are blocked with their group.
var (
	GroupBlocked = plan.Code{ID: "GUARD_GROUP_BLOCKED",
		Template: "the move helps only together with that of {bundle}, which is blocked: {why}"}
	GroupNoGain = plan.Code{ID: "GUARD_GROUP_NO_GAIN",
		Template: "the moves that make room for {bundle} do not lower the {figure} of the busiest of their brokers"}
)

// groupsOf returns the moves of each group, in the order of the plan.
func groupsOf(decisions []plan.Decision) map[string][]plan.Decision {
	groups := map[string][]plan.Decision{}
	for _, d := range decisions {
		if d.Group != "" {
			groups[d.Group] = append(groups[d.Group], d)
		}
	}
	return groups
}

// judgeGroup adds the moves of a group to the verdict. All are allowed if each passes the rules and, where gain is
// checked, together they lower the load of their busiest broker. Otherwise all are blocked and the totals are rolled
// back.
func (c *check) judgeGroup(group []plan.Decision, v *Verdict) {
	if len(group) == 0 {
		return
	}
	throughput, shed, received, before := c.throughput, maps.Clone(c.shed), maps.Clone(c.received), c.busiest(group)
	backlogs := maps.Clone(c.backlogs)
	c.group = group
	var refusal Refusal
	allowed, refused := 0, false
	for ; allowed < len(group); allowed++ {
		if refusal, refused = c.refuse(&group[allowed]); refused {
			break
		}
		c.count(&group[allowed], 1)
	}
	c.group = nil
	if !refused && (before == 0 || c.busiest(group) < before) {
		v.Run = append(v.Run, group...)
		return
	}
	for i := range allowed {
		c.count(&group[i], -1)
	}
	c.throughput, c.shed, c.received, c.backlogs = throughput, shed, received, backlogs
	why := GroupNoGain.Because(plan.S("bundle", group[0].Group), plan.S("figure", c.lim.GainBy.inUnits()))
	if refused {
		why = GroupBlocked.Because(plan.S("bundle", refusal.Decision.Bundle), plan.S("why", refusal.Why.Text))
	}
	// A group that gains nothing, or exceeds a budget by itself, would fare no better in a later cycle.
	hopeless := !refused || refusal.Scope == ScopeCycle && allowed > 0 && c.total == 0
	for i, d := range group {
		r := Refusal{Decision: d, Why: why}
		if i == allowed {
			r = refusal
		}
		if hopeless && d.Bundle == d.Group {
			r.Scope = ScopeBundle
		}
		v.Refused = append(v.Refused, r)
	}
}

// busiest returns the highest load (by Limits.GainBy) among a group's brokers after the moves allowed so far, or 0 if
// one of its moves is exempt from the gain rule.
func (c *check) busiest(group []plan.Decision) (highest float64) {
	for _, d := range group {
		from, to, ok := c.judged(&d)
		if !ok {
			return 0
		}
		highest = max(highest, c.value(c.lim.GainBy, from, c.carried(from)), c.value(c.lim.GainBy, to, c.carried(to)))
	}
	return highest
}

// pair is two brokers, the smaller id first.
type pair struct{ a, b string }

// pairOf returns the brokers of a move, or the zero pair if the move cannot be part of a swap.
func pairOf(d *plan.Decision) pair {
	switch {
	case d.Action != plan.Transfer || d.Destination == "" || d.Source == d.Destination || d.Ordered() || d.Group != "":
		return pair{}
	case d.Source < d.Destination:
		return pair{d.Source, d.Destination}
	}
	return pair{d.Destination, d.Source}
}

// swap is the moves between two brokers. It is evaluated as a unit only if they go in both directions.
type swap struct {
	there, back bool  // some move goes from pair.a to pair.b, and from b to a
	moves       []int // indexes of decisions
	tried       bool
	runs        []int // the prefix of moves that is allowed as a unit
}

func (s *swap) both() bool { return s.there && s.back }

// swapsOf collects the moves by pair of brokers.
func swapsOf(decisions []plan.Decision) map[pair]*swap {
	out := map[pair]*swap{}
	for i := range decisions {
		p := pairOf(&decisions[i])
		if p == (pair{}) {
			continue
		}
		s := out[p]
		if s == nil {
			s = new(swap)
			out[p] = s
		}
		s.there, s.back = s.there || decisions[i].Source == p.a, s.back || decisions[i].Source == p.b
		s.moves = append(s.moves, i)
	}
	return out
}

// mostSwapped limits the moves that are evaluated as one swap, because trying every prefix takes quadratic time.
const mostSwapped = 32

// swap returns the longest prefix of at least two moves that is allowed as a unit, and counts it. nil is none.
func (c *check) swap(decisions []plan.Decision, moves []int) []int {
	moves = moves[:min(len(moves), mostSwapped)]
	for n := len(moves); n > 1; n-- {
		if c.together(decisions, moves[:n]) {
			return moves[:n]
		}
	}
	return nil
}

// together reports whether some moves between two brokers are allowed as a unit, and counts them if so.
func (c *check) together(decisions []plan.Decision, moves []int) bool {
	a, b := c.snap.BrokerIndex(decisions[moves[0]].Source), c.snap.BrokerIndex(decisions[moves[0]].Destination)
	counted, before, overs := 0, c.throughput, c.overs(a, b)
	c.swapping = true
	for _, i := range moves {
		if _, refused := c.refuse(&decisions[i]); refused {
			break
		}
		c.count(&decisions[i], 1)
		counted++
	}
	ok := counted == len(moves) && c.swapGains(decisions, moves) && c.swapSpreads(overs, a, b)
	if !ok {
		for _, i := range moves[:counted] {
			c.count(&decisions[i], -1)
		}
		c.throughput = before // sums of floats do not subtract exactly
	}
	c.swapping = false
	if ok {
		for _, i := range moves {
			c.shift(&decisions[i])
		}
	}
	return ok
}

// swapGains reports whether the moves of a swap together lower the busier of its two brokers.
func (c *check) swapGains(decisions []plan.Decision, moves []int) bool {
	first := &decisions[moves[0]]
	a, b := c.snap.BrokerIndex(first.Source), c.snap.BrokerIndex(first.Destination)
	if c.lim.GainBy == NoFigure || a < 0 || b < 0 || !c.model().Known(a) || !c.model().Known(b) {
		return true
	}
	var there, back loadmodel.Traffic
	for _, i := range moves {
		switch t, known := c.trafficOf(&decisions[i]); {
		case !known:
			return true
		case decisions[i].Source == first.Source:
			there = there.Plus(t)
		default:
			back = back.Plus(t)
		}
	}
	x, y := c.carried(a), c.carried(b)
	for _, by := range c.figures(a) {
		after := max(c.value(by, a, x.Plus(back).Minus(there)), c.value(by, b, y.Plus(there).Minus(back)))
		if after < max(c.value(by, a, x), c.value(by, b, y)) {
			return true
		}
	}
	return false
}
