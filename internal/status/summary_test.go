package status

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

func summaryOf(n *Now) Summary { return Summary{n.Verdict, n.Detail, n.Also, n.Why} }

func advice(cy *engine.Cycle, code plan.Code, broker string) {
	why := code.Because(plan.S("broker", broker), plan.N("time", 60_000))
	cy.Plan.Advice = append(cy.Plan.Advice, plan.LeftOut{Broker: broker, Why: why})
}

// Whatever comes together, the most urgent condition leads, none is hidden, and every line is short and appears once.
func TestSummaryOfSeveralConditions(t *testing.T) {
	conditions := []struct {
		says  string
		cause func(*engine.Cycle, *Now)
	}{
		{"Restart b1:", func(cy *engine.Cycle, _ *Now) { advice(cy, engine.Unreleased, "b1:8080") }},
		{"The clients of b1 wait 4s", func(cy *engine.Cycle, _ *Now) {
			cy.Snapshot.Brokers[0].Delay = balance.Delay{State: balance.DelayWaiting, Wait: 4000, Cause: loadstate.CauseLink}
		}},
		{"Overloaded", func(cy *engine.Cycle, _ *Now) { cy.Snapshot.Brokers[1].Load.BandwidthIn.Limit /= 9 }},
		{"clients cannot reach b3", func(cy *engine.Cycle, _ *Now) { advice(cy, placement.Unreachable, "b3:8080") }},
		{"b9 is missing", func(_ *engine.Cycle, n *Now) { n.Missing = []Departure{{Broker: "b9:8080"}} }},
		{"b4 is registered but not responding", func(cy *engine.Cycle, _ *Now) {
			cy.Snapshot.Brokers[3].Stale = cluster.StaleNoAnswer.Because(plan.S("broker", "b4:8080"))
		}},
		{"Paused", func(cy *engine.Cycle, _ *Now) { cy.Pause = &engine.Pause{Reason: "lunch"} }},
	}
	for set := 1; set < 1<<len(conditions); set++ {
		cy := &engine.Cycle{Mode: engine.Govern, Snapshot: snapshotOf(slices.Repeat([]host{{in: 10, nic: 100}}, 5)...)}
		var n Now
		var want []string
		for i, c := range conditions {
			if set>>i&1 == 1 {
				c.cause(cy, &n)
				want = append(want, c.says)
			}
		}
		n.Update(cy, LoadOf(cy))
		shown, all := summaryOf(&n).Lines(false), summaryOf(&n).Lines(true)
		hidden := func(says string) bool { return !strings.Contains(strings.Join(shown, " "), says) }
		long := func(line string) bool { return len(strings.Fields(line)) > 20 }
		if !strings.Contains(n.Verdict, want[0]) || slices.ContainsFunc(want, hidden) || slices.ContainsFunc(shown, long) ||
			len(slices.Compact(slices.Sorted(slices.Values(all)))) != len(all) {
			t.Fatalf("with %q:\n%s", want, strings.Join(all, "\n"))
		}
	}
}

func TestNothingIsCalledBalancedWhileABrokerDoesNotAnswer(t *testing.T) {
	reassuring := regexp.MustCompile(`(?i)\bbalanced|no action`)
	for name, silence := range map[string]func(*balance.Broker){
		"dead":      func(b *balance.Broker) { b.Stale = cluster.StaleNoAnswer.Because(plan.S("broker", b.ID)) },
		"timed out": func(b *balance.Broker) { b.Delay.Probe = float64(cluster.ProbeTimeout.Milliseconds()) },
		"unchecked": func(b *balance.Broker) { b.Delay.Unchecked = true },
	} {
		for _, first := range []float64{10, 12, 30} {
			calm := host{in: 10, nic: 100}
			cy := &engine.Cycle{Mode: engine.Govern, Snapshot: snapshotOf(host{in: first, nic: 100}, calm, calm)}
			cy.Plan.Outcome = plan.Reason{Code: "EVEN", Text: "balanced"} // as a leader of an earlier release says
			silence(&cy.Snapshot.Brokers[2])
			n := nowOf(cy)
			for _, s := range []Summary{LoadOf(cy).Summary(), summaryOf(&n)} {
				text := strings.Join(s.Lines(true), " ")
				if n.Balance != Unknown || n.Room != nil || reassuring.MatchString(text) || !strings.Contains(s.Verdict, "b3") {
					t.Errorf("%s: %s: %s", name, n.Balance, text)
				}
			}
		}
	}
}
