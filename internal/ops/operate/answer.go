package operate

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Answer says in a sentence what came of an order for one bundle.
func (o *Result) Answer() engine.Answer {
	a := o.answer()
	if o.Paused {
		a.Text += " " + engine.AllTheSame
	}
	return a
}

// Silenced returns an error if the moves of some results have left clients connected without a flow of messages.
func Silenced(results ...*Result) error {
	var silent []engine.Absent
	for _, r := range results {
		silent = append(silent, engine.Silent(r.Outcomes...)...)
	}
	if len(silent) == 0 {
		return nil
	}
	return fmt.Errorf("%s; restart those clients", engine.DescribeAbsent(silent))
}

func (o *Result) answer() engine.Answer {
	switch {
	case len(o.Refused) > 0:
		r := o.Refused[0]
		return engine.Answer{Text: fmt.Sprintf("Refused: %s (%s).", r.Why.Readable(), r.Why.Code)}
	case len(o.Outcomes) == 0:
		text := "there is nothing to do"
		if len(o.LeftOut) > 0 {
			text = o.LeftOut[0].Why.Readable()
		}
		return engine.Answer{Text: "Nothing was done: " + text + "."}
	}
	x := o.Outcomes[0]
	took := units.Duration(time.Duration(x.Millis) * time.Millisecond)
	switch {
	case x.Result == engine.Refused:
		return engine.Answer{Text: "The cluster refused it: " + x.Why}
	case x.Result != engine.Done:
		return engine.Answer{Text: strings.TrimSpace(fmt.Sprintf("Completion was not confirmed within %s. %s", took, x.Why))}
	case x.Decision.Action == plan.Split:
		text := fmt.Sprintf("%s was split in %s.", cmp.Or(x.Decision.Topic, x.Decision.Bundle), took)
		for _, against := range o.LeftOut {
			text += " But " + against.Why.Readable() + "."
		}
		return engine.Answer{Done: true, Text: text}
	case len(x.Absent) > 0 && x.Decision.Topic != "":
		return engine.Answer{Done: true, Text: fmt.Sprintf("%s was unloaded, but %s.", x.Decision.Topic,
			engine.DescribeAbsent(x.Absent))}
	case len(x.Absent) > 0:
		return engine.Answer{Done: true, Text: fmt.Sprintf("%s has left %s, but %s.", x.Decision.Bundle, x.Decision.Source,
			engine.DescribeAbsent(x.Absent))}
	case x.Owner == "":
		return engine.Answer{Done: true, Text: fmt.Sprintf("%s has left %s: the next lookup assigns its owner.",
			x.Decision.Bundle, x.Decision.Source)}
	}
	return engine.Answer{Done: true, Text: fmt.Sprintf("%s moved to %s in %s.", x.Decision.Bundle, x.Owner, took)}
}
