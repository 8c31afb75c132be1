package harness

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/client"
	tc "github.com/testcontainers/testcontainers-go"
	"golang.org/x/sync/errgroup"
)

// recoveryLimit bounds the wait for a healthy cluster after a fault.
const recoveryLimit = 4 * time.Minute

// inject starts a fault and returns the function that ends it, which can be called more than once and does not wait
// for the cluster to recover. When the test ends, the fault is undone and the cluster is healthy again.
func (c *Cluster) inject(t testing.TB, name string, start, end func(context.Context) error) (undo func()) {
	t.Helper()
	undo = sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), recoveryLimit) // the test's context may be over
		defer cancel()
		if err := end(ctx); err != nil {
			t.Errorf("ending %s: %v", name, err)
		}
	})
	t.Cleanup(func() {
		if undo(); t.Failed() { // the pool discards the cluster
			return
		}
		if err := poll(context.Background(), recoveryLimit, c.Healthy); err != nil {
			t.Errorf("recovering from %s: %v", name, err)
		}
	})
	if err := start(t.Context()); err != nil {
		t.Fatalf("injecting %s: %v", name, err)
	}
	return undo
}

// Healthy returns nil if every broker that is up passes Pulsar's health check, which writes and reads a message.
func (c *Cluster) Healthy(ctx context.Context) error {
	for _, b := range c.Live() {
		if err := b.Get(ctx, "/admin/v2/brokers/health", nil); err != nil {
			return fmt.Errorf("%s: %w", b.Name, err)
		}
	}
	return nil
}

// AwaitHealthy waits until the bookie is registered, and every broker that is up is registered and passes its health
// check.
func (c *Cluster) AwaitHealthy(t testing.TB) {
	t.Helper()
	c.awaitBookie(t)
	Eventually(t, recoveryLimit, "the brokers are healthy", c.Healthy)
	if err := c.awaitRegistry(t.Context()); err != nil {
		t.Fatalf("the brokers are registered: %v", err)
	}
	c.awaitBookie(t) // ZooKeeper expires its session only after a thaw
}

// awaitBookie waits for the bookie's registration, and renews it if the cluster has Options.Faults. A bookie whose
// session has expired can stay unregistered for good. No topic loads then, although brokers pass their health check.
func (c *Cluster) awaitBookie(t testing.TB) {
	t.Helper()
	const usual = 10 * time.Second // at most, for a new session
	if poll(t.Context(), usual, c.bookieRegistered) != nil && c.options.Faults {
		Figure(t, "fault of Pulsar's", "the bookie did not register again after its session had expired")
		c.ReadOnlyBookie(t)() // each change of mode registers it
	}
	Eventually(t, recoveryLimit, "the bookie is registered", c.bookieRegistered)
}

// FreezeBookie suspends the only bookie until undo is called or the test ends. Its connections stay open, and nothing
// can be written to or read from storage. ZooKeeper keeps running.
func (c *Cluster) FreezeBookie(t testing.TB) (undo func()) {
	t.Helper()
	send := func(signal string) func(context.Context) error {
		return func(ctx context.Context) error { return c.signalBookie(ctx, c.meta, signal) }
	}
	return c.inject(t, "a frozen bookie", send("STOP"), send("CONT"))
}

// SlowBookie suspends the only bookie for so long in every second, as a struggling disk would, until undo is called or
// the test ends.
func (c *Cluster) SlowBookie(t testing.TB, stall time.Duration) (undo func()) {
	t.Helper()
	return c.stallBookie(t, c.meta, stall, time.Second-stall)
}

// stallBookie suspends a bookie and lets it run in turn.
func (c *Cluster) stallBookie(t testing.TB, bookie *tc.DockerContainer, stall, run time.Duration) (undo func()) {
	t.Helper()
	var stalling errgroup.Group
	slow, stop := context.WithCancel(context.Background())
	return c.inject(t, "a slow bookie", func(context.Context) error {
		stalling.Go(func() (err error) {
			for err == nil && slow.Err() == nil {
				err = c.signalBookie(context.Background(), bookie, "STOP")
				time.Sleep(stall)
				err = errors.Join(err, c.signalBookie(context.Background(), bookie, "CONT"))
				time.Sleep(run)
			}
			return err
		})
		return nil
	}, func(context.Context) error {
		stop()
		return stalling.Wait()
	})
}

