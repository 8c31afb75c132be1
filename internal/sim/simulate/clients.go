package simulate

import (
	"fmt"
	"time"
)

// spareConsumers is how much more than a bundle's usual traffic its consumers can process, as a fraction of it.
const spareConsumers = 0.4

// schedule holds the messages that a bundle's producers have scheduled for later delivery.
type schedule struct {
	dueAt    int64   // Unix ms
	messages float64 // that have yet to be delivered, and those that wait behind them
	tracked  float64 // the former, which Pulsar counts as delayed until it dispatches them
}

// Schedule makes a bundle's producers schedule everything that they send for the end of a period. The messages then
// fall due at once, and its consumers take a while to work them off. It needs Config.Queues.
func (c *Cluster) Schedule(bundle string, period time.Duration) error {
	x, err := c.bundleOf(bundle)
	if err != nil {
		return fmt.Errorf("schedule messages: %w", err)
	}
	if x.server != nil {
		x.server.count()
	}
	x.schedule.dueAt = c.now + period.Milliseconds()
	return nil
}

// deliver returns the traffic of some seconds from a time in Unix ms: without the deliveries that are scheduled, and
// with those that have fallen due.
func (s *schedule) deliver(t Traffic, from int64, seconds float64) Traffic {
	sent := t.MsgIn * seconds
	if sent == 0 {
		return t
	}
	extra := min(s.messages, spareConsumers*sent)
	if from < s.dueAt {
		extra = -sent
	}
	s.messages -= extra
	if s.tracked = max(0, s.tracked-sent-extra); from < s.dueAt {
		s.tracked = s.messages
	}
	t.MsgOut *= 1 + extra/sent
	t.BytesOut *= 1 + extra/sent
	return t
}

// SetReachable says whether clients can connect to a broker. One that they cannot reach, as with a wrong advertised
// address, still answers its admin API and loads topics. It needs Config.Queues.
func (c *Cluster) SetReachable(id string, reachable bool) error {
	b, err := c.known(id)
	if err != nil {
		return err
	}
	b.count()
	b.unreachable = !reachable
	b.noticeAll()
	return nil
}

// clients returns the producers and consumers that are connected to each of the bundle's topics.
func (b *bundle) clients() (producers, consumers int) {
	if b.server != nil && b.server.unreachable || b.connection.lost {
		return 0, 0
	}
	return b.producers, b.consumers
}
