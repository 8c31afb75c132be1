package status

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/topics/event"
)

// host is a broker with ten equal bundles. Rates are MB/s.
type host struct {
	in, out, nic float64
	unlisted     float64 // outbound, in no bundle's statistics
	namespace    string
}

func snapshotOf(hosts ...host) *balance.Snapshot {
	snap := &balance.Snapshot{Settings: settings.Defaults()}
	for i, h := range hosts {
		id, namespace := fmt.Sprintf("b%d:8080", i+1), cmp.Or(h.namespace, "t/n")
		snap.Brokers = append(snap.Brokers, balance.Broker{ID: id, PersistentTopics: true, Load: &event.BrokerLoadData{
			MsgThroughputIn: h.in * 1e6, MsgThroughputOut: h.out * 1e6,
			BandwidthIn:  event.ResourceUsage{Usage: h.in * 8000, Limit: h.nic * 8000},
			BandwidthOut: event.ResourceUsage{Usage: (h.out + h.unlisted) * 8000, Limit: h.nic * 8000}}})
		for k := 10 * i; k < 10*i+10; k++ {
			snap.Bundles = append(snap.Bundles, balance.Bundle{Name: fmt.Sprintf("%s/0x%08x_0x%08x", namespace, k, k+1),
				Namespace: namespace, Owner: id, Known: true,
				Stats: event.NamespaceBundleStats{MsgThroughputIn: h.in * 1e5, MsgThroughputOut: h.out * 1e5, Topics: 2}})
		}
	}
	return snap.Index()
}

func nowOf(cy *engine.Cycle) (n Now) {
	n.Update(cy, LoadOf(cy))
	return n
}

func TestVerdict(t *testing.T) {
	plain, empty := host{in: 10, out: 10, nic: 100}, host{nic: 100}
	outcome := func(code string) engine.Cycle {
		return engine.Cycle{Plan: plan.Plan{Outcome: plan.Reason{Code: code, Text: "timeout"}}}
	}
	const balanced = "Balanced: the most loaded broker is at 1.00x its fair share."
	for name, c := range map[string]struct {
		hosts     []host
		cycle     engine.Cycle
		state     string
		imbalance float64
		verdict   string
	}{
		"fan-out": {[]host{plain, {in: 10, out: 90, nic: 100}}, engine.Cycle{},
			"uneven", 1.8, "Overloaded: b2 has network out at 90% (limit 85%)."},
		"equal traffic on unequal NICs": {[]host{plain, {in: 10, out: 10, nic: 20}}, engine.Cycle{},
			"uneven", 3, "Imbalanced: b2 is at 3.00x its fair share now."},
		"traffic in proportion to NICs": {[]host{plain, {in: 100, out: 100, nic: 1000}}, engine.Cycle{},
			"even", 1, balanced},
		"only system traffic": {[]host{{in: 0.2, out: 0.4, nic: 100, namespace: "pulsar/system"}, empty}, engine.Cycle{},
			"even", 0, "Idle: almost no client traffic."},
		"no resource is measured": {[]host{{in: 3}, {in: 1}}, engine.Cycle{},
			"uneven", 1.5, "Imbalanced: b1 is at 1.50x its fair share now."},
		"a drained broker": {[]host{plain, plain, empty}, engine.Cycle{Drains: []engine.Drained{{Broker: "b3:8080"}}},
			"even", 1, balanced},
		"ample headroom": {[]host{plain, empty}, outcome("AMPLE_HEADROOM"),
			"tolerated", 2, "Tolerating an imbalance: b1 is at 2.00x its fair share now, but headroom is ample."},
		"after an outage": {[]host{plain, plain}, outcome(engine.CatchingUp.ID),
			"tolerated", 1, "Clients are catching up after an outage."},
		"overloaded beside an empty broker": {[]host{{in: 90, nic: 100}, empty}, outcome("EVEN"),
			"uneven", 2, "Overloaded: b1 has network in at 90% (limit 85%)."},
		"overloaded by traffic outside the bundles": {[]host{plain, plain, {in: 10, out: 10, unlisted: 86, nic: 100}},
			outcome("EVEN"), "uneven", 1, "Overloaded: b3 has network out at 96% (limit 85%)."},
		"all overloaded": {[]host{{in: 90, nic: 100}, {in: 90, nic: 100}}, outcome("EVEN"), "overloaded", 1,
			"Overloaded: 2 of 2 brokers are above 85%; b1 has network in at 90%."},
		"blind": {[]host{plain, plain}, engine.Cycle{Blind: []plan.Reason{{Code: "BLIND_BROKER", Text: "totals differ"}}},
			"blind", 0, "Balance unknown: totals differ."},
		"fallback": {nil, engine.Cycle{Blind: []plan.Reason{{Code: "BLIND_CLUSTER", Text: "no reports"},
			{Code: "BLIND_BROKER"}, {Code: engine.FallingBack.ID, Text: "Pulsar sheds"}}},
			"blind", 0, "Balance unknown: no reports; Pulsar sheds."},
		"failed observation": {nil, outcome(engine.NoLook.ID), "blind", 0, "Balance unknown: timeout."},
	} {
		if c.hosts != nil {
			c.cycle.Snapshot = snapshotOf(c.hosts...)
		}
		if n := nowOf(&c.cycle); n.State != c.state || n.Verdict != c.verdict || math.Abs(n.MaxMean-c.imbalance) > 1e-6 {
			t.Errorf("%s: %s, %v, %q; want %s, %v, %q", name, n.State, n.MaxMean, n.Verdict, c.state, c.imbalance, c.verdict)
		}
	}
}

