package stuck

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Durations in ms.
const (
	// lateAfter is how long messages must have waited in a broker's statistics for their topic to be read.
	lateAfter = 2000
	// changeLife is how long a topic is suspected after it has lost its clients, unless it is read before.
	changeLife = 10 * 60_000
	// steadyAfter is how long consumers must have been connected to be expected back after a move.
	steadyAfter = 2 * 60_000
	// settleMargin is the time beyond one statistics period until those have all the topics of a new bundle.
	settleMargin = 10_000
)

// A connection is busy if it publishes busyRate messages/s to each of busyTopics.
const busyRate, busyTopics = 1, 2

// Listed is a topic in its broker's periodic statistics.
type Listed struct {
	Topic, Bundle string
	Received      int64   // messages since it was loaded
	RateIn        float64 // messages/s
	Pending       int64   // entries that wait to be stored
	Producers     int
	Publishers    []Connection // those producers, unless the broker is set to leave them out
	Subscriptions []ListedSubscription
}

// ListedSubscription is a subscription in its broker's periodic statistics.
type ListedSubscription struct {
	Name      string
	Consumers []Connection
	Ready     bool    // one of those has permits
	Backlog   int64   // entries
	Unread    float64 // messages that have not been dispatched, by estimate
	RateOut   float64 // messages/s
}

// List is one broker's statistics, and what is known of its bundles.
type List struct {
	At       int64
	Interval int64            // between two updates of the statistics
	Held     map[string]int64 // by bundle: since when this run of the broker has owned it
	ShedAt   int64            // when a bundle last left it; 0 = none has
	Topics   []Listed         // ordered by bundle and name
}

// Suspect is a topic that is worth fresh readings.
type Suspect struct {
	Topic, Bundle string
	// Strong means that something has stopped for a whole statistics period, and is not just late.
	Strong bool
	// Mark differs between two lists if the suspicion rests on new statistics.
	Mark int64

	Vanished      bool     // it had clients, and is no longer loaded
	LostProducers bool     // it had active producers, and has none
	Deserted      []string // subscriptions that had consumers until it moved
	Client        string   // a connection of its producers that has fallen silent
}

// Memory remembers the clients of a cluster's topics, so that it can miss them, also on a bundle's next owner. The zero
// value is ready.
type Memory struct {
	bundles   map[string][]memo // ordered by topic
	expiredAt int64
}

// memo is what the lists have shown of a topic with clients.
type memo struct {
	topic      string
	seenAt     int64 // when it was last listed with clients and a subscription
	activeAt   int64 // when it was last listed with producers that published
	publishing bool  // they did so steadily
	consumed   []attendance
}

// attendance is the time in which all lists have shown consumers on a subscription.
type attendance struct {
	subscription string
	from, to     int64
}

// Expire forgets the bundles whose clients are too long ago to be missed, such as deleted ones. It does so at most once
// a minute.
func (m *Memory) Expire(now int64) {
	if now-m.expiredAt < 60_000 {
		return
	}
	m.expiredAt = now
	recent := func(x memo) bool { return now-max(x.seenAt, x.activeAt) <= changeLife }
	maps.DeleteFunc(m.bundles, func(_ string, topics []memo) bool { return !slices.ContainsFunc(topics, recent) })
}

// Sift takes in a list, and returns its suspects in the order of their bundles and names.
func (m *Memory) Sift(l *List) (suspects []Suspect) {
	if m.bundles == nil {
		m.bundles = map[string][]memo{}
	}
	for _, bundle := range slices.Sorted(maps.Keys(l.Held)) {
		from, _ := slices.BinarySearchFunc(l.Topics, bundle, func(t Listed, b string) int {
			return strings.Compare(t.Bundle, b)
		})
		to := from
		for to < len(l.Topics) && l.Topics[to].Bundle == bundle {
			to++
		}
		suspects = append(suspects, m.siftBundle(l, bundle, l.Topics[from:to])...)
	}
	return suspects
}

func (m *Memory) siftBundle(l *List, bundle string, topics []Listed) (suspects []Suspect) {
	// Until then the statistics lack topics, or are those of an earlier time that the broker owned the bundle.
	settled := l.At-l.Held[bundle] >= l.Interval+settleMargin
	before, after := m.bundles[bundle], []memo(nil)
	miss := func(x memo) {
		// Reading a topic loads it. Without a subscription, Pulsar might then delete it as inactive.
		if x.seenAt != 0 && l.At-x.seenAt <= changeLife {
			after = append(after, x)
			suspects = append(suspects, Suspect{Topic: x.topic, Bundle: bundle, Strong: true, Mark: x.seenAt,
				Vanished: true})
		}
	}
	for i := range topics {
		t := &topics[i]
		s := t.lateness()
		if settled {
			for ; len(before) > 0 && before[0].topic < t.Topic; before = before[1:] {
				miss(before[0])
			}
			x := memo{topic: t.Topic}
			if len(before) > 0 && before[0].topic == t.Topic {
				x, before = before[0], before[1:]
			}
			if x = x.after(l, t, &s); l.At-max(x.seenAt, x.activeAt) <= changeLife {
				after = append(after, x)
			}
		}
		if s.Mark != 0 {
			suspects = append(suspects, s)
		}
	}
	if settled {
		for _, x := range before {
			miss(x)
		}
		m.bundles[bundle] = after
	}
	return suspects
}

