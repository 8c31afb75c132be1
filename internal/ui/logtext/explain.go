package logtext

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/util/units"
)

var namespacePattern = regexp.MustCompile(`^[^/]+/[^/]+$`)

// ParseSubject says what BUNDLE|NAMESPACE|BROKER|CYCLE is about.
func ParseSubject(s string) (Filter, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	switch {
	case incident.IsID(s):
		return Filter{Incident: s}, nil
	case n > 0:
		return Filter{Cycle: n}, nil
	case strings.Count(s, "/") == 2 && strings.Contains(s, "/0x"):
		return Filter{Bundle: s}, nil
	case namespacePattern.MatchString(s):
		return Filter{Namespace: s}, nil
	case s != "" && err != nil && !strings.Contains(s, "/"):
		return Filter{Broker: s}, nil
	}
	return Filter{}, fmt.Errorf(
		"%q is not a broker, a namespace, a bundle (tenant/namespace/0x00000000_0x40000000) or a cycle number", s)
}

// Explain tells the story of a bundle, a broker or a cycle from the records of the decision log, in their order. Each
// string is a line.
func Explain(records []engine.Record, f Filter) []string {
	t := &teller{ordered: map[int64]string{}}
	switch {
	case f.Incident != "":
		t.incident(records, f)
	case f.Bundle != "":
		if line := Cost(records, f.Bundle); line != "" {
			t.lines = append(t.lines, line)
		}
		t.subject(records, f, f.Bundle)
		t.lines = append(moveCosts(records, f.Bundle), t.lines...)
	case f.Namespace != "":
		t.subject(records, f, f.Namespace)
	case f.Broker != "":
		f.Broker = f.id(records)
		t.subject(records, f, f.Broker)
		t.balance(records, f)
	default:
		t.cycle(records, f)
	}
	if len(t.lines) > 0 {
		return t.lines
	}
	if len(records) == 0 {
		return []string{"The decision log is empty: no Ballast has balanced this cluster, or its records have expired."}
	}
	return []string{fmt.Sprintf("The decision log has no matching record (idle cycles are not stored). It starts at %s "+
		"and has %s.", At(records[0].At),
		units.Count(len(records), "record"))}
}

type teller struct {
	lines   []string
	same    repeated
	ordered map[int64]string // by cycle: who gave its manual operation
}

// repeated is something that is told once for all cycles in a row that repeat it.
type repeated struct {
	text        string
	code        string
	first, last int64 // cycles
	from, to    int64 // Unix ms
	n           int
}

func (t *teller) say(at int64, format string, args ...any) {
	t.flush()
	t.lines = append(t.lines, At(at)+"  "+fmt.Sprintf(format, args...))
}

// repeat tells something that may come again in the next cycle for the same reason, with other numbers.
func (t *teller) repeat(r engine.Record, code, text string) {
	if t.same.n > 0 && t.same.code == code {
		t.same.last, t.same.to, t.same.text, t.same.n = r.Cycle, r.At, text, t.same.n+1
		return
	}
	t.flush()
	t.same = repeated{text: text, code: code, first: r.Cycle, last: r.Cycle, from: r.At, to: r.At, n: 1}
}

func (t *teller) flush() {
	s := t.same
	t.same = repeated{}
	switch {
	case s.n == 1:
		t.lines = append(t.lines, fmt.Sprintf("%s  Cycle %d: %s", At(s.from), s.first, s.text))
	case s.n > 1:
		t.lines = append(t.lines, fmt.Sprintf("%s  Cycles %d to %d (%d times, until %s): %s", At(s.from), s.first, s.last,
			s.n, At(s.to), s.text))
	}
}

