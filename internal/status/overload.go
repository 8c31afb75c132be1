package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Overload is a broker above the overload threshold, and what is being done about it.
type Overload struct {
	Broker      string  `json:"broker"`      // ID
	Utilization float64 `json:"utilization"` // fraction
	Limit       float64 `json:"limit"`       // overload threshold, as a fraction
	Resource    string  `json:"resource"`    // the one that determines the utilization
	Text        string  `json:"text"`        // states the overload in one sentence

	Source     string `json:"source,omitempty"` // see Broker
	MeasuredAt int64  `json:"measuredAt,omitempty"`

	Remedy  plan.Reason `json:"remedy"`  // what Ballast is doing, or why it cannot help
	Handled bool        `json:"handled"` // Ballast is relieving the broker, so no operator is needed yet

	Culprit *culprit.Finding `json:"culprit,omitempty"` // whose traffic it carries; nil until that has been read
}

// Sentence returns the remedy as a sentence.
func (o *Overload) Sentence() string { return sentence(o.Remedy.Text) }

// Overloads returns the overloaded brokers, the most utilized first. Set Led first.
func (l *Load) Overloads() (out []Overload) {
	for _, i := range l.overloaded {
		b := &l.Brokers[i]
		why := l.remedy(i)
		why.Text = l.about(i, why)
		out = append(out, Overload{Broker: b.Name, Utilization: b.Usage, Limit: l.model.Threshold,
			Resource: resourceNames[l.model.Observed(i).Resource], Remedy: why, Source: b.Source, MeasuredAt: b.MeasuredAt,
			Culprit: l.culprit(i),
			Text: fmt.Sprintf("%s is overloaded: %s (limit %s).", l.names.Short(b.Name), l.usage(i)+l.origin(i),
				l.limit()),
			Handled: slices.Contains([]string{relieving.ID, measuring.ID, splitting.ID, leftToLeader.ID, emptying.ID},
				why.Code)})
	}
	return out
}

// Overloaded reports whether any broker is above the overload threshold.
func (l *Load) Overloaded() bool { return len(l.overloaded) > 0 }

// findOverloaded returns the indexes of the overloaded brokers, the most utilized first.
func (l *Load) findOverloaded() (out []int) {
	for i := range l.Brokers {
		if l.Brokers[i].Overloaded {
			out = append(out, i)
		}
	}
	slices.SortFunc(out, func(i, k int) int {
		a, b := &l.Brokers[i], &l.Brokers[k]
		return cmp.Or(cmp.Compare(rounded(b.Usage), rounded(a.Usage)), brokername.Natural(a.Name, b.Name))
	})
	return out
}

// overloadStatement names the most utilized of the overloaded brokers, and counts the others.
func (l *Load) overloadStatement() statement {
	all := l.Overloads()
	if len(all) == 0 {
		return statement{}
	}
	worst := l.overloaded[0]
	name := l.names.Short(all[0].Broker)
	s := statement{next: l.nextRemedy(all[0].Remedy), why: append([]string{all[0].Text}, remedies(all)...)}
	switch {
	case len(all) > 1:
		s.state = fmt.Sprintf("Overloaded: %d of %d brokers are above %s; %s has %s.", len(all), len(l.Brokers),
			l.limit(), name, l.usage(worst))
	case worst != delay.Worst(l.snap): // or its waiting clients have said more
		s.state = fmt.Sprintf("Overloaded: %s has %s (limit %s).", name, l.usage(worst), l.limit())
	}
	return s.blaming(all[0].Culprit)
}

// nextRemedy returns the short form of a remedy. Without a move, the reason for that is the answer.
func (l *Load) nextRemedy(remedy plan.Reason) string {
	for _, n := range remedy.Numbers {
		if remedy.Code == noMove.ID && n.Name == "why" && len(strings.Fields(n.Text)) <= longestReason {
			return "No move is planned: " + l.names.In(n.Text) + "."
		}
	}
	return sentence(l.short(remedy))
}

// longestReason is the most words of a reason that is shown without being asked for.
const longestReason = 20

func (l *Load) limit() string { return units.Percent(l.model.Threshold) }

func (l *Load) usage(broker int) string {
	usage := units.Percent(l.Brokers[broker].Usage)
	if usage == l.limit() {
		usage = "just over " + usage
	}
	return resourceNames[l.model.Observed(broker).Resource] + " at " + usage
}

// origin qualifies a broker's usage after a comma, or is "".
func (l *Load) origin(broker int) string {
	if origin := Origin(l.Brokers[broker].Source, l.age(broker)); origin != "" {
		return ", " + origin
	}
	return ""
}

// remedies says what is being done about overloads, in one sentence for each kind of remedy.
func remedies(overloads []Overload) (out []string) {
	alike := map[string]int{}
	for i := range overloads {
		alike[overloads[i].Remedy.Code]++
	}
	for i := range overloads {
		o := &overloads[i]
		switch n := alike[o.Remedy.Code]; {
		case n == 0:
		case n > 1 && strings.Contains(fmt.Sprint(o.Remedy.Numbers), o.Broker):
			out = append(out, o.Sentence()+" Likewise for "+units.Count(n-1, "other broker")+".")
		default:
			out = append(out, o.Sentence())
		}
		alike[o.Remedy.Code] = 0
	}
	return out
}

// sentence ends a phrase with a period. It capitalizes a first word, but not a name.
func sentence(text string) string {
	first, _, _ := strings.Cut(text, " ")
	if first != "" && strings.Trim(first, "abcdefghijklmnopqrstuvwxyz") == "" {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return text + "."
}
