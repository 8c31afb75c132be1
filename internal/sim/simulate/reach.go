package simulate

import (
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/policy"
)

// overOf is the highest of the loads over the least that could be reached (LeastLevel): 1 = nobody could do better.
// Where policies keep brokers apart it is the worst group's. loads are those of all brokers, in their order.
func (c *Cluster) overOf(m Measure, loads []float64) float64 {
	worst := 1.0
	for _, group := range c.groups() {
		highest := 0.0
		for _, i := range group {
			highest = max(highest, loads[i])
		}
		n := c.needs(m, group, func(x *bundle) Traffic { return x.demand(c.Elapsed()) })
		if least := n.weight * n.leastLevel(c.indivisible(group, n.have)); least > 0 {
			worst = max(worst, highest/least)
		}
	}
	return worst
}

// indivisible returns the smallest units of load that can be placed: topics where the cluster splits bundles, otherwise
// the bundles themselves. An imbalance that a split could fix therefore counts.
func (c *Cluster) indivisible(group []int, bundles [][]Weight) [][]Weight {
	if !c.cfg.Settings.LoadBalancerAutoBundleSplitEnabled {
		return bundles
	}
	topics := c.scratch.topics[:0]
	for k, i := range group {
		for j, x := range c.brokers[i].serving {
			shares := 0.0
			for _, t := range x.topics {
				shares += t.Share
			}
			for _, t := range x.topics {
				if t.Share > 0 {
					topics = append(topics, Weight{bundles[k][j].Load * t.Share / shares, 1})
				}
			}
		}
	}
	c.scratch.topics = topics
	return [][]Weight{topics}
}

// scratch is memory that one sample leaves to the next.
type scratch struct {
	topics []Weight
	needs  [3]need
}

// need is one resource: what brokers have of it, and what each of their bundles takes.
type need struct {
	weight float64
	curve  float64 // as Cost.CPUCurve; have is the price before it
	rooms  []Room
	have   [][]Weight
	used   float64
	there  float64
}

func (n *need) add(r Room, bundles int) {
	last := len(n.have)
	n.rooms, n.have = append(n.rooms, r), slices.Grow(n.have, 1)[:last+1]
	n.have[last] = slices.Grow(n.have[last][:0], bundles)
	n.used, n.there = n.used+r.Fixed, n.there+r.Capacity
}

func (n *need) take(load float64, topics int) {
	last := len(n.have) - 1
	n.have[last] = append(n.have[last], Weight{load, topics})
	n.used += load
}

// leastLevel is LeastLevel on the resource's curve.
func (n *need) leastLevel(have [][]Weight) float64 {
	if n.curve == 0 {
		return LeastLevel(have, n.rooms)
	}
	empty, fixed := make([]Room, len(n.rooms)), 0.0
	for i, r := range n.rooms {
		empty[i].Capacity = r.Capacity
		if r.Capacity > 0 {
			fixed = max(fixed, r.Fixed/r.Capacity)
		}
	}
	low := math.Pow(LeastLevel(have, empty), n.curve)
	high := low + fixed
	for low = max(low, fixed); high-low > 1e-6; {
		if middle := (low + high) / 2; waterLevel(sumOf(have), n.roomsBelow(middle)) > 1 {
			low = middle
		} else {
			high = middle
		}
	}
	return low
}

// roomsBelow returns the price of the bundles that take each broker up to a level on the curve.
func (n *need) roomsBelow(level float64) []Room {
	rooms := make([]Room, len(n.rooms))
	for i, r := range n.rooms {
		if r.Capacity > 0 {
			rooms[i].Capacity = r.Capacity * math.Pow(max(0, level-r.Fixed/r.Capacity), 1/n.curve)
		}
	}
	return rooms
}

func sumOf(have [][]Weight) (sum float64) {
	for _, bundles := range have {
		for _, b := range bundles {
			sum += b.Load
		}
	}
	return sum
}