// lateness returns the suspicion that a topic's statistics raise by themselves. Without any, its Mark is 0.
func (t *Listed) lateness() Suspect {
	s := Suspect{Topic: t.Topic, Bundle: t.Bundle}
	note := func(waiting, rate float64) {
		if waiting > 0 && (rate == 0 || 1000*waiting >= lateAfter*t.RateIn) {
			s.Strong, s.Mark = s.Strong || rate == 0, s.Mark+t.Received+int64(waiting)+int64(1000*(rate+t.RateIn))
		}
	}
	note(float64(t.Pending), t.RateIn)
	for _, sub := range t.Subscriptions {
		if sub.Ready {
			note(sub.Unread, sub.RateOut)
		}
	}
	return s
}

// after returns the memo after a list, and adds to a suspicion what the topic has lost.
func (x memo) after(l *List, t *Listed, s *Suspect) memo {
	lost := func(at int64) { s.Strong, s.Mark = true, s.Mark+at }
	switch {
	case t.Producers > 0 && t.RateIn > 0:
		x.activeAt, x.publishing = l.At, t.RateIn >= busyRate
	case l.At-x.activeAt > changeLife:
	case t.Producers == 0:
		s.LostProducers = true
		lost(x.activeAt + 1)
	case x.publishing: // a topic that was closed for a transfer keeps its producers
		lost(x.activeAt)
	}
	held, consumed, clients := l.Held[t.Bundle], []attendance(nil), t.Producers
	for _, sub := range t.Subscriptions {
		a := attendance{subscription: sub.Name, from: l.At}
		if i := slices.IndexFunc(x.consumed, func(b attendance) bool { return b.subscription == sub.Name }); i >= 0 {
			a = x.consumed[i]
		}
		switch clients += len(sub.Consumers); {
		case len(sub.Consumers) > 0:
			a.to = l.At
		case a.to-a.from < steadyAfter, a.to >= held, l.At-a.to > changeLife:
			continue
		case sub.Backlog > 0:
			s.Deserted = append(s.Deserted, sub.Name)
			lost(a.to)
		}
		consumed = append(consumed, a)
	}
	if x.consumed = consumed; clients > 0 && len(t.Subscriptions) > 0 {
		x.seenAt = l.At
	}
	return x
}

// Connections remembers the busy connections of one run of a broker. The zero value is ready.
type Connections struct {
	busyAt map[string]int64 // by address
}

// Sift takes in a list, and returns a topic of each busy connection that has fallen silent after a bundle left the
// broker. A transfer can leak pending writes, which then keep the connection from resuming after a pause.
func (c *Connections) Sift(l *List) (suspects []Suspect) {
	type use struct {
		first     *Listed
		busy      int
		producers int
		alive     bool
	}
	uses := map[string]use{}
	for i := range l.Topics {
		t := &l.Topics[i]
		if _, held := l.Held[t.Bundle]; !held {
			continue
		}
		for _, p := range t.Publishers {
			u := uses[p.Address]
			if p.Rate >= busyRate {
				u.busy++
			}
			// Pending writes explain a pause, and are a case of their own.
			u.first, u.producers, u.alive = cmp.Or(u.first, t), u.producers+1, u.alive || p.Rate > 0 || t.Pending > 0
			uses[p.Address] = u
		}
		for _, sub := range t.Subscriptions {
			for _, consumer := range sub.Consumers {
				if u := uses[consumer.Address]; consumer.Rate > 0 { // the broker has read its acknowledgments
					u.alive = true
					uses[consumer.Address] = u
				}
			}
		}
	}
	before := c.busyAt
	c.busyAt = map[string]int64{}
	for address, u := range uses {
		switch at := before[address]; {
		case u.busy >= busyTopics:
			c.busyAt[address] = l.At
		case at == 0 || l.At-at > 3*l.Interval+settleMargin:
		case !u.alive && u.producers >= busyTopics && l.At-l.ShedAt <= changeLife:
			suspects = append(suspects, Suspect{Topic: u.first.Topic, Bundle: u.first.Bundle, Strong: true, Mark: at,
				Client: address})
			fallthrough
		default:
			c.busyAt[address] = at
		}
	}
	slices.SortFunc(suspects, func(a, b Suspect) int { return strings.Compare(a.Client, b.Client) })
	return suspects
}
