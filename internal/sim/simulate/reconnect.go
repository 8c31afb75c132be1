package simulate

import "time"

// The backoff of Pulsar's clients doubles between these.
const firstRetry, lastRetry = 100 * time.Millisecond, time.Minute

// connection is that of a bundle's clients. The zero value is established.
type connection struct {
	lost   bool
	losses int     // tells the attempts of this loss from those of an earlier one
	frozen *broker // to which they are still connected, because they have not noticed its silence; nil = none
	since  int64   // Unix ms when they last reconnected; 0 = they have not
}

// followConnection disconnects the clients of a bundle that is no longer served, and starts their attempts.
func (c *Cluster) followConnection(x *bundle) {
	if c.cfg.Queues == nil || c.cfg.Queues.KeepAlive == 0 {
		return
	}
	switch k := &x.connection; {
	case k.lost && x.loaded() && x.server == k.frozen:
		k.lost, k.frozen = false, nil
	case k.lost, x.served():
	case x.server != nil && x.server.frozen:
		*k = connection{lost: true, losses: k.losses + 1, frozen: x.server}
		c.retry(x, c.cfg.Queues.KeepAlive, firstRetry)
	default:
		*k = connection{lost: true, losses: k.losses + 1}
		c.retry(x, firstRetry, 2*firstRetry)
	}
}

// retry lets a bundle's clients attempt to connect after a time, and again after a growing backoff while they fail.
func (c *Cluster) retry(x *bundle, after, backoff time.Duration) {
	k, loss := &x.connection, x.connection.losses
	c.After(after, func() {
		if !k.lost || k.losses != loss || x.segment == nil && c.bundles[x.name] != x {
			return
		}
		if k.frozen = nil; !x.loaded() || x.server.unreachable {
			c.retry(x, backoff, min(2*backoff, lastRetry))
			return
		}
		x.server.count()
		if k.lost, k.since = false, c.now; x.total == (Traffic{}) {
			x.from = c.now // the first client loads a topic, so its first rates are those of its catch-up
		}
		c.notice(x)
	})
}
