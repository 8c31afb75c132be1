package status

import (
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// state returns the Now.State that matters most to an operator.
func (l *Load) state() string {
	delayed := l.Delayed() && l.Blind == ""
	switch cy := l.cycle; {
	case !l.Outage().IsZero():
		return "outage"
	case len(cy.Frozen) > 0:
		return "frozen"
	case cy.Pause != nil:
		return "paused"
	case cy.Review != nil:
		return "review"
	case l.Silent != "":
		return "silent"
	case l.Balance == Unknown && !delayed:
		return "blind"
	case l.moving():
		return "moving"
	case l.Balance == Imbalanced:
		return "uneven"
	case l.Balance == Overloaded:
		return "overloaded"
	case l.Balance == Unknown, len(l.harms()) > 0, len(l.Stuck()) > 0, l.leaderless():
		return "waiting"
	case l.Balance == Watching:
		return "watching"
	case l.Balance == Tolerated:
		return "tolerated"
	}
	return "even"
}

func (l *Load) moving() bool     { return l.cycle.Mode == engine.Govern && len(l.pending) > 0 }
func (l *Load) leaderless() bool { return l.cycle.Mode == engine.Govern && !l.Led }

const noLeader, checkLogs = "Ballast has no leader.", "If this lasts, check the instances' logs."

func (l *Load) leaderStatement() statement {
	if !l.leaderless() {
		return statement{}
	}
	return statement{state: noLeader, next: checkLogs}
}

func (n *Now) departureStatement(l *Load) statement {
	gone := n.lost()
	if len(gone) == 0 {
		return statement{state: when(n.Count > 0 && n.Count < n.Expected, "Only %d of %d brokers are registered.",
			n.Count, n.Expected)}
	}
	first := l.names.Short(gone[0].Broker)
	if len(gone) == 1 {
		return statement{state: first + " is missing: it stopped without a drain."}
	}
	return statement{state: fmt.Sprintf("%d brokers are missing, including %s.", len(gone), first)}
}

// addActivity says what balancing does in the current State, or what holds it up.
func (n *Now) addActivity(l *Load) {
	balance, silent := l.balanceStatement(), l.silentStatement()
	if l.Silent != "" && l.Balance != Unknown {
		silent.why = append(silent.why, "The balance covers only the brokers that are reporting.")
	} else if l.Silent != "" && l.Blind == "" {
		balance = statement{}
	}
	if n.Pause != nil {
		n.said[KindPaused] = statement{state: "Paused: " + n.Pause.Reason + ".",
			next: "Only manual operations run until you resume."}
	}
	if n.Review != "" {
		n.said[KindReview] = statement{state: "A plan is awaiting approval.", why: []string{Proposal(l.pending) + "."}}
	}
	switch n.State {
	case "outage":
		return
	case "frozen":
		n.said[KindFrozen] = statement{state: "Cannot plan: " + l.full(l.cycle.Frozen[0]) + "."}
		return
	case "paused", "review":
	case "blind":
		balance.next = "Run ballast doctor for details."
	default:
		if balance.state != "" {
			next, why := n.nextStep(l)
			balance.next, balance.why = next, append(balance.why, why)
		}
	}
	n.said[KindSilent], n.said[KindBalance] = silent, balance
}

// nextStep says what happens next to the balance, or why nothing does.
func (n *Now) nextStep(l *Load) (next, why string) {
	outcome, blocked := l.cycle.Plan.Outcome, l.cycle.Verdict.Refused
	switch {
	case slices.ContainsFunc(l.pending, isCanary):
		canary := l.pending[slices.IndexFunc(l.pending, isCanary)]
		return "A trial move is testing whether clients reach " + l.names.Short(canary.Destination) + ".",
			"A broker without clients first receives one small bundle, which goes back if its clients do not follow."
	case l.moving() && len(n.Warnings) > 0:
		return units.Count(len(l.pending), "bundle") + " in flight, with warnings.",
			"Some moves cost their clients more than a reconnect: see the plan's warnings."
	case l.moving():
		return units.Count(len(l.pending), "bundle") + " in flight.", "Clients of moved topics reconnect once."
	case len(l.pending) > 0 && n.Leader != "":
		return "This is a dry run beside the leader.", "The Decisions page shows what the leader, " + n.Leader + ", does."
	case len(l.pending) > 0:
		return Proposal(l.pending) + ".", "This instance is in dry-run mode and starts no moves of its own."
	case len(blocked) > 0:
		return fmt.Sprintf("%s blocked: %s.", units.Count(len(blocked), "move"), l.short(blocked[0].Why)),
			sentence(l.full(blocked[0].Why))
	case l.Balance == Imbalanced && len(completed(l.cycle)) > 0:
		return "Ballast is measuring the effect of its moves.", ""
	case outcome.IsZero(), len(l.cycle.Plan.Decisions) > 0, l.Imbalance < visibleFrom, l.Balance == Unknown:
		return "", ""
	case l.Balance == Imbalanced:
		return sentence(l.short(outcome)), sentence(l.full(outcome))
	}
	return "", sentence(l.full(outcome))
}

func isCanary(d plan.Decision) bool { return engine.ClientCheckOf(d).Canary }
