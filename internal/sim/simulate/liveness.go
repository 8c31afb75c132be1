package simulate

import "context"

// Connect returns a broker's id as its address if its process exists, even a frozen one.
func (e *Embedded) Connect(_ context.Context, id, _ string) (string, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if b := e.c.brokerByID[id]; b == nil || !b.up {
		return "", unreachable()
	}
	return id, nil
}

// ChannelMembers returns the brokers that are connected to the channel, which the leader serves.
func (e *Embedded) ChannelMembers(ctx context.Context) (ids []string, err error) {
	err = e.ask(ctx, func(c *Cluster) error {
		if c.leader == nil || !c.leader.alive() {
			return unreachable()
		}
		for _, b := range c.brokers {
			if b.up {
				ids = append(ids, b.ID)
			}
		}
		return nil
	})
	return ids, err
}
