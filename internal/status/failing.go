package status

import (
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// unanswered names a registered broker that does not answer in time, or is "". It may be the busiest one.
func (l *Load) unanswered() string {
	if ids := cluster.Unanswered(l.snap); len(ids) > 0 {
		return l.names.Short(ids[0]) + " is not answering"
	}
	for i := range l.snap.Brokers {
		if b := &l.snap.Brokers[i]; b.Delay.Unchecked {
			return l.names.Short(b.ID) + " could not be checked for waiting clients in time"
		}
	}
	return ""
}

// silentStatement names the brokers that are not reporting. If that is one, and it is known to be dead and to have lost
// its bundles, it says so instead.
func (l *Load) silentStatement() statement {
	silent := slices.DeleteFunc(slices.Clone(l.Brokers), func(b Broker) bool { return b.Trouble == "" })
	for _, a := range l.cycle.Plan.Advice {
		if a.Why.Code == outcome.Dead.ID && len(silent) == 1 && silent[0].Name == a.Broker && silent[0].Bundles == 0 {
			return statement{state: l.names.Short(a.Broker) + " is dead, and its bundles have new owners.",
				why: []string{l.full(a.Why) + "."}}
		}
	}
	return statement{state: l.Silent}
}

// unreleased lists the failing brokers that only a restart can empty.
func (l *Load) unreleased() (out []Finding) {
	for _, a := range l.cycle.Plan.Advice {
		if a.Why.Code == engine.Unreleased.ID && l.snap.BrokerIndex(a.Broker) >= 0 && l.Outage().IsZero() {
			out = append(out, Finding{Code: a.Why.Code, About: a.Broker, Text: l.full(a.Why)})
		}
	}
	return out
}

func (l *Load) unreleasedStatement() (s statement) {
	for i, f := range l.unreleased() {
		if i == 0 {
			s.state = fmt.Sprintf("Restart %s: it is failing and holds on to its bundles or clients.", l.names.Short(f.About))
		}
		s.why = append(s.why, sentence(f.Text))
	}
	return s
}
