//go:build integration

package integration

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// waitMeter adds up the time for which clients wait, as traffic.Recovery judges it.
type waitMeter struct {
	mu     sync.Mutex
	waited time.Duration
	last   time.Time // when they last did, or the start
}

// awaitPrompt returns after a second in which no topic was late, so that the set-up's waits do not count.
func awaitPrompt(t *testing.T, load *traffic.Run) {
	harness.Eventually(t, time.Minute, "no client waits before the situation", func(context.Context) error {
		load.TakeWaits()
		time.Sleep(time.Second)
		for i, waits := range load.TakeWaits() {
			if waits.P99() >= traffic.Late {
				return fmt.Errorf("topic %d waits for %v", i, waits.P99())
			}
		}
		return nil
	})
}

// run measures every second until ctx ends, and prints every fifth.
func (m *waitMeter) run(ctx context.Context, t *testing.T, load *traffic.Run) {
	var recovery traffic.Recovery
	for step, before := 1, time.Now(); sleepFor(ctx, time.Second); step++ {
		var all traffic.Waits
		now, late := time.Now(), 0
		for _, waits := range load.TakeWaits() {
			if all.Add(waits); waits.P99() >= traffic.Late {
				late++
			}
		}
		recovery.Observe(now, all)
		if waited := recovery.Since(before); waited > 0 {
			m.mu.Lock()
			m.waited, m.last = m.waited+waited, now
			m.mu.Unlock()
		}
		if before = now; step%5 == 0 {
			t.Logf("%s: p99 %ss; %d topics are late", now.Format(time.TimeOnly), seconds(all.P99()), late)
		}
	}
}

// well returns how long clients have not waited.
func (m *waitMeter) well() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.last)
}
