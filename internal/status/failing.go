package status

import (
	"fmt"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// unanswered names a registered broker that does not answer, or is "". It may be the busiest one.
func (l *Load) unanswered() string {
	if ids := cluster.Unanswered(l.snap); len(ids) > 0 {
		return l.names.Short(ids[0]) + " is not answering"
	}
	return ""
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
			s.state = fmt.Sprintf("Restart %s: it is failing and does not release its bundles.", l.names.Short(f.About))
		}
		s.why = append(s.why, sentence(f.Text))
	}
	return s
}
