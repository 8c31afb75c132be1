package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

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
	var sum Group
	for _, d := range decisions {
		if d.Action != plan.Split {
			sum.Bundles, sum.Topics, sum.Load = sum.Bundles+1, sum.Topics+d.Topics, sum.Load+d.Throughput
		}
	}
	var parts []string
	if sum.Bundles > 0 {
		parts = append(parts, fmt.Sprintf("%s would move (%s, %s)", units.Count(sum.Bundles, "bundle"),
			units.Count(int(sum.Topics), "topic"), units.Rate(sum.Load)))
	}
	if n := len(decisions) - sum.Bundles; n > 0 {
		parts = append(parts, units.Count(n, "bundle")+" would be split")
	}
	return strings.Join(parts, " and ")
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
		out[i].Bundles++
		out[i].Topics += d.Topics
		out[i].Load += d.Throughput
	}
	slices.SortStableFunc(out, func(a, b Group) int { return cmp.Compare(b.Load, a.Load) })
	return out
}

// sources sums up all groups by source, highest traffic first. Beyond maxGroups, the last entry covers the rest.
func sources(all []Group) (out []Source) {
	at := map[string]int{}
	for _, g := range all {
		if _, known := at[g.From]; !known {
			at[g.From], out = len(out), append(out, Source{From: g.From})
		}
		s := &out[at[g.From]]
		s.Bundles, s.Topics, s.Load = s.Bundles+g.Bundles, s.Topics+g.Topics, s.Load+g.Load
	}
	slices.SortFunc(out, func(a, b Source) int {
		return cmp.Or(cmp.Compare(b.Load, a.Load), brokername.Natural(a.From, b.From))
	})
	if len(out) <= maxGroups {
		return out
	}
	var rest Source
	for _, s := range out[maxGroups-1:] {
		rest.Bundles, rest.Topics, rest.Load = rest.Bundles+s.Bundles, rest.Topics+s.Topics, rest.Load+s.Load
	}
	return append(out[:maxGroups-1], rest)
}

// largest are the groups with most traffic, and what the others move together.
func largest(all []Group) []Group {
	if len(all) <= maxGroups {
		return all
	}
	out := append(slices.Clone(all[:maxGroups-1]), Group{})
	others := &out[maxGroups-1]
	for _, g := range all[maxGroups-1:] {
		others.Bundles, others.Topics, others.Load = others.Bundles+g.Bundles, others.Topics+g.Topics, others.Load+g.Load
	}
	return out
}
