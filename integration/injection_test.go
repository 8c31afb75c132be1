//go:build integration

package integration

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// Each fault of the harness has the effect that its name says, and the cluster recovers from it without losing a
// message. The fault schedule relies on both.
func TestFaultInjection(t *testing.T) {
	full(t)
	c := pool.Get(t, harness.Options{Manager: harness.Modular, Faults: true})
	ns := c.CreateNamespace(t, 3)
	c.Place(t, ns, c.Brokers()...)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Rate: 15})
	load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Drain: 2 * time.Minute})
	load.AwaitFlow(t)

	const outage = 20 * time.Second
	stopsTraffic := func(t *testing.T) {
		time.Sleep(3 * time.Second)
		before := load.Report().Sum().Received
		time.Sleep(outage)
		if n := load.Report().Sum().Received - before; n > 0 {
			t.Errorf("%d messages arrived during the outage", n)
		}
	}
	t.Run("slow loads", func(t *testing.T) {
		const delay = 35 * time.Second
		c.SlowLoads(t, ns, delay)
		begun := time.Now()
		c.Move(t, layout[0].Bundle, c.Brokers()[1])
		harness.Eventually(t, 2*time.Minute, "the topic is loaded", func(ctx context.Context) error {
			return c.Get(ctx, "/admin/v2/"+strings.Replace(layout[0].Name, "://", "/", 1)+"/stats", nil)
		})
		took := time.Since(begun)
		if harness.Figure(t, "slow load, s", int(took.Seconds())); took < delay {
			t.Errorf("the topic loaded in %v, want at least %v", took, delay)
		}
	})
	t.Run("starved broker", func(t *testing.T) {
		b := c.Brokers()[2]
		b.Starve(t, starvedCores)
		var slowest time.Duration
		for end := time.Now().Add(outage); time.Now().Before(end); time.Sleep(time.Second) {
			begun := time.Now()
			if err := b.Get(t.Context(), "/admin/v2/broker-stats/topics", nil); err != nil {
				t.Error(err)
			}
			slowest = max(slowest, time.Since(begun))
		}
		harness.Figure(t, "slowest answer of a starved broker, ms", slowest.Milliseconds())
		if used := c.CPUOver(t, 5*time.Second)[2] / starvedCores; used < 0.8 || used > 1.2 {
			t.Errorf("the broker's container uses %.0f%% of its quota, want all of it", 100*used)
		}
	})
	t.Run("read-only bookie", func(t *testing.T) {
		c.ReadOnlyBookie(t)
		stopsTraffic(t)
	})
	t.Run("frozen bookie", func(t *testing.T) {
		c.FreezeBookie(t)
		stopsTraffic(t)
	})
	t.Run("frozen ZooKeeper", func(t *testing.T) {
		c.FreezeZooKeeper(t)
		ctx, cancel := context.WithTimeout(t.Context(), outage)
		defer cancel()
		if err := c.Do(ctx, http.MethodPut, "/admin/v2/namespaces/"+ns+"/property/written/true", nil); err == nil {
			t.Error("metadata was written during the outage")
		}
		<-ctx.Done()
	})
	c.AwaitHealthy(t)
	report := load.Stop(t)
	if t.Log(report); report.Err() != nil {
		t.Error(report.Err())
	}
}

// starvedCores is the quota that a starved broker shares with the busy processes beside it.
const starvedCores = 0.1
