package main

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestDemosHotBundleOverloadsItsBroker(t *testing.T) {
	for seed := range uint64(5) {
		c, err := simulate.New(simulate.DemoCluster(seed))
		if err != nil {
			t.Fatal(err)
		}
		c.Run(demoPast)
		for _, namespace := range []string{"shop/orders", "shop/clicks", "iot/sensors"} {
			if err := c.Scale(namespace, 0.5); err != nil { // no broker is overloaded, as after balancing
				t.Fatal(err)
			}
		}
		before := c.Sample(simulate.Usage).Peak
		if err := heat(c); err != nil {
			t.Fatal(err)
		}
		if after := c.Sample(simulate.Usage).Peak; before > 0.85 || after < 1 || after > 1.1 {
			t.Errorf("seed %d: the peak utilization went from %.2f to %.2f", seed, before, after)
		}
	}
}
