//go:build integration

package integration

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// interruption is the wait that tells a bundle without service from one that is being moved.
const interruption = 8 * time.Second

// closedToClients is a firewall rule that refuses this process's connections to a broker's binary port. Ballast runs in
// firstGroup, and still reaches it.
func closedToClients(broker netip.Addr) string {
	return fmt.Sprintf("-p tcp -d %s --dport 6650 -m owner --gid-owner %d -j REJECT --reject-with tcp-reset", broker,
		os.Getegid())
}

// unreachableRig is three balanced brokers under a leader with default settings.
type unreachableRig struct {
	c       *harness.Cluster
	layout  traffic.Layout
	load    *traffic.Run
	longest map[string]time.Duration // the longest wait for delivery, of each bundle that was interrupted
}

func onUnreachableRigs(t *testing.T, test func(*testing.T, *unreachableRig)) {
	full(t)
	for _, options := range []harness.Options{slowNICs(harness.Modular), slowNICs(harness.Extensible)} {
		t.Run(options.Manager.String(), func(t *testing.T) {
			c := pool.Fresh(t, options)
			c.SetDynamic(t, sheddingEnabled, "false")
			ns := c.CreateNamespace(t, 12)
			c.Place(t, ns, c.Brokers()...)
			r := &unreachableRig{c: c, longest: map[string]time.Duration{},
				layout: traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), Rate: 1.5 * evenRate})}
			r.load = traffic.Start(t, c.ServiceURL(), r.layout, traffic.Options{Size: evenSize, Scheduled: true})
			r.load.AwaitFlow(t)
			r.load.AwaitCalm(t)
			governRecorded(t, c, surgeDir(t), "")
			awaitStatistics(t, c, r.layout)
			r.load.TakeWaits()
			test(t, r)
		})
	}
}

// observe notes the interruptions since the last call. It returns an error if one is still going on.
func (r *unreachableRig) observe(context.Context) (err error) {
	for i, waits := range r.load.TakeWaits() {
		bundle := r.layout[i].Bundle
		if waits.Delivery.Over(interruption) > 0 {
			r.longest[bundle] = max(r.longest[bundle], slices.Max(append(waits.Delivery.Done, waits.Delivery.Pending...)))
			err = fmt.Errorf("the consumers of %s have waited for %v", bundle, r.longest[bundle])
		}
	}
	return err
}

// finish requires that at most one bundle was interrupted, and that it recovers while the broker is still closed.
func (r *unreachableRig) finish(t *testing.T) {
	t.Helper()
	harness.Eventually(t, 4*time.Minute, "all clients are served", r.observe)
	harness.Require(t, "bundles interrupted", len(r.longest), "at most 1", len(r.longest) <= 1)
	longest := slices.Max(append(slices.Collect(maps.Values(r.longest)), 0))
	harness.Target(t, "longest interruption, s", seconds(longest), "at most 60", longest <= time.Minute)
	if err := r.load.Stop(t).Err(); err != nil {
		t.Error(err)
	}
}

// addClosedBroker adds a broker behind a firewall, and returns it with the function that opens that.
func (r *unreachableRig) addClosedBroker(t *testing.T) (added *harness.Broker, open func()) {
	ip := r.c.Brokers()[2].IP.Next()
	open = firewall(t, closedToClients(ip))
	if added = r.c.AddBroker(t, nil); added.IP != ip {
		t.Fatalf("the firewall closes %s, but the new broker is %s", ip, added.IP)
	}
	return added, open
}

