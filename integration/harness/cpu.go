package harness

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
)

// LimitCPU gives the broker's container a quota of so many cores until the test ends. The broker reports the new limit
// with its next measurement of the host. It can use the quota even if the host is busy.
func (b *Broker) LimitCPU(t testing.TB, cores float64) {
	t.Helper()
	if err := b.setQuota(t.Context(), cores); err != nil {
		t.Fatalf("limiting the CPU of %s: %v", b.Name, err)
	}
	t.Cleanup(func() {
		if err := b.setQuota(context.Background(), 0); err != nil {
			t.Errorf("removing the CPU limit of %s: %v", b.Name, err)
		}
	})
}

// setQuota limits the broker's container to so many cores; 0 removes the limit.
func (b *Broker) setQuota(ctx context.Context, cores float64) error {
	const period, unlimited = 100_000, -1 // microseconds
	resources := container.Resources{CPUPeriod: period, CPUQuota: unlimited, CPUShares: usualShares}
	if cores > 0 {
		resources.CPUQuota, resources.CPUShares = int64(cores*period), 16*usualShares
	}
	_, err := b.cluster.docker.ContainerUpdate(ctx, b.ContainerID(),
		client.ContainerUpdateOptions{Resources: &resources})
	return err
}

// BurnCPU runs another process in the broker's container that uses a fraction of one core until the test ends.
func (b *Broker) BurnCPU(t testing.TB, fraction float64) {
	t.Helper()
	const marker = "/tmp/burning"
	// The shell sleeps whenever its own CPU time, from /proc, is ahead of its share of the uptime. Both are in 10 ms.
	script := fmt.Sprintf(`touch %[1]s; read begun _ </proc/uptime; begun=${begun%%.*}${begun#*.}
		(while [ -e %[1]s ]; do
			read now _ </proc/uptime; read _ _ _ _ _ _ _ _ _ _ _ _ _ a b c d _ </proc/self/stat
			[ $(((a+b+c+d)*1000)) -lt $(((${now%%.*}${now#*.}-begun)*%[2]d)) ] || sleep 0.05
		done) >/dev/null 2>&1 &`, marker, int(1000*fraction))
	run := func(ctx context.Context, script string) {
		if code, _, err := b.container.Exec(ctx, []string{"sh", "-c", script}); err != nil || code != 0 {
			t.Errorf("on %s: %s: exit code %d, %v", b.Name, script, code, err)
		}
	}
	run(t.Context(), script)
	t.Cleanup(func() { run(context.Background(), "rm "+marker) })
}

// CPUOver returns the cores that each running broker's container uses on average during the next d.
func (c *Cluster) CPUOver(t testing.TB, d time.Duration) []float64 {
	t.Helper()
	brokers := c.Live()
	used, since := make([]time.Duration, len(brokers)), make([]time.Time, len(brokers))
	for i, b := range brokers {
		used[i], _ = b.Usage(t)
		since[i] = time.Now()
	}
	time.Sleep(d)
	cores := make([]float64, len(brokers))
	for i, b := range brokers {
		now, _ := b.Usage(t)
		cores[i] = (now - used[i]).Seconds() / time.Since(since[i]).Seconds()
	}
	return cores
}