// needs are what the bundles of these brokers take of the resource that is scarcest, with the traffic that demand
// tells. The result is valid until the next call.
func (c *Cluster) needs(m Measure, group []int, demand func(*bundle) Traffic) *need {
	if m == Throughput {
		n := &need{weight: 1}
		for _, i := range group {
			n.add(Room{Capacity: 1}, len(c.brokers[i].serving))
			for _, x := range c.brokers[i].serving {
				n.take(demand(x).Throughput(), len(x.topics))
			}
		}
		return n
	}
	w := load.WeightsOf(c.settings)
	all := &c.scratch.needs
	for i, weight := range [...]float64{w.CPU, w.BandwidthIn, w.BandwidthOut} {
		all[i] = need{weight: weight, have: all[i].have[:0]}
	}
	all[0].curve = c.cfg.Cost.CPUCurve
	for _, i := range group {
		b := c.brokers[i]
		all[0].add(Room{100 * b.Cores, b.Background.CPU}, len(b.serving))
		all[1].add(Room{b.NICKbit, b.Background.InKbit}, len(b.serving))
		all[2].add(Room{b.NICKbit, b.Background.OutKbit}, len(b.serving))
		for _, x := range b.serving {
			cpu, in, out := b.work(demand(x))
			cpu -= b.Background.CPU
			if all[0].curve > 0 {
				cpu = c.cfg.Cost.linearCPU(demand(x))
			}
			all[0].take(cpu, len(x.topics))
			all[1].take(in-b.Background.InKbit, len(x.topics))
			all[2].take(out-b.Background.OutKbit, len(x.topics))
		}
	}
	scarce := &all[0]
	for i := range all {
		if n := &all[i]; n.there > 0 && n.weight*n.used*scarce.there > scarce.weight*scarce.used*n.there {
			scarce = n
		}
	}
	return scarce
}

// FewestTopics is a lower bound of the topics that must move from where they are until the highest load is at most over
// times the least that could be reached, with the mean traffic of the last ten minutes.
func (c *Cluster) FewestTopics(m Measure, over float64) float64 {
	topics := 0.0
	for _, group := range c.groups() {
		n := c.needs(m, group, c.lately)
		level, rooms := over*n.leastLevel(n.have), n.rooms
		if n.curve > 0 {
			level, rooms = 1, n.roomsBelow(level)
		}
		topics += FewestTopics(level, n.have, rooms)
	}
	return topics
}

// lately is a bundle's mean traffic of the last ten minutes.
func (c *Cluster) lately(x *bundle) Traffic {
	if x.steady {
		return x.traffic
	}
	const moments = 60
	sum := 0.0
	for i := range moments {
		sum += factor(x.shape, max(0, c.Elapsed()-time.Duration(i)*10*time.Second))
	}
	return x.traffic.Times(sum / moments)
}

// groups are the brokers that run, by their places, those together that may exchange bundles.
func (c *Cluster) groups() [][]int {
	var all []int
	var known []policy.Broker
	for i, b := range c.brokers {
		if b.registered && b.alive() {
			all = append(all, i)
			known = append(known, policy.Broker{ID: b.ID, PersistentTopics: true, NonPersistentTopics: true})
		}
	}
	if c.cfg.Policies == nil {
		return [][]int{all}
	}
	group := make([]int, len(all)) // by its first broker
	for i := range group {
		group[i] = i
	}
	view := c.cfg.Policies.Over(known)
	for _, ns := range c.namespaces {
		first := -1
		for i, v := range view.Allowed(ns, true).Brokers {
			switch {
			case !v.Allowed:
			case first < 0:
				first = group[i]
			default:
				joined := group[i]
				for k := range group {
					if group[k] == joined {
						group[k] = first
					}
				}
			}
		}
	}
	var out [][]int
	for i := range group {
		var members []int
		for k, g := range group {
			if g == i {
				members = append(members, all[k])
			}
		}
		if len(members) > 0 {
			out = append(out, members)
		}
	}
	return out
}
