package hindsight_test

import (
	"fmt"
	"math/rand/v2"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/topics/event"
)

const minute = 60_000 // ms

// town is a cluster whose figures tests set.
type town struct {
	now     int64
	brokers int
	perCore float64 // bytes/s that use one core; 0 = brokers report 50% CPU and no traffic
	cores   []float64
	owner   []int
	bytes   []float64 // bytes/s in and out
	topics  []int64
	none    map[int]bool  // bundles that nobody measured this time
	age     map[int]int64 // ms: by bundle, how much longer ago than a second it was measured
	order   []int         // of the bundles in the snapshot; nil = by number
	names   []string      // of the bundles; the brokers' are in ids
	ids     []string
}

// randomTown has bundles of very different sizes anywhere.
func randomTown(seed uint64, brokers, bundles int) *town {
	rnd := rand.New(rand.NewPCG(seed, 1))
	t := &town{now: 1_700_000_000_000, brokers: brokers, none: map[int]bool{}}
	for range brokers {
		t.cores = append(t.cores, 4)
	}
	for range bundles {
		t.owner = append(t.owner, rnd.IntN(brokers))
		t.bytes = append(t.bytes, float64(2000*(500+rnd.IntN(4500))))
		t.topics = append(t.topics, int64(1+rnd.IntN(7)))
	}
	return t
}

// at makes the brokers report their traffic, and CPU usage that puts the present traffic at a mean utilization.
func (t *town) at(utilization float64) *town {
	t.perCore = 0
	for _, x := range t.bytes {
		t.perCore += x / (utilization * t.cores[0] * float64(t.brokers))
	}
	return t
}

func bundleName(i int) string { return fmt.Sprintf("t/n/0x%08x_0x%08x", i*1000, i*1000+1000) }

// look is the cluster as it is seen now. All was measured a second ago, unless age says else.
func (t *town) look() *balance.Snapshot {
	s := &balance.Snapshot{Now: t.now, Version: "4.2.4", Settings: settings.Defaults()}
	for i := len(t.names); i < len(t.owner); i++ {
		t.names = append(t.names, bundleName(i))
	}
	for i := len(t.ids); i < t.brokers; i++ {
		t.ids = append(t.ids, fmt.Sprintf("b%03d:8080", i))
	}
	for i := range t.brokers {
		d := event.NewBrokerLoadData()
		d.WeightedMaxEMA, d.CPU = 0.5, event.ResourceUsage{Usage: 50 * t.cores[i], Limit: 100 * t.cores[i]}
		if t.perCore > 0 {
			d.CPU.Usage = 0
		}
		s.Brokers = append(s.Brokers, balance.Broker{ID: t.ids[i], LoadManager: extensible.Class, PersistentTopics: true,
			Load: &d, LoadHeard: t.now})
	}
	s.Bundles = make([]balance.Bundle, 0, len(t.owner))
	order := t.order
	if order == nil {
		for i := range t.owner {
			order = append(order, i)
		}
	}
	for _, i := range order {
		x := t.bytes[i]
		b := balance.Bundle{Name: t.names[i], Namespace: "t/n", Owner: s.Brokers[t.owner[i]].ID, State: event.Owned,
			Known: !t.none[i], MeasuredAt: t.now - 1000 - t.age[i],
			Stats: event.NamespaceBundleStats{MsgThroughputIn: x / 2, MsgThroughputOut: x / 2, MsgRateIn: x / 2000,
				MsgRateOut: x / 2000, Topics: t.topics[i]}}
		s.Brokers[t.owner[i]].Bundles = append(s.Brokers[t.owner[i]].Bundles, len(s.Bundles))
		s.Bundles = append(s.Bundles, b)
		if d := s.Brokers[t.owner[i]].Load; t.perCore > 0 {
			d.MsgThroughputIn, d.MsgRateIn = d.MsgThroughputIn+x/2, d.MsgRateIn+x/1000
			d.MsgThroughputOut = d.MsgThroughputIn
			d.CPU.Usage += 100 * x / t.perCore
		}
	}
	return s.Index()
}

// carryOut moves bundles as a plan says.
func (t *town) carryOut(p plan.Plan) {
	for _, d := range p.Decisions {
		var from, to int
		fmt.Sscanf(d.Bundle, "t/n/0x%x", &from)
		fmt.Sscanf(d.Destination, "b%d", &to)
		t.owner[from/1000] = to
	}
}

// most is the greatest load of a broker as a fraction of the mean, where all have the same capacity.
func (t *town) most() float64 {
	sums, all, top := make([]float64, t.brokers), 0.0, 0.0
	for i, x := range t.bytes {
		sums[t.owner[i]] += x
		all += x
	}
	for _, x := range sums {
		top = max(top, x)
	}
	return top * float64(t.brokers) / all
}

func manager() *hindsight.Manager {
	return hindsight.New(extensible.New(nil, nil, extensible.Options{}), hindsight.DefaultRules())
}

// cycle plans, carries the plan out and lets a minute pass.
func (t *town) cycle(m *hindsight.Manager, st balance.State) (plan.Plan, balance.State) {
	p, st := m.Shed(t.look(), st, nil, nil)
	t.carryOut(p)
	for _, d := range p.Decisions {
		st = m.Record(st, d, t.now)
	}
	t.now += minute
	return p, st
}
