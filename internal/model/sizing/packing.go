package sizing

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/shares"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/topics/event"
)

// smallItem is the fraction of the target below which a bundle does not search earlier brokers for a gap. That wastes
// at most as much of each broker and keeps packing linear.
const smallItem = 0.05

// packing fits the cluster's bundles on its first n brokers.
type packing struct {
	load      *loadmodel.Model
	target    float64
	maxTopics float64
	mix       loadmodel.Traffic // of all clients

	brokers []int // in order of joining: the broker's index or, for a future broker, that of the one it resembles
	typical int
	classes []*class // the most restricted first

	oversized    string // a bundle that alone exceeds the target
	largestGroup int    // namespaces in the largest anti-affinity group
}

// class is the bundles that policies allow on the same brokers.
type class struct {
	allowed []int  // positions in packing.brokers, ascending
	items   []item // largest first
}

// item is a bundle, or the sum of those on a broker.
type item struct {
	traffic loadmodel.Traffic
	topics  float64
	load    float64 // on the typical broker
}

func newPacking(snap *balance.Snapshot, target float64) (*packing, bool) {
	p := &packing{load: loadmodel.Of(snap), target: target, maxTopics: math.Inf(1)}
	if set := snap.Settings; set != nil && set.LoadBalancerBrokerMaxTopics > 0 {
		p.maxTopics = float64(set.LoadBalancerBrokerMaxTopics)
	}
	for i := range snap.Brokers {
		if !p.load.Known(i) {
			return nil, false
		}
		p.brokers, p.mix = append(p.brokers, i), p.mix.Plus(p.load.Traffic(i))
	}
	if !(target > 0) || !p.load.Measured || len(p.load.Mismatches()) > 0 || len(snap.Bundles) == 0 && !p.load.Idle() {
		return nil, false
	}
	return p, p.classify(snap, snap.Policies.Over(p.addFutureBrokers(snap)))
}

// ordinal matches the last number in the first label of a host name.
var ordinal = regexp.MustCompile(`^([^.:]*?)(\d{1,9})([^\d.:]*(?:[.:].*)?)$`)

// addFutureBrokers orders the brokers and continues their numbering, so that isolation policies apply to new ones.
// New brokers resemble the median one.
func (p *packing) addFutureBrokers(snap *balance.Snapshot) []policy.Broker {
	slices.SortStableFunc(p.brokers, func(a, b int) int {
		return cmp.Or(cmp.Compare(p.load.Size(a), p.load.Size(b)),
			cmp.Compare(p.load.Fixed[a][loadmodel.CPU], p.load.Fixed[b][loadmodel.CPU]))
	})
	p.typical = p.brokers[(len(p.brokers)-1)/2]
	slices.SortFunc(p.brokers, func(a, b int) int { return brokername.Compare(snap.Brokers[a].ID, snap.Brokers[b].ID) })
	var list []policy.Broker
	for _, i := range p.brokers {
		b := &snap.Brokers[i]
		list = append(list, policy.Broker{ID: b.ID, PersistentTopics: b.PersistentTopics,
			NonPersistentTopics: b.NonPersistentTopics})
	}
	next := list[len(list)-1]
	prefix, number, suffix := "new-", 0, ":8080"
	if m := ordinal.FindStringSubmatch(next.ID); m != nil {
		number, _ = strconv.Atoi(m[2]) // at most nine digits
		prefix, suffix = m[1], m[3]
	}
	_, missing := p.load.Balanced(p.target)
	for len(list) < min(searchFactor*(len(snap.Brokers)+missing+1), maxBrokers) {
		number++
		next.ID = prefix + strconv.Itoa(number) + suffix
		list, p.brokers = append(list, next), append(p.brokers, p.typical)
	}
	return list
}

