package scoreboard

import (
	"math"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// realisticScenarios have what real brokers show and the other scenarios leave out: CPU that is concave and noisy,
// links that queue what they cannot send, and more topics than the sampler reads.
func realisticScenarios() []Scenario {
	cpu := func(usual float64) func(uint64) scenario.Scenario {
		return func(seed uint64) scenario.Scenario {
			return withRealCPU(surgesBetween(seed, trafficFor(usual), trafficFor(1.1), everyBundle))
		}
	}
	concave := func(t town) func(uint64) scenario.Scenario {
		return func(seed uint64) scenario.Scenario {
			t := t // several seeds run at once
			t.seed, t.sizes, t.bundles, t.load, t.skew = seed, alike(3), 33, trafficFor(0.55), 0.3
			t.shape, t.length = flicker, 30*time.Minute
			return withRealCPU(t.scenario())
		}
	}
	return []Scenario{
		{Name: "link-surges", make: linkSurges(0),
			Shows: "the surges on links that queue what they cannot send"},
		{Name: "overstated-nic", make: linkSurges(10),
			Shows: "the same, but the 0.4 Gbit/s links are reported as 10 Gbit/s"},
		{Name: "many-topics", make: manyTopicSurges,
			Shows: "the surges with 1,920 topics, of which half of a broker's bundles take part"},
		{Name: "cpu-surges", make: cpu(0.45),
			Shows: "the surges on concave, noisy CPU, from 45% to 110%"},
		{Name: "tight-cpu-surges", make: cpu(0.57),
			Shows: "the same from 57%, so that every broker must end near 80%"},
		{Name: "concave-unbatched", make: concave(town{change: unbatched}),
			Shows: "unbatched, on concave, noisy CPU"},
		{Name: "concave-costly", make: concave(town{change: costlyBundle}),
			Shows: "costly-bundle, on concave, noisy CPU"},
		{Name: "concave-busy-host", make: concave(town{background: 160}),
			Shows: "another process takes 40% of one broker's concave, noisy CPU"},
		{Name: "all-double", make: allDouble,
			Shows: "all traffic of 4 balanced brokers at 44% doubles for 10 minutes"},
	}
}

// withRealCPU makes the brokers' CPU concave and noisy.
func withRealCPU(x scenario.Scenario) scenario.Scenario {
	x.Config.Cost.CPUCurve, x.Config.Cost.CPUJitter = simulate.RealCPUCurve, simulate.RealCPUJitter
	return x
}

// trafficFor is the fraction of full at which such a broker has a utilization.
func trafficFor(utilization float64) float64 { return math.Pow(utilization, 1/simulate.RealCPUCurve) }

// linkSurges is surges with queues. The brokers report NICs of so many Gbit/s, or with 0 their real speed.
func linkSurges(gbps float64) func(uint64) scenario.Scenario {
	return func(seed uint64) scenario.Scenario {
		s := surges(seed)
		s.Config.Queues = &simulate.Queues{LinkDelay: 60 * time.Millisecond}
		if gbps > 0 {
			s.Config.Settings.LoadBalancerOverrideBrokerNicSpeedGbps = gbps
		}
		return s
	}
}

// manyTopicSurges gives every broker about 640 topics, and raises the busier half of its bundles.
func manyTopicSurges(seed uint64) scenario.Scenario {
	s := surgesOf(seed, func(owned []string) []string { return owned[len(owned)/2:] })
	for i := range s.Config.Namespaces[0].Bundles {
		s.Config.Namespaces[0].Bundles[i].NumTopics *= 30
	}
	return s
}

// allDouble is a cluster in which no move helps, but whose brokers report the change one after another.
func allDouble(seed uint64) scenario.Scenario {
	const brokers, bundles = 4, 32
	scale := func(after time.Duration, by float64) scenario.Change {
		return scenario.Change{After: after, What: "all traffic changes",
			Do: func(c *simulate.Cluster) error { return c.Scale("public/town", by) }}
	}
	return town{seed: seed, sizes: alike(brokers), bundles: bundles, load: 0.44, length: 25 * time.Minute,
		after: []scenario.Change{scale(5*time.Minute, 2), scale(15*time.Minute, 0.5)},
		change: func(all []simulate.Bundle, total float64) {
			for i := range all {
				all[i].Traffic = carrying(total / bundles)
			}
		}}.scenario()
}
