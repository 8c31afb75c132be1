//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// With default settings Ballast balances fan-out over unequal brokers that buffer their metrics, plan and dashboard
// agree with the result, and a drain spreads load by capacity.
func TestProductionShape(t *testing.T) {
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular, harness.Simple} {
		t.Run(manager.String(), func(t *testing.T) {
			if manager != harness.Modular {
				full(t) // in CI, TestGovernMakesAHotClusterEven balances an Extensible cluster
			}
			w := startProduction(t, standard(manager))
			time.Sleep(harness.Length(0, 2*time.Minute)) // until NIC usage covers a whole minute of the load
			before := w.owners(t)
			harness.Figure(t, "imbalance before", round(w.imbalance(before)))
			harness.Figure(t, "best imbalance", round(w.best()))
			if cy, code := planned(t, w.c); code != 2 || len(cy.Verdict.Run) == 0 {
				t.Errorf("plan exited with %d, want 2 and moves: %+v", code, cy)
			}

			address, begun := controlplane.FreeAddress(t), time.Now()
			leader := start(t, w.c, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress="+address)
			harness.Figure(t, "balanced after, s", seconds(w.awaitBalance(t, before, begun)))
			w.awaitAgreement(t, address)
			after, moved := w.imbalance(w.owners(t)), 0
			_, moves := outcomes(decisions(t, w.c, begun))
			for _, move := range moves {
				moved += move.Attempts * w.topics(move.Decision.Bundle)
				if move.Result != engine.Done {
					t.Logf("%s: %s: %s", move.Decision.Bundle, move.Result, move.Why)
				}
			}
			harness.Figure(t, "imbalance after", round(after))
			harness.Figure(t, "topics moved", moved)
			if after > w.bound(0.05) {
				t.Errorf("imbalance is %.3f, want at most %.3f", after, w.bound(0.05))
			}

			w.drain(t, w.c.Brokers()[2].ID)
			if code := leader.stop(t); code != 0 {
				t.Errorf("exit code %d", code)
			}
			if _, stderr, code := run(t, w.c, "undrain", w.c.Brokers()[2].ID); code != 0 {
				t.Errorf("undrain exited with %d: %s", code, stderr)
			}
			w.stop(t)
		})
	}
}

// bound is the highest imbalance within a margin of the best. A short run gets 5% more: it starts before the brokers
// have measured their NICs, so Ballast cannot know yet what writes to the bookie cost.
func (w *production) bound(margin float64) float64 {
	if !harness.Measuring() {
		margin += 0.05
	}
	return (1 + margin) * w.best()
}

// awaitBalance returns how long Ballast took to balance the cluster. It follows the decision log, because a
// lookup during a move could assign the bundle elsewhere.
func (w *production) awaitBalance(t *testing.T, before map[string]string, begun time.Time) (took time.Duration) {
	t.Helper()
	harness.Eventually(t, 4*time.Minute, "the cluster is balanced", func(context.Context) error {
		time.Sleep(2 * time.Second)
		owners := maps.Clone(before)
		for _, r := range decisions(t, w.c, begun) {
			if r.Kind != engine.KindOutcome || r.Outcome.Owner == "" {
				continue
			}
			owners[r.Outcome.Decision.Bundle] = r.Outcome.Owner
			if w.imbalance(owners) <= w.bound(0.05) {
				took = time.UnixMilli(r.At).Sub(begun)
				return nil
			}
		}
		return fmt.Errorf("imbalance is %.3f, the best is %.3f", w.imbalance(owners), w.best())
	})
	return took
}

// awaitAgreement waits until the leader's dashboard shows the real imbalance and plan has nothing to do.
func (w *production) awaitAgreement(t *testing.T, address string) {
	t.Helper()
	harness.Eventually(t, 3*time.Minute, "plan and dashboard agree", func(context.Context) error {
		time.Sleep(3 * time.Second)
		response, err := http.Get("http://" + address + "/api/v1/now")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		var now struct {
			State, Verdict string
			MaxMean        float64
		}
		if err := json.NewDecoder(response.Body).Decode(&now); err != nil {
			return err
		}
		if now.State != "even" && now.State != "tolerated" || math.Abs(now.MaxMean-w.imbalance(w.owners(t))) > 0.07 {
			return fmt.Errorf("the dashboard shows %+v", now)
		}
		if cy, code := planned(t, w.c); code != 0 || len(cy.Plan.Decisions) > 0 {
			return fmt.Errorf("plan exited with %d: %s", code, cy.Plan.Outcome.Text)
		}
		return nil
	})
}

