package admin

import (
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

// firstRole is the first read of a broker's role.
type firstRole struct {
	began time.Time
	done  chan struct{} // closed once role and err are set
	role  brokerRole
	err   error
}

// roleOf reads a broker's role, or shares the first read of it.
func (c *Client) roleOf(ctx context.Context, broker string) (brokerRole, error) {
	own := &firstRole{began: time.Now(), done: make(chan struct{})}
	first := own
	c.noteContact(broker, func(k *contact) {
		if k.role == nil {
			k.role = own
		}
		first = k.role
	})
	if left := roleLife - time.Since(first.began); first != own && left > 0 && !c.reconfigured.Load() &&
		fetch.Wait(ctx, left, first.done) && first.err == nil {
		return first.role, nil
	}
	defer close(own.done)
	config, err := c.RuntimeConfigOf(ctx, broker)
	own.err, own.role = err, brokerRole{loadManager: config["loadManagerClassName"],
		persistent: config["enablePersistentTopics"] == "true", nonPersistent: config["enableNonPersistentTopics"] == "true"}
	return own.role, err
}
