// Package logtext tells the decision log to people: one sentence for a record, and the story of a bundle, a broker or a
// cycle with its numbers. It is pure.
package logtext

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Line is a record in one sentence.
func Line(r engine.Record) string {
	switch r.Kind {
	case engine.KindLeader:
		return leader(r)
	case engine.KindPlan:
		if r.Unchanged {
			return "unchanged: " + drained(r) + planned(r)
		}
		return drained(r) + planned(r)
	case engine.KindIntent:
		if r.Decision != nil {
			return "starting: " + action(*r.Decision)
		}
	case engine.KindOutcome:
		if r.Outcome != nil {
			return outcome(*r.Outcome)
		}
	case engine.KindPause:
		if r.Pause != nil {
			return pause(*r.Pause)
		}
	case engine.KindReview:
		if r.Review != nil {
			return review(*r.Review)
		}
	case engine.KindClients:
		if len(r.Clients) > 0 {
			return clients(r.Clients)
		}
	case engine.KindSeen:
		if more := len(r.LeftOut) + r.LeftOutMore - 1; len(r.LeftOut) > 0 {
			text := r.LeftOut[0].Bundle + " " + r.LeftOut[0].Why.Readable()
			if more > 0 {
				text += "; " + units.Count(more, "more bundle") + " moved without Ballast"
			}
			return text
		}
	case engine.KindIncident:
		if r.Incident != nil {
			return incidentLine(r.Incident)
		}
	case engine.KindCommand:
		if r.Command != nil && r.Answer != nil {
			return command(*r.Command, *r.Answer)
		}
	}
	return fmt.Sprintf("unknown record kind %q", r.Kind)
}

func leader(r engine.Record) string {
	l := r.Leader
	switch {
	case l == nil:
		return "empty leader record"
	case l.What == engine.Leads && l.Memory != "":
		return fmt.Sprintf("%s became leader without the previous leader's state: %s", r.Instance, l.Memory)
	case l.What == engine.Leads:
		return r.Instance + " became leader"
	case l.What == engine.StepsDown:
		return fmt.Sprintf("%s stepped down: %s", r.Instance, strings.ReplaceAll(l.Why, "\n", "; "))
	}
	return fmt.Sprintf("%s exited: %s", r.Instance, strings.ReplaceAll(l.Why, "\n", "; "))
}

