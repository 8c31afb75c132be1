package admin

import (
	"cmp"
	"context"
	"time"

	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// roleLife is how long after its start the first read of a broker's role is shared. A process that starts asks for
// each role up to three times.
const roleLife = 2 * time.Second

// brokerRole is what a broker's configuration says about its part in the cluster.
type brokerRole struct {
	loadManager               string
	persistent, nonPersistent bool // it serves such topics
}

// roleOf reads a broker's role, or shares the first read of it.
func (c *Client) roleOf(ctx context.Context, broker string) (brokerRole, error) {
	var first *fetch.Value[brokerRole]
	c.noteContact(broker, func(k *contact) {
		k.role = cmp.Or(k.role, new(fetch.Value[brokerRole]))
		first = k.role
	})
	read := func(context.Context) (brokerRole, error) { return c.readRole(ctx, broker) }
	if first.State().Started.IsZero() && first.Refresh(&fetch.Group{Inline: true}, time.Now(), roleLife, read) != nil {
		s := first.State()
		return s.Value, s.Err
	}
	s := first.State()
	left := roleLife - time.Since(s.Started)
	if left > 0 && !c.reconfigured.Load() && fetch.Wait(ctx, left, s.Running) && first.State().Err == nil {
		return first.State().Value, nil
	}
	return c.readRole(ctx, broker)
}

func (c *Client) readRole(ctx context.Context, broker string) (brokerRole, error) {
	config, err := c.RuntimeConfigOf(ctx, broker)
	return brokerRole{
		loadManager:   config["loadManagerClassName"],
		persistent:    config["enablePersistentTopics"] == "true",
		nonPersistent: config["enableNonPersistentTopics"] == "true",
	}, err
}
