//go:build integration

package integration

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics/event"
)

// No assignment balances four bundles on three brokers. With default settings Ballast splits them and reaches 1.05.
func TestFourBundlesAreSplitAndBalanced(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular} {
		t.Run(manager.String(), func(t *testing.T) {
			c := pool.Get(t, benchmarked(manager))
			c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
			c.SetDynamic(t, "loadBalancerAutoBundleSplitEnabled", "true")
			ns := c.CreateNamespace(t, 4)
			c.Place(t, ns, c.Brokers()[0])
			layout := traffic.MustLayout(t,
				traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 16, Rate: 300, Exponent: 0.4, Seed: 1})
			load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Size: 500})
			load.AwaitFlow(t)
			awaitStatistics(t, c, layout)

			before, begun := c.Owners(t, ns), time.Now()
			leader := start(t, c, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=")
			harness.Eventually(t, 5*time.Minute, "imbalance is at most 1.05", func(context.Context) error {
				time.Sleep(3 * time.Second)
				_, done := outcomes(decisions(t, c, begun))
				if got := imbalanceByHash(layout, ownersAfter(before, done)); got > 1.05 {
					return fmt.Errorf("imbalance is %.3f", got)
				}
				return nil
			})
			harness.Figure(t, "1.05 after, s", seconds(time.Since(begun)))
			time.Sleep(30 * time.Second) // the result must hold while the parts are unmeasured
			if code := leader.stop(t); code != 0 {
				t.Errorf("exit code %d", code)
			}
			for _, r := range decisions(t, c, begun) {
				if r.Plan != nil {
					t.Logf("%v: %s", time.UnixMilli(r.At).Sub(begun).Round(time.Second), r.Plan.Outcome)
				}
			}
			got, splits := imbalanceByHash(layout, c.Owners(t, ns)), len(c.Bundles(t, ns))-4
			harness.Figure(t, "imbalance after", round(got))
			harness.Figure(t, "splits", splits)
			if got > 1.05 || splits < 1 || splits > 4 {
				t.Errorf("imbalance is %.3f after %d splits, want at most 1.05 after 1 to 4", got, splits)
			}
			if err := load.Stop(t).Err(); err != nil {
				t.Error(err)
			}
		})
	}
}

// ownersAfter replays outcomes, because a lookup during a move could assign the bundle elsewhere.
func ownersAfter(before map[string]string, done []engine.Outcome) map[string]string {
	owners := maps.Clone(before)
	for _, o := range done {
		if o.Decision.Action != plan.Split && o.Owner != "" {
			owners[o.Decision.Bundle] = o.Owner
		}
		for _, part := range o.Parts {
			delete(owners, o.Decision.Bundle)
			owners[part.Bundle] = o.Decision.Source
		}
	}
	return owners
}

// imbalanceByHash is max/mean of the traffic on three equal brokers.
func imbalanceByHash(layout traffic.Layout, owners map[string]string) float64 {
	carried, total := map[string]float64{}, 0.0
	for _, topic := range layout {
		for bundle, owner := range owners {
			if b, err := event.ParseBundle(bundle); err == nil && b.Range.Contains(event.TopicHash(topic.Name)) {
				carried[owner], total = carried[owner]+topic.Traffic(), total+topic.Traffic()
			}
		}
	}
	return 3 * slices.Max(slices.Collect(maps.Values(carried))) / total
}