// drained names the brokers whose drain has finished by a cycle, before a semicolon, or is "".
func drained(r engine.Record) string {
	var ids []string
	for _, d := range r.Drains {
		if d.Empty() {
			ids = append(ids, d.Broker)
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return "the drain of " + units.SomeOf(ids, 3) + " has finished; "
}

// planned is what a cycle planned in one sentence.
func planned(r engine.Record) string {
	if len(r.Frozen) > 0 {
		return "cannot plan: " + texts(r.Frozen)
	}
	if r.Plan == nil {
		return "a cycle without a plan"
	}
	total := len(r.Plan.Decisions) + r.DecisionsMore
	if total == 0 && len(r.Blind) > 0 {
		return "no moves; balance unknown: " + texts(r.Blind)
	}
	if total == 0 {
		return "no moves: " + cmp.Or(r.Plan.Outcome.Readable(), "nothing to do")
	}
	text := fmt.Sprintf("planned %s", units.Count(total, "decision"))
	if r.Mode == engine.Advise || r.Mode == engine.Observe {
		text = cmp.Or(status.Proposal(r.Plan.Decisions), text)
	}
	if why := r.Plan.Outcome.Readable(); why != "" {
		text += ": " + why
	}
	blocked := r.RefusedMore
	if r.Verdict != nil {
		blocked += len(r.Verdict.Refused)
	}
	if blocked > 0 {
		text += fmt.Sprintf("; %d blocked", blocked)
	}
	switch {
	case r.Review != nil && r.Review.State == engine.Waiting:
		text += fmt.Sprintf("; needs approval as plan %s", r.Review.ID)
	case r.Pause != nil:
		text += "; paused: " + r.Pause.Reason
	}
	return text
}

// action is a decision in words.
func action(d plan.Decision) string {
	switch {
	case d.Action == plan.Split:
		return fmt.Sprintf("split %s on %s", cmp.Or(d.Topic, d.Bundle), d.Source)
	case d.Topic != "":
		return fmt.Sprintf("unload the topic %s on %s", d.Topic, d.Source)
	case d.Action == plan.Place:
		return fmt.Sprintf("place %s on %s", d.Bundle, d.Destination)
	case d.Source == "" && d.Destination == "": // it is stuck on its way
		return "unload " + d.Bundle
	case d.Destination == "":
		return fmt.Sprintf("unload %s from %s", d.Bundle, d.Source)
	case engine.ClientCheckOf(d).Canary:
		return fmt.Sprintf("move %s from %s to %s as a trial move", d.Bundle, d.Source, d.Destination)
	}
	return fmt.Sprintf("move %s from %s to %s", d.Bundle, d.Source, d.Destination)
}

// outcome is what came of a decision, in words.
func outcome(o engine.Outcome) string {
	text := ended(o)
	if o.Moved() && engine.ClientCheckOf(o.Decision).Canary {
		text += ", as a trial move"
	}
	if o.Attempts > 1 { // a cluster that takes destinations for hints is asked again
		text += fmt.Sprintf(" (%d unloads)", o.Attempts)
	}
	for _, l := range o.Loads {
		if l.Millis >= engine.SlowLoad.Milliseconds() {
			text += fmt.Sprintf(" (its topics were loading on %s for %ds)", l.Broker, (l.Millis+500)/1000)
		}
	}
	if (o.Moved() || o.Result == engine.Done) && len(o.Absent) > 0 {
		text += ", but " + engine.DescribeAbsent(o.Absent)
	}
	return text
}

func ended(o engine.Outcome) string {
	d, found := o.Decision, ""
	if o.Inherited {
		found = " (confirmed by the next leader)"
	}
	why := ""
	if o.Why != "" {
		why = ": " + o.Why
	}
	switch o.Result {
	case engine.Done:
		took := ""
		if !o.Inherited {
			took = fmt.Sprintf(" in %dms", o.Millis)
		}
		switch {
		case d.Action == plan.Split:
			return fmt.Sprintf("%s was split%s%s", cmp.Or(d.Topic, d.Bundle), took, found)
		case d.Topic != "":
			return fmt.Sprintf("%s was unloaded on %s%s", d.Topic, d.Source, took)
		case o.Owner == "":
			return fmt.Sprintf("%s left %s%s%s", d.Bundle, d.Source, took, found)
		}
		return fmt.Sprintf("%s moved from %s to %s%s%s", d.Bundle, d.Source, o.Owner, took, found)
	case engine.Elsewhere:
		return fmt.Sprintf("%s went to %s instead of %s%s", d.Bundle, o.Owner, d.Destination, found)
	case engine.Refused:
		return fmt.Sprintf("the cluster refused to %s%s", action(d), why)
	case engine.Failed:
		return fmt.Sprintf("failed to %s%s", action(d), why)
	case engine.TimedOut:
		return fmt.Sprintf("timed out waiting for a new owner after the request to %s%s", action(d), why)
	case engine.Skipped:
		return fmt.Sprintf("skipped the request to %s%s", action(d), why)
	case engine.Unknown:
		return fmt.Sprintf("the previous leader did not %s%s; retrying", action(d), why)
	}
	return fmt.Sprintf("%s: %s%s", action(d), o.Result, why)
}

func pause(p engine.Pause) string {
	if !p.On {
		return "resumed" + by(p.By) + because(p.Reason)
	}
	text := "paused" + by(p.By) + because(p.Reason)
	if p.Until > 0 {
		text += ", until " + At(p.Until)
	}
	return text
}

func review(r engine.Review) string {
	what := units.Count(len(r.Decisions), "decision")
	switch r.State {
	case engine.Waiting:
		return fmt.Sprintf("plan %s (%s) is awaiting approval", r.ID, what)
	case engine.Withdrawn:
		return fmt.Sprintf("plan %s (%s) was withdrawn%s", r.ID, what, because(r.Why))
	}
	return fmt.Sprintf("plan %s (%s) was %s%s%s", r.ID, what, r.State, by(r.By), because(r.Why))
}

func command(c engine.Command, a engine.Answer) string {
	verdict := "done"
	switch {
	case a.Begun:
		verdict = "started"
	case c.What == engine.CommandSwitchManager && !a.Done:
		verdict = "not done"
	case !a.Done:
		verdict = "refused"
	}
	if ds := ordered(&c).Decisions; len(ds) > 0 {
		c.What = "to " + action(ds[0])
		if len(ds) > 1 {
			c.What += " and " + units.Count(len(ds)-1, "other")
		}
		if a.Done { // its outcomes follow
			return "command" + by(c.By) + " " + c.What + because(c.Reason)
		}
	}
	return fmt.Sprintf("command %s%s%s: %s: %s", c.What, by(c.By), because(c.Reason), verdict, a.Text)
}

// arguments are what a command is about.
type arguments struct {
	engine.MoveArgs
	Broker string `json:"broker"`
}

func ordered(c *engine.Command) (args arguments) {
	_ = json.Unmarshal(c.Args, &args) // most commands have none
	return args
}

func by(who string) string {
	if who == "" {
		return ""
	}
	return " by " + who
}

func because(why string) string {
	if why == "" {
		return ""
	}
	return fmt.Sprintf(" (%s)", why)
}

func texts(reasons []plan.Reason) string {
	var out []string
	for _, r := range reasons {
		out = append(out, r.Readable())
	}
	return strings.Join(out, "; ")
}

// At is a time (Unix ms) as the stories write it.
func At(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05.000") }
