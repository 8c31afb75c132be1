package scoreboard

import (
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Who has the bundles at the start.

// first gives them to the first n brokers.
func first(n int) func(int) int { return func(bundle int) int { return bundle % n } }

// leaning gives the first of n brokers most, and the last ones few.
func leaning(n int) func(int) int {
	return func(bundle int) int {
		i := bundle % (n * n)
		return min(i/n, i%n)
	}
}

// How traffic changes.

func noise(_ int, seed uint64) simulate.Shape {
	return simulate.Noise{Seed: seed, Amplitude: 0.35, Every: time.Minute} // uniform: a deviation of 20 %
}

func flicker(_ int, seed uint64) simulate.Shape {
	return simulate.Noise{Seed: seed, Amplitude: 0.05, Every: time.Minute}
}

// inTurns makes every other broker busy at a time, as long as the bundles are where they began.
func inTurns(bundle int, _ uint64) simulate.Shape {
	return simulate.Square{Period: 4 * time.Minute, Phase: time.Duration(bundle%2) * 2 * time.Minute, Duty: 0.5,
		High: 1.9, Low: 0.1}
}

func daily(bundle int, _ uint64) simulate.Shape {
	return simulate.Daily{Phase: time.Duration(bundle%2) * 12 * time.Hour, High: 1.6, Low: 0.4}
}

func noisyDay(bundle int, seed uint64) simulate.Shape {
	return simulate.Product{daily(bundle, seed), simulate.Noise{Seed: seed, Amplitude: 0.2, Every: time.Minute}}
}

// growing makes every other bundle grow.
func growing(bundle int, _ uint64) simulate.Shape {
	if bundle%2 > 0 {
		return nil
	}
	return simulate.Growth{PerHour: 2, Limit: 3}
}

// crowd multiplies the traffic of a tenth of the bundles, at times (after the scenario begins) and for so long each.
func crowd(by float64, timesAndLengths ...time.Duration) func(int, uint64) simulate.Shape {
	return func(bundle int, seed uint64) simulate.Shape {
		if simulate.NewRand(seed, 11).IntN(10) > 0 {
			return nil
		}
		var out simulate.Product
		for i := 0; i < len(timesAndLengths); i += 2 {
			at := settle + timesAndLengths[i]
			out = append(out, simulate.Step{At: at, Before: 1, After: by}, simulate.Step{At: at + timesAndLengths[i+1],
				Before: 1, After: 1 / by})
		}
		return out
	}
}

// giant makes the first bundle a single topic of one and a half times what each of ten brokers has to bear.
func giant(bundles []simulate.Bundle, total float64) {
	const part = 0.15
	own := bundles[0].Traffic.Throughput() / total
	for i := range bundles {
		bundles[i].Traffic = bundles[i].Traffic.Times((1 - part) / (1 - own))
	}
	bundles[0].Traffic, bundles[0].NumTopics = carrying(part*total), 1
}

// hot makes the first bundle a single topic that has next to no traffic until some time after the scenario begins, and
// then half of what each of ten brokers has to bear.
func hot(after time.Duration) func([]simulate.Bundle, float64) {
	return func(bundles []simulate.Bundle, total float64) {
		const part, before = 0.05, 0.01
		bundles[0].Traffic, bundles[0].NumTopics = carrying(part*total), 1
		bundles[0].Shape = simulate.Product{bundles[0].Shape, simulate.Step{At: settle + after, Before: before, After: 1}}
	}
}

// rolling restarts brokers one after another; each is away for 40 seconds.
func rolling(brokers int, every time.Duration) []scenario.Change {
	var out []scenario.Change
	for i := range brokers {
		at := 5*time.Minute + time.Duration(i)*every
		out = append(out,
			scenario.Change{After: at, What: "stop " + simulate.BrokerID(i),
				Do: func(c *simulate.Cluster) error { return c.Stop(simulate.BrokerID(i)) }},
			scenario.Change{After: at + 30*time.Second, What: "start " + simulate.BrokerID(i),
				Do: func(c *simulate.Cluster) error { return c.Restart(simulate.BrokerID(i)) }})
	}
	return out
}

// flapping is one broker that is lost some times, for a minute each.
func flapping(times int, every time.Duration) []scenario.Change {
	var out []scenario.Change
	for i := range times {
		at := 5*time.Minute + time.Duration(i)*every
		out = append(out,
			scenario.Change{After: at, What: "lost",
				Do: func(c *simulate.Cluster) error { return c.Kill(simulate.BrokerID(3)) }},
			scenario.Change{After: at + time.Minute, What: "back",
				Do: func(c *simulate.Cluster) error { return c.Restart(simulate.BrokerID(3)) }})
	}
	return out
}

// isolated is two namespaces, which may be on the first brokers and from another one on, and are on one or two of them
// at the start.
func isolated(first, from int) func(seed uint64) scenario.Scenario {
	return func(seed uint64) scenario.Scenario {
		s := town{seed: seed, sizes: alike(8), bundles: 80, load: 0.25, skew: 0.6, owner: func(bundle int) int {
			if bundle < 30 {
				return 0
			}
			return from + bundle%2
		}}.scenario()
		all := s.Config.Namespaces[0].Bundles
		s.Config.Namespaces = []simulate.Namespace{{Name: "one/town", Bundles: all[:30]},
			{Name: "two/town", Bundles: all[30:]}}
		s.Config.Policies = policy.New([]policy.Isolation{
			{Name: "one", Namespaces: []string{"one/.*"}, Primary: []string{fmt.Sprintf("broker-[0-%d]", first-1)}},
			{Name: "two", Namespaces: []string{"two/.*"}, Primary: []string{fmt.Sprintf("broker-[%d-7]", from)}},
		}, nil, nil, nil)
		return s
	}
}
