package scoreboard

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const (
	surgeCount  = 6
	surgeLength = 4 * time.Minute
	surgeEvery  = 8*time.Minute + 10*time.Second // each surge begins at another moment of the statistics minute
)

// surges is 64 equal topics in 32 bundles, on three brokers at 45% of their NICs. One broker after another is taken to
// 110% by the bundles that it owns at that moment. They keep that traffic for surgeLength, wherever they move.
func surges(seed uint64) scenario.Scenario {
	return surgesOf(seed, everyBundle)
}

func everyBundle(owned []string) []string { return owned }

// surgesOf is like surges, but raises only the bundles that pick selects from those of the broker, quietest first.
func surgesOf(seed uint64, pick func(owned []string) []string) scenario.Scenario {
	s := surgesBetween(seed, 0.45, 1.1, pick)
	s.Config.Cost.CPUPerMB = cost.CPUPerMB / 4
	for i := range s.Config.Brokers {
		s.Config.Brokers[i].NICKbit = full / 2 * 8 / 1000
	}
	return s
}

// surgesBetween takes the traffic of one broker after another from a usual fraction of full to a peak.
func surgesBetween(seed uint64, usual, peak float64, pick func(owned []string) []string) scenario.Scenario {
	const brokers, topics = 3, 64
	s := town{seed: seed, sizes: alike(brokers), bundles: 32, load: usual, length: surgeCount*surgeEvery + settle,
		samples: 2 * time.Second, change: func(bundles []simulate.Bundle, total float64) {
			rnd, counts := simulate.NewRand(seed, 12), slices.Repeat([]int{1}, len(bundles))
			for range topics - len(bundles) {
				counts[rnd.IntN(len(counts))]++
			}
			slices.Sort(counts)
			owned := make([]int, brokers)
			for i, n := range slices.Backward(counts) {
				at := slices.Index(owned, slices.Min(owned))
				owned[at] += n
				bundles[i] = simulate.Bundle{Owner: simulate.BrokerID(at), NumTopics: n,
					Traffic: carrying(total * float64(n) / topics)}
			}
		}}.scenario()
	s.Config.Settings.LoadBalancerAutoBundleSplitEnabled = false
	for k := range surgeCount {
		var raised []string
		var factor float64
		scale := func(c *simulate.Cluster, by float64) (err error) {
			for _, name := range raised {
				err = errors.Join(err, c.Scale(name, by))
			}
			return err
		}
		raise := func(c *simulate.Cluster) error {
			topicsOf := map[string]int64{} // topics are equal, so they measure a bundle's traffic
			for _, b := range c.Snapshot().Bundles {
				if b.Owner == simulate.BrokerID(k%brokers) {
					raised, topicsOf[b.Name] = append(raised, b.Name), max(b.Stats.Topics, 1)
				}
			}
			traffic := func() (sum float64) {
				for _, name := range raised {
					sum += float64(topicsOf[name])
				}
				return sum
			}
			slices.SortStableFunc(raised, func(a, b string) int { return cmp.Compare(topicsOf[a], topicsOf[b]) })
			all := traffic()
			raised = pick(raised)
			factor = 1 + (peak*full/c.Sample(simulate.Throughput).Loads[k%brokers]-1)*all/traffic()
			return scale(c, factor)
		}
		at := settle + time.Duration(k)*surgeEvery
		s.Changes = append(s.Changes, scenario.Change{After: at, What: "surge", Do: raise},
			scenario.Change{After: at + surgeLength, What: "end of the surge",
				Do: func(c *simulate.Cluster) error { return scale(c, 1/factor) }})
	}
	return s
}
