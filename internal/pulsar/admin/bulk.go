package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/time/rate"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

const (
	// bulkShare is the fraction of httpRequestsMaxPerSecond that bulk requests use. Lookups and probes share that limit.
	bulkShare = 0.3
	// bulkBrokers is how many brokers serve one batch of bulk requests, and bulkPerBroker how many each has in flight.
	bulkBrokers, bulkPerBroker = 32, 2
)

// adoptRateLimit lowers the rate of bulk requests if a runtime configuration limits HTTP requests.
func (c *Client) adoptRateLimit(config map[string]string) {
	limit := rate.Limit(bulkRate)
	if n, err := strconv.ParseFloat(config["httpRequestsMaxPerSecond"], 64); err == nil && n > 0 &&
		config["httpRequestsLimitEnabled"] == "true" {
		limit = min(limit, rate.Limit(n*bulkShare))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bulk != limit {
		c.bulk = limit
		clear(c.limiters)
	}
}

// pace waits until a broker may get another bulk request. "" is the cluster's address.
func (c *Client) pace(ctx context.Context, broker string) error {
	c.mu.Lock()
	limiter := c.limiters[broker]
	if limiter == nil {
		limiter = rate.NewLimiter(c.bulk, max(1, min(concurrent, int(c.bulk))))
		c.limiters[broker] = limiter
	}
	c.mu.Unlock()
	if limiter.Wait(ctx) != nil { // it also fails early if the turn would come after the deadline
		return cmp.Or(ctx.Err(), context.DeadlineExceeded)
	}
	return nil
}

// reader sends a read request. Client.Read is one.
type reader func(ctx context.Context, op string, r webclient.Request) error

// spread reads one value per key, with requests that any broker can answer. A large batch is shared among the brokers,
// each of which takes keys until it fails; the cluster's address gets the rest. done is called once per key,
// concurrently.
func spread[T any](ctx context.Context, c *Client, keys []string,
	read func(context.Context, reader, string) (T, error), done func(key string, value T, err error)) {
	queue := make(chan string, len(keys))
	for _, key := range keys {
		queue <- key
	}
	work := func(broker string) {
		for {
			select {
			case key := <-queue:
				value, err := read(ctx, c.bulkReader(broker), key)
				if broker != "" && err != nil && !errors.Is(err, webclient.NotFound) {
					queue <- key
					return
				}
				done(key, value, err)
			default:
				return
			}
		}
	}
	if len(keys) > 2*concurrent {
		var workers sync.WaitGroup
		for _, broker := range slices.Repeat(c.responsive(bulkBrokers), bulkPerBroker) {
			workers.Go(func() { work(broker) })
		}
		workers.Wait()
	}
	c.each(concurrent, func(int) { work("") })
}

// bulkReader sends rate-limited requests to a broker, or to the cluster's address for "".
func (c *Client) bulkReader(broker string) reader {
	return func(ctx context.Context, op string, r webclient.Request) error {
		if err := c.pace(ctx, broker); err != nil {
			return webclient.Failure(ctx, op, err)
		}
		if broker == "" {
			return c.Read(ctx, op, r)
		}
		r.Timeout = webclient.Patience
		return c.readAt(cluster.WithClass(ctx, cluster.ClassBackground), op, broker, r)
	}
}

// responsive returns up to limit registered brokers that answered their last request.
func (c *Client) responsive(limit int) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	ids := slices.DeleteFunc(slices.Clone(c.others), func(id string) bool { return c.answered[id].IsZero() })
	return ids[:min(len(ids), limit)]
}
