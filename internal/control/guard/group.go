package guard

import (
	"maps"

	"github.com/ballast-lb/ballast/balance/plan"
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

// judgeGroup adds the moves of a group to the verdict: all run, or all are refused.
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

// busiest returns the highest figure among a group's brokers after the moves allowed so far, or 0 if gain is not
// judged.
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
