//go:build integration

package integration

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

var pool harness.Pool

func TestMain(m *testing.M) {
	if os.Getenv(asSpeaker) != "" {
		speak()
	}
	os.Exit(pool.Run(m))
}

// full skips a test that takes minutes, unless a long suite runs. What is left of the tests, on the clusters of
// evenExtensible and evenModular, is `make integration`.
func full(t *testing.T) {
	t.Helper()
	if !harness.Full() {
		t.Skip("takes minutes (make verify or make measure)")
	}
}

// ballastAnd returns the balancers to test. The baselines take long, and run only if -run selects subtests.
func ballastAnd(baselines ...string) []string {
	if !strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		baselines = nil
	}
	return append([]string{"Ballast"}, baselines...)
}

// evenExtensible is a cluster on which a few hundred messages per second make a broker hot.
func evenExtensible() harness.Options { return harness.Options{Conf: evenConf()} }

// evenModular is the same with the Modular load manager.
func evenModular() harness.Options {
	return harness.Options{Manager: harness.Modular, Conf: evenConf()}
}

// shared is a cluster as Pulsar ships it: three brokers, Extensible.
func shared(t *testing.T) *harness.Cluster {
	t.Helper()
	return pool.Get(t, harness.Options{})
}

// pulsarDefaults undoes the harness's shorter intervals.
func pulsarDefaults(manager harness.Manager) harness.Options {
	return harness.Options{Manager: manager, Conf: map[string]string{
		"statsUpdateFrequencyInSecs": "60", "statsUpdateInitialDelayInSecs": "60",
		"loadBalancerReportUpdateMaxIntervalMinutes": "15",
	}}
}

// benchmarked is for a test with published figures: only its short form keeps the harness's intervals.
func benchmarked(manager harness.Manager) harness.Options {
	if harness.Measuring() {
		return pulsarDefaults(manager)
	}
	return harness.Options{Manager: manager, Conf: map[string]string{}}
}

// slowNICs has the NICs of evenConf. In the long form, all other balancing settings are Pulsar's defaults.
func slowNICs(manager harness.Manager) harness.Options {
	if !harness.Measuring() {
		return harness.Options{Manager: manager, Conf: evenConf()}
	}
	const speed = "loadBalancerOverrideBrokerNicSpeedGbps"
	o := pulsarDefaults(manager)
	o.Conf[speed] = evenConf()[speed]
	return o
}

// requireNoLoss stops traffic that only provides a test's load, and fails if an acknowledged message is lost.
func requireNoLoss(t *testing.T, load *traffic.Run) {
	t.Helper()
	if err := load.Stop(t).LossErr(); err != nil {
		t.Error(err)
	}
}
