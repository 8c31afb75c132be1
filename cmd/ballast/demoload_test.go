package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/status/loadreport"
)

const stepHalve, stepScalable = "Halve it", "Make a scalable topic hot"

// everyButton presses all buttons in any order, and then ends the faults that are left.
func everyButton(seed uint64) (steps []demoStep) {
	r := rand.New(rand.NewPCG(seed, 0))
	buttons := []string{stepHot, stepLink, "Schedule messages", "Make a topic stuck", stepUnreachable, stepRepair,
		stepKill, stepRestart, stepDouble, stepDouble, stepHalve, stepHalve, stepScalable}
	r.Shuffle(len(buttons), func(i, j int) { buttons[i], buttons[j] = buttons[j], buttons[i] })
	for _, button := range buttons {
		steps = append(steps, demoStep{button, []int{1, 4, 8, 15, 35}[r.IntN(5)]})
	}
	return append(steps, demoStep{stepRepair, 0}, demoStep{stepRestart, 0})
}

// BALLAST_FULL=1 tries more orders.
func TestDemoShowsTheReportedTrafficAfterAnyButtons(t *testing.T) {
	t.Parallel()
	orders := map[string][]demoStep{"surge": {{stepDouble, 1}, {stepDouble, 45}, {stepHalve, 1}, {stepHalve, 0}}}
	seeds := uint64(3)
	if os.Getenv("BALLAST_FULL") != "" {
		seeds = 50
	}
	for seed := range seeds {
		orders[fmt.Sprint("seed=", seed)] = everyButton(seed)
	}
	for name, steps := range orders {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDemoRig(t, 1).start()
				for _, s := range steps {
					// A button refuses what cannot be done, such as starting a running broker.
					code, _ := d.request("", http.MethodPost, "/api/v1/stage/"+url.PathEscape(s.button), "")
					t.Logf("%s: status %d, then %ds", s.button, code, s.gap)
					time.Sleep(time.Duration(s.gap) * time.Second)
				}
				d.awaitCalm(2 * time.Minute)
				if shown, reported := d.traffic(); !(math.Abs(shown/reported-1) <= 0.1) {
					t.Errorf("%.0f MB/s are shown, but the brokers report %.0f MB/s", shown/1e6, reported/1e6)
				}
			})
		})
	}
}

// awaitCalm returns once no client has waited for a period.
func (r *demoRig) awaitCalm(period time.Duration) {
	const patience = 15 * time.Minute
	for began, waited := time.Now(), time.Now(); time.Since(waited) < period; time.Sleep(time.Second) {
		if _, wait, _ := r.truth(); wait >= time.Second {
			waited = time.Now()
		}
		if time.Since(began) > patience {
			r.Fatalf("clients still wait after %v:\n%s", patience, r.command("log"))
		}
	}
}

// traffic returns the cluster's bytes/s as Ballast shows them, and as the brokers report them.
func (d *demoInstance) traffic() (shown, reported float64) {
	var list struct{ Brokers []loadreport.Broker }
	d.get("", "brokers", &list)
	for _, b := range list.Brokers {
		if b.Traffic == nil || b.Now == nil {
			d.Fatalf("%s has no traffic or no rates: %+v", b.ID, b)
		}
		shown += *b.Traffic
		reported += float64(b.Now.MsgThroughputIn + b.Now.MsgThroughputOut)
	}
	return shown, reported
}
