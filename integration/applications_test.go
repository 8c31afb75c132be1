//go:build integration

package integration

import (
	"cmp"
	"os"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

// On a cluster shaped like production, Ballast leaves delays alone that applications or storage cause, relieves a link
// that is really full, and loses no message. Each load manager has one cluster, and its subtests are the scenarios.
// The oracle plays the overloads first, as a baseline. One instance of Ballast sees all the delays that it should leave
// alone. Each overload has a new one, which knows no limit, peak or cooldown of an earlier scenario.
//
// BALLAST_REST sets the calm before each scenario (10s), BALLAST_DISTURBANCE the length of all that have a fixed one,
// and BALLAST_SURGE_DIR a directory that keeps the artifacts.
func TestApplications(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Modular, harness.Extensible} {
		t.Run(manager.String(), func(t *testing.T) {
			r := startApplicationRig(t, manager)
			for _, o := range r.overloads() {
				r.play(t, "oracle-"+o.name, o.broker, func(t *testing.T) { r.underOracle(t, o) })
			}
			for _, q := range r.applicationDelays() {
				r.playGoverned(t, q.name, r.app(q.app).homes[0], func(t *testing.T) { r.leaveAlone(t, q) })
			}
			for _, f := range r.faults() {
				r.playGoverned(t, f.name, f.broker, func(t *testing.T) { r.survive(t, f) })
			}
			r.play(t, "nothing-remains", -1, r.nothingRemains)
			for _, o := range r.overloads() {
				r.play(t, o.name, o.broker, func(t *testing.T) { r.underBallast(t, o) })
			}
			r.audit(t)
		})
	}
}

// play runs a scenario as a subtest, and then returns the bundles to their brokers.
func (r *applicationRig) play(t *testing.T, name string, affected int, scenario func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		if r.stuck {
			t.Fatal("an earlier scenario did not restore the cluster")
		}
		r.stuck = true
		r.series.begin(name, affected)
		defer func() { r.series.observe = nil }()
		scenario(t)
		r.series.phase, r.series.observe = afterPhase, nil
		r.settle(t, atHome)
		r.stuck = false
	})
}

// playGoverned is play under an instance of Ballast that outlasts the scenario.
func (r *applicationRig) playGoverned(parent *testing.T, name string, affected int, scenario func(*testing.T)) {
	r.play(parent, name, affected, func(t *testing.T) {
		if r.leader == nil {
			r.startBallast(t, parent, "delays")
		}
		scenario(t)
	})
}

// rest lets the calm before a scenario pass.
func (r *applicationRig) rest(t *testing.T) {
	r.watch(t, durationFrom(t, "BALLAST_REST", 10*time.Second))
	r.catchUp(t)
}

// disturbanceLength returns how long a disturbance lasts.
func disturbanceLength(t *testing.T, usual time.Duration) time.Duration {
	return durationFrom(t, "BALLAST_DISTURBANCE", usual)
}

// durationFrom reads an environment variable.
func durationFrom(t *testing.T, variable string, usual time.Duration) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(cmp.Or(os.Getenv(variable), usual.String()))
	if err != nil {
		t.Fatalf("%s is %q: set it to a duration such as 30s", variable, os.Getenv(variable))
	}
	return d
}
