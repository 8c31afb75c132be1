// Package simtest has the small clusters on which tests run what follows and balances a cluster.
package simtest

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// The brokers of a small cluster, and the namespace of its bundles.
const (
	A, B, C   = "a:8080", "b:8080", "c:8080"
	Namespace = "public/ns"
)

// Small is a cluster of three brokers that answers at once; A owns all four bundles. dynamic is its
// dynamic configuration.
func Small(t testing.TB, dynamic map[string]string) *simulate.Embedded {
	t.Helper()
	set := settings.Defaults()
	set.LoadManagerClassName = extensible.Class
	set.LoadBalancerReportUpdateMaxIntervalMinutes = 1
	space := simulate.Namespace{Name: Namespace}
	for range 4 {
		space.Bundles = append(space.Bundles, simulate.Bundle{Traffic: simulate.Messages(100, 1000), NumTopics: 3, Owner: A})
	}
	e := Start(t, simulate.Config{Settings: set, Namespaces: []simulate.Namespace{space},
		Brokers: []simulate.Broker{{ID: A, Cores: 2}, {ID: B, Cores: 2}, {ID: C, Cores: 2}}})
	for key, value := range dynamic {
		if err := e.SetDynamicConfig(t.Context(), key, value); err != nil {
			t.Fatal(err)
		}
	}
	return e
}

// Start starts a cluster whose time passes while somebody sleeps. It ends with the test.
func Start(t testing.TB, config simulate.Config) *simulate.Embedded {
	t.Helper()
	cl, err := simulate.New(config)
	if err != nil {
		t.Fatal(err)
	}
	e, err := simulate.NewEmbedded(t.Context(), cl, simulate.EmbeddedOptions{SelfDriven: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	return e
}
