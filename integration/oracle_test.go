//go:build integration

package integration

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

const oracleDelay = 10 * time.Second

// oracle is a balancer that knows the true traffic and capacities. Its owner waits for unloads.
type oracle struct {
	overloaded time.Time // since when a broker has been offered more than overloadLevel; zero = none is
	unloads    sync.WaitGroup
}

// play starts the right moves all at once, when a broker has been offered too much for oracleDelay. It is called every
// second, with the start of that second.
func (o *oracle) play(t *testing.T, c *harness.Cluster, since time.Time, bundles map[string]traffic.Placed,
	capacity []float64) {
	if slices.Max(traffic.Utilization(bundles, capacity)) <= overloadLevel {
		o.overloaded = time.Time{}
		return
	}
	o.overloaded = cmp.Or(o.overloaded, since)
	if time.Since(o.overloaded) < oracleDelay-time.Second/2 {
		return
	}
	o.overloaded = time.Now().Add(oracleDelay) // it tries again later if bundles went elsewhere
	for bundle, to := range traffic.Relief(bundles, capacity) {
		o.unloads.Go(func() {
			if err := c.Unload(t.Context(), bundle, c.Brokers()[to]); err != nil {
				fmt.Printf("oracle: %v\n", err) // the scenario may be over
			}
		})
	}
}
