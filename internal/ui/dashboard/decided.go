package dashboard

import (
	"cmp"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

// Decided is one cycle with all that it decided, and why.
type Decided struct {
	status.Entry
	Strategy string         `json:"strategy"`
	Why      plan.Reason    `json:"why"`
	Each     []Move         `json:"each"`              // in the order of the plan
	Brokers  []Weighed      `json:"brokers,omitempty"` // that were compared, the fullest first
	Passed   []plan.LeftOut `json:"passed,omitempty"`  // what was looked at and passed over
	More     int            `json:"more,omitempty"`    // how many more there were
}

// Move is one decision, and what came of it.
type Move struct {
	Action      plan.Action   `json:"action"`
	Bundle      string        `json:"bundle"`
	Source      string        `json:"source,omitempty"`
	Destination string        `json:"destination,omitempty"` // "" = the cluster chooses
	Throughput  float64       `json:"throughput"`            // bytes/s
	Topics      int64         `json:"topics"`
	Why         plan.Reason   `json:"why"`
	Warnings    []plan.Reason `json:"warnings,omitempty"` // what it costs its clients beyond a reconnect
	Held        *plan.Reason  `json:"held,omitempty"`     // why it did not run
	Result      engine.Result `json:"result,omitempty"`
	Millis      int64         `json:"millis,omitempty"`
	Owner       string        `json:"owner,omitempty"`  // who got it, if that is another one
	Canary      bool          `json:"canary,omitempty"` // it tested whether clients reach its destination
}

// Weighed is a broker as a plan compared it with others.
type Weighed struct {
	Broker string  `json:"broker"`
	Before float64 `json:"before"` // % of its fair share
	After  float64 `json:"after"`  // likewise, once all moves are done
	Gives  int     `json:"gives,omitempty"`
	Takes  int     `json:"takes,omitempty"`
}

// weighed are the brokers of a plan with the figures that its reasons name; none if they name no such figures. What was
// held back, by bundle, changes no broker. A move's figures assume the moves that were planned before it, which need
// not be listed before it, so a broker starts from its most extreme figure.
func weighed(moves []plan.Decision, held map[string]plan.Reason, left []plan.LeftOut) (out []Weighed) {
	all, had := map[string]Weighed{}, map[string]float64{}
	for _, d := range moves {
		f := figures(d.Why)
		if _, compared := f["otherAfter"]; !compared {
			continue
		}
		from := all[d.Source]
		to, known := all[d.Destination]
		if from.Before = max(from.Before, f["load"]); !known || f["other"] < to.Before {
			to.Before = f["other"]
		}
		if d.Why.Code == hindsight.Relieves.ID {
			had[d.Source] = f["had"]
		}
		if _, refused := held[d.Bundle]; !refused { // After is the change so far
			from.After, from.Gives = from.After+f["after"]-f["load"], from.Gives+1
			to.After, to.Takes = to.After+f["otherAfter"]-f["other"], to.Takes+1
		}
		all[d.Source], all[d.Destination] = from, to
	}
	for _, l := range left {
		if _, listed := all[l.Broker]; l.Why.Code == hindsight.TakesNone.ID && len(all) > 0 && !listed {
			all[l.Broker] = Weighed{Before: figures(l.Why)["load"]}
		}
	}
	for id, b := range all {
		b.Broker, b.Before = id, cmp.Or(had[id], b.Before)
		b.After += b.Before
		out = append(out, b)
	}
	slices.SortFunc(out, func(a, b Weighed) int {
		return cmp.Or(cmp.Compare(b.Before, a.Before), terminal.Natural(a.Broker, b.Broker))
	})
	return out
}

func figures(why plan.Reason) map[string]float64 {
	f := map[string]float64{}
	for _, n := range why.Numbers {
		f[n.Name] = n.Value
	}
	return f
}

// decided is a cycle in full; false if the log does not hold it.
func decided(records []engine.Record, names terminal.Names, n int64) (Decided, bool) {
	all := logtext.Fold(records)
	at := slices.IndexFunc(all, func(t logtext.Item) bool { return t.Kind == engine.KindPlan && t.Cycle == n })
	if at < 0 {
		return Decided{}, false
	}
	t := &all[at]
	cy := t.AsCycle()
	d := Decided{
		Entry:    t.Entry(names),
		Strategy: cy.Plan.Strategy,
		Why:      readable(cy.Plan.Outcome),
		Each:     []Move{},
		More:     t.LeftOutMore,
	}
	held, came := map[string]plan.Reason{}, map[string]engine.Outcome{}
	for _, r := range cy.Verdict.Refused {
		held[r.Decision.Bundle] = readable(r.Why)
	}
	for _, o := range t.Outcomes {
		came[o.Decision.Bundle] = o
	}
	for _, x := range cy.Plan.Decisions {
		m := Move{
			Action:      x.Action,
			Bundle:      x.Bundle,
			Source:      x.Source,
			Destination: x.Destination,
			Throughput:  math.Round(x.Throughput),
			Topics:      x.Topics,
			Why:         readable(x.Why),
			Warnings:    x.Warnings,
		}
		if why, ok := held[x.Bundle]; ok {
			m.Held = &why
		}
		if o, ok := came[x.Bundle]; ok {
			m.Result, m.Millis, m.Canary = o.Result, o.Millis, engine.ClientCheckOf(o.Decision).Canary
			if o.Owner != x.Destination {
				m.Owner = o.Owner
			}
		}
		d.Each = append(d.Each, m)
	}
	d.Brokers = weighed(cy.Plan.Decisions, held, t.LeftOut)
	for _, x := range t.LeftOut {
		if x.Why.Code == hindsight.TakesNone.ID {
			continue // it is among the brokers
		}
		x.Why = readable(x.Why)
		d.Passed = append(d.Passed, x)
	}
	return d, true
}

// readable is a reason with its figures as people read them.
func readable(r plan.Reason) plan.Reason {
	if r.Text != "" {
		r.Text = r.Readable()
	}
	return r
}
