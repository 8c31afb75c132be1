package harness

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
)

// Usage returns the CPU time that the broker's container has used and the bytes it has sent since it started.
func (b *Broker) Usage(t testing.TB) (cpu time.Duration, sent uint64) {
	t.Helper()
	response, err := b.cluster.docker.ContainerStats(t.Context(), b.ContainerID(), client.ContainerStatsOptions{})
	if err != nil {
		t.Fatalf("reading the statistics of %s: %v", b.Name, err)
	}
	defer response.Body.Close()
	var stats container.StatsResponse
	if err := json.NewDecoder(response.Body).Decode(&stats); err != nil {
		t.Fatalf("decoding the statistics of %s: %v", b.Name, err)
	}
	for _, network := range stats.Networks {
		sent += network.TxBytes
	}
	return time.Duration(stats.CPUStats.CPUUsage.TotalUsage), sent
}
