package status

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/util/units"
)

const (
	maxBrokers = 80  // a larger cluster lists only its most loaded brokers
	topBrokers = 10  // how many it lists then
	fullFrom   = 0.9 // utilization above which a broker is listed in Now.Full
)

// Update sets the load, plan and verdict from a cycle and its load. Set Leader first. A cycle without a snapshot keeps
// the last known brokers.
func (n *Now) Update(cy *engine.Cycle, l *Load) {
	n.At, n.Observed, n.Cycle, n.Pause, n.Review = cy.At, max(cy.At, l.snap.Now), cy.N, nil, ""
	if p := cy.Pause; p != nil {
		n.Pause = &Pause{Reason: p.Reason, By: p.By, Until: p.Until}
	}
	if cy.Review != nil {
		n.Review = cy.Review.ID
	}
	n.Balance, n.Blind, n.Room, n.MaxMean = l.Balance, l.Blind, l.headroom(), l.Imbalance
	if l.Balance == Unknown && l.Imbalance < imbalancedFrom {
		n.MaxMean = 0 // partial data can prove an imbalance, but not balance
	}
	if cy.Snapshot != nil {
		n.setBrokers(l)
	}
	pending := Pending(cy)
	n.Plan, n.Splits = largest(Groups(pending, l.names)), splits(pending, l.names)
	n.State, n.Verdict, n.Detail = n.describe(cy, l, pending)
	if n.State == "silent" && n.catchingUp(cy, l) {
		n.State, n.Verdict = "waiting", "This standby is waiting for the brokers' next load reports."
		n.Detail = "The leader's last cycle: " + l.names.In(cmp.Or(cy.Plan.Outcome.Readable(), "nothing to do")) + "."
		n.Balance, n.MaxMean, n.Silent, n.Room, n.Brokers, n.Others = Unknown, 0, "", nil, []Broker{}, nil
	}
}

// catchingUp reports whether a standby lacks only load reports that the leader has. Load topics keep no history, so a
// new standby knows nothing about a broker until it reports again.
func (n *Now) catchingUp(cy *engine.Cycle, l *Load) bool {
	standby := cy.Mode == engine.Govern && n.Leader != n.Instance
	return standby && len(cy.Missing)+len(cy.Blind) == 0 &&
		!slices.ContainsFunc(l.Brokers, func(b Broker) bool { return b.Known && b.Trouble != "" })
}

func (n *Now) setBrokers(l *Load) {
	all := slices.Clone(l.Brokers)
	slices.SortStableFunc(all, func(a, b Broker) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(b.Load, a.Load))
	})
	listed := len(all)
	if listed > maxBrokers {
		listed = topBrokers
	}
	n.Suffix, n.Count, n.Silent, n.Others, n.Full = l.names.Suffix, len(all), l.Silent, nil, nil
	for i := range all {
		all[i].Name = l.names.Short(all[i].Name)
		if all[i].Usage > fullFrom {
			n.Full = append(n.Full, all[i].Name)
		}
		if i >= listed {
			n.Others = append(n.Others, all[i].Load)
		}
	}
	n.Brokers = all[:listed]
}

// describe picks the state that matters most to an operator.
func (n *Now) describe(cy *engine.Cycle, l *Load, pending []plan.Decision) (state, verdict, detail string) {
	switch {
	case len(cy.Frozen) > 0:
		return "frozen", "Cannot plan: " + l.names.In(cy.Frozen[0].Readable()) + ".", ""
	case n.Pause != nil:
		return "paused", "Paused: " + n.Pause.Reason + ".", l.Verdict() + " Only manual operations run until you resume."
	case n.Review != "":
		return "review", l.Verdict() + " A plan is awaiting approval.", Proposal(pending) + "."
	case l.Silent != "" && l.Balance == Unknown:
		return "silent", l.Silent, l.Verdict()
	case l.Silent != "":
		return "silent", l.Silent, l.Verdict() + " This covers only the brokers that are reporting."
	case l.Balance == Unknown:
		return "blind", l.Verdict(), "Run ballast doctor for details."
	case cy.Mode == engine.Govern && len(pending) > 0:
		return "moving", l.Verdict() + " " + units.Count(len(pending), "bundle") + " in flight.",
			"Clients of moved topics reconnect once. No action is needed."
	case l.Balance == Imbalanced:
		return "uneven", l.Verdict(), n.nextStep(cy, l, pending)
	case l.Balance == Tolerated:
		return "tolerated", l.Verdict(), n.nextStep(cy, l, pending)
	case len(pending) > 0:
		return "even", l.Verdict(), n.nextStep(cy, l, pending)
	}
	return "even", l.Verdict(), ""
}

// nextStep says what would happen next, or why nothing does.
func (n *Now) nextStep(cy *engine.Cycle, l *Load, pending []plan.Decision) string {
	switch blocked := cy.Verdict.Refused; {
	case len(pending) > 0 && n.Leader != "":
		return "This instance is in dry-run mode. The Decisions page shows what the leader, " + n.Leader + ", does."
	case len(pending) > 0:
		return Proposal(pending) + ". This instance is in dry-run mode and starts no moves of its own."
	case len(blocked) > 0:
		return units.Count(len(blocked), "move") + " blocked: " + l.names.In(blocked[0].Why.Readable()) + "."
	}
	return l.names.In(cy.Plan.Outcome.Readable())
}
