package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
	"github.com/ballast-lb/ballast/topics/event"
)

// canaries proves that clients reach the brokers that a rollout has restarted.
type canaries struct {
	*operate.Session
	order  operate.Order
	served map[string][]operate.Canary // by broker, before its drain
}

// remember notes a broker's bundles before they leave it. Their next owners report them up to a minute late.
func (c *canaries) remember(ctx context.Context, broker string) {
	if len(c.served[broker]) == 0 {
		c.served[broker] = c.list(ctx, broker)
	}
}

func (c *canaries) list(ctx context.Context, broker string) []operate.Canary {
	list, err := c.Canaries(ctx, broker)
	if err != nil {
		c.Logger.Warn("cannot find a canary bundle on "+broker, "error", err)
	}
	return list
}

// prove sends a broker one bundle with clients.
func (c *canaries) prove(ctx context.Context, broker, next string) error {
	if next != "" {
		c.remember(ctx, next)
	}
	candidates := rankCanaries(c.served[broker], c.served[next])
	if len(candidates) == 0 {
		candidates = c.borrow(ctx, broker)
	}
	order := c.order
	order.Reason = cmp.Or(order.Reason, "rollout restart") + ": canary for " + broker
	bundle, err := c.TryBroker(ctx, broker, candidates, order)
	if err == nil && bundle == "" && len(candidates) > 0 {
		c.Logger.Warn("cannot verify that clients reach " + broker + ": no bundle is safe to move there as a canary")
	}
	return err
}

// borrow returns the candidates of another broker, for one that was already empty, as when a rollout resumes.
func (c *canaries) borrow(ctx context.Context, broker string) []operate.Canary {
	ids, err := c.Admin.BrokerIDs(ctx)
	if err != nil {
		c.Logger.Warn("cannot find a canary bundle for "+broker, "error", err)
	}
	for _, id := range ids {
		if id == broker {
			continue
		}
		if list := c.list(ctx, id); len(list) > 0 {
			return list
		}
	}
	return nil
}

// fromBusiest is how many of a broker's candidates go first for their namespace. Few are examined in all, and the
// others must get a turn if no bundle of that namespace is safe to move.
const fromBusiest = 3

// rankCanaries orders a broker's former bundles and the next broker's, which have to move in any case. Namespaces can
// use different listeners, so the broker's busiest one goes first. Then come the next broker's bundles in namespaces
// that this broker has served, its own, and the next broker's others.
func rankCanaries(own, next []operate.Canary) []operate.Canary {
	traffic, busiest := map[string]float64{}, ""
	for _, x := range own {
		namespace := event.NamespaceOf(x.Bundle)
		traffic[namespace] += x.Throughput
		if traffic[namespace] > traffic[busiest] {
			busiest = namespace
		}
	}
	var alike, others []operate.Canary
	for _, x := range next {
		x.Leaving = true
		if _, served := traffic[event.NamespaceOf(x.Bundle)]; served {
			alike = append(alike, x)
		} else {
			others = append(others, x)
		}
	}
	var first, rest []operate.Canary
	for _, list := range [][]operate.Canary{alike, own} {
		limit := len(first) + fromBusiest
		for _, x := range list {
			if event.NamespaceOf(x.Bundle) == busiest && len(first) < limit {
				first = append(first, x)
			} else {
				rest = append(rest, x)
			}
		}
	}
	return slices.Concat(first, rest, others)
}

// cannotServe returns a *rollout.CannotServe if drains have shown a fault of a restarted broker, or nil. If they failed
// with drainErr, a bundle that did not load proves nothing: its namespace can be the cause.
func cannotServe(results []*operate.Result, restarted []string, drainErr error) error {
	for _, out := range results {
		for _, x := range out.Outcomes {
			switch {
			case !slices.Contains(restarted, x.Faulty):
			case x.Unreachable:
				return &rollout.CannotServe{Broker: x.Faulty,
					Err: fmt.Errorf("the clients of %s %w to %s: %s", x.Decision.Bundle, operate.ErrNoClients, x.Faulty, x.Why)}
			case drainErr == nil:
				return &rollout.CannotServe{Broker: x.Faulty,
					Err: fmt.Errorf("%s cannot serve %s: %s", x.Faulty, x.Decision.Bundle, x.Why)}
			}
		}
	}
	return nil
}