func TestABrokerThatNeverReportedIsNotCalledEmpty(t *testing.T) {
	snap := snapshotOf(host{in: 10, nic: 100})
	snap.Brokers = append(snap.Brokers,
		balance.Broker{ID: "b2:8080", Stale: plan.Reason{Code: "STALE_NO_ANSWER", Text: "b2:8080 is not responding"}})
	const want = "b2 is not responding. It owns no known bundles."
	if got := LoadOf(&engine.Cycle{Snapshot: snap.Index()}).Silent; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestHeadroomAssumesTheLargestBrokerFails(t *testing.T) {
	small := host{in: 20, out: 20, nic: 100}
	for want, third := range map[Room]host{
		{Fail: 2, Grow: 4.25}: small, // 85% of 300 MB/s over 60 MB/s
		{Fail: 0, Grow: 4.25}: {in: 200, out: 200, nic: 1000},
	} {
		if got := nowOf(&engine.Cycle{Snapshot: snapshotOf(small, small, third)}).Room; got == nil || *got != want {
			t.Errorf("with %+v: headroom %+v, want %+v", third, got, want)
		}
	}
}

func TestSplitsAreNotShownAsMoves(t *testing.T) {
	cy := &engine.Cycle{Snapshot: snapshotOf(host{in: 30, nic: 100}, host{in: 10, nic: 100})}
	bundle := cy.Snapshot.Bundles[0].Name
	cy.Verdict.Run = []plan.Decision{{Action: plan.Split, Bundle: bundle, Source: "b1:8080", Throughput: 3e6}}
	n := nowOf(cy)
	if len(n.Plan) > 0 || !slices.Equal(n.Splits, []Split{{Bundle: bundle, Broker: "b1"}}) ||
		n.Brokers[0].After != 30e6 || !strings.HasPrefix(n.Detail, "1 bundle would be split.") {
		t.Errorf("%+v", n)
	}
}

func TestRecommendationNeedsTrustworthyData(t *testing.T) {
	busy := host{in: 60, out: 60, nic: 100}
	cy := &engine.Cycle{Snapshot: snapshotOf(busy, busy, busy)}
	var s Sizer
	goal := sizing.Goal{Target: 0.7}
	if r := lasting(&s, cy, goal); r == nil || r.Brokers != 4 || !strings.Contains(r.Reason, "70%") {
		t.Errorf("got %+v, want 4 brokers for a target of 70%%", r)
	}
	cy.Blind = []plan.Reason{{Code: "BLIND_BROKER", Text: "totals differ"}}
	if r := s.Next(LoadOf(cy), goal); r != nil {
		t.Errorf("got %+v while blind, want none", r)
	}
}

func TestBalanceIsUnknownWithoutTheBusiestBroker(t *testing.T) {
	calm := host{in: 20, out: 20, nic: 100}
	cy := &engine.Cycle{Snapshot: snapshotOf(calm, calm, calm)}
	cy.Plan.Outcome.Code = "BLIND_BROKER"
	if got := LoadOf(cy).Balance; got != Unknown {
		t.Errorf("got %v", got)
	}
}
