package status

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/status/brief"
	"github.com/ballast-lb/ballast/internal/util/brokername"
)

const maxFindings = 3

// Findings are the first findings about what a cycle saw, one of each kind. What a broker that does not answer would
// need is left out: the verdict names it.
func Findings(cy *engine.Cycle) (out []Finding) {
	names, at := brokername.Of(cy.Snapshot.BrokerIDs()), map[string]int{}
	for _, a := range slices.Concat(stuck.Gaps(cy.Snapshot), advise.All(cy.Snapshot), cy.Plan.Advice) {
		if a.Why.Code == engine.Unreleased.ID || a.Why.Code == stuck.Stuck.ID { // each has its own verdict and alert
			continue
		}
		broker := a.Broker
		if i := cy.Snapshot.BundleIndex(a.Bundle); i >= 0 {
			broker = cy.Snapshot.Bundles[i].Owner
		}
		if i := cy.Snapshot.BrokerIndex(broker); i >= 0 && !cy.Snapshot.Brokers[i].Stale.IsZero() {
			continue
		}
		if i, known := at[a.Why.Code]; known {
			out[i].More++
			continue
		}
		at[a.Why.Code] = len(out)
		f := Finding{Code: a.Why.Code, About: names.Short(cmp.Or(a.Bundle, a.Broker)), Text: names.In(a.Why.Readable())}
		if short := names.In(brief.Of(a.Why).Readable()); short != f.Text {
			f.Brief = short
		}
		out = append(out, f)
	}
	rank := map[bool]int{false: 1}
	slices.SortStableFunc(out, func(a, b Finding) int { return rank[isMisplaced(a)] - rank[isMisplaced(b)] })
	return out[:min(len(out), maxFindings)]
}
