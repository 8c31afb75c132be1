//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
)

// cpuWatch compares the utilization that Ballast shows with the kernel's figure for the last ten seconds. It also
// follows the bookie's CPU, which shows how the speed of the host drifts.
type cpuWatch struct {
	c       *harness.Cluster
	cores   float64 // the brokers' quota
	address string  // of Ballast's HTTP API; "" = only the bookie is watched

	errors  []float64 // in points
	longest time.Duration
	since   map[string]time.Time // by broker: since when it is over 20 points off
	bookie  []float64            // fractions of a core, for every 30s
}

// watchCPU starts a watch. report ends it and publishes its figures.
func watchCPU(t *testing.T, c *harness.Cluster, cores float64, address string) (report func()) {
	w := &cpuWatch{c: c, cores: cores, address: address, since: map[string]time.Time{}}
	ctx, cancel := context.WithCancel(t.Context())
	var watcher sync.WaitGroup
	watcher.Go(func() { w.run(ctx, t) })
	t.Cleanup(watcher.Wait)
	return func() {
		cancel()
		watcher.Wait()
		harness.Figure(t, "the bookie's CPU every 30s, % of a core", percents(w.bookie))
		if address == "" {
			return
		}
		mean := 0.0
		for _, x := range w.errors {
			mean += x / float64(len(w.errors))
		}
		harness.Figure(t, "mean error of the shown CPU, points", fmt.Sprintf("%.1f in %d readings", mean, len(w.errors)))
		harness.Figure(t, "longest error above 20 points, s", seconds(w.longest))
	}
}

func (w *cpuWatch) run(ctx context.Context, t *testing.T) {
	const every = 5 * time.Second
	var readings [][]harness.CPUTime
	used := func(container, back int) float64 {
		from, to := readings[len(readings)-1-back][container], readings[len(readings)-1][container]
		return (to.Used - from.Used).Seconds() / to.At.Sub(from.At).Seconds()
	}
	for ticks := time.Tick(every); ctx.Err() == nil; <-ticks {
		now, err := w.c.CPUTimes(ctx)
		if err != nil {
			continue
		}
		if readings = append(readings, now); len(readings)%6 == 1 && len(readings) > 1 {
			w.bookie = append(w.bookie, used(len(now)-1, 6))
		}
		if len(readings) < 3 || w.address == "" {
			continue
		}
		shown, line := shownBrokers(ctx, w.address), ""
		for i, b := range w.c.Brokers() {
			k := slices.IndexFunc(shown, func(row loadreport.Broker) bool { return row.ID == b.ID })
			if k >= 0 && shown[k].Utilization != nil {
				kernel := used(i, 2) / w.cores
				w.add(b.ID, 100*math.Abs(*shown[k].Utilization-kernel))
				line += fmt.Sprintf("  %3.0f/%3.0f", 100**shown[k].Utilization, 100*kernel)
			}
		}
		t.Logf("%s shown/kernel:%s", time.Now().Format(time.TimeOnly), line)
	}
}

func (w *cpuWatch) add(broker string, points float64) {
	if w.errors = append(w.errors, points); points <= 20 || w.since[broker].IsZero() {
		w.since[broker] = time.Now()
	}
	w.longest = max(w.longest, time.Since(w.since[broker]))
}

// shownBrokers returns nothing while Ballast has no answer, as before its first cycle.
func shownBrokers(ctx context.Context, address string) []loadreport.Broker {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/api/v1/brokers", nil)
	if err != nil {
		return nil
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	var document struct{ Brokers []loadreport.Broker }
	if json.NewDecoder(response.Body).Decode(&document) != nil {
		return nil
	}
	return document.Brokers
}
