package connect

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/rollcall"
	"github.com/ballast-lb/ballast/topics"
)

// pendingLog has a request that the client library cannot cancel, as during an outage of storage or metadata.
type pendingLog struct {
	topics.Log
	timeout time.Duration
}

func (l pendingLog) Close() error {
	time.Sleep(l.timeout)
	return nil
}

func TestOnlyAReadingCommandLeavesPendingRequestsBehind(t *testing.T) {
	const timeout = 15 * time.Second
	for roll, want := range map[*rollcall.RollCall]time.Duration{
		rollcall.New(rollcall.CommandPatience): 200 * time.Millisecond,
		nil:                                    timeout,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &Cluster{Topics: pendingLog{timeout: timeout}, roll: roll}
			start := time.Now()
			c.Close()
			if took := time.Since(start); took != want {
				t.Errorf("closing took %v, want %v", took, want)
			}
			time.Sleep(timeout)
		})
	}
}
