//go:build integration

package integration

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/sim/replay"
)

const (
	predictionScrape = 15 * time.Second
	// predictionRest contains a whole statistics interval and the scrape that shows it, wherever it begins.
	predictionRest = 2*time.Minute + predictionScrape
	predictionCalm = time.Minute // from the balancer's start to the surge
)

// The same surge runs twice, from the same placement and at the same second of the statistics interval: under Pulsar's
// shedder, and then under Ballast. The report that is imported from Prometheus for the first run must predict the
// second. A subtest takes 16 minutes or more.
//
// BALLAST_SURGE_DIR keeps both imports with their reports.
func TestImportedReportPredictsBallast(t *testing.T) {
	full(t)
	for _, resource := range []string{"NIC", "CPU"} {
		t.Run(resource, func(t *testing.T) {
			r := startSurgeRig(t, surgeCase{harness.Extensible, resource, time.Minute, "Ballast"})
			server := scraper(t, r.c, "prometheus", predictionScrape)
			dir := surgeDir(t)
			calm, surging, owners := r.rates(-1), r.rates(0), map[string]*harness.Broker{}
			for _, topic := range r.layout {
				owners[topic.Bundle] = r.c.Brokers()[r.owner(topic)]
			}

			time.Sleep(predictionRest)
			r.c.SetDynamic(t, "loadBalancerSheddingEnabled", "true")
			pulsar := r.play(t, "Pulsar's TransferShedder", surging)
			r.c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
			r.load.SetRates(calm)
			for bundle, owner := range owners {
				r.c.Move(t, bundle, owner)
			}
			rested := time.Now().Add(predictionRest)
			predicted := r.importRun(t, server, pulsar, filepath.Join(dir, "pulsar"))
			time.Sleep(time.Until(rested))
			r.checkOwners(t)
			time.Sleep(r.interval - time.Since(pulsar.begun)%r.interval)

			r.startBalancer(t)
			ballast := r.play(t, "Ballast", surging)
			actual := r.importRun(t, server, ballast, filepath.Join(dir, "ballast")).Recorded

			if predicted.Recorded.OverloadMinutes == 0 {
				t.Errorf("brokers reported at most %.0f%% under Pulsar, so the surge shows nothing",
					100*predicted.Recorded.PeakUtilization)
			}
			overload := predicted.Expected.OverloadMinutes
			expectWithin(t, "overload that brokers reported, s", 60*actual.OverloadMinutes,
				60*predicted.Simulated.OverloadMinutes, replay.Range{Low: 60 * overload.Low, High: 60 * overload.High}, 60)
			expectWithin(t, "topics moved", float64(ballast.topicsMoved), float64(predicted.Simulated.TopicsMoved),
				predicted.Expected.TopicsMoved, 0)
			if err := r.load.Stop(t).Err(); err != nil {
				t.Error(err)
			}
		})
	}
}

// expectWithin compares a real figure with the report's range, which may span a factor of two or the given width.
func expectWithin(t *testing.T, name string, actual, simulated float64, stated replay.Range, width float64) {
	t.Helper()
	const rounding = 1e-6
	text := fmt.Sprintf("%.0f to %.0f", stated.Low, stated.High)
	harness.Figure(t, name+", simulated", fmt.Sprintf("%.0f", simulated))
	harness.Require(t, name+", real", fmt.Sprintf("%.0f", actual), text,
		actual >= stated.Low-rounding && actual <= stated.High+rounding)
	widest := max(2*stated.Low, stated.Low+width)
	harness.Target(t, name+", stated range", text, fmt.Sprintf("ends at %.0f or less", widest),
		stated.High <= widest+rounding)
}

// surgeRun is one balancer's answer to a surge, measured without the brokers' reports.
type surgeRun struct {
	balancer     string
	begun, ended time.Time
	overload     time.Duration
	topicsMoved  int
}

// play leaves the rates as they are for predictionCalm, and then holds the given ones for surgeCap.
func (r *surgeRig) play(t *testing.T, balancer string, rates []float64) surgeRun {
	run, moves := surgeRun{balancer: balancer, begun: time.Now()}, r.owners.Moves()
	surge := run.begun.Add(predictionCalm)
	follow := func(until time.Time) {
		for time.Now().Before(until) {
			step, used := r.tick(t)
			if slices.Max(used) > overloadLevel {
				run.overload += step
			}
		}
	}
	r.readings = nil // they are minutes old
	follow(surge)
	r.load.SetRates(rates)
	follow(surge.Add(surgeCap))
	run.ended, run.topicsMoved = time.Now(), r.owners.Moves()-moves
	harness.Figure(t, "under "+balancer, run.summary())
	return run
}

func (r surgeRun) summary() string {
	return fmt.Sprintf("%.0fs above 85%%, %d topics moved", r.overload.Seconds(), r.topicsMoved)
}

// importRun imports a run from Prometheus into dir, and returns its comparison. The report goes beside dir.
func (r *surgeRig) importRun(t *testing.T, server string, played surgeRun, dir string) replay.Comparison {
	t.Helper()
	return *importReport(t, r.c, server, predictionCalm+surgeCap, played.ended, dir).Comparison
}
