package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// contact is what the requests to one broker have shown.
type contact struct {
	delay   time.Duration
	hangs   bool
	version string                   // of Pulsar; "" = not read yet
	ports   *identity                // from its own configuration; nil = not read yet
	role    *fetch.Value[brokerRole] // its first read; nil = not read yet
	// The broker's clock is ahead of ours by between least and most.
	least, most time.Duration
}

// Contact returns what the requests to a broker have shown about it. It sends none.
func (c *Client) Contact(broker string) cluster.Contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.contacts[broker]
	return cluster.Contact{Ahead: min(max(k.least, 0), k.most), Delay: k.delay, Hangs: k.hangs}
}

func (c *Client) noteContact(broker string, change func(*contact)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.contacts[broker]
	change(&k)
	c.contacts[broker] = k
}

// readClock narrows the clock error by a response's Date header, which the broker rounded down to a second at some
// moment between sent and received. A header that contradicts the earlier ones means that a clock was set.
func (k *contact) readClock(header http.Header, sent, received time.Time) {
	date, err := http.ParseTime(header.Get("Date"))
	if err != nil {
		return
	}
	least, most := date.Sub(received), date.Add(time.Second).Sub(sent)
	if k.most > k.least && least < k.most && most > k.least {
		least, most = max(least, k.least), min(most, k.most)
	}
	k.least, k.most = least, most
}

// hangs reports whether a request reached a broker and then timed out.
func hangs(err error) bool {
	var failed *webclient.Error
	return errors.As(err, &failed) && failed.Kind == webclient.Timeout && !failed.Refused()
}

// promptFirst moves the brokers that are slow or silent to the end, and otherwise keeps the order.
func (c *Client) promptFirst(brokers []string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	rank := func(id string) int {
		if c.silent[id] || c.contacts[id].delay >= cluster.Lagging {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(brokers, func(a, b string) int { return rank(a) - rank(b) })
	return brokers
}

// StartedAt returns when a broker's process started, in Unix ms by our clock. It is derived from the JVM's uptime, so
// the broker's clock does not matter.
func (c *Client) StartedAt(ctx context.Context, broker string) (int64, error) {
	jvm, err := c.readJVM(ctx, "read the uptime of "+broker, broker)
	if err == nil && jvm.Uptime <= 0 {
		err = errors.New("read the uptime of " + broker + ": broker-stats/mbeans has no Uptime")
	}
	if err != nil {
		return 0, err
	}
	return max(1, time.Now().UnixMilli()-jvm.Uptime), nil
}
