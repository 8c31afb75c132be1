//go:build integration

package integration

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
)

// Nine brokers in three zones are scaled in to six and out again, lose a zone and get it back, and are restarted in
// batches and then one at a time. No message is lost. A subtest takes about 50 minutes.
func TestFleet(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Modular, harness.Extensible} {
		t.Run(manager.String(), func(t *testing.T) {
			f := startFleet(t, manager)
			defer f.finish(t)
			f.timeCommands(t)
			var batched, serial rolloutCost
			last := f.c.Brokers()[fleetBrokers-len(fleetZones):]
			passed := t.Run("scale", func(t *testing.T) { f.scaleIn(t, last); f.rejoin(t, "the scale-out", last) }) &&
				t.Run("zone", f.loseZone) &&
				t.Run("batched", func(t *testing.T) { batched = f.rollout(t, "batched", "--batch", "0") }) &&
				t.Run("serial", func(t *testing.T) { serial = f.rollout(t, "serial") })
			if !passed || batched.took == 0 || serial.took == 0 { // -run can select steps
				return
			}
			ratio := batched.took.Seconds() / serial.took.Seconds()
			harness.Target(t, "time of the batched rollout over the serial one", round(ratio), "at most 0.5", ratio <= 0.5)
			harness.Target(t, "topics moved by the batched rollout", batched.topics, fmt.Sprint("at most ", serial.topics),
				batched.topics <= serial.topics)
		})
	}
}

// timeCommands measures the read-only commands beside the leader.
func (f *fleet) timeCommands(t *testing.T) {
	for _, name := range []string{"brokers", "whatif"} {
		begun := time.Now()
		f.run(t, name)
		harness.Figure(t, "ballast "+name+", s", seconds(time.Since(begun)))
	}
}

// scaleIn decommissions brokers one after the other, and then stops them.
func (f *fleet) scaleIn(t *testing.T, brokers []*harness.Broker) {
	moves := f.owners.Moves()
	for i, b := range brokers {
		args := []string{"drain", b.ID, "--decommission", "--execute", "--follow", "2m"}
		for _, next := range brokers[i+1:] {
			args = append(args, "--also", next.ID)
		}
		f.run(t, args...)
	}
	drained := time.Now()
	harness.Figure(t, "topics moved during the drains of the scale-in", f.owners.Moves()-moves)
	together(t, brokers, (*harness.Broker).Stop)
	f.settled(t, "the scale-in", drained, moves)
}

// rejoin starts brokers that are down.
func (f *fleet) rejoin(t *testing.T, event string, brokers []*harness.Broker) {
	moves := f.owners.Moves()
	f.logf(t, "starting the brokers for %s", event)
	together(t, brokers, (*harness.Broker).Start)
	f.settled(t, event, time.Now(), moves)
}

// loseZone kills the brokers of one zone, compares the result with whatif's prediction, and starts them again.
func (f *fleet) loseZone(t *testing.T) {
	zone := fleetZones[len(fleetZones)-1]
	var predicted whatif.Projection
	if code := into(t, f.c, &predicted, "whatif", "--lose-zone", zone); code != 0 {
		t.Fatalf("whatif: exit code %d", code)
	}
	lost, killed := f.zone(zone), time.Now()
	f.logf(t, "killing %s", zone)
	together(t, lost, (*harness.Broker).Kill)
	f.logf(t, "every topic is served again, at %.0f msg/s", f.rates(t))
	harness.Figure(t, "until every topic is served after the loss of a zone, s", seconds(time.Since(killed)))
	time.Sleep(15 * time.Second) // for the clients to catch up
	highest := slices.Max(f.utilizations(t, 10*time.Second))
	harness.Figure(t, "highest utilization without a zone, %", fmt.Sprintf("%.0f; predicted %.0f", 100*highest,
		100*predicted.Then.Highest))
	if r := predicted.Placements; r != nil {
		harness.Figure(t, "predicted range, %", fmt.Sprintf("%.0f to %.0f", 100*r.Low, 100*r.High))
	}
	off := 100 * math.Abs(highest-predicted.Then.Highest)
	harness.Target(t, "error of whatif, points", fmt.Sprintf("%.1f", off), "at most 10", off <= 10)
	f.rejoin(t, "the zone's return", lost)
}

// rolloutCost is what one rollout took.
type rolloutCost struct {
	took   time.Duration
	topics int // moved until its last broker was undrained
}

// rollout restarts all brokers, and then waits for the rebalance.
func (f *fleet) rollout(t *testing.T, name string, args ...string) rolloutCost {
	begun, moves := time.Now(), f.owners.Moves()
	f.run(t, slices.Concat([]string{"rollout", "restart", "--execute", "--limit", "2m", "--restart-with",
		restarts(t, f.c)}, args)...)
	cost, ended := rolloutCost{time.Since(begun), f.owners.Moves() - moves}, time.Now()
	harness.Figure(t, name+" rollout, s", seconds(cost.took))
	harness.Figure(t, "topics moved by the "+name+" rollout itself", cost.topics)
	for seen := -1; time.Since(ended) < fleetSettle && (seen != f.owners.Moves() || f.imbalance(t) > f.limit()); {
		seen = f.owners.Moves()
		time.Sleep(10 * time.Second)
	}
	harness.Figure(t, "rebalance after the "+name+" rollout", fmt.Sprintf("%d topics moved, to an imbalance of %s",
		f.owners.Moves()-moves-cost.topics, round(f.imbalance(t))))
	return cost
}

// run runs a command that must succeed, and logs its output as it comes. The command must limit its own waits.
func (f *fleet) run(t *testing.T, args ...string) {
	t.Helper()
	f.logf(t, "ballast %s", strings.Join(args, " "))
	p := launch(t, nil, slices.Concat(args, everywhere(f.c))...)
	var logged [2]int
	for running := true; running; {
		select {
		case <-p.done:
			running = false
		case <-time.After(time.Second):
		}
		stdout, stderr := p.text()
		for i, text := range [...]string{stdout, stderr} {
			if end := strings.LastIndexByte(text, '\n') + 1; end > logged[i] {
				f.logf(t, "%s", text[logged[i]:end-1])
				logged[i] = end
			}
		}
	}
	if code := p.wait(t); code != 0 {
		t.Fatalf("%v: exit code %d", args, code)
	}
}
