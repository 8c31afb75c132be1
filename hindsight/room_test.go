package hindsight_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// loaded has a broker for each list, with bundles of one topic that take those percentages of it.
func loaded(brokers ...[]float64) *loadtest.Cluster {
	c := loadtest.New(slices.Repeat([]float64{4}, len(brokers))...)
	for i, bundles := range brokers {
		for _, size := range bundles {
			c.Add("t/n", i, size, 1)
		}
	}
	return c
}

// relief plans during maintenance, where only overload is relieved. It returns each broker's percentage afterwards.
func relief(c *loadtest.Cluster) (plan.Plan, []float64) {
	snap := c.Snapshot()
	snap.Maintenance = true
	p, _ := manager().Shed(snap, nil, nil, nil)
	after := make([]float64, len(c.Cores))
	for _, b := range snap.Bundles {
		if i := slices.IndexFunc(p.Decisions, func(d plan.Decision) bool { return d.Bundle == b.Name }); i >= 0 {
			b.Owner = p.Decisions[i].Destination
		}
		after[snap.BrokerIndex(b.Owner)] += (b.Stats.MsgThroughputIn + b.Stats.MsgThroughputOut) / 1e6
	}
	return p, after
}

func TestRoomIsMadeForALargeBundle(t *testing.T) {
	small := slices.Repeat([]float64{10}, 7)
	p, after := relief(loaded([]float64{47, 47}, small, small, small))
	if slices.Max(after) > 85 || len(p.Decisions) < 2 {
		t.Fatalf("brokers end at %v: %s", after, p.Outcome)
	}
	large := p.Decisions[len(p.Decisions)-1]
	for _, d := range p.Decisions[:len(p.Decisions)-1] {
		if d.Group != large.Bundle || d.Source != large.Destination || d.Why.Code != "MAKES_ROOM" {
			t.Errorf("%+v does not make room for %+v", d, large)
		}
	}
	if large.Group != large.Bundle || !strings.Contains(p.Outcome.Text, "b-0:8080, goes from 1.24x to ") {
		t.Errorf("%+v: %s", large, p.Outcome)
	}
}

func TestOverloadedBrokersAreLeveled(t *testing.T) {
	tens := func(n int) []float64 { return slices.Repeat([]float64{10}, n) }
	if p, after := relief(loaded(tens(15), tens(9), tens(9))); slices.Max(after) > 120 {
		t.Errorf("brokers end at %v: %s", after, p.Outcome)
	}
}

func TestSaturatedBrokerShedsForHiddenDemand(t *testing.T) {
	fives := func(n int) []float64 { return slices.Repeat([]float64{5}, n) }
	_, saturated := relief(loaded(fives(20), fives(8), fives(8)))
	_, unsaturated := relief(loaded(fives(18), fives(8), fives(8)))
	if saturated[0] >= unsaturated[0] || unsaturated[0] > 85 {
		t.Errorf("a saturated broker ends at %v%%, another at %v%%", saturated[0], unsaturated[0])
	}
}

func TestLastingOverloadNamesItsCause(t *testing.T) {
	for want, c := range map[string]*loadtest.Cluster{
		"would be at 90%, so add 1 broker": loaded([]float64{45, 45}, []float64{45, 45}),
		"alone takes 88%":                  loaded([]float64{88}, []float64{40, 42}),
	} {
		if p, _ := relief(c); p.Outcome.Code != "STAYS_OVERLOADED" || !strings.Contains(p.Outcome.Text, want) {
			t.Errorf("%s, want %q", p.Outcome, want)
		}
	}
}

func TestABundleThatFillsAnyBrokerStays(t *testing.T) {
	for cores, moves := range map[float64]int{4.2: 0, 8: 1} {
		c := loadtest.New(4, cores)
		c.Add("t/n", 0, 99, 1)
		c.Add("t/n", 1, 1, 1)
		if p, _ := relief(c); len(p.Decisions) != moves {
			t.Errorf("beside an idle broker with %v cores instead of 4: %s", cores, p.Outcome)
		}
	}
}

func TestAnOverloadIsNotHandedOn(t *testing.T) {
	for _, others := range []float64{50, 56} {
		if p, after := relief(loaded([]float64{50, 50}, []float64{others}, []float64{others})); len(p.Decisions) > 0 {
			t.Errorf("beside brokers at %v%%, brokers end at %v: %s", others, after, p.Outcome)
		}
	}
}