// subject tells everything that concerns one bundle or broker.
func (t *teller) subject(records []engine.Record, f Filter, name string) {
	answered, begun := map[string]bool{}, map[string]string{}
	for _, r := range records {
		switch {
		case r.Command != nil && r.Command.What == engine.CommandMove && r.Answer != nil && r.Answer.Done:
			t.ordered[r.Cycle] = r.Command.By
		case r.Of != "":
			answered[r.Of] = true
		// Commands of earlier versions do not say which intent they answer: it is the last one about the bundle.
		case r.Epoch == 0 && r.Kind == engine.KindIntent:
			begun[r.Instance+" "+r.Decision.Bundle] = r.Key()
		case r.Epoch == 0 && r.Kind == engine.KindOutcome:
			answered[begun[r.Instance+" "+r.Outcome.Decision.Bundle]] = true
		}
	}
	explained := map[int64]bool{0: true} // by cycle; origin gives the reason of a record without one
	for _, r := range records {
		if !f.Match(r) {
			continue
		}
		switch r.Kind {
		case engine.KindPlan:
			t.inPlan(r, f)
			explained[r.Cycle] = true
		case engine.KindIntent:
			if !answered[r.Key()] {
				t.say(r.At, "%s: %s was about to %s; no outcome is recorded yet.", origin(r, *r.Decision), r.Instance,
					action(*r.Decision))
			}
		case engine.KindOutcome:
			why := ""
			if !explained[r.Cycle] { // plans expire before outcomes
				why = reason(r.Outcome.Decision.Why) + warnings(r.Outcome.Decision)
			}
			t.say(r.At, "%s: %s.%s", origin(r, r.Outcome.Decision), outcome(*r.Outcome), why)
		case engine.KindSeen:
			for i, l := range r.LeftOut {
				if f.Match(engine.Record{At: r.At, Cycle: r.Cycle, LeftOut: r.LeftOut[i : i+1]}) {
					t.say(r.At, "%s %s.", l.Bundle, l.Why.Readable())
				}
			}
		default:
			t.say(r.At, "%s.", Line(r))
		}
	}
	t.flush()
	if len(t.lines) > 0 {
		t.lines = append([]string{"History of " + name + ":"}, t.lines...)
	}
}

// origin is the cycle of a leader that decided something or, without one, the command by which an operator did.
func origin(r engine.Record, d plan.Decision) string {
	if r.Epoch > 0 || r.Cycle > 0 {
		return fmt.Sprintf("Cycle %d", r.Cycle)
	}
	command, why := string(d.Action), ""
	switch {
	case d.Is(plan.Reassignment): // of a system bundle, which cannot wait for the log
		return "After a crash"
	case d.Is(plan.Drain):
		command = "drain"
	case d.Action == plan.Transfer:
		command = "move"
	}
	for _, n := range d.Why.Numbers {
		if n.Name == "reason" {
			why = because(n.Text)
		}
	}
	return "Manual " + command + why
}

// inPlan tells what a plan says about the subject.
func (t *teller) inPlan(r engine.Record, f Filter) {
	if r.Plan == nil {
		return
	}
	alone := Filter{Bundle: f.Bundle, Broker: f.Broker, Namespace: f.Namespace}
	var fates []string // of the decisions since the last that had another
	for _, d := range r.Plan.Decisions {
		if !alone.Match(engine.Record{Decision: &d}) {
			continue
		}
		fate := fateOf(r, d)
		if len(fates) > 0 && fates[0] != fate {
			t.sharedFate(r, fates)
			fates = nil
		}
		fates = append(fates, fate)
		t.say(r.At, "Cycle %d: %s planned to %s%s.%s", r.Cycle, planner(r.Plan, d, t.ordered[r.Cycle]),
			action(d), weight(d),
			reason(d.Why)+warnings(d))
	}
	t.sharedFate(r, fates)
	for _, l := range r.LeftOut {
		if l.Why.Code != engine.DrainStands.ID && alone.Match(engine.Record{LeftOut: []plan.LeftOut{l}}) {
			t.repeat(r, l.Why.Code+l.Bundle+l.Broker+l.Other, fmt.Sprintf("skipped%s: %s.", pair(l, f), l.Why.Readable()))
		}
	}
	if slices.ContainsFunc(r.Drains, func(d engine.Drained) bool { return d.Broker == f.Broker && d.Empty() }) {
		t.repeat(r, "drained", "its drain has finished.")
	}
	if f.Broker != "" && slices.Contains(r.Missing, f.Broker) {
		t.repeat(r, "missing", "it was registered but had not reported its load.")
	}
}

// fateOf says what keeps a decision from running, or is "".
func fateOf(r engine.Record, d plan.Decision) string {
	for _, x := range cmp.Or(r.Verdict, new(guard.Verdict)).Refused {
		if x.Decision.Bundle == d.Bundle && x.Decision.Action == d.Action {
			return "blocked: " + engine.DescribeRefusal(x.Why)
		}
	}
	if r.Review != nil {
		return fmt.Sprintf("awaiting approval (plan %s)", r.Review.ID)
	}
	return ""
}

// sharedFate tells the equal fates of the last decisions once.
func (t *teller) sharedFate(r engine.Record, fates []string) {
	switch {
	case len(fates) == 0 || fates[0] == "":
	case len(fates) == 1:
		t.say(r.At, "Cycle %d: %s.", r.Cycle, fates[0])
	default:
		t.say(r.At, "Cycle %d: these %d decisions were %s.", r.Cycle, len(fates), fates[0])
	}
}

