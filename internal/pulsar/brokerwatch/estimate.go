package brokerwatch

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// windowBytes limits the JSON of a window's bundles, so that a sample stays under maxPayload: about 1,400 bundles.
	windowBytes, bytesPerBundle = 128 << 10, 48
	// quorum is how many topics of a group must be read before its others are taken to have changed like them.
	quorum = 3
	// leastShare is the fraction of a bundle's traffic that its counted topics must have had to stand for the others.
	leastShare = 0.2
)

func bytes(r cluster.Rates) float64 { return r[0] + r[1] }

// local is the part of a topic's statistics that its counters cover.
func (t *topic) local() (r cluster.Rates) {
	for f := range r {
		r[f] = max(0, t.Rates[f]-t.Replicated[f])
	}
	return r
}

// windowOf adds up the topics by bundle, in whole numbers. A topic that was not counted has its statistics, times the
// growth of the group that represents it. Replication grows with what is published.
func windowOf(active []*topic, counted map[*topic]cluster.Rates) loadstate.SampleWindow {
	w, size := loadstate.SampleWindow{Bundles: map[string]cluster.Rates{}}, 0
	groups, listed := groupsOf(active, counted), map[string]bool{}
	var read, all float64
	for _, t := range active {
		r, ok := counted[t]
		if ok {
			read += bytes(t.Rates)
		} else {
			r = groups.of(t).predict(t)
		}
		replication := 1.0
		if t.Rates[0] > 0 {
			replication = r[0] / t.Rates[0]
		}
		if !listed[t.Bundle] {
			listed[t.Bundle], size = true, size+len(t.Bundle)+bytesPerBundle
			if size <= windowBytes { // those of the busiest topics are kept, which are the same in every window
				w.Bundles[t.Bundle] = cluster.Rates{}
			}
		}
		sum, kept := w.Bundles[t.Bundle]
		for f := range r {
			rate := math.Round(r[f] + replication*t.Replicated[f])
			sum[f], w.Total[f] = sum[f]+rate, w.Total[f]+rate
		}
		if kept {
			w.Bundles[t.Bundle] = sum
		}
		all += bytes(t.Rates)
	}
	w.Margin = math.Round(2 * groups.standardError())
	if len(counted) > 0 {
		w.Coverage = math.Round(1000*(read+1)/(all+1)) / 1000
	}
	return w
}

// addArrivals adds the bundles of some unlisted topics to a window. Those that were counted stand for their bundle, by
// the share that they had of it on its last owner.
func addArrivals(w *loadstate.SampleWindow, topics []*topic, counted map[*topic]cluster.Rates) {
	shares := map[string]float64{}
	for _, t := range topics {
		if _, ok := counted[t]; ok {
			shares[t.Bundle] += t.share
		}
	}
	for _, t := range topics {
		if r, ok := counted[t]; ok && shares[t.Bundle] >= leastShare {
			sum := w.Bundles[t.Bundle]
			for f := range r {
				rate := math.Round(r[f] / min(shares[t.Bundle], 1))
				sum[f], w.Total[f] = sum[f]+rate, w.Total[f]+rate
			}
			w.Bundles[t.Bundle] = sum
		}
	}
}

// observation is how one counted topic has changed.
type observation struct {
	before, now cluster.Rates
	weight      float64 // bytes/s that it represents
}

func (o observation) growth() float64 { return bytes(o.now) / bytes(o.before) }

// group is some counted topics that represent unread ones.
type group struct {
	members   []observation
	growth    cluster.Rates // valid once fitted
	deviation float64       // the standard error of the growth in bytes
	fitted    bool
	unread    float64 // bytes/s that it has predicted for
}

// fit takes the weighted mean of the members' growth. Without members, nothing has changed.
func (g *group) fit() {
	g.growth, g.fitted = cluster.Rates{1, 1, 1}, true
	if len(g.members) < 2 {
		return
	}
	var weights, mean float64
	for _, o := range g.members {
		weights += o.weight
	}
	var before, now cluster.Rates
	for _, o := range g.members {
		copies := o.weight / bytes(o.before)
		for f := range now {
			before[f], now[f] = before[f]+copies*o.before[f], now[f]+copies*o.now[f]
		}
		mean += o.weight / weights * o.growth()
	}
	for f := range now {
		if before[f] > 0 {
			g.growth[f] = now[f] / before[f]
		}
	}
	variance, n := 0.0, float64(len(g.members))
	for _, o := range g.members {
		x := o.weight / weights * (o.growth() - mean)
		variance += x * x * n / (n - 1)
	}
	g.deviation = math.Sqrt(variance)
}

func (g *group) predict(t *topic) cluster.Rates {
	if !g.fitted {
		g.fit()
	}
	r := t.local()
	g.unread += bytes(r)
	for f := range r {
		r[f] *= g.growth[f]
	}
	return r
}

// groups says which counted topics represent an unread one. The busiest topics are no sample of the others, so they
// represent only their sibling partitions or segments.
type groups struct {
	partitioned map[string]*group // by the name without the partition
	namespaces  map[string]*group
	others      *group // for the remaining namespaces
	everything  *group // for the chosen topics that did not answer
	all         []*group
}

func groupsOf(active []*topic, counted map[*topic]cluster.Rates) *groups {
	gs := &groups{partitioned: map[string]*group{}, namespaces: map[string]*group{}}
	var read []*topic
	for _, t := range active {
		if _, ok := counted[t]; ok && bytes(t.local()) > 0 {
			read = append(read, t)
		}
	}
	newGroup := func(members []*topic) *group {
		g := new(group)
		for _, t := range members {
			g.members = append(g.members, observation{t.local(), counted[t], max(t.weight, bytes(t.local()))})
		}
		gs.all = append(gs.all, g)
		return g
	}
	// divide gives each key with a quorum a group, and returns the topics that are left.
	divide := func(topics []*topic, into map[string]*group, key func(*topic) string) (left []*topic) {
		alike := map[string][]*topic{}
		for _, t := range topics {
			alike[key(t)] = append(alike[key(t)], t)
		}
		for _, t := range topics {
			switch k := key(t); {
			case into[k] != nil:
			case k == "" || len(alike[k]) < quorum:
				left = append(left, t)
			default:
				into[k] = newGroup(alike[k])
			}
		}
		return left
	}
	busiest := func(t *topic) bool { return t.weight == 0 }
	sampled := slices.DeleteFunc(slices.Clone(read), busiest)
	divide(sampled, gs.partitioned, partitionedName)
	left := slices.DeleteFunc(divide(read, gs.partitioned, partitionedName), busiest)
	others := divide(left, gs.namespaces, func(t *topic) string { return event.NamespaceOf(t.Bundle) })
	if len(others) < quorum {
		others = left
	}
	gs.others, gs.everything = newGroup(others), newGroup(read)
	return gs
}

func (gs *groups) of(t *topic) *group {
	if g := gs.partitioned[partitionedName(t)]; g != nil {
		return g
	}
	if g := gs.namespaces[event.NamespaceOf(t.Bundle)]; g != nil {
		return g
	}
	if len(gs.others.members) == 0 && t.chosen {
		return gs.everything
	}
	return gs.others
}

// standardError is that of the sum of all predictions, in bytes/s.
func (gs *groups) standardError() (e float64) {
	for _, g := range gs.all {
		e = math.Hypot(e, g.unread*g.deviation)
	}
	return e
}

func partitionedName(t *topic) string { return cluster.ParentTopic(t.Topic) }
