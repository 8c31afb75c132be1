//go:build integration

package integration

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// What clients of real brokers wait for a publish to be stored is on record around moves. What follows when it
// rises after moves is tested on a simulated cluster, whose clients can be hurt at will.
func TestClientsAreWatched(t *testing.T) {
	full(t)
	c := shared(t)
	ns := c.CreateNamespace(t, 6)
	c.Place(t, ns, c.Brokers()[0]) // every broker takes part in a move
	load := traffic.Start(t, c.ServiceURL(), traffic.MustLayout(t,
		traffic.Shape{Bundles: c.Bundles(t, ns), Rate: evenRate, Seed: 1}), traffic.Options{Size: evenSize})
	load.AwaitFlow(t)
	begun := time.Now()
	p := start(t, c, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=")
	seen := map[string]float64{}
	harness.Eventually(t, 2*time.Minute, "the publish latency of every broker is on record", func(context.Context) error {
		for _, r := range decisions(t, c, begun) {
			if r.Harm == nil {
				continue
			}
			for _, x := range r.Harm.Brokers {
				if x.Latency > 0 {
					seen[x.Broker] = x.Latency
				}
			}
		}
		if len(seen) < len(c.Brokers()) {
			return fmt.Errorf("only of %v", seen)
		}
		return nil
	})
	for id, ms := range seen {
		harness.Figure(t, "99th percentile of publish latency, ms, "+id, int(ms))
	}
	if code := p.stop(t); code != 0 {
		t.Errorf("exit code %d", code)
	}
	if err := load.Stop(t).Err(); err != nil {
		t.Error(err)
	}
}
