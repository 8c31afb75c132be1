package operate

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

func TestDrainEndsWhenItsMovesAreOnlyRefused(t *testing.T) {
	const id, bundle = "a:8080", "t/n/0x00000000_0xffffffff"
	outcome := func(result engine.Result, why string, costs ...balance.MoveCost) engine.Record {
		return engine.Record{Kind: engine.KindOutcome, Outcome: &engine.Outcome{Result: result, Why: why, Costs: costs,
			Decision: plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: id,
				Intent: plan.Intent{Kind: plan.Drain}}}}
	}
	refused := outcome(engine.Skipped, "cannot confirm the policies")
	unchecked := outcome(engine.Skipped, "", balance.MoveCost{Kind: balance.CostUnverified, Scope: bundle})
	left := outcome(engine.Skipped, "", balance.MoveCost{Kind: balance.CostAtShutdown, Scope: bundle})
	frozen := engine.Record{Kind: engine.KindPlan, Frozen: []plan.Reason{{Code: "X"}}}
	const follows = "EOF"
	for name, tc := range map[string]struct {
		round []engine.Record
		every time.Duration
		want  string
	}{
		"for a policy":        {[]engine.Record{refused}, time.Minute, bundle + " cannot leave: cannot confirm the policies"},
		"for a failed search": {[]engine.Record{unchecked}, time.Minute, "add --accept unchecked"},
		"briefly":             {[]engine.Record{refused}, 10 * time.Second, follows},
		"while others move":   {[]engine.Record{refused, outcome(engine.Done, "")}, time.Minute, follows},
		"around an outage":    {[]engine.Record{refused, frozen}, time.Minute, follows},
		"left to a shutdown":  {[]engine.Record{left}, 10 * time.Minute, follows},
	} {
		log := slices.Insert(slices.Repeat(tc.round, 10), 0, engine.Record{Kind: engine.KindCommand,
			Command: &engine.Command{ID: "1"}, Answer: &engine.Answer{Done: true}})
		read := 0
		next := func(context.Context) (engine.Record, error) {
			if read == len(log) {
				return engine.Record{}, io.EOF
			}
			r := log[read]
			read++
			r.At = int64(read) * tc.every.Milliseconds()
			return r, nil
		}
		d := drainLog{Logger: slog.New(slog.DiscardHandler), next: next, broker: id, command: "1", out: &Result{}}
		if err := d.follow(t.Context()); err == nil || !strings.HasSuffix(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %s", name, err, tc.want)
		}
	}
}