// signalBookie signals the container's first process, which only a signal from outside can suspend.
func (c *Cluster) signalBookie(ctx context.Context, bookie *tc.DockerContainer, signal string) error {
	_, err := c.docker.ContainerKill(ctx, bookie.GetContainerID(), client.ContainerKillOptions{Signal: signal})
	return err
}

// ReadOnlyBookie makes the only bookie refuse writes, as with a full disk, until undo is called or the test ends. It
// needs Options.Faults.
func (c *Cluster) ReadOnlyBookie(t testing.TB) (undo func()) {
	t.Helper()
	c.needFaults(t)
	set := func(readOnly bool) func(context.Context) error {
		return func(ctx context.Context) error {
			return call(ctx, http.MethodPut, "http://"+c.metaIP+":"+bookieHTTPPort+"/api/v1/bookie/state/readonly",
				map[string]bool{"readOnly": readOnly}, nil)
		}
	}
	return c.inject(t, "a read-only bookie", set(true), set(false))
}

// FreezeZooKeeper suspends the metadata store until undo is called or the test ends. The bookie keeps running.
// Sessions expire if the freeze outlasts metadataStoreSessionTimeoutMillis, which the harness sets to 6s.
func (c *Cluster) FreezeZooKeeper(t testing.TB) (undo func()) {
	t.Helper()
	send := func(signal string) func(context.Context) error {
		return func(ctx context.Context) error {
			return shell(ctx, c.meta, "kill -"+signal+" $(cat "+zooKeeperPIDFile+")")
		}
	}
	return c.inject(t, "frozen ZooKeeper", send("STOP"), send("CONT"))
}

// Starve limits the broker's container to a quota of so many cores, and starts busy processes in it that compete for
// the quota, until undo is called or the test ends. The broker reports 100% CPU and answers slowly.
func (b *Broker) Starve(t testing.TB, cores float64) (undo func()) {
	t.Helper()
	const marker = "/tmp/starving"
	return b.cluster.inject(t, "CPU starvation of "+b.Name, func(ctx context.Context) error {
		script := fmt.Sprintf(`touch %[1]s
			for _ in 1 2 3 4 5 6 7 8; do (while [ -e %[1]s ]; do :; done) >/dev/null 2>&1 & done`, marker)
		if err := shell(ctx, b.container, script); err != nil {
			return err
		}
		return b.setQuota(ctx, cores)
	}, func(ctx context.Context) error {
		if err := b.setQuota(ctx, 0); err != nil || b.State() == Down {
			return err
		}
		return shell(ctx, b.container, "rm -f "+marker)
	})
}

// Throttle limits the broker's container to a fraction of the CPU that it uses in the next 5s. That lasts until undo is
// called or the test ends. Unlike with Starve, no other process competes. It returns the quota in cores.
func (b *Broker) Throttle(t testing.TB, fraction float64) (cores float64, undo func()) {
	t.Helper()
	const period, least = 5 * time.Second, 0.01 // the kernel accepts no smaller quota
	before, _ := b.Usage(t)
	time.Sleep(period)
	after, _ := b.Usage(t)
	cores = max(least, fraction*(after-before).Seconds()/period.Seconds())
	return cores, b.Quota(t, cores)
}

// Quota limits the broker's container to so many cores until undo is called or the test ends.
func (b *Broker) Quota(t testing.TB, cores float64) (undo func()) {
	t.Helper()
	return b.cluster.inject(t, "a CPU quota on "+b.Name,
		func(ctx context.Context) error { return b.setQuota(ctx, cores) },
		func(ctx context.Context) error { return b.setQuota(ctx, 0) })
}

func (c *Cluster) needFaults(t testing.TB) {
	t.Helper()
	if !c.options.Faults {
		t.Fatal("this fault needs a cluster with Options.Faults")
	}
}

// shell runs a script in a container.
func shell(ctx context.Context, container *tc.DockerContainer, script string) error {
	code, _, err := container.Exec(ctx, []string{"sh", "-c", script})
	if err != nil {
		return fmt.Errorf("%s: %w", script, err)
	}
	if code != 0 {
		return fmt.Errorf("%s: exit code %d", script, code)
	}
	return nil
}
