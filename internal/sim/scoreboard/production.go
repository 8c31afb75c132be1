package scoreboard

import (
	"time"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// hourlyJobs makes a third of the bundles of two brokers (of six) run a ten-minute job every hour.
func hourlyJobs(bundle int, seed uint64) simulate.Shape {
	if bundle%18 > 1 {
		return flicker(bundle, seed)
	}
	return simulate.Square{Period: time.Hour, Phase: time.Duration(15+bundle%2*25) * time.Minute, Duty: 1.0 / 6,
		High: 6, Low: 0.2}
}

// catchUpReads makes the consumers of one bundle after another read a backlog for eight minutes, which adds a fifth of
// a broker's capacity.
func catchUpReads(bundles []simulate.Bundle, _ float64) {
	for i := range 5 {
		b := &bundles[i*7]
		b.Shape = backlogRead{base: b.Traffic, start: settle + time.Duration(15+20*i)*time.Minute}
	}
}

type backlogRead struct {
	base  simulate.Traffic
	start time.Duration
}

func (r backlogRead) Demand(elapsed time.Duration) simulate.Traffic {
	if elapsed < r.start || elapsed >= r.start+8*time.Minute {
		return r.base
	}
	return r.base.Plus(simulate.Traffic{BytesOut: full / 5, MsgOut: full / 5 / message})
}

func (r backlogRead) Factor(elapsed time.Duration) float64 {
	return r.Demand(elapsed).Throughput() / r.base.Throughput()
}

// manyTopics gives every bundle 24 equal topics.
func manyTopics(bundles []simulate.Bundle, _ float64) {
	for i := range bundles {
		bundles[i].NumTopics, bundles[i].Shares = 24, nil
	}
}

// unbatched makes the bundles of the first of three brokers cost 2.2 times the usual CPU.
func unbatched(bundles []simulate.Bundle, _ float64) {
	for i := 0; i < len(bundles); i += 3 {
		t := &bundles[i].Traffic
		t.CPU = 1.2 * cost.CPUPerMB * t.Throughput() / 1e6
	}
}

// costlyBundle makes the first bundle cost two cores more, as a Key_Shared subscription with a slow consumer can.
func costlyBundle(bundles []simulate.Bundle, _ float64) { bundles[0].Traffic.CPU = 200 }

// antiAffinity is two namespaces of one anti-affinity group, each on one of six brokers.
func antiAffinity(seed uint64) scenario.Scenario {
	const blue = 32
	s := town{seed: seed, sizes: alike(6), bundles: 48, load: 0.25, skew: 0.4,
		owner: func(bundle int) int { return bundle / blue }}.scenario()
	all := s.Config.Namespaces[0].Bundles
	s.Config.Namespaces = []simulate.Namespace{{Name: "pay/blue", Bundles: all[:blue]},
		{Name: "pay/green", Bundles: all[blue:]}}
	s.Config.Policies = policy.New(nil, map[string]string{"pay/blue": "pay", "pay/green": "pay"}, nil, nil)
	return s
}
