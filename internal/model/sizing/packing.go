package sizing

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/model/shares"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/topics/event"
)

// smallItem is the fraction of the target below which a bundle does not search earlier brokers for a gap. That wastes
// at most as much of each broker and keeps packing linear.
const smallItem = 0.05

// Parts returns into how many equal parts a bundle with so many topics is assumed to split.
func Parts(topics float64) int {
	const most = 32
	return int(min(max(topics, 1), most))
}

// packing fits the cluster's bundles on its first n brokers.
type packing struct {
	model     *loadmodel.Model
	load      *loadmodel.Projection
	policies  *policy.Set
	target    float64
	maxTopics float64
	strict    bool              // no broker exceeds the target, even for one oversized topic
	mix       loadmodel.Traffic // of all clients
	canceled  <-chan struct{}   // once it is closed, pack ends early

	brokers  []policy.Broker     // in order of joining, future ones included
	machines []loadmodel.Machine // likewise
	zones    placement.Zones     // likewise; a broker without a zone counts in the smallest
	typical  loadmodel.Machine
	classes  []*class

	stuck        string // a broker whose pinned bundles alone exceed the target
	oversized    string // a bundle that alone exceeds the target
	largestGroup int    // namespaces in the largest anti-affinity group
}

// class is the bundles that policies treat alike.
type class struct {
	like    *balance.Bundle // one of them
	bundles int
	pinned  bool   // policies name only one broker for them, at any count
	items   []item // largest first
}

// item is a bundle, or the sum of those on a broker.
type item struct {
	traffic loadmodel.Traffic
	topics  float64
	load    float64 // on the typical broker
	home    int     // for a pinned bundle, 1 + the index of its broker; otherwise 0
}

func newPacking(snap *balance.Snapshot, factor, target float64) (*packing, bool) {
	m := loadmodel.Of(snap)
	p := &packing{model: m, load: m.Project(factor), policies: snap.Policies, target: target,
		maxTopics: placement.TopicLimit(snap, []float64{0})} // a new broker is below the limit
	for i := range snap.Brokers {
		if !m.Known(i) {
			return nil, false
		}
		p.mix = p.mix.Plus(p.load.Traffic(i))
	}
	if !(target > 0) || !m.Measured || len(m.Mismatches()) > 0 || len(snap.Bundles) == 0 && !m.Idle() {
		return nil, false
	}
	p.addBrokers(snap)
	return p, p.classify(snap)
}

// ordinal matches the last number in the first label of a host name.
var ordinal = regexp.MustCompile(`^([^.:]*?)(\d{1,9})([^\d.:]*(?:[.:].*)?)$`)

// addBrokers orders the brokers and continues their numbering, so that isolation policies apply to new ones.
func (p *packing) addBrokers(snap *balance.Snapshot) {
	p.typical = p.load.NewMachine()
	p.brokers = slices.SortedFunc(slices.Values(snap.PolicyBrokers()), func(a, b policy.Broker) int {
		return brokername.Compare(a.ID, b.ID)
	})
	p.zones = placement.ZonesOf(snap.Brokers)
	for _, b := range p.brokers {
		at := snap.BrokerIndex(b.ID)
		if p.machines = append(p.machines, p.load.Machine(at)); snap.Brokers[at].Zone == "" {
			p.zones.Join(b.ID)
		}
	}
	next := Template(p.brokers)
	prefix, number, suffix := "new-", 0, ":8080"
	if m := ordinal.FindStringSubmatch(next.ID); m != nil {
		number, _ = strconv.Atoi(m[2]) // at most nine digits
		prefix, suffix = m[1], m[3]
	}
	enough := len(snap.Brokers)
	if room := p.typical.Room(p.mix, p.target); room > 0 {
		enough = max(enough, int(min(1/room, maxBrokers))+1)
	}
	for len(p.brokers) < min(searchFactor*(enough+1), maxBrokers) {
		number++
		if next.ID = prefix + strconv.Itoa(number) + suffix; snap.BrokerIndex(next.ID) < 0 {
			p.brokers, p.machines = append(p.brokers, next), append(p.machines, p.typical)
			p.zones.Join(next.ID)
		}
	}
}

// Template returns what a broker that joins is assumed to be like: it serves every kind of topic that some broker
// serves, and has the id of the last one that serves persistent topics.
func Template(brokers []policy.Broker) (next policy.Broker) {
	for _, b := range brokers {
		if b.PersistentTopics || !next.PersistentTopics {
			next.ID = b.ID
		}
		next.PersistentTopics = next.PersistentTopics || b.PersistentTopics
		next.NonPersistentTopics = next.NonPersistentTopics || b.NonPersistentTopics
	}
	return next
}

