package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/evidence"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/status/brief"
)

// statement describes one condition of a cluster, in sentences. The zero value means that it does not hold.
type statement struct {
	state string
	next  string   // what happens next, or what to do
	why   []string // evidence and caveats
}

// Summary puts the answer first. No sentence appears in it twice.
type Summary struct {
	Verdict string   // the most urgent condition
	Detail  string   // what happens next
	Also    []string // the other conditions, the most urgent first
	Why     []string // evidence and caveats, which are shown on request
}

// summarize takes statements in order of urgency.
func summarize(all ...statement) (s Summary) {
	said := map[string]bool{"": true}
	add := func(list *[]string, sentences ...string) {
		for _, text := range sentences {
			if !said[text] {
				said[text] = true
				*list = append(*list, text)
			}
		}
	}
	for _, x := range all {
		switch {
		case x.state == "":
		case s.Verdict == "":
			s.Verdict, s.Detail = x.state, x.next
			said[x.state], said[x.next] = true, true
		default:
			add(&s.Also, x.state)
			if len(x.why) == 0 && x.next != "" {
				add(&s.Why, x.state+" "+x.next)
			}
		}
		add(&s.Why, x.why...)
	}
	return s
}

// Lines returns the summary for a terminal, and with details also its Why.
func (s Summary) Lines(details bool) []string {
	lines := append([]string{s.Verdict, s.Detail}, s.Also...)
	if details {
		lines = append(lines, s.Why...)
	}
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}

// Summary describes the load as a command sees it. Set Led first.
func (l *Load) Summary() Summary {
	return summarize(l.outageStatement(), l.unreleasedStatement(), l.fullStatement(), l.delayStatement(),
		l.stuckStatement(), l.overloadStatement(), l.avoidedStatement(), l.balanceStatement())
}

// short and full return the two forms of a reason, with short broker names.
func (l *Load) short(why plan.Reason) string { return l.full(brief.Of(why)) }
func (l *Load) full(why plan.Reason) string  { return l.names.In(why.Readable()) }

// balanceStatement says how the load is distributed, unless an emergency has made that beside the point.
func (l *Load) balanceStatement() statement {
	share := fmt.Sprintf("%s is at %.2fx its fair share now", l.names.Short(l.Busiest), l.Imbalance)
	switch {
	case !l.Outage().IsZero(), (l.Delayed() || loadmodel.Full(l.snap)) && l.Blind == "":
		return statement{}
	case l.Balance == Unknown:
		return statement{state: "Balance unknown: " + cmp.Or(l.Blind, l.unanswered(), "load data is incomplete") + "."}
	case l.Overloaded(), l.Balance == Tolerated && l.stopped():
		return statement{}
	case l.Balance == Watching:
		first := evidence.Missing(l.snap)[0]
		return statement{state: sentence(l.about(l.snap.BrokerIndex(first.Broker), first.Why))}
	case l.Balance == Idle:
		return statement{state: "Idle: almost no client traffic."}
	case l.Balance == Tolerated && l.catchingUp() >= 0:
		return statement{state: "The clients of " + l.names.Short(l.Brokers[l.catchingUp()].Name) + " are catching up."}
	case l.Balance == Tolerated && l.afterOutage():
		return statement{state: "Clients are catching up after an outage."}
	case l.Balance == Tolerated:
		return statement{state: "Tolerating an imbalance: " + share + ", but " + l.tolerance + "."}
	case l.Balance == Imbalanced:
		return statement{state: "Imbalanced: " + share + "."}
	}
	s := statement{state: fmt.Sprintf("Balanced: the most loaded broker is at %.2fx its fair share.", l.Imbalance)}
	if l.Imbalance >= visibleFrom {
		s.why = []string{fmt.Sprintf("A cluster counts as imbalanced from %.2fx.", imbalancedFrom)}
	}
	return s
}

// about is full for a reason about one broker, whose name is short also at the end of a clause.
func (l *Load) about(broker int, why plan.Reason) string {
	id := l.Brokers[broker].Name
	return strings.ReplaceAll(l.full(why), id, l.names.Short(id))
}
