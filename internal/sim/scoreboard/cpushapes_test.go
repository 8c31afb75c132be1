package scoreboard

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// evenTown has real CPU, and 12 unequal bundles per unit of size that bring every broker to a utilization.
func evenTown(seed uint64, sizes []float64, utilization float64, length time.Duration,
	after ...scenario.Change) scenario.Scenario {
	var owners []int
	for i, size := range sizes {
		for range int(12 * size) {
			owners = append(owners, i)
		}
	}
	load := trafficFor(utilization)
	x := withRealCPU(town{seed: seed, sizes: sizes, bundles: len(owners), load: load, length: length,
		samples: 2 * time.Second, after: after, owner: func(b int) int { return owners[b] },
		change: func(bundles []simulate.Bundle, _ float64) {
			sums := make([]float64, len(sizes))
			for i, b := range bundles {
				sums[owners[i]] += float64(b.NumTopics + 3)
			}
			for i, b := range bundles {
				bundles[i].Traffic = carrying(load * full * sizes[owners[i]] * float64(b.NumTopics+3) / sums[owners[i]])
			}
		}}.scenario())
	x.Config.Settings.LoadBalancerAutoBundleSplitEnabled = false
	return x
}

// withCostly divides further CPU, in percent of one core, among the first n bundles of a broker.
func withCostly(x scenario.Scenario, broker, n int, cpu float64) scenario.Scenario {
	bundles, left := x.Config.Namespaces[0].Bundles, n
	for i := range bundles {
		if bundles[i].Owner == simulate.BrokerID(broker) && left > 0 {
			bundles[i].Traffic.CPU, left = cpu/float64(n), left-1
		}
	}
	return x
}

func expectOverloadOfAtMost(t *testing.T, most time.Duration, ballast drive.Shipped, x scenario.Scenario) {
	t.Helper()
	r, err := ballast.Run(t.Context(), x)
	if err != nil {
		t.Fatal(err)
	}
	var overload time.Duration
	for _, s := range r.Samples {
		if s.Peak > Overloaded {
			overload += 2 * time.Second
		}
	}
	if overload == 0 || overload > most {
		t.Errorf("%v of overload, want some, and at most %v", overload, most)
	}
}

// failingCPU fails so many reads of the first broker's CPU time after a moment.
type failingCPU struct {
	*simulate.Embedded
	from  time.Time
	reads int
}

func (f *failingCPU) ProcessCPU(ctx context.Context, id string) (time.Duration, error) {
	if id == simulate.BrokerID(0) && f.reads > 0 && f.Now().After(f.from) {
		f.reads--
		return 0, errors.New("timed out")
	}
	return f.Embedded.ProcessCPU(ctx, id)
}

// The last reading before the surge must not refute its sample.
func TestFailedCPUReadsDoNotHideASurge(t *testing.T) {
	const begins = 3 * time.Minute
	surge := scenario.Change{After: begins, What: "surge", Do: func(c *simulate.Cluster) (err error) {
		for _, b := range c.Snapshot().Bundles {
			if b.Owner == simulate.BrokerID(0) {
				err = errors.Join(err, c.Scale(b.Name, trafficFor(1.1)/trafficFor(0.5)))
			}
		}
		return err
	}}
	for _, reads := range []int{1, 1000} {
		expectOverloadOfAtMost(t, 45*time.Second, drive.Shipped{Wrap: func(e *simulate.Embedded) connect.SimulatedCluster {
			return &failingCPU{e, e.Now().Add(settle + begins), reads}
		}}, evenTown(2, alike(3), 0.5, 8*time.Minute, surge))
	}
}

// After a step, every broker has costly bundles. The large ones must still relieve the small ones.
func TestALargerBrokerTakesACostlyBundle(t *testing.T) {
	x := evenTown(2, []float64{0.5, 1, 4, 0.5, 1, 4}, 0.5, 12*time.Minute)
	expectOverloadOfAtMost(t, 4*time.Minute, drive.Shipped{},
		withCostly(x, 2, 8, 1600*(trafficFor(1.05)-trafficFor(0.5))))
}

// Only a report shows other work on the host, so that has already waited for a minute.
func TestABusyHostIsRelievedSoonAfterItsReport(t *testing.T) {
	busy := scenario.Change{After: 3 * time.Minute, What: "busy host", Do: func(c *simulate.Cluster) error {
		all := []simulate.Broker{machine(0, 1), machine(1, 1), machine(2, 1)}
		all[0].Background.CPU = 180
		c.SetBackgrounds(all)
		return nil
	}}
	expectOverloadOfAtMost(t, 150*time.Second, drive.Shipped{}, evenTown(2, alike(3), 0.55, 10*time.Minute, busy))
}

// If all CPU were attributed to costly bundles, a surge of the others would look free.
func TestTrafficKeepsItsPriceBesideCostlyBundles(t *testing.T) {
	for seed := range uint64(5) {
		var prices []float64
		_, err := drive.Shipped{Ended: func(cy *engine.Cycle) {
			if cy.Snapshot != nil {
				prices = append(prices, loadmodel.Of(cy.Snapshot).Cost(loadmodel.Traffic{BytesIn: 1e6})[loadmodel.CPU])
			}
		}}.Run(t.Context(), withCostly(evenTown(seed+1, alike(2), 0.35, 30*time.Minute), 1, 4,
			400*(trafficFor(1.05)-trafficFor(0.35))))
		if err != nil {
			t.Fatal(err)
		}
		if first, last := prices[0], prices[len(prices)-1]; last < first/2 {
			t.Errorf("seed %d: the price of 1 MB/s fell from %.2f to %.2f", seed+1, first, last)
		}
	}
}

// CPU follows traffic exactly, but the traffic varies within seconds, so readings and statistics differ by chance.
func TestBurstyTrafficIsRarelyTakenForCostlyBundles(t *testing.T) {
	cycles, uncertain := 0, 0
	for seed := range uint64(3) {
		x := town{seed: seed + 1, sizes: alike(8), bundles: 96, load: 0.78, skew: 0.9, length: 20 * time.Minute,
			shape: func(_ int, seed uint64) simulate.Shape { return simulate.Noise{Seed: seed, Amplitude: 0.3} }}.scenario()
		x.Config.Settings.LoadBalancerAutoBundleSplitEnabled = false
		_, err := drive.Shipped{Ended: func(cy *engine.Cycle) {
			for _, b := range cy.Snapshot.History.Brokers {
				if cycles++; b.CPU.Uncertain {
					uncertain++
				}
			}
		}}.Run(t.Context(), x)
		if err != nil {
			t.Fatal(err)
		}
	}
	if share := float64(uncertain) / float64(cycles); share > 0.03 {
		t.Errorf("a broker has unexplained CPU %.1f%% of the time, want at most 3%%", 100*share)
	}
}
