package source_test

import (
	"log/slog"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	a, b, c = simtest.A, simtest.B, simtest.C
	ns      = simtest.Namespace

	bundlesReported = "loadBalancerMaxNumberOfBundlesInBundleLoadReport"
)

var quiet = slog.New(slog.DiscardHandler)

// world is a small cluster and the views of it.
type world struct {
	*simulate.Embedded
	views *source.Published
}

// followed is a small cluster that is followed.
func followed(t *testing.T, dynamic map[string]string) *world {
	t.Helper()
	w := opened(t, dynamic)
	if err := w.Sleep(t.Context(), 2*time.Minute); err != nil { // until the brokers have reported
		t.Fatal(err)
	}
	return w
}

// opened is a small cluster whose topics are subscribed just now.
func opened(t *testing.T, dynamic map[string]string) *world {
	t.Helper()
	e := simtest.Small(t, dynamic)
	v := source.NewPublished(source.PublishedOptions{Cluster: e, Log: e.Log(), Settings: settings.Defaults(),
		Version: "4.2.4", Stepwise: true, Logger: quiet})
	if err := v.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := v.Close(); err != nil {
			t.Error(err)
		}
	})
	return &world{e, v}
}

func (w *world) bundles(t *testing.T) []string {
	t.Helper()
	names, err := w.Bundles(t.Context(), ns)
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func (w *world) owner(t *testing.T, bundle string) string {
	t.Helper()
	o, err := w.views.Owner(t.Context(), bundle)
	if err != nil {
		t.Fatal(err)
	}
	return o.Owner
}
