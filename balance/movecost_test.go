package balance_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	whole, lower, upper = "t/n/0x00000000_0xffffffff", "t/n/0x00000000_0x80000000", "t/n/0x80000000_0xffffffff"
	costlyTopic         = "persistent://t/n/orders"
)

func TestCostsFollowASplit(t *testing.T) {
	home, other := lower, upper
	if event.TopicHash(costlyTopic) >= 0x80000000 {
		home, other = upper, lower
	}
	for name, tc := range map[string]struct {
		cost balance.MoveCost
		want []string
	}{
		"one topic": {balance.MoveCost{Kind: balance.CostAckHoles, Scope: whole, Topic: costlyTopic}, []string{whole, home}},
		"several topics": {balance.MoveCost{Kind: balance.CostNonPersistent, Scope: whole, Topic: costlyTopic, Count: 2},
			[]string{whole, home, other}},
		"the bundle": {balance.MoveCost{Kind: balance.CostSlowLoad, Scope: whole}, []string{whole, home, other}},
		"a neighbor": {balance.MoveCost{Kind: balance.CostSlowLoad, Scope: home}, []string{whole, home}},
		"another assigner": {balance.MoveCost{Kind: balance.CostAckHoles, Scope: other, Topic: costlyTopic},
			[]string{whole, other}},
		"the namespace": {balance.MoveCost{Kind: balance.CostTransactions, Scope: "t/n", Topic: costlyTopic},
			[]string{whole, home, other}},
	} {
		account, _ := balance.MoveCosts(nil).With(tc.cost)
		var got []string
		for _, bundle := range []string{whole, home, other, "t/other/0x00000000_0xffffffff"} {
			if len(account.Of(bundle)) > 0 {
				got = append(got, bundle)
			}
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
		if why := tc.cost.Reason(); why.IsZero() || strings.Contains(why.Text, "{") {
			t.Errorf("%s: the warning is %+v", name, why)
		}
	}
}

func TestAccountKeepsTheLatestObservation(t *testing.T) {
	seen := func(at int64) balance.MoveCost {
		return balance.MoveCost{Kind: balance.CostTransactions, Scope: "t/n", At: at, Until: at + 10}
	}
	first, added := balance.MoveCosts(nil).With(seen(5))
	second, addedAgain := first.With(seen(9), seen(7))
	if !added || addedAgain || !cmp.Equal(second.All(), []balance.MoveCost{seen(9)}) || first.All()[0] != seen(5) {
		t.Errorf("added %v and %v: first %+v, second %+v", added, addedAgain, first, second)
	}
	if !second.Current(18).Transactional("t/n") || second.Current(19) != nil || !second.Transactional("t/n") {
		t.Errorf("it must expire at 19 and leave the earlier account alone: %+v", second)
	}
}

func TestCostLevels(t *testing.T) {
	slow := func(bundle, broker string) balance.MoveCost {
		return balance.MoveCost{Kind: balance.CostSlowLoad, Scope: bundle, Broker: broker}
	}
	const held, plain = "t/held/0x00000000_0xffffffff", "t/plain/0x00000000_0xffffffff"
	snap := &balance.Snapshot{Bundles: []balance.Bundle{{Name: lower}, {Name: upper}, {Name: held}, {Name: plain}}}
	snap = snap.WithCosts(slow(whole, "a"), slow(lower, "a"), slow(upper, "b"),
		balance.MoveCost{Kind: balance.CostExclusiveProducer, Scope: held, Topic: "persistent://t/held/lock"})
	want := map[int]balance.CostLevel{0: balance.CostHigh, 1: balance.CostSevere, 2: balance.CostHigh}
	if diff := cmp.Diff(want, snap.CostLevels()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := snap.CostsOf(held); len(got) != 1 || got[0].Topic != "persistent://t/held/lock" {
		t.Errorf("the costs are %+v", got)
	}
}
