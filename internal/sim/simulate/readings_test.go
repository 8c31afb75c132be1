package simulate

import (
	"math"
	"testing"
	"time"
)

// twoBrokers has one bundle on the first broker, which uses 20% of a core. Both measure at every full minute.
func twoBrokers(t *testing.T, cost Cost) *Cluster {
	cost.CPUPerMsg = 0.01
	c, err := New(Config{System: -1, Cost: cost,
		Brokers:    Brokers(2, Broker{Cores: 1, NICKbit: 1e6, StatsPhase: time.Minute, HostPhase: time.Minute}),
		Namespaces: []Namespace{{Name: "a/b", Bundles: []Bundle{{Owner: BrokerID(1), Traffic: Messages(1000, 1000)}}}}})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestBacklogShowsInTheNewOwnersReadings(t *testing.T) {
	c := twoBrokers(t, Cost{MoveBacklog: 3 * time.Second, BacklogShows: true})
	c.Run(90 * time.Second)
	to := c.brokers[1]
	c.serve(c.sortedBundles()[0], to)
	c.Run(30 * time.Second)
	if rate, kbit := to.totals.MsgRateIn, to.host.BandwidthIn.Usage; math.Abs(rate-1100) > 1 || math.Abs(kbit-4400) > 1 {
		t.Errorf("%v msg/s and %v kbit/s, want 33s of traffic over 30s and over a minute", rate, kbit)
	}
}

func TestCPUReadingsAreNoisy(t *testing.T) {
	const readings = 400
	c, squares := twoBrokers(t, Cost{CPUNoise: 0.1}), 0.0
	for range readings {
		c.Run(time.Minute)
		squares += math.Pow(c.brokers[0].host.CPU.Usage/20-1, 2)
	}
	if got := math.Sqrt(squares / readings); math.Abs(got-0.1) > 0.02 || math.Abs(c.Sample(Usage).Peak-0.2) > 1e-9 {
		t.Errorf("readings deviate by %v, want 0.1; the true load is %v, want 0.2", got, c.Sample(Usage).Peak)
	}
}
