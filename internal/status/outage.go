package status

import (
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// Outage returns the failure of storage or metadata that stops moves and restarts, or the zero reason. It is the
// leader's judgment while one can plan, and otherwise that of this process's own health checks.
func (l *Load) Outage() plan.Reason {
	switch cy := l.cycle; {
	case placement.IsOutage(cy.Plan.Outcome.Code):
		return cy.Plan.Outcome
	case l.Led && len(cy.Frozen) == 0 && cy.At >= l.snap.Now-leaderSilence:
		return plan.Reason{}
	}
	return placement.Outage(l.snap)
}

// leaderSilence is the age, in ms, from which a standby no longer relies on the leader's last cycle: a leader that
// cannot write its log cannot report the outage either. It is a little more than the heartbeat.
const leaderSilence = 75_000

func (l *Load) outageStatement() statement {
	why := l.Outage()
	if why.IsZero() {
		return statement{}
	}
	return statement{
		state: "Outage: " + l.short(why) + ".",
		next:  "Check BookKeeper and the metadata store, and do not restart brokers.",
		why:   []string{sentence(l.full(why)), "Balancing resumes by itself when the outage ends."},
	}
}
