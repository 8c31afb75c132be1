package stuck

import (
	"slices"
	"strings"
)

const (
	// A connection is busy if busyTopics of its producers are. The rates of keptRates are remembered.
	busyTopics, keptRates = 2, 8
	// silentFor is how long a connection must have been silent to count as paused, in ms.
	silentFor = 90_000
)

// Connections remembers the busy connections of one run of a broker. The zero value is ready.
type Connections struct {
	busy     map[string]*use  // by address: the last list in which it was busy
	bundles  map[string]int64 // those of the last list, as in List.Held
	leakedAt int64            // when pending writes can last have leaked
}

// noteLeaks takes in whether a topic's writes are stuck, or a bundle has left. A list shows that before a load report.
func (c *Connections) noteLeaks(l *List) {
	before := c.bundles
	c.bundles, c.leakedAt = map[string]int64{}, max(c.leakedAt, l.StuckAt)
	for i := range l.Topics {
		c.bundles[l.Topics[i].Bundle] = l.Held[l.Topics[i].Bundle]
	}
	for bundle, was := range before {
		if since, listed := c.bundles[bundle]; !listed || was != 0 && since != was {
			c.leakedAt = l.At
		}
	}
}

// use is what a list shows of a connection with producers.
type use struct {
	at        int64
	rates     map[string]float64 // of some busy producers, by topic
	acks      float64            // messages/s that its consumers acknowledged
	producers int
	published bool
	pending   bool // pending writes explain a pause, and are a case of their own

	// The topic that shows best whether it is silent: the busiest of those that have no other producer.
	topic, bundle string
	rank          float64

	// fallen has the present rates of the producers that were remembered as busy.
	fallen map[string]float64
}

// Sift takes in a list, and returns a topic of each busy connection whose producers have fallen silent together after
// writes can have leaked. Pulsar never completes the pending writes of a topic that it transfers, or unloads while they
// are stuck. They then keep their connection from resuming after a pause.
func (c *Connections) Sift(l *List) (suspects []Suspect) {
	c.noteLeaks(l)
	before := c.busy
	c.busy = map[string]*use{}
	for address, u := range usesOf(l, before) {
		was := before[address]
		if was != nil && l.At-was.at > 4*max(l.Interval, 30_000) {
			was = nil
		}
		if silent := u.silence(l, was); float64(silent) >= leastDrop*float64(l.Interval) && l.At-c.leakedAt <= changeLife {
			suspects = append(suspects, Suspect{Topic: u.topic, Bundle: u.bundle, Strong: !u.published, Client: address,
				Mark: was.at + silent, NotBefore: l.At + silentFor - silent})
		}
		if u.fallen = nil; len(u.rates) >= busyTopics {
			c.busy[address] = u
		} else if was != nil {
			c.busy[address] = was
		}
	}
	slices.SortFunc(suspects, func(a, b Suspect) int { return strings.Compare(a.Client, b.Client) })
	return suspects
}

// silence estimates for how many ms of the statistics period a connection was silent, given its last busy use.
func (u *use) silence(l *List, was *use) int64 {
	if was == nil || u.pending || u.producers < busyTopics {
		return 0
	}
	if !u.published && u.acks == 0 {
		return l.Interval
	}
	var stalls []int64
	for topic, rate := range u.fallen {
		stalls = append(stalls, l.stalled(rate, was.rates[topic]))
	}
	if len(stalls) < busyTopics || u.rank == 0 { // no reading could tell
		return 0
	}
	if u.acks > 0 {
		stalls = append(stalls, l.stalled(u.acks, was.acks))
	}
	// A pause stops them all at the same moment.
	shortest, longest := slices.Min(stalls), slices.Max(stalls)
	if longest == l.Interval || float64(longest-shortest) > leastDrop*float64(l.Interval) {
		return 0
	}
	return shortest
}

// usesOf returns the connections of a list's producers, by address.
func usesOf(l *List, before map[string]*use) map[string]*use {
	uses := map[string]*use{}
	for i := range l.Topics {
		t := &l.Topics[i]
		if _, held := l.Held[t.Bundle]; !held {
			continue
		}
		for _, p := range t.Publishers {
			if uses[p.Address] == nil {
				uses[p.Address] = &use{at: l.At, topic: t.Topic, bundle: t.Bundle, rates: map[string]float64{},
					fallen: map[string]float64{}}
			}
			uses[p.Address].add(t, p.Rate, before[p.Address])
		}
	}
	for i := range l.Topics {
		for _, sub := range l.Topics[i].Subscriptions {
			for _, consumer := range sub.Consumers {
				if u := uses[consumer.Address]; u != nil {
					u.acks += consumer.Rate
				}
			}
		}
	}
	return uses
}

// add takes in a producer of a topic. was may be nil.
func (u *use) add(t *Listed, rate float64, was *use) {
	u.producers, u.published, u.pending = u.producers+1, u.published || rate > 0, u.pending || t.Pending > 0
	if len(t.Publishers) == 1 && 1+rate > u.rank {
		u.topic, u.bundle, u.rank = t.Topic, t.Bundle, 1+rate
	}
	if rate >= busyRate && len(u.rates) < keptRates {
		u.rates[t.Topic] += rate
	}
	if was != nil && was.rates[t.Topic] > 0 {
		u.fallen[t.Topic] += rate
	}
}
