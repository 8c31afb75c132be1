package placement_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/topics/event"
)

type change = func(*balance.Snapshot)

// on changes some brokers.
func on(do func(*balance.Broker), brokers ...int) change {
	return func(s *balance.Snapshot) {
		for _, i := range brokers {
			do(&s.Brokers[i])
		}
	}
}

func isolate(minLimit int, primary, secondary string) change {
	return func(s *balance.Snapshot) {
		s.Policies = policy.New([]policy.Isolation{{Name: "p", Namespaces: []string{"t/a"}, Primary: []string{primary},
			Secondary: []string{secondary}, AutoFailover: policy.AutoFailover{MinLimit: minLimit}}}, nil, nil, nil)
	}
}

func TestWhyABundleCannotGoToEachBroker(t *testing.T) {
	unhealthy := func(b *balance.Broker) { b.Unhealthy = "500" }
	slow := func(b *balance.Broker) { b.PublishLatency = 300 }
	full := func(b *balance.Broker) { b.Load.DirectMemory = event.ResourceUsage{Usage: 97, Limit: 100} }
	weighted := func(s *balance.Snapshot) { s.Settings.LoadBalancerDirectMemoryResourceWeight = 1 }
	upgraded := func(b *balance.Broker) { b.Version = "4.10.0" }
	later := func(s *balance.Snapshot) { s.Settings.PreferLaterVersions = true }
	lost := func(times int, minutesAgo int64) func(*balance.Broker) {
		return func(b *balance.Broker) { b.Losses, b.LostAt = times, b.LoadHeard-minutesAgo*60_000 }
	}
	limit := func(n int64) change { return func(s *balance.Snapshot) { s.Settings.LoadBalancerBrokerMaxTopics = n } }
	grouped := func(s *balance.Snapshot) {
		s.Settings.FailureDomainsEnabled = true
		s.Policies = policy.New(nil, map[string]string{"t/a": "g", "t/c": "G"},
			[]policy.Domain{{Name: "z", Brokers: []string{loadtest.ID(2), loadtest.ID(3)}}}, nil)
	}
	const meets, outage = "ANTI_AFFINITY_CONFLICT", "ALL_BROKERS_UNHEALTHY"
	const waits, unlisted, old = "POLICY_SECONDARY_WAITS", "POLICY_NOT_LISTED", "BROKER_OUTDATED"
	for name, c := range map[string]struct {
		changes []change
		leaving []string
		want    [3]string // for brokers 1 to 3
	}{
		"unhealthy":          {changes: []change{on(unhealthy, 3)}, want: [3]string{2: "BROKER_UNHEALTHY"}},
		"all unhealthy":      {changes: []change{on(unhealthy, 0, 1, 2, 3)}, want: [3]string{outage, outage, outage}},
		"slow":               {changes: []change{on(slow, 2, 3)}, want: [3]string{"", "BROKER_SLOW", "BROKER_SLOW"}},
		"all slow":           {changes: []change{on(slow, 0, 1, 2, 3)}},
		"memory":             {changes: []change{weighted, on(full, 1)}, want: [3]string{"BROKER_SHORT_OF_MEMORY"}},
		"unweighted memory":  {changes: []change{on(full, 1)}},
		"all short":          {changes: []change{weighted, on(full, 0, 1, 2, 3)}},
		"flapping":           {changes: []change{on(lost(2, 15), 1)}, want: [3]string{"BROKER_FLAPPING"}},
		"one crash":          {changes: []change{on(lost(1, 0), 1)}},
		"probation is over":  {changes: []change{on(lost(9, 20), 1)}},
		"repeated rollouts":  {changes: []change{on(lost(2, 1), 1, 2, 3)}},
		"older version":      {changes: []change{later, on(upgraded, 2)}, want: [3]string{old, "", old}},
		"versions ignored":   {changes: []change{on(upgraded, 2)}},
		"latest one is slow": {changes: []change{later, on(upgraded, 2), on(slow, 2)}, want: [3]string{1: "BROKER_SLOW"}},
		"latest one is in another pool": {changes: []change{later, on(upgraded, 3), isolate(1, "b-[012]", "")},
			want: [3]string{2: unlisted}},
		"topic limit":      {changes: []change{limit(35)}, want: [3]string{2: "BROKER_AT_TOPIC_LIMIT"}},
		"all at the limit": {changes: []change{limit(10)}},
		"anti-affinity":    {changes: []change{grouped}, want: [3]string{"", meets, meets}},
		"secondary waits":  {changes: []change{isolate(2, "b-[01]", "b-2")}, want: [3]string{"", waits, unlisted}},
		"leaving primary":  {[]change{isolate(2, "b-[01]", "b-2")}, []string{loadtest.ID(0)}, [3]string{2: unlisted}},
		"enough remain": {[]change{isolate(1, "b-[01]", "b-2")},
			[]string{loadtest.ID(0)}, [3]string{"", waits, unlisted}},
		"leaving elsewhere": {leaving: []string{loadtest.ID(2)}, want: [3]string{1: "BROKER_LEAVING"}},
	} {
		snap := loadtest.New(8, 8, 8, 8).Add("t/a", 0, 10, 10).Add("t/b", 1, 10, 10).Add("t/c", 2, 10, 20).
			Add("t/d", 3, 10, 30).Snapshot()
		on(func(b *balance.Broker) { b.PublishLatency, b.Version = 5, "4.2.4" }, 0, 1, 2, 3)(snap)
		for _, change := range c.changes {
			change(snap)
		}
		rules := placement.New(snap, loadmodel.NewScale(snap), snap.Policies.Over(snap.PolicyBrokers()), c.leaving...)
		for k, want := range c.want {
			if why := rules.Why(0, k+1); why.Code != want || (rules.Check(0, k+1) == placement.None) != (want == "") {
				t.Errorf("%s, broker %d: got %q, want %q", name, k+1, why, want)
			}
		}
	}
}

func TestMovesCountForLaterChecks(t *testing.T) {
	snap := loadtest.New(8, 8, 8).Add("t/a", 0, 1, 10).Add("t/b", 1, 1, 10).Add("t/c", 1, 1, 15).Snapshot()
	snap.Settings.LoadBalancerBrokerMaxTopics = 20
	snap.Policies = policy.New(nil, map[string]string{"t/a": "g", "t/b": "g"}, nil, nil)
	rules := placement.New(snap, loadmodel.NewScale(snap), nil)
	check := func() []placement.Obstacle { return []placement.Obstacle{rules.Check(1, 2), rules.Check(2, 2)} }
	before := check()
	rules.Move(0, 2)
	want := []placement.Obstacle{placement.None, placement.None, placement.Closer, placement.Full}
	if got := append(before, check()...); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}
