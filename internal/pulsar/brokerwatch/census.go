package brokerwatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/util/units"
)

const (
	// MaxCensus is how many topics with clients a Census reads. Each takes two requests a round, and at least two rounds.
	MaxCensus = 1000
	// A census gives topics censusLimit to show that they work, in rounds that are censusPause apart.
	censusLimit, censusPause = 20 * time.Second, 2 * time.Second
	censusWidth              = 8
)

// Census shows within seconds that no topic is stuck, by reading the live counters of each one with clients. A sweep
// needs the brokers' periodic statistics for that. A census cannot confirm that a topic is stuck: its doubts are for a
// sweep to settle. It is for one goroutine at a time.
type Census struct {
	Source  stuck.Source
	OwnerOf func(ctx context.Context, bundle string) (string, error)

	topics   map[string]*counted
	unlisted error // since the last Verify
	tooMany  bool
}

// counted is what any list has shown of a topic, and how far its verification is.
type counted struct {
	stuck.Case
	publishes, busy bool
	first, last     *stuck.Reading
	works           bool
}

// Take adds the topics that the brokers list. Call it before bundles move: their next owners list them a minute late.
func (c *Census) Take(ctx context.Context, brokers []string) {
	if c.topics == nil {
		c.topics = map[string]*counted{}
	}
	for _, broker := range brokers {
		if c.tooMany = c.tooMany || len(c.topics) > MaxCensus; c.tooMany {
			c.topics = nil
			return
		}
		list, err := c.Source.ListTopics(ctx, broker, 0)
		c.unlisted = cmp.Or(c.unlisted, err)
		for i := range list {
			c.add(&list[i])
		}
	}
}

func (c *Census) add(t *stuck.Listed) {
	x := cmp.Or(c.topics[t.Topic], new(counted))
	x.Topic, x.Bundle = t.Topic, t.Bundle
	x.publishes = x.publishes || t.Producers > 0 && t.RateIn > 0
	x.busy = x.busy || t.Producers > 0 && t.RateIn >= 1
	for _, s := range t.Subscriptions {
		if len(s.Consumers) > 0 && !slices.Contains(x.Deserted, s.Name) {
			x.Deserted = append(x.Deserted, s.Name)
		}
	}
	if t.Producers+len(x.Deserted) > 0 || t.Pending > 0 {
		c.topics[t.Topic] = x
	}
}

// Verify returns nil if every topic has its clients and none of a sweep's symptoms, and every busy one stores
// messages. Otherwise it returns a doubt, and forgets the topics, whose clients may have left on purpose.
func (c *Census) Verify(ctx context.Context, brokers []string) (doubt error) {
	defer func() {
		if c.unlisted = nil; doubt != nil {
			c.topics = nil
		}
	}()
	if c.Take(ctx, brokers); c.tooMany || len(c.topics) > MaxCensus {
		return fmt.Errorf("there are over %d topics with clients", MaxCensus)
	}
	if c.unlisted != nil {
		return fmt.Errorf("list the topics: %w", c.unlisted)
	}
	ctx, cancel := context.WithTimeout(ctx, censusLimit)
	defer cancel()
	open := slices.SortedFunc(maps.Values(c.topics), func(a, b *counted) int { return cmp.Compare(a.Topic, b.Topic) })
	for _, x := range open {
		*x = counted{Case: stuck.Case{Suspect: x.Suspect}, publishes: x.publishes, busy: x.busy}
	}
	for {
		err := c.round(ctx, open)
		if open = slices.DeleteFunc(open, func(x *counted) bool { return x.works }); len(open) == 0 {
			return c.sharedConnection()
		}
		if errors.Is(err, stuck.ErrNotLoaded) || (cluster.SystemClock{}).Sleep(ctx, censusPause) != nil {
			return fmt.Errorf("%s did not show progress, including %s", units.Count(len(open), "topic"), open[0].Topic)
		}
	}
}

// round reads each topic once at its present owner. A failed read leaves the rest to the next round.
func (c *Census) round(ctx context.Context, open []*counted) error {
	owners := map[string]string{}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(censusWidth)
	for _, x := range open {
		owner, known := owners[x.Bundle]
		if !known {
			owner, _ = c.OwnerOf(ctx, x.Bundle) // without one, its topics stay open
			owners[x.Bundle] = owner
		}
		g.Go(func() error {
			if owner == "" {
				return nil
			}
			r, err := c.Source.ReadTopic(ctx, owner, x.Topic)
			if r != nil {
				x.take(r)
			}
			return err
		})
	}
	return g.Wait()
}

func (x *counted) take(r *stuck.Reading) {
	if x.first == nil || r.Stored < x.first.Stored { // it has been loaded again
		x.first, x.Case = r, stuck.Case{Suspect: x.Suspect}
	}
	x.last, r.At = r, time.Now().UnixMilli()
	x.works = !x.Add(r) && (!x.publishes || len(r.Producers) > 0) && (!x.busy || r.Stored > x.first.Stored)
}

// sharedConnection doubts a connection that publishes to several busy topics, and to none of them alone. The other
// producers hide it if the broker has paused it, and only the periodic statistics have its own rate.
func (c *Census) sharedConnection() error {
	topics, alone := map[string]int{}, map[string]bool{}
	for _, x := range c.topics {
		others := func(p stuck.Connection) bool { return p.Address != x.last.Producers[0].Address }
		for _, p := range x.last.Producers {
			if x.busy {
				topics[p.Address]++
				alone[p.Address] = alone[p.Address] || !slices.ContainsFunc(x.last.Producers, others)
			}
		}
	}
	for _, address := range slices.Sorted(maps.Keys(topics)) {
		if topics[address] > 1 && !alone[address] {
			return fmt.Errorf("the producers at %s share all their topics with others", address)
		}
	}
	return nil
}
