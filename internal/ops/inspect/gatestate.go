package inspect

import (
	"context"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

// stateAge is how long a waiting gate relies on the leader's state that it has read.
const stateAge = 5 * time.Second

// stateReader follows the leader's state while the gate waits, because probations begin and end meanwhile.
type stateReader struct {
	c     *connect.Cluster
	state engine.State // of the last successful read
	at    time.Time
}

// refresh reads the state if that is due.
func (r *stateReader) refresh(ctx context.Context, now time.Time) error {
	if now.Sub(r.at) < stateAge {
		return nil
	}
	state, err := recentOrders(ctx, r.c)
	if err == nil {
		r.state, r.at = state, time.Now()
	}
	return err
}
