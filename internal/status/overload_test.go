package status

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

func transfer(cy *engine.Cycle, bundle int, to string) plan.Decision {
	b := &cy.Snapshot.Bundles[bundle]
	return plan.Decision{Action: plan.Transfer, Bundle: b.Name, Source: b.Owner, Destination: to,
		Topics: b.Stats.Topics, Throughput: b.Stats.MsgThroughputIn}
}

func TestOverloadLeadsWithItsRemedy(t *testing.T) {
	hot, cool := host{in: 90, nic: 100}, host{in: 20, nic: 100}
	move := func(cy *engine.Cycle) { cy.Verdict.Run = []plan.Decision{transfer(cy, 0, "b2:8080")} }
	dry := func(cy *engine.Cycle) { move(cy); cy.Mode = engine.Advise }
	for _, c := range []struct {
		code, state, detail string
		led, handled        bool
		change              func(*engine.Cycle)
	}{
		{"MOVING", "moving", "Ballast is moving 1 bundle off b1, which should bring it to 81%.", true, true, move},
		{"DRY_RUN", "uneven", "would move 1 bundle off b1, but this is a dry run", false, false, dry},
		{"LEFT_TO_LEADER", "uneven", "what the leader is doing", true, true, dry},
		{"NO_LEADER", "uneven", "no Ballast instance is the leader", false, false, func(*engine.Cycle) {}},
		{"SPLITTING", "moving", "splitting 1 bundle on b1", true, true, func(cy *engine.Cycle) {
			move(cy)
			cy.Verdict.Run[0].Action = plan.Split
		}},
		{"DRAINING", "moving", "draining b1", true, true, func(cy *engine.Cycle) {
			move(cy)
			cy.Drains = []engine.Drained{{Broker: "b1:8080", Leave: 10}}
		}},
		{"DRAINING", "moving", "draining b1", true, true, func(cy *engine.Cycle) {
			move(cy)
			cy.Snapshot = loadmodel.Reconciled(cy.Snapshot)
			h := cy.Snapshot.History.Brokers["b1:8080"]
			h.Delay.Relief = loadstate.ReliefFailing
			cy.Snapshot.History.Brokers["b1:8080"] = h
		}},
		{"PAUSED", "paused", "run ballast resume", true, false, func(cy *engine.Cycle) { cy.Pause = &engine.Pause{} }},
		{"AWAITS_REVIEW", "review", "run ballast approve 1-2", true, false, func(cy *engine.Cycle) {
			cy.Review = &engine.Review{ID: "1-2", Decisions: []plan.Decision{transfer(cy, 0, "b2:8080")}}
		}},
		{"BLOCKED", "uneven", "too soon (GUARD_COOL_DOWN)", true, false, func(cy *engine.Cycle) {
			cy.Verdict.Refused = []guard.Refusal{{Decision: transfer(cy, 0, "b2:8080"),
				Why: plan.Reason{Code: "GUARD_COOL_DOWN", Text: "too soon"}}}
		}},
		{"NO_DATA", "frozen", "cannot plan: no owners", true, false, func(cy *engine.Cycle) {
			cy.Frozen = []plan.Reason{{Code: "FROZEN", Text: "no owners"}}
		}},
		{"NO_DATA", "blind", "cannot plan: totals differ", true, false, func(cy *engine.Cycle) {
			cy.Blind = []plan.Reason{{Code: "BLIND_BROKER", Text: "totals differ"}}
		}},
		{"NO_MOVE", "uneven", "is planned: below the threshold", true, false, func(cy *engine.Cycle) {
			cy.Plan.Outcome = plan.Reason{Code: "ANY_STRATEGY", Text: "below the threshold"}
		}},
		{"NO_MOVE", "uneven", "is not above the limit yet", true, false, func(cy *engine.Cycle) {
			cy.Plan.Outcome = plan.Reason{Code: "AMPLE_HEADROOM", Text: "no broker is near overload"}
		}},
		{"NO_MOVE", "uneven", "partition the topic", true, false, func(cy *engine.Cycle) {
			cy.LeftOut = []plan.LeftOut{{Bundle: cy.Snapshot.Bundles[0].Name,
				Why: plan.Reason{Code: "SPLIT_HOT_TOPIC", Text: "partition the topic"}}}
		}},
		{"NOT_FROM_BUNDLES", "uneven", "what else runs on its host", true, false, func(cy *engine.Cycle) {
			cy.Plan.Advice = []plan.LeftOut{{Broker: "b1:8080", Why: plan.Reason{Code: "HOST_HAS_OTHER_WORK"}}}
		}},
		{"MEMORY", "uneven", "loadBalancerDirectMemoryResourceWeight", true, false, func(cy *engine.Cycle) {
			cy.Snapshot.Settings.LoadBalancerDirectMemoryResourceWeight = 1
			cy.Snapshot.Brokers[0].Load.DirectMemory = event.ResourceUsage{Usage: 97, Limit: 100}
		}},
	} {
		cy := &engine.Cycle{Mode: engine.Govern, Snapshot: snapshotOf(hot, cool, cool)}
		c.change(cy)
		l := LoadOf(cy)
		l.Led = c.led
		var n Now
		n.Update(cy, l)
		all := strings.Join(summaryOf(&n).Lines(true), " ")
		if words := len(strings.Fields(n.Verdict + " " + n.Detail)); n.Detail == "" || words > 24 {
			t.Errorf("%s has %d words: %s %s", c.code, words, n.Verdict, n.Detail)
		}
		if len(n.Overloaded) != 1 || n.Overloaded[0].Remedy.Code != "OVERLOAD_"+c.code ||
			n.Overloaded[0].Handled != c.handled || n.State != c.state || !strings.Contains(all, c.detail) ||
			!strings.HasPrefix(n.Verdict, "Overloaded: b1 has ") || strings.Count(n.Verdict, "Overloaded") != 1 {
			t.Errorf("%s: state %s, %q, %q, %+v", c.code, n.State, n.Verdict, n.Detail, n.Overloaded)
		}
	}
}

