package harness

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"golang.org/x/sync/errgroup"
)

// Usage returns the CPU time that the broker's container has used and the bytes it has sent since it started.
func (b *Broker) Usage(t testing.TB) (cpu time.Duration, sent uint64) {
	t.Helper()
	stats, err := b.cluster.stats(t.Context(), b.ContainerID())
	if err != nil {
		t.Fatalf("reading the statistics of %s: %v", b.Name, err)
	}
	for _, network := range stats.Networks {
		sent += network.TxBytes
	}
	return time.Duration(stats.CPUStats.CPUUsage.TotalUsage), sent
}

// CPUTime is the CPU time that a container had used at some moment.
type CPUTime struct {
	At   time.Time
	Used time.Duration
}

// CPUTimes reads the kernel's figure for each broker and, as the last element, for the bookie with its ZooKeeper.
func (c *Cluster) CPUTimes(ctx context.Context) ([]CPUTime, error) {
	var ids []string
	for _, b := range c.Brokers() {
		ids = append(ids, b.ContainerID())
	}
	ids = append(ids, c.meta.GetContainerID())
	times := make([]CPUTime, len(ids))
	var g errgroup.Group
	for i, id := range ids {
		g.Go(func() error {
			stats, err := c.stats(ctx, id)
			times[i] = CPUTime{time.Now(), time.Duration(stats.CPUStats.CPUUsage.TotalUsage)}
			return err
		})
	}
	return times, g.Wait()
}

func (c *Cluster) stats(ctx context.Context, id string) (stats container.StatsResponse, err error) {
	response, err := c.docker.ContainerStats(ctx, id, client.ContainerStatsOptions{})
	if err != nil {
		return stats, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&stats)
	return stats, err
}
