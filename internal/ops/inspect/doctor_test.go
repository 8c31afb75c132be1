package inspect

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

// TestConnections: what ballastBrokerAddresses names is looked for before it is needed.
func TestConnections(t *testing.T) {
	own := settings.DefaultBallast()
	own.BallastBrokerAddresses = []string{"b:8080=c:1", "a:8080=c:2"}
	e := &examination{Cluster: &connect.Cluster{Settings: &settings.Layered{Ballast: own}}}
	e.connections(t.Context())
	if !slices.Equal(e.facts.Addressed, []string{"a:8080", "b:8080"}) {
		t.Errorf("%q", e.facts.Addressed)
	}
}