func TestMovesOfAnEarlierCycleCountAsRelief(t *testing.T) {
	cy := &engine.Cycle{Mode: engine.Govern, Snapshot: snapshotOf(host{in: 90, nic: 100}, host{in: 20, nic: 100})}
	if o := LoadOf(cy, transfer(cy, 0, "b2:8080")).Overloads(); len(o) != 1 || !o[0].Handled {
		t.Errorf("got %+v, want one handled overload", o)
	}
}

func TestDrainedBrokerDoesNotDiluteOverload(t *testing.T) {
	full := host{in: 98, nic: 100}
	cy := &engine.Cycle{Snapshot: snapshotOf(full, full, host{nic: 100}), Drains: []engine.Drained{{Broker: "b3:8080"}}}
	n := nowOf(cy)
	const detail = "The cluster is full: even when balanced, its brokers would be at 98%; end the drain of b3, " +
		"or add 1 broker."
	if n.Balance != Overloaded || n.State != "overloaded" || len(n.Overloaded) != 2 || !slices.Contains(n.Why, detail) ||
		n.Detail != "The cluster is full: end the drain of b3, or add 1 broker." {
		t.Errorf("got %s, %s, %q, %+v", n.Balance, n.State, n.Detail, n.Overloaded)
	}
	if _, mean, brokers := LoadOf(cy).Utilization(); rounded(mean) != 98 || brokers != 2 {
		t.Errorf("mean %v over %d brokers, want 0.98 over 2", mean, brokers)
	}
}

func TestLargeClusterListsBrokersThatNeedAttention(t *testing.T) {
	snap := snapshotOf(slices.Repeat([]host{{in: 20, nic: 100}}, 100)...)
	snap.Brokers[99].Load, snap.Brokers[99].Stale = nil, plan.Reason{Code: "STALE_NO_ANSWER", Text: "down"}
	dead := strings.TrimSuffix(snap.Brokers[99].ID, ":8080")
	var names []string
	for _, b := range nowOf(&engine.Cycle{Snapshot: snap}).Brokers {
		names = append(names, b.Name)
	}
	if got, want := strings.Join(names, " "), "b1 b2 b3 b4 b5 b6 b7 b8 b9 b10 "+dead; got != want {
		t.Errorf("listed %s, want %s", got, want)
	}
}

