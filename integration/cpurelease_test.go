//go:build integration

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/topics/event"
)

// Release 1.2.0 and this code take turns to relieve CPU surges on one Modular cluster, because the host's speed drifts
// too much for separate runs. BALLAST_SURGES is the number of surges for each (3).
func TestCPUSurgesBesideAnEarlierRelease(t *testing.T) {
	full(t)
	current, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	programs := map[string]string{"1.2.0": buildRelease(t, "fc058520"), "this code": current}
	order, dir := []string{"1.2.0", "this code", "this code", "1.2.0"}, surgeDir(t)
	r := startSurgeRig(t, surgeCase{harness.Modular, "CPU", time.Minute, "Ballast"})
	time.Sleep(r.interval)
	for i := range 2 * surgeCount(t, 3) {
		name := order[i%len(order)]
		leader := launchOn(t, r.c, programs[name], "run", "--mode", "govern", "--take-over", "--set",
			"ballastHttpListenAddress=", "--record", filepath.Join(dir, fmt.Sprint("recording-", i+1)))
		r.warmUp(t)
		moves := r.owners.Moves()
		overload, _, peak, after := r.surge(t, i%len(r.c.Brokers()))
		harness.Figure(t, fmt.Sprintf("surge %d, %s", i+1, name), fmt.Sprintf(
			"%.0fs above 85%%, %d topics moved; peak %.0f%%, %s%% at its end", overload.Seconds(), r.owners.Moves()-moves,
			100*peak, percents(after)))
		if programs[name] == current {
			r.requireRelief(t, i+1, peak, after)
		}
		r.load.SetRates(r.rates(-1))
		leader.stop(t)
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("ballast-%d.log", i+1)), leader.logFrom(0), 0o644); err != nil {
			t.Error(err)
		}
		r.c.Place(t, event.NamespaceOf(r.layout[0].Bundle), r.c.Brokers()...)
		time.Sleep(5 * time.Second) // until the producers show their new owners
		r.load.SetRates(r.rates(-1))
	}
	r.finish(t)
}