// classify groups the client bundles by policy. It returns false if a policy cannot be read.
func (p *packing) classify(snap *balance.Snapshot) bool {
	counts, view := shares.Of(snap), p.policies.Over(p.brokers)
	classes, groups, seen := map[int]*class{}, map[string]int{}, map[string]bool{}
	pinned := make([]loadmodel.Traffic, len(p.brokers))
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if b.Owner == "" && b.Heading == "" || !event.IsOrdinary(b.Name) {
			continue
		}
		v := view.Allowed(b.Namespace, !b.NonPersistent)
		if !v.Frozen.IsZero() {
			return false
		}
		c := classes[v.Class]
		if c == nil {
			c = &class{like: b}
			if all := v.Candidates(); len(all) == 1 {
				c.pinned = len(allowed(view.Without(p.brokers[all[0]].ID), c)[0]) == 0
			}
			classes[v.Class], p.classes = c, append(p.classes, c)
		}
		if home := view.Index(b.Owner); home >= 0 && !snap.Pinned[b.Namespace].IsZero() {
			x := p.item(p.load.Bundle(i), counts.Topics(i))
			x.home, pinned[home] = 1+home, pinned[home].Plus(x.traffic)
			c.bundles, c.items = c.bundles+1, append(c.items, x)
			if !x.traffic.Idle() && p.machines[home].Usage(pinned[home]) > p.target {
				p.stuck = cmp.Or(p.stuck, b.Owner)
			}
		} else {
			p.add(c, b.Name, p.load.Bundle(i), counts.Topics(i))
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
	return true
}

// add gives a class a bundle, or its parts if it alone exceeds the target.
func (p *packing) add(c *class, name string, t loadmodel.Traffic, topics float64) {
	parts := 1
	if p.typical.Usage(t) > p.target {
		p.oversized, parts = cmp.Or(p.oversized, name), Parts(topics)
	}
	x := p.item(t.Times(1/float64(parts)), topics/float64(parts))
	c.bundles++
	for range parts {
		c.items = append(c.items, x)
	}
}

func (p *packing) item(t loadmodel.Traffic, topics float64) item {
	return item{traffic: t, topics: topics, load: p.typical.Usage(t) - p.typical.Usage(loadmodel.Traffic{})}
}

// allowed returns the brokers of each class.
func allowed(view *policy.View, classes ...*class) (brokers [][]int) {
	for _, c := range classes {
		verdict := view.Allowed(c.like.Namespace, !c.like.NonPersistent)
		brokers = append(brokers, verdict.Candidates())
	}
	return brokers
}

// overflow counts the bundles that do not fit on n brokers, summed over no loss and the loss of each class's largest
// broker. A pinned class survives that loss at no size, so it is not tried.
func (p *packing) overflow(n int) int {
	view := p.policies.Over(p.brokers[:n])
	healthy := allowed(view, p.classes...)
	_, sum := p.pack(n, healthy) // can be the worst case: one primary may fail over to several secondaries
	room := make([]float64, n)
	for b := range room {
		room[b] = p.machines[b].Room(p.mix, p.target)
	}
	losses := map[int]int{} // by broker: of how many classes it is the largest
	for k, c := range p.classes {
		if len(healthy[k]) > 0 && !c.pinned {
			losses[slices.MaxFunc(healthy[k], func(a, b int) int { return cmp.Compare(room[a], room[b]) })]++
		}
	}
	for lost, classes := range losses {
		without, remaining := view.Without(p.brokers[lost].ID), slices.Clone(healthy)
		for k, c := range p.classes {
			if slices.Contains(healthy[k], lost) {
				remaining[k] = allowed(without, c)[0]
			}
		}
		_, left := p.pack(n, remaining)
		sum += classes * left
	}
	return sum
}

// pack places the bundles first fit, the most restricted class and the largest bundle first. It returns what each
// broker gets, and how many are left over. Pinned bundles stay on their broker while it is there. If that alone misses
// the target, they justify no further broker, which would stay empty.
func (p *packing) pack(n int, allowed [][]int) (placed []item, left int) {
	placed, order := make([]item, n), make([]int, len(allowed))
	for k := range order {
		order[k] = k
	}
	slices.SortStableFunc(order, func(a, b int) int { return len(allowed[a]) - len(allowed[b]) })
	atHome := func(k int, x item) bool { return x.home > 0 && slices.Contains(allowed[k], x.home-1) }
	for k, c := range p.classes {
		for _, x := range c.items {
			if atHome(k, x) {
				sum := &placed[x.home-1]
				if !p.fits(&p.machines[x.home-1], *sum, x) && (p.stuck == "" || p.strict) {
					left++
				}
				sum.traffic, sum.topics = sum.traffic.Plus(x.traffic), sum.topics+x.topics
			}
		}
	}
	for _, k := range order {
		brokers, from, idle := allowed[k], 0, false
		for _, x := range p.classes[k].items {
			if p.isCanceled() {
				return placed, left
			}
			if atHome(k, x) || x.home > 0 && p.stuck != "" && !p.strict {
				continue
			}
			if x.traffic.Idle() && x.load < smallItem*p.target && !idle {
				from, idle = 0, true // brokers that are full of traffic may have room for topics
			}
			at := slices.IndexFunc(brokers[from:], func(b int) bool { return p.fits(&p.machines[b], placed[b], x) })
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
	return placed, left
}

func (p *packing) isCanceled() bool {
	select {
	case <-p.canceled:
		return true
	default:
		return false
	}
}

// fits lets an oversized topic have an empty broker to itself, unless the packing is strict.
func (p *packing) fits(m *loadmodel.Machine, sum, x item) bool {
	under := func(m *loadmodel.Machine, t loadmodel.Traffic) bool { return m.Usage(t) <= p.target+1e-9 }
	if sum == (item{}) {
		return under(m, x.traffic) ||
			!p.strict && x.load > p.target/2 && under(m, sum.traffic) && !under(&p.typical, x.traffic)
	}
	return sum.topics+x.topics <= p.maxTopics && under(m, sum.traffic.Plus(x.traffic))
}
