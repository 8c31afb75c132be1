// Package schedule generates the fault schedules that the integration tests run on real brokers. A schedule is a pure
// function of its seed.
package schedule

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// Fault is what goes wrong in an episode.
type Fault string

// The faults.
const (
	FrozenBookie    Fault = "frozen bookie"
	ReadOnlyBookie  Fault = "read-only bookie"
	FrozenZooKeeper Fault = "frozen ZooKeeper"
	StarvedBroker   Fault = "starved broker"
	SlowLoads       Fault = "slow topic loads"
	BrokerKill      Fault = "broker kill"
	LeaderKill      Fault = "leader kill" // of Ballast's leader
)

// Outage reports whether the fault takes away the cluster's storage or metadata.
func (f Fault) Outage() bool { return f == FrozenBookie || f == ReadOnlyBookie || f == FrozenZooKeeper }

// Stress is what gives the balancer work during a fault.
type Stress string

// The kinds of stress.
const (
	Surge Stress = "surge" // one broker's topics overload it
	Drain Stress = "drain" // an operator empties one broker
)

// Episode is one fault with its stress. Its times count from its start.
type Episode struct {
	Fault  Fault
	Stress Stress
	// Broker is the index of the broker under stress, which is also the starved one. In a broker kill it is the victim,
	// and another broker is under stress.
	Broker   int
	LoadTime time.Duration // of a topic, with SlowLoads

	FaultAt, StressAt, FaultEnd time.Duration
	// Tail is how long the stress continues after the brokers have recovered from the fault.
	Tail time.Duration
}

// Length is how long the episode takes, apart from the brokers' recovery.
func (e Episode) Length() time.Duration { return e.FaultEnd + e.Tail }

func (e Episode) String() string {
	fault := string(e.Fault)
	if e.Fault == SlowLoads {
		fault += fmt.Sprintf(" (%v each)", e.LoadTime)
	}
	return fmt.Sprintf("%s from %v to %v; %s from %v until %v after recovery; broker %d", fault, e.FaultAt, e.FaultEnd,
		e.Stress, e.StressAt, e.Tail, e.Broker+1)
}

// Schedule is a sequence of episodes.
type Schedule []Episode

// lengths has the seconds that each fault lasts. Outages and broker kills outlast a metadata session of 30s. A starved
// broker must be relieved within two minutes. Slow loads leave time to decide on a move and then to give up on it.
var lengths = []struct {
	fault             Fault
	least, most, tail int
}{
	{FrozenBookie, 40, 60, 35},
	{ReadOnlyBookie, 40, 60, 35},
	{FrozenZooKeeper, 40, 50, 35},
	{StarvedBroker, 125, 130, 10},
	{SlowLoads, 90, 100, 10},
	{BrokerKill, 35, 45, 15},
	{LeaderKill, 30, 40, 10},
}

// Generate returns a schedule of about ten minutes for so many brokers. It has every fault once.
func Generate(seed uint64, brokers int) Schedule {
	random := rand.New(rand.NewPCG(seed, 0))
	seconds := func(least, most int) time.Duration {
		return time.Duration(least+random.IntN(most-least+1)) * time.Second
	}
	var s Schedule
	stresses, turn := []Stress{Surge, Drain}, random.IntN(2)
	for _, i := range random.Perm(len(lengths)) {
		l := lengths[i]
		e := Episode{Fault: l.fault, Stress: Surge, Broker: random.IntN(brokers), Tail: seconds(l.tail, l.tail)}
		if l.fault != StarvedBroker { // a drain would relieve it, whatever the balancer does
			e.Stress, turn = stresses[turn], 1-turn
		}
		if l.fault == BrokerKill || l.fault == LeaderKill {
			e.FaultAt = seconds(2, 10) // moves can be in flight
		} else {
			e.StressAt = seconds(2, 10)
		}
		if l.fault == SlowLoads {
			e.LoadTime = seconds(35, 55)
		}
		e.FaultEnd = e.FaultAt + seconds(l.least, l.most)
		s = append(s, e)
	}
	return s
}

// Length is how long the schedule takes, apart from the brokers' recoveries.
func (s Schedule) Length() (sum time.Duration) {
	for _, e := range s {
		sum += e.Length()
	}
	return sum
}

// Halves cuts the schedule between the two episodes that are nearest to its middle.
func (s Schedule) Halves() [2]Schedule {
	difference := func(cut int) time.Duration { return (s[:cut].Length() - s[cut:].Length()).Abs() }
	best := 0
	for cut := range s {
		if difference(cut) < difference(best) {
			best = cut
		}
	}
	return [2]Schedule{s[:best], s[best:]}
}

// String lists the episodes, one on each line.
func (s Schedule) String() string {
	var b strings.Builder
	for i, e := range s {
		fmt.Fprintf(&b, "%d. %v\n", i+1, e)
	}
	return b.String()
}
