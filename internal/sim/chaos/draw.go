package chaos

import (
	"cmp"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const (
	drawnDuration = 30 * time.Minute
	// Events begin between these two times, and end early enough to leave a time in which Calm can be judged.
	firstEvent, lastEvent = time.Minute, 8 * time.Minute
	lastEnd               = drawnDuration - calmAfter - 2*time.Minute
	// crowd is how soon after a schedule's focus half of its events begin, because faults do most harm together.
	crowd = 45 * time.Second
)

// Draw returns the schedule of a seed. Each kind of event draws from a stream of its own, so that a new kind changes
// only the schedules that enable it.
func Draw(seed uint64) Schedule {
	s := Schedule{Seed: seed, Duration: drawnDuration, Cluster: drawCluster(stream(seed, "cluster"))}
	s.Cluster.drawFragile(stream(seed, "fragile"))
	s.Cluster.drawTraffic(stream(seed, "traffic"))
	focus := secondsIn(firstEvent, lastEvent-crowd).duration(stream(seed, "focus"))
	if s.drawEvents(clusterKinds, focus); len(s.Events) == 0 {
		rnd := stream(seed, "any kind")
		s.Events = []Event{clusterKinds[rnd.IntN(len(clusterKinds))].draw(rnd, len(s.Cluster.Brokers), focus)}
	}
	s.drawEvents(topicKinds, focus)
	slices.SortStableFunc(s.Events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return s
}

// drawEvents adds events of those of some kinds that the seed enables.
func (s *Schedule) drawEvents(kinds []kind, focus time.Duration) {
	for i := range kinds {
		k, rnd := &kinds[i], stream(s.Seed, kinds[i].name)
		if rnd.Float64() >= k.odds {
			continue
		}
		for range 1 + rnd.IntN(2) {
			if e := k.draw(rnd, len(s.Cluster.Brokers), focus); !slices.ContainsFunc(s.Events, e.collides) {
				s.Events = append(s.Events, e)
			}
		}
	}
}

// drawCluster returns a cluster that can lose its largest broker while no event raises its traffic.
func drawCluster(rnd *rand.Rand) Cluster {
	c := Cluster{Manager: pick(rnd, Modular, Extensible), ReportedMbit: pick(rnd, 0, overstatedMbit),
		LinkQueue: pick(rnd, 0, 20*time.Millisecond, 60*time.Millisecond)}
	coresPerSize := pick(rnd, 0.5, 1, 2) // with the first, CPU is scarcer than the link
	total, largest := 0.0, 0.0
	for range 3 + min(rnd.IntN(10), rnd.IntN(10)) { // small clusters have less room, and cost less to simulate
		size := pick(rnd, 1, 1, 1.5, 2)
		b := Broker{Cores: size * coresPerSize, LinkMbit: span{10 * size, 15 * size}.draw(rnd)}
		c.Brokers = append(c.Brokers, b)
		total, largest = total+b.capacity(), max(largest, b.capacity())
	}
	c.Policies = len(c.Brokers) >= policyBrokers && rnd.IntN(3) == 0
	most := min(0.55, 0.8*(total-largest)/total)
	if c.Policies {
		most = 0.3 // one primary can have twice the size of the other
	}
	c.Utilization = span{0.25, most}.draw(rnd)
	return c
}

// drawTraffic gives each trait to about a quarter of the clusters.
func (c *Cluster) drawTraffic(rnd *rand.Rand) {
	c.Quorum = pick(rnd, 0, 0, 0, pick(rnd, 2, maxQuorum))
	c.RealCPU = rnd.IntN(4) == 0
	c.Bursty = rnd.IntN(4) == 0
}

func (k *kind) draw(rnd *rand.Rand, brokers int, focus time.Duration) Event {
	start := pick(rnd, secondsIn(firstEvent, lastEvent), secondsIn(focus, focus+crowd))
	e := Event{Kind: k.name, At: start.duration(rnd), Size: k.size.draw(rnd)}
	if k.early {
		e.At = secondsIn(time.Second, firstEvent).duration(rnd)
	}
	if e.At < k.notBefore {
		e.At += k.notBefore
	}
	e.For = min(k.seconds.duration(rnd), lastEnd-e.At)
	if k.hasBroker() {
		e.Broker = 1 + rnd.IntN(brokers)
	}
	return e
}

// stream returns the random numbers that a seed gives to one purpose.
func stream(seed uint64, purpose string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(purpose))
	return simulate.NewRand(seed, h.Sum64())
}

func pick[T any](rnd *rand.Rand, choices ...T) T { return choices[rnd.IntN(len(choices))] }

// span is the range of a value that is drawn.
type span struct{ low, high float64 }

func secondsIn(low, high time.Duration) span { return span{low.Seconds(), high.Seconds()} }

// draw returns a value with two decimals, which reads well in a schedule.
func (s span) draw(rnd *rand.Rand) float64 {
	return math.Round(100*(s.low+float64((s.high-s.low)*rnd.Float64()))) / 100
}

// duration returns whole seconds.
func (s span) duration(rnd *rand.Rand) time.Duration { return time.Duration(s.draw(rnd)) * time.Second }
