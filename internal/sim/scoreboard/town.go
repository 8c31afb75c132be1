package scoreboard

import (
	"cmp"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// full is the traffic, bytes/s in and out, that takes all CPU of a broker of size 1. Nothing else of a broker is
// scarce.
const full = 100e6

// settle is how long a cluster runs before anybody balances it.
const settle = 3 * time.Minute

// message is the size of all messages.
const message = 1000

// town is a cluster to be made: brokers, and bundles whose sizes differ as those of real namespaces do.
type town struct {
	seed    uint64
	sizes   []float64 // of the brokers
	zones   int       // that the brokers are in, in turn; 0 = none
	bundles int
	load    float64                                        // of the cluster, as a fraction of what it can bear
	skew    float64                                        // exponent of Zipf's law by which topics share the traffic
	owner   func(bundle int) int                           // which broker has it at the start; nil = in turn
	shape   func(bundle int, seed uint64) simulate.Shape   // nil = constant
	change  func(bundles []simulate.Bundle, total float64) // the last word on the bundles; total is bytes/s
	after   []scenario.Change
	settle  time.Duration // 0 = settle
	length  time.Duration // 0 = one hour
	samples time.Duration // between two samples; 0 = 10 s

	background float64 // percent of one core that another process takes on the first broker
}

// alike are n brokers of size 1.
func alike(n int) []float64 {
	out := make([]float64, n)
	for i := range out {
		out[i] = 1
	}
	return out
}

// machine is a broker of a size. Size 1 has four cores.
func machine(n int, size float64) simulate.Broker {
	return simulate.Broker{ID: simulate.BrokerID(n), Cores: 4 * size, HeapMiB: 4096, DirectMiB: 4096, NICKbit: 1e7}
}

// cost makes CPU the only thing that is scarce.
var cost = simulate.Cost{CPUPerMB: 4, HeapPerMB: 0.1, HeapIdle: 1, HeapFloor: 0.2, HeapCeiling: 0.9, DirectFloor: 64}

// scenario makes the cluster. A bundle has one to seven topics.
func (t town) scenario() scenario.Scenario {
	rnd := simulate.NewRand(t.seed, 10)
	capacity := 0.0
	var brokers []simulate.Broker
	for i, size := range t.sizes {
		capacity += size
		brokers = append(brokers, machine(i, size))
	}
	brokers[0].Background.CPU = t.background
	total := t.load * capacity * full
	bundles := make([]simulate.Bundle, t.bundles)
	topics := 0
	for i := range bundles {
		bundles[i].NumTopics = 1 + rnd.IntN(7)
		topics += bundles[i].NumTopics
	}
	shares := simulate.ZipfShares(topics, t.skew)
	rnd.Shuffle(len(shares), func(i, j int) { shares[i], shares[j] = shares[j], shares[i] })
	for i := range bundles {
		b := &bundles[i]
		part := 0.0
		b.Shares = shares[:b.NumTopics]
		for range b.NumTopics {
			part, shares = part+shares[0], shares[1:]
		}
		b.Traffic = carrying(part * total)
		b.Owner = simulate.BrokerID(i % len(t.sizes))
		if t.owner != nil {
			b.Owner = simulate.BrokerID(t.owner(i))
		}
		if t.shape != nil {
			b.Shape = t.shape(i, t.seed<<16+uint64(i))
		}
	}
	if t.change != nil {
		t.change(bundles, total)
	}
	set := settings.Defaults()
	return scenario.Scenario{
		Config: simulate.Config{Name: "scoreboard", Seed: t.seed, System: -1, Settings: set, Cost: cost,
			Grid: 10 * time.Second, Brokers: brokers, Policies: inZones(len(brokers), t.zones),
			Namespaces: []simulate.Namespace{{Name: "public/town", Bundles: bundles}}},
		Settle: cmp.Or(t.settle, settle), Duration: cmp.Or(t.length, time.Hour), Every: cmp.Or(t.samples, 10*time.Second),
		Changes: t.after, Measure: simulate.Usage,
	}
}

// carrying is traffic of a throughput, half of it in.
func carrying(throughput float64) simulate.Traffic {
	return simulate.Messages(throughput/2/message, message)
}
