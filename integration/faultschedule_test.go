//go:build integration

package integration

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/schedule"
)

// faultSeeds returns the given seeds, unless BALLAST_FAULT_SEED names another.
func faultSeeds(t *testing.T, seeds ...uint64) []uint64 {
	t.Helper()
	text := os.Getenv("BALLAST_FAULT_SEED")
	if text == "" {
		return seeds
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("BALLAST_FAULT_SEED is %q: set it to a whole number that is not negative", text)
	}
	return []uint64{seed}
}

// printOnFailure makes a failing test print its schedule and the command that repeats it.
func printOnFailure(t *testing.T, seed uint64, s schedule.Schedule, target string) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("seed %d failed with this schedule:\n%vTo repeat it: BALLAST_FAULT_SEED=%d make %s RUN='^%s$'", seed, s,
				seed, target, strings.ReplaceAll(t.Name(), "/", "$/^"))
		}
	})
}

// A leader and a standby govern through a seeded schedule of faults, each with a surge or a drain. No acknowledged
// message is lost, and no "safe" or "empty" is false. Each load manager gets half of the schedule, about five minutes.
func TestFaultSchedule(t *testing.T) {
	full(t)
	seed := faultSeeds(t, 1)[0]
	halves := schedule.Generate(seed, faultBrokers).Halves()
	for i, manager := range []harness.Manager{harness.Modular, harness.Extensible} {
		t.Run(manager.String(), func(t *testing.T) {
			printOnFailure(t, seed, halves[i], "verify")
			startFaultRig(t, harness.Options{Manager: manager, Conf: map[string]string{}}, true).play(t, halves[i])
		})
	}
}

// Whole schedules run under Ballast, each on a new cluster with Pulsar's statistics intervals. No balancer can shorten
// an outage, so only the other episodes are compared, and run under Pulsar's tuned shedder. A subtest, such as
// Modular-seed=1, takes about half an hour; Modular-seed=1/Ballast selects one balancer.
func TestFaultScheduleBesidePulsar(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Modular, harness.Extensible} {
		for _, seed := range faultSeeds(t, 1, 5, 6) { // these three have every pair of fault and stress
			t.Run(fmt.Sprintf("%v-seed=%d", manager, seed), func(t *testing.T) {
				s := schedule.Generate(seed, faultBrokers)
				play := func(name string, ballast bool, s schedule.Schedule) (cost *faultCost) {
					t.Run(name, func(t *testing.T) {
						printOnFailure(t, seed, s, "measure")
						cost = startFaultRig(t, pulsarDefaults(manager), ballast).play(t, s)
					})
					return cost
				}
				compared := slices.DeleteFunc(slices.Clone(s), func(e schedule.Episode) bool { return e.Fault.Outage() })
				ours, theirs := play("Ballast", true, s), play("Pulsar", false, compared)
				if ours == nil || theirs == nil { // not selected, or it did not finish
					return
				}
				harness.Target(t, "clients waited, s", int(ours.waited.Seconds()),
					fmt.Sprintf("at most half of Pulsar's %.0f", theirs.waited.Seconds()), 2*ours.waited <= theirs.waited)
				harness.Figure(t, "topics moved", fmt.Sprintf("%d (Pulsar: %d)", ours.moved, theirs.moved))
			})
		}
	}
}
