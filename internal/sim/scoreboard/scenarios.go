package scoreboard

import (
	"time"

	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Scenario is a cluster and what happens to it, made anew for each seed.
type Scenario struct {
	Name  string
	Shows string
	once  bool // it has no randomness, so one seed is enough
	make  func(seed uint64) scenario.Scenario
}

// Scenarios are all of them: those that begin uneven, those in which brokers come and go, those whose traffic changes,
// those whose figures are bad, and the cases that users of Pulsar reported.
func Scenarios() []Scenario {
	var out []Scenario
	add := func(name, shows string, t town) {
		out = append(out, Scenario{Name: name, Shows: shows,
			make: func(seed uint64) scenario.Scenario {
				t := t // several seeds run at once
				t.seed = seed
				return t.scenario()
			}})
	}
	const hour, minute = time.Hour, time.Minute
	ten := town{sizes: alike(10), bundles: 160, load: 0.5, skew: 0.6}
	with := func(t town, change func(*town)) town { change(&t); return t }

	add("one-of-three", "3 brokers, everything on one", town{sizes: alike(3), bundles: 32, load: 0.3, skew: 0.6,
		owner: first(1)})
	add("overloaded", "the same, but the broker is saturated and understates demand",
		town{sizes: alike(3), bundles: 32, load: 0.6, skew: 0.6, owner: first(1)})
	add("two-of-ten", "10 brokers, everything on two", with(ten, func(t *town) { t.load, t.owner = 0.18, first(2) }))
	add("zipf", "10 brokers with as many bundles each, topics by Zipf's law", with(ten, func(t *town) { t.skew = 0.9 }))
	add("few-bundles", "14 bundles on 4 brokers", town{sizes: alike(4), bundles: 14, load: 0.4, skew: 0.6})
	add("giant-topic", "one topic carries 1.5x a broker's fair share", with(ten, func(t *town) { t.change = giant }))
	add("big-bundles", "8 bundles on 3 brokers, one of them twice as large",
		town{sizes: []float64{1, 1, 2}, bundles: 8, load: 0.4, skew: 0.4})
	add("thirty", "30 brokers, two of them idle", town{sizes: alike(30), bundles: 480, load: 0.5, skew: 0.6,
		shape: flicker, owner: first(28)})
	add("sizes", "9 brokers of sizes 1/2, 1 and 2 with as many bundles each", with(ten, func(t *town) {
		t.sizes, t.load = []float64{0.5, 1, 2, 0.5, 1, 2, 0.5, 1, 2}, 0.4
	}))
	add("small-bundles", "1000 bundles, the first of 10 brokers have most", with(ten, func(t *town) {
		t.bundles,
			t.owner = 1000, leaning(10)
	}))
	out = append(out, Scenario{Name: "isolation",
		Shows: "policies keep 3 brokers for one namespace and 5 for another, each on one broker", make: isolated(3, 3)})
	out = append(out, Scenario{Name: "overlap", Shows: "the same, but 2 of the 8 brokers are for both namespaces",
		make: isolated(5, 3)})
	add("all-full", "4 brokers between 90 and 100 %: there is nowhere to go",
		town{sizes: alike(4), bundles: 64, load: 0.95, skew: 0.1})

	add("eleventh", "10 brokers, an eleventh joins", with(ten, func(t *town) {
		t.after = []scenario.Change{{After: 5 * minute, What: "an eleventh broker",
			Do: func(c *simulate.Cluster) error { return c.AddBroker(machine(10, 1)) }}}
	}))
	add("lost-and-back", "one of 10 brokers is lost, and back 10 minutes later", with(ten, func(t *town) {
		t.after = []scenario.Change{
			{After: 5 * minute, What: "lost", Do: func(c *simulate.Cluster) error { return c.Kill(simulate.BrokerID(3)) }},
			{After: 15 * minute, What: "back", Do: func(c *simulate.Cluster) error { return c.Restart(simulate.BrokerID(3)) }},
		}
	}))
	add("rolling-restart", "10 brokers restart, one every 3 minutes", with(ten,
		func(t *town) { t.after = rolling(10, 3*minute) }))

	add("flapping", "one of 10 brokers is lost every 6 minutes, and back a minute later",
		with(ten, func(t *town) { t.after = flapping(6, 6*minute) }))

	add("noise-16", "20 % noise a minute, 16 bundles a broker", with(ten, func(t *town) {
		t.shape,
			t.length = noise, 2*hour
	}))
	add("noise-5", "20 % noise a minute, 5 bundles a broker", with(ten, func(t *town) {
		t.bundles, t.shape, t.length = 50,
			noise, 2*hour
	}))
	add("square-wave", "each half of the brokers is busy every other 2 minutes",
		with(ten, func(t *town) { t.load, t.shape = 0.4, inTurns }))
	add("crowd", "a tenth of the bundles has 6 times the traffic for 20 minutes",
		with(ten, func(t *town) { t.load, t.shape = 0.4, crowd(6, 10*minute, 20*minute) }))
	add("hot-topic", "one topic takes half of a broker's fair share from one minute to the next", with(ten, func(t *town) {
		t.shape, t.change = flicker, hot(10*minute)
	}))
	add("blips", "a tenth of the bundles has 4 times the traffic for 90 s, three times", with(ten, func(t *town) {
		t.load, t.shape = 0.4, crowd(4, 10*minute, 90*time.Second, 25*minute, 90*time.Second, 40*minute, 90*time.Second)
	}))
	add("daily-waves", "two groups of brokers have their day when the other has its night, 24 hours",
		town{sizes: alike(6), bundles: 72, load: 0.4, skew: 0.6,
			shape: daily, length: 24 * hour, samples: minute})
	add("noisy-day", "6 brokers of different size in daily waves with noise, 12 hours",
		town{sizes: []float64{1, 2, 1, 2, 1, 2}, bundles: 90, load: 0.4, skew: 0.6,
			shape: noisyDay, length: 12 * hour, samples: minute})
	add("growth", "half of the bundles grow to three times their traffic within an hour",
		with(ten, func(t *town) { t.load, t.shape = 0.3, growing }))
	add("steady-day", "steady load for 24 hours", town{sizes: alike(6), bundles: 72, load: 0.5, skew: 0.6,
		length: 24 * hour, samples: minute})

	six := town{sizes: alike(6), bundles: 96, load: 0.4, skew: 0.6, shape: flicker}
	add("plain-restart", "one of 6 brokers restarts without a drain", with(six, func(t *town) {
		t.load, t.after = 0.6, rolling(1, 0)
	}))
	add("catch-up", "five backlog reads of 8 minutes on a cluster with headroom", with(six, func(t *town) {
		t.load, t.change, t.length = 0.3, catchUpReads, 2*hour
	}))
	add("hourly-batch", "two groups of bundles run a 10-minute job every hour, 6 hours", with(six, func(t *town) {
		t.shape, t.length, t.samples = hourlyJobs, 6*hour, 30*time.Second
	}))
	add("four-bundles", "a namespace with 4 bundles on 6 brokers", with(six, func(t *town) {
		t.bundles, t.change = 4, manyTopics
	}))
	out = append(out, Scenario{Name: "anti-affinity", make: antiAffinity,
		Shows: "two namespaces of an anti-affinity group, each on one of 6 brokers"})

	three := town{sizes: alike(3), bundles: 33, load: 0.45, skew: 0.3, shape: flicker, length: 30 * minute}
	add("unbatched", "equal traffic on 3 brokers, but on one it costs 2.2x the CPU",
		with(three, func(t *town) { t.change = unbatched }))
	add("costly-bundle", "one bundle with ordinary traffic costs half of a broker's CPU",
		with(three, func(t *town) { t.change = costlyBundle }))
	add("busy-host", "another process takes half of one broker's CPU",
		with(three, func(t *town) { t.background = 200 }))

	out = append(out, Scenario{Name: "surges", make: surges,
		Shows: "3 brokers at 45% of their NIC; six times, the topics of one take it to 110% for 4 minutes"})
	out = append(out, realisticScenarios()...)

	out = append(out, Scenario{Name: "namespace-surges", make: namespaceSurges,
		Shows: "3 brokers join 6 in three zones; then three namespaces in turn have 2.5x the traffic for 8 minutes"})
	add("zone-lost", "one of three zones is lost with its 3 brokers, and back 5 minutes later",
		town{sizes: alike(9), zones: 3, bundles: 144, load: 0.45, skew: 0.6, shape: flicker, after: zoneOutage(9, 3)})

	bad := town{sizes: alike(6), bundles: 96, load: 0.4, skew: 0.6, owner: leaning(6), shape: flicker, settle: 10 * minute}
	figures := func(f simulate.FigureFaults, brokers int) []scenario.Change {
		var all []scenario.Change
		for i := range brokers {
			all = append(all, scenario.Change{After: -10 * minute, What: "bad figures",
				Do: func(c *simulate.Cluster) error { return c.SetFigureFaults(simulate.BrokerID(i), f) }})
		}
		return all
	}
	add("late-figures", "6 imbalanced brokers whose load data is 5 minutes old", with(bad,
		func(t *town) { t.after = figures(simulate.FigureFaults{Late: 5 * minute}, 6) }))
	add("late-crowd", "the crowd on 6 brokers whose load data is 3 minutes old", with(bad, func(t *town) {
		t.owner, t.shape, t.after = nil, crowd(6, 10*minute, 20*minute), figures(simulate.FigureFaults{Late: 3 * minute}, 6)
	}))
	add("half-missing", "6 imbalanced brokers, half of the statistics missing each minute", with(bad, func(t *town) {
		t.after = figures(simulate.FigureFaults{Missing: 0.5}, 6)
	}))
	add("nonsense", "6 imbalanced brokers, one reports invalid load", with(bad,
		func(t *town) { t.after = figures(simulate.FigureFaults{Nonsense: true}, 1) }))

	for _, s := range scenario.Cases() {
		out = append(out, Scenario{Name: "case-" + s.Name, Shows: s.Shows, once: true,
			make: func(uint64) scenario.Scenario { return s }})
	}
	return out
}
