package ballast

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// serve serves a simulated cluster as the demo does, until the test ends, and returns its address.
func serve(t *testing.T, kind simulate.Kind) string {
	t.Helper()
	config := simulate.DemoCluster(1)
	config.Kind, config.Start = kind, time.Now().Add(-10*time.Minute).UnixMilli()
	cl, err := simulate.New(config)
	if err != nil {
		t.Fatal(err)
	}
	e, err := simulate.NewEmbedded(t.Context(), cl, simulate.EmbeddedOptions{SelfDriven: true})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(wire.Handler(e))
	t.Cleanup(func() {
		server.CloseClientConnections()
		if err := e.Close(); err != nil {
			t.Error(err)
		}
		server.Close()
	})
	if err := e.Advance(t.Context(), 10*time.Minute); err != nil {
		t.Fatal(err)
	}
	return "simulated://" + server.Listener.Addr().String()
}

// Simulate lets Follow connect to a simulated cluster over HTTP, whatever the address, until the test ends.
func Simulate(t *testing.T, kind simulate.Kind) {
	t.Helper()
	there := connect.Given(map[string]string{"serviceUrl": serve(t, kind)}, "test")
	connectTo = func(ctx context.Context, o connect.Options) (*connect.Cluster, error) {
		o.Layers = append(o.Layers, there)
		return connect.To(ctx, o)
	}
	t.Cleanup(func() { connectTo = connect.To })
}

// An uneven cluster gets a plan, each of whose moves has its destination and
// its reason, whichever load manager it runs.
func TestPlan(t *testing.T) {
	for name, kind := range map[string]simulate.Kind{"extensible": simulate.Extensible, "modular": simulate.Modular,
		"simple": simulate.Simple} {
		t.Run(name, func(t *testing.T) {
			c, err := Follow(t.Context(), Options{ServiceURL: serve(t, kind)})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			p, err := c.Plan(ctx)
			if err != nil || len(p.Decisions) == 0 {
				t.Fatalf("%v, %v: an uneven cluster must get moves", p.Outcome, err)
			}
			for _, d := range p.Decisions {
				if d.Destination == "" || d.Source == d.Destination || d.Why.String() == "" {
					t.Errorf("%+v", d)
				}
			}
		})
	}
}

// What is wrong with the options is said by name.
func TestFollowRefuses(t *testing.T) {
	if _, err := Follow(t.Context(), Options{AdminURL: "http://127.0.0.1:1"}); err == nil ||
		!strings.Contains(err.Error(), "http://127.0.0.1:1") {
		t.Errorf("nobody answers: %v", err)
	}
	Simulate(t, simulate.Extensible)
	if _, err := Follow(t.Context(), Options{Settings: map[string]string{"ballastStrategy": "nonsense"}}); err == nil ||
		!strings.Contains(err.Error(), "ballastStrategy") {
		t.Errorf("a strategy that is none: %v", err)
	}
}