func (w *production) drain(t *testing.T, id string) {
	t.Helper()
	begun := time.Now()
	command(t, w.c, 0, "drain", id, "--execute", "--accept", "overload") // the brokers report the whole host's CPU
	delete(w.nic, id)
	owners := w.owners(t)
	for _, topic := range w.layout {
		if owners[topic.Bundle] == id {
			t.Errorf("%s is still on the drained broker", topic.Bundle)
		}
	}
	got := w.imbalance(owners)
	harness.Figure(t, "imbalance after a drain", round(got))
	if got > w.bound(0.1) {
		t.Errorf("imbalance after the drain is %.3f, want at most %.3f", got, w.bound(0.1))
		logPlacements(t, decisions(t, w.c, begun))
	}
}

// logPlacements shows what the leader held against brokers, and where each bundle went.
func logPlacements(t *testing.T, records []engine.Record) {
	t.Helper()
	for _, r := range records {
		if r.Plan != nil {
			for _, advice := range r.Plan.Advice {
				t.Logf("cycle %d, %s: %s", r.Cycle, advice.Broker, advice.Why)
			}
		}
		if o := r.Outcome; o != nil {
			t.Logf("cycle %d: %.0f msg/s went to %s: %s", r.Cycle, o.Decision.MsgRate, o.Owner, o.Decision.Why)
		}
	}
}

// The baseline for TestProductionShape: Pulsar's own balancer on the same cluster and workload for eight minutes.
func TestProductionShapeUnderPulsar(t *testing.T) {
	full(t)
	const avgShedder = "org.apache.pulsar.broker.loadbalance.impl.AvgShedder"
	for _, tuning := range []struct {
		name    string
		manager harness.Manager
		conf    map[string]string
	}{
		{"default", harness.Extensible, nil},
		{"default", harness.Modular, nil},
		{"tuned", harness.Extensible, map[string]string{
			"loadBalancerBrokerLoadTargetStd":                  "0.015",
			"loadBalancerSheddingConditionHitCountThreshold":   "0",
			"loadBalanceSheddingDelayInSeconds":                "70",
			"loadBalancerMaxNumberOfBundlesInBundleLoadReport": "1000",
		}},
		{"tuned", harness.Modular, map[string]string{
			"loadBalancerLoadSheddingStrategy":            avgShedder,
			"loadBalancerLoadPlacementStrategy":           avgShedder,
			"loadBalancerDistributeBundlesEvenlyEnabled":  "false",
			"loadBalancerAvgShedderLowThreshold":          "2",
			"loadBalancerAvgShedderHitCountLowThreshold":  "2",
			"loadBalancerAvgShedderHitCountHighThreshold": "1",
			"maxUnloadPercentage":                         "0.5",
			"minUnloadMessage":                            "10",
		}},
	} {
		t.Run(tuning.manager.String()+"-"+tuning.name, func(t *testing.T) {
			options := standard(tuning.manager)
			maps.Copy(options.Conf, tuning.conf)
			w := startProduction(t, options)
			owners, moved := w.owners(t), 0
			lowest, reached := w.imbalance(owners), time.Duration(0)
			w.c.SetDynamic(t, "loadBalancerSheddingEnabled", "true")
			for begun := time.Now(); time.Since(begun) < 8*time.Minute; {
				time.Sleep(10 * time.Second)
				for bundle, owner := range w.owners(t) {
					if owners[bundle] != owner {
						owners[bundle] = owner
						moved += w.topics(bundle)
					}
				}
				if now := w.imbalance(owners); now < lowest-0.001 {
					lowest, reached = now, time.Since(begun)
				}
			}
			harness.Figure(t, "lowest imbalance", round(lowest))
			harness.Figure(t, "lowest imbalance after, s", seconds(reached))
			harness.Figure(t, "imbalance after", round(w.imbalance(owners)))
			harness.Figure(t, "topics moved", moved)
			w.stop(t)
		})
	}
}