// A bundle comes to a broker that clients cannot reach, without Ballast. It leaves once a canary has shown the fault.
func TestStrandedClientsAreRescued(t *testing.T) {
	onUnreachableRigs(t, func(t *testing.T, r *unreachableRig) {
		added, _ := r.addClosedBroker(t)
		bundle, begun := r.layout[0].Bundle, time.Now()
		r.c.Move(t, bundle, added)
		harness.Eventually(t, 5*time.Minute, "the bundle leaves", func(ctx context.Context) error {
			owner, err := r.c.Owner(ctx, bundle)
			if err == nil && owner == added.ID {
				time.Sleep(time.Second)
				return fmt.Errorf("%s has it", owner)
			}
			return err
		})
		harness.Figure(t, "until it leaves, s", seconds(time.Since(begun)))
		harness.Eventually(t, 3*time.Minute, "all clients are served", func(ctx context.Context) error {
			time.Sleep(2 * time.Second)
			return r.observe(ctx)
		})
		harness.Figure(t, "longest interruption, s", seconds(r.longest[bundle]))
		if err := r.load.Stop(t).Err(); err != nil {
			t.Error(err)
		}
	})
}

// A new broker passes its health check, but clients cannot reach it. At most one bundle is interrupted, and it returns.
func TestScaleOutSparesClients(t *testing.T) {
	onUnreachableRigs(t, func(t *testing.T, r *unreachableRig) {
		begun := time.Now()
		added, open := r.addClosedBroker(t)
		harness.Eventually(t, 8*time.Minute, "a bundle is tried on the new broker", func(ctx context.Context) error {
			if r.observe(ctx) == nil {
				return fmt.Errorf("no client has waited for %v", interruption)
			}
			return nil
		})
		time.Sleep(75 * time.Second) // for the moves that must not follow
		r.finish(t)

		open() // the decision log may be on the new broker
		sent := map[string]bool{}
		_, moves := outcomes(decisions(t, r.c, begun))
		for _, o := range moves {
			_, hasClients := r.layout.Bundles()[o.Decision.Bundle]
			if hasClients && o.Attempts > 0 && o.Decision.Destination == added.ID {
				sent[o.Decision.Bundle] = true
			}
		}
		harness.Require(t, "bundles sent to the new broker", len(sent), "exactly 1", len(sent) == 1)
	})
}

// An update closes every restarted broker to clients. The rollout stops after the first, and names it.
func TestRolloutStopsAtAnUnreachableBroker(t *testing.T) {
	onUnreachableRigs(t, func(t *testing.T, r *unreachableRig) {
		// The restart command creates a file with the broker's address, and goes on when the firewall is in place.
		dir := t.TempDir()
		script := filepath.Join(dir, "update.sh")
		text := fmt.Sprintf("touch %[1]s/$1\nwhile [ -e %[1]s/$1 ]; do sleep 0.2; done\nexec %[2]s\n", dir,
			strings.ReplaceAll(restarts(t, r.c), "{host}", "$1"))
		if err := os.WriteFile(script, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		rollout := launchAs(t, firstGroup, append([]string{"rollout", "restart", "--execute", "--restart-with",
			"sh " + script + " {host}"}, everywhere(r.c)...)...)
		var updated []string
		for running, limit := true, time.After(12*time.Minute); running; {
			select {
			case <-rollout.done:
				running = false
			case <-limit:
				t.Fatalf("the rollout has not ended after updating %v", updated)
			case <-time.After(200 * time.Millisecond):
			}
			for _, b := range r.c.Brokers() {
				signal := filepath.Join(dir, b.IP.String())
				if _, err := os.Stat(signal); err != nil {
					continue
				}
				if len(updated) > 0 {
					t.Fatalf("the rollout went on from %s, which clients cannot reach, to %s", updated[0], b.ID)
				}
				firewall(t, closedToClients(b.IP))
				updated = append(updated, b.ID)
				if err := os.Remove(signal); err != nil {
					t.Fatal(err)
				}
			}
		}
		stdout, stderr := rollout.text()
		t.Log(stdout, tail(stderr))
		if code := rollout.wait(t); code == 0 || len(updated) == 0 {
			t.Fatalf("the rollout exited with %d after updating %v, want a failure after one broker", code, updated)
		}
		if !strings.Contains(stdout+stderr, updated[0]) {
			t.Errorf("the rollout does not name %s", updated[0])
		}
		r.finish(t)
	})
}
