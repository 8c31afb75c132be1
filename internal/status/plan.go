package status

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// maxGroups limits the groups of moves, and the splits, in a status update.
const maxGroups = 26

// Plan is a cycle with advice for the operator, as printed by ballast plan -o json.
type Plan struct {
	engine.Cycle
	Advice     []plan.LeftOut `json:"advice,omitempty"`
	Balance    Balance        `json:"balance"`
	Imbalance  float64        `json:"imbalance"` // largest load relative to fair share; 0 if the cluster is idle
	Overloaded []Overload     `json:"overloaded,omitempty"`
	Delayed    []Delayed      `json:"delayed,omitempty"`

	Load *Load `json:"-"`
}

// Plan returns the evaluated cycle with its advice. The cycle must have a snapshot.
func (l *Load) Plan() *Plan {
	cy := l.cycle
	return &Plan{Cycle: *cy, Load: l, Balance: l.Balance, Imbalance: l.Imbalance, Overloaded: l.Overloads(),
		Delayed: l.Delays(), Advice: slices.Concat(cy.Plan.Advice, advise.All(cy.Snapshot))}
}

// Pending returns the decisions of a cycle that are awaiting approval, or are allowed and have no outcome yet.
func Pending(cy *engine.Cycle) []plan.Decision {
	if cy.Review != nil {
		return cy.Review.Decisions
	}
	ended := map[string]bool{}
	for _, o := range cy.Outcomes {
		ended[o.Decision.Bundle] = true
	}
	return slices.DeleteFunc(slices.Clone(cy.Verdict.Run), func(d plan.Decision) bool { return ended[d.Bundle] })
}

// completed returns the successful decisions of a cycle, each with the broker that actually received the bundle.
func completed(cy *engine.Cycle) (out []plan.Decision) {
	for _, o := range cy.Outcomes {
		if o.Moved() {
			d := o.Decision
			d.Destination = cmp.Or(o.Owner, d.Destination)
			out = append(out, d)
		}
	}
	return out
}

// Proposal describes what decisions would do, such as "2 bundles would move (8 topics, 20 MB/s)".
func Proposal(decisions []plan.Decision) string {
	sum := Sum(slices.DeleteFunc(slices.Clone(decisions), func(d plan.Decision) bool { return d.Action == plan.Split }))
	moves := when(sum.Bundles > 0, "%s would move (%s)", units.Count(sum.Bundles, "bundle"), sum.Weight())
	n := len(decisions) - sum.Bundles
	return moves + when(n > 0 && sum.Bundles > 0, " and ") + when(n > 0, "%s would be split", units.Count(n, "bundle"))
}

// Sum adds up decisions.
func Sum(decisions []plan.Decision) (sum Group) {
	for _, d := range decisions {
		sum.add(Group{Bundles: 1, Topics: d.Topics, Load: d.Throughput})
	}
	return sum
}

func (g *Group) add(other Group) {
	g.Bundles, g.Topics, g.Load = g.Bundles+other.Bundles, g.Topics+other.Topics, g.Load+other.Load
}

// Weight says what a group carries, such as "8 topics, 20 MB/s".
func (g Group) Weight() string {
	return units.Count(int(g.Topics), "topic") + ", " + units.Rate(g.Load)
}

func splits(decisions []plan.Decision, names brokername.Names) (out []Split) {
	for _, d := range decisions {
		if d.Action == plan.Split && len(out) < maxGroups {
			out = append(out, Split{Bundle: d.Bundle, Broker: names.Short(d.Source), Why: names.In(d.Why.Readable())})
		}
	}
	return out
}

// warnings returns the first warning of each kind among decisions, and counts the others.
func warnings(decisions []plan.Decision, names brokername.Names) (out []Finding) {
	for _, l := range engine.Warnings(decisions, nil) {
		if i := slices.IndexFunc(out, func(f Finding) bool { return f.Code == l.Why.Code }); i >= 0 {
			out[i].More++
		} else {
			out = append(out, Finding{Code: l.Why.Code, About: l.Bundle, Text: names.In(l.Why.Readable())})
		}
	}
	return out
}

// Groups sums up moves by source and destination, highest traffic first. Splits are left out.
func Groups(moves []plan.Decision, names brokername.Names) []Group {
	at := map[[2]string]int{}
	var out []Group
	for _, d := range moves {
		if d.Action == plan.Split || d.Topic != "" {
			continue
		}
		pair := [2]string{d.Source, d.Destination}
		i, known := at[pair]
		why := names.In(d.Why.Readable())
		if !known {
			i = len(out)
			at[pair] = i
			out = append(out, Group{From: names.Short(d.Source), To: names.Short(d.Destination), Why: why})
		}
		if out[i].Why != why {
			out[i].Why = ""
		}
		out[i].add(Sum([]plan.Decision{d}))
	}
	slices.SortStableFunc(out, func(a, b Group) int { return cmp.Compare(b.Load, a.Load) })
	return out
}

// sources sums up all groups by source, highest traffic first. Beyond maxGroups, the last entry covers the rest.
func sources(all []Group) (out []Source) {
	sums := map[string]*Group{}
	var list []Group
	for _, g := range all {
		sums[g.From] = cmp.Or(sums[g.From], &Group{From: g.From})
		sums[g.From].add(g)
	}
	for _, g := range sums {
		list = append(list, *g)
	}
	slices.SortFunc(list, func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.Load, a.Load), brokername.Natural(a.From, b.From))
	})
	for _, g := range Largest(list, maxGroups) {
		out = append(out, Source{g.From, g.Bundles, g.Topics, g.Load})
	}
	return out
}

// Largest returns at most so many of some sorted groups. The last one then has all the others together.
func Largest(all []Group, most int) []Group {
	if len(all) <= most {
		return all
	}
	var others Group
	for _, g := range all[most-1:] {
		others.add(g)
	}
	return append(slices.Clone(all[:most-1]), others)
}