func TestSourceTotalsSurviveAShortenedPlan(t *testing.T) {
	cy := &engine.Cycle{Snapshot: snapshotOf(host{in: 10, nic: 100})}
	for i := range 100 { // three sources shed 20 bundles each, and 40 others one each
		cy.Verdict.Run = append(cy.Verdict.Run, plan.Decision{Action: plan.Transfer, Bundle: fmt.Sprint(i), Topics: 2,
			Source: fmt.Sprint("s", max(i/20, i-57)), Destination: fmt.Sprint("d", i), Throughput: 1})
	}
	n := nowOf(cy)
	if len(n.Plan) != maxGroups || len(n.Sources) != maxGroups ||
		n.Sources[2] != (Source{From: "s2", Bundles: 20, Topics: 40, Load: 20}) ||
		n.Sources[maxGroups-1] != (Source{Bundles: 18, Topics: 36, Load: 18}) {
		t.Errorf("%d groups, sources %+v", len(n.Plan), n.Sources)
	}
}

// An overload ends when a reading shows that, and not when the moves that should end it are done.
func TestOverloadShowsItsMeasurement(t *testing.T) {
	c := loadtest.New(8, 8, 8).Add("t/n", 0, 120, 1).Add("t/n", 0, 60, 1).Add("t/n", 1, 60, 1).Add("t/n", 2, 60, 1)
	for _, x := range []struct {
		readings bool
		source   string
		usage    float64
		want     string
	}{
		{true, "process", 0.9, "b-0 is overloaded: CPU at 90%, measured 4s ago (limit 85%). " +
			"Ballast is waiting for readings that cover the last moves off b-0, which should bring it to 60%."},
		{false, "prediction", 0.6, ""},
	} {
		cy := &engine.Cycle{Mode: engine.Govern, Snapshot: c.Snapshot()}
		if b := &cy.Snapshot.Brokers[0]; x.readings {
			b.CPU, b.CPUHeard = &loadstate.CPUReadings{Windows: []loadstate.CPUWindow{{Millis: 10_000, CPU: 720}}}, c.Now-4000
		}
		cy.Outcomes = []engine.Outcome{{Decision: transfer(cy, 1, loadtest.ID(1)), Result: engine.Done,
			Owner: loadtest.ID(1)}}
		l, got := LoadOf(cy), ""
		for _, o := range l.Overloads() {
			if got += o.Text + " " + o.Sentence(); !o.Handled {
				t.Errorf("%s needs an operator", o.Remedy.Code)
			}
		}
		if b := l.Brokers[0]; got != x.want || b.Source != x.source || math.Abs(b.Usage-x.usage) > 0.005 {
			t.Errorf("got %q and %+v, want %+v", got, b, x)
		}
	}
}

func TestABrokerThatReceivesNothingCanStillShed(t *testing.T) {
	snap := snapshotOf(host{in: 90, nic: 100}, host{in: 20, nic: 100})
	slow := plan.LeftOut{Broker: snap.Brokers[0].ID, Why: plan.Reason{Code: "BROKER_SLOW", Text: "it is a last resort"}}
	cy := &engine.Cycle{Mode: engine.Govern, Snapshot: snap,
		Plan: plan.Plan{Advice: []plan.LeftOut{slow}, Outcome: plan.Reason{Code: "WAITS", Text: "the strategy waits"}}}
	l := LoadOf(cy)
	l.Led = true
	var n Now
	if n.Update(cy, l); !strings.HasSuffix(n.Overloaded[0].Remedy.Text, "is planned: the strategy waits") {
		t.Errorf("the remedy is %q", n.Overloaded[0].Remedy.Text)
	}
}