// planner names what made a decision. One plan can combine drains, manual operations, splits and the strategy's moves.
// ordered is who gave the cycle's command, or "".
func planner(p *plan.Plan, d plan.Decision, ordered string) string {
	switch {
	case d.Is(plan.Drain):
		return "a drain"
	case d.Is(plan.Manual):
		return cmp.Or(ordered, "an operator")
	case d.Action == plan.Split, p.Strategy == hindsight.Name:
		return "Ballast"
	}
	return cmp.Or(p.Strategy, "Ballast")
}

// pair names what a left-out entry is about besides the subject.
func pair(l plan.LeftOut, f Filter) string {
	var names []string
	for _, name := range []string{l.Bundle, l.Broker, l.Other} {
		if name != "" && name != f.Bundle && name != f.Broker {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return " " + strings.Join(names, " and ")
}

func weight(d plan.Decision) string {
	return fmt.Sprintf(" (%.3f MB/s, %.0f msg/s, %s)", d.Throughput/1e6, d.MsgRate, units.Count(int(d.Topics), "topic"))
}

func reason(why plan.Reason) string {
	if why.Code == "" {
		return ""
	}
	return " Why: " + why.Readable() + "."
}

// balance sums up what a broker gave and took.
func (t *teller) balance(records []engine.Record, f Filter) {
	if len(t.lines) == 0 {
		return
	}
	var gave, took, failed int
	var out, in float64
	for _, r := range records {
		if r.Kind != engine.KindOutcome || !f.Match(r) {
			continue
		}
		o := r.Outcome
		switch moved := o.Result == engine.Done || o.Result == engine.Elsewhere; {
		case moved && o.Decision.Source == f.Broker:
			gave, out = gave+1, out+o.Decision.Throughput
		case moved && o.Owner == f.Broker:
			took, in = took+1, in+o.Decision.Throughput
		case !moved && o.Result != engine.Skipped && o.Result != engine.Unknown:
			failed++
		}
	}
	t.lines = slices.Insert(t.lines, 1, fmt.Sprintf("In total it shed %s (%s) and received %d (%s); %d failed.",
		units.Count(gave, "bundle"), units.Rate(out), took, units.Rate(in), failed))
}

// cycle tells everything about one cycle.
func (t *teller) cycle(records []engine.Record, f Filter) {
	for _, r := range records {
		if !f.Match(r) {
			continue
		}
		switch r.Kind {
		case engine.KindPlan:
			t.say(r.At, "Cycle %d of %s (%s): %s.", r.Cycle, r.Instance, r.Mode, planned(r))
			t.decisions(r)
			t.leftOut(r)
		case engine.KindIntent:
		case engine.KindOutcome:
			t.say(r.At, "%s.", outcome(*r.Outcome))
		default:
			t.say(r.At, "%s.", Line(r))
		}
	}
}

func (t *teller) decisions(r engine.Record) {
	if r.Plan == nil {
		return
	}
	for _, d := range r.Plan.Decisions {
		fate := cmp.Or(fateOf(r, d), "allowed")
		t.lines = append(t.lines, fmt.Sprintf("    %s%s.%s %s.", action(d), weight(d), reason(d.Why)+warnings(d),
			fate))
	}
	if r.DecisionsMore > 0 {
		t.lines = append(t.lines, fmt.Sprintf("    and %s that the record does not list.",
			units.Count(r.DecisionsMore, "decision")))
	}
}

// leftOut counts what was passed over by its reason, each with its first example.
func (t *teller) leftOut(r engine.Record) {
	var codes []string
	n, example := map[string]int{}, map[string]plan.LeftOut{}
	for _, l := range r.LeftOut {
		if n[l.Why.Code]++; n[l.Why.Code] == 1 {
			codes = append(codes, l.Why.Code)
			example[l.Why.Code] = l
		}
	}
	for _, code := range codes {
		l := example[code]
		others := ""
		if n[code] > 1 {
			others = fmt.Sprintf(" (and %d more for that reason)", n[code]-1)
		}
		t.lines = append(t.lines, fmt.Sprintf("    skipped%s: %s%s.", pair(l, Filter{}), l.Why.Readable(), others))
	}
	if r.LeftOutMore > 0 {
		t.lines = append(t.lines, fmt.Sprintf("    and %d skipped that the record does not list.", r.LeftOutMore))
	}
}