// classify groups the client bundles by policy. It returns false if a policy cannot be read.
func (p *packing) classify(snap *balance.Snapshot, view *policy.View) bool {
	counts, idle := shares.Of(snap), p.load.LoadAt(p.typical, loadmodel.Traffic{})
	classes, groups, seen := map[*policy.BrokerVerdict]*class{}, map[string]int{}, map[string]bool{}
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if b.Owner == "" && b.Heading == "" || !event.IsOrdinary(b.Name) {
			continue
		}
		v := view.Allowed(b.Namespace, !b.NonPersistent)
		if !v.Frozen.IsZero() {
			return false
		}
		c := classes[&v.Brokers[0]] // namespaces under one policy share their slice of verdicts
		if c == nil {
			c = &class{allowed: v.Candidates()}
			classes[&v.Brokers[0]], p.classes = c, append(p.classes, c)
		}
		t := p.load.Bundle(i)
		c.items = append(c.items, item{t, counts.Topics(i), p.load.LoadAt(p.typical, t) - idle})
		if p.oversized == "" && p.load.UtilizationAt(p.typical, t) > p.target {
			p.oversized = b.Name
		}
		if g := snap.Policies.Group(b.Namespace); g != "" && !seen[b.Namespace] {
			groups[g]++
			seen[b.Namespace], p.largestGroup = true, max(p.largestGroup, groups[g])
		}
	}
	for _, c := range p.classes {
		slices.SortFunc(c.items, func(a, b item) int {
			return cmp.Or(cmp.Compare(b.load, a.load), cmp.Compare(b.topics, a.topics))
		})
	}
	slices.SortStableFunc(p.classes, func(a, b *class) int { return len(a.allowed) - len(b.allowed) })
	return true
}

// among returns the class's brokers in a cluster of n.
func (c *class) among(n int) []int {
	end, _ := slices.BinarySearch(c.allowed, n)
	return c.allowed[:end]
}

// overflow counts the bundles that do not fit on n brokers, summed over the loss of each class's largest broker. A
// class that policies pin to one broker survives its loss at no size, so that loss is not tried.
func (p *packing) overflow(n int) int {
	sum := 0
	for _, c := range p.classes {
		lost := -1
		if brokers := c.among(n); len(brokers) > 0 && len(c.allowed) > 1 {
			lost = slices.MaxFunc(brokers, func(a, b int) int {
				return cmp.Compare(p.load.Room(p.brokers[a], p.mix, p.target), p.load.Room(p.brokers[b], p.mix, p.target))
			})
		}
		sum += p.pack(n, lost)
	}
	return sum
}

// pack places the bundles first fit, largest first, and returns how many are left over.
func (p *packing) pack(n, lost int) (left int) {
	placed := make([]item, n)
	for _, c := range p.classes {
		brokers, from, idle := c.among(n), 0, false
		for _, x := range c.items {
			if x.traffic.Idle() && !idle {
				from, idle = 0, true // brokers that are full of traffic may have room for topics
			}
			at := slices.IndexFunc(brokers[from:], func(b int) bool { return b != lost && p.fits(b, placed[b], x) })
			if at < 0 {
				left++
				at = len(brokers) - from
			} else {
				sum := &placed[brokers[from+at]]
				sum.traffic, sum.topics = sum.traffic.Plus(x.traffic), sum.topics+x.topics
			}
			if x.load < smallItem*p.target {
				from += at
			}
		}
	}
	return left
}

// fits lets an oversized bundle have an empty broker to itself.
func (p *packing) fits(position int, sum, x item) bool {
	under := func(broker int, t loadmodel.Traffic) bool { return p.load.UtilizationAt(broker, t) <= p.target+1e-9 }
	broker := p.brokers[position]
	if sum == (item{}) {
		return under(broker, x.traffic) || x.load > p.target/2 && under(broker, sum.traffic) && !under(p.typical, x.traffic)
	}
	return sum.topics+x.topics <= p.maxTopics && under(broker, sum.traffic.Plus(x.traffic))
}
