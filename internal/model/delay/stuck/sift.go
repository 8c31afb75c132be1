package stuck

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/util/packed"
)

// Durations in ms.
const (
	// lateAfter is how long messages must have waited in a broker's statistics for their topic to be read.
	lateAfter = 2000
	// changeLife is how long a topic is suspected after it has lost its clients, unless it is read before.
	changeLife = 10 * 60_000
	// steadyAfter is how long consumers must have been connected to be expected back after a move.
	steadyAfter = 110_000
	// SettleMargin is how long after a bundle's arrival statistics must have been renewed to be searched for its topics.
	SettleMargin = 2000
	// returnTime is how long clients get to follow a bundle. It outlasts their longest backoff and a lookup.
	returnTime = 90_000
	// reportLag is how long after a renewal of its statistics a broker's report is known to have their bundles.
	reportLag = 15_000
)

// A producer is busy if it publishes busyRate messages/s. It may have stopped if its rate has fallen by leastDrop.
const busyRate, leastDrop = 1, 0.15

// Listed is a topic in its broker's periodic statistics.
type Listed struct {
	Topic, Bundle string
	Received      int64   // messages since it was loaded
	RateIn        float64 // messages/s
	Pending       int64   // entries that wait to be stored
	Producers     int
	Publishers    []Connection // those producers, unless the broker is set to leave them out
	Connected     int64        // when the first of those connected; 0 = unknown
	Subscriptions []ListedSubscription
}

// ListedSubscription is a subscription in its broker's periodic statistics.
type ListedSubscription struct {
	Name      string
	Consumers []Connection
	Connected int64   // when the first of those connected; 0 = unknown
	Ready     bool    // one of those has permits
	Backlog   int64   // entries
	Unread    float64 // messages that have not been dispatched, by estimate
	RateOut   float64 // messages/s
}

// List is one broker's statistics, and what is known of its bundles.
type List struct {
	At       int64
	Interval int64            // between two updates of the statistics
	Renewed  int64            // the last update was not before this; 0 = it was within Interval
	Held     map[string]int64 // by bundle: since when this run of the broker is known to own it
	StuckAt  int64            // when writes were last known to be stuck on it; 0 = never
	Topics   []Listed         // ordered by bundle and name
}

// Since returns the earliest time at which the statistics can have been renewed.
func (l *List) Since() int64 { return max(l.Renewed, l.At-l.Interval) }

// arrival returns a time by which the bundle of some topics had arrived. Load reports show a move that is not Ballast's
// only with the next statistics, but its producers have connected before that.
func (l *List) arrival(bundle string, topics []Listed) int64 {
	at, earliest := l.Held[bundle], l.Held[bundle]-l.Interval-reportLag
	for i := range topics {
		if topics[i].Connected > earliest {
			at = min(at, topics[i].Connected)
		}
	}
	return at
}

// stalled estimates for how long of the statistics period something stood still, from its rate and its usual one.
func (l *List) stalled(rate, usual float64) int64 {
	if rate >= usual {
		return 0
	}
	return int64(float64(l.Interval) * (1 - rate/usual))
}

// Suspect is a topic that is worth fresh readings.
type Suspect struct {
	Topic, Bundle string
	// Strong means that something has stopped for a whole statistics period, and is not just late.
	Strong bool
	// Faint means that nothing but its rate has fallen, which is usually the application's doing.
	Faint bool
	// Stalled is how long it had stood still by the list's estimate: by subscription, and its writes under "".
	Stalled map[string]int64
	// NotBefore is the earliest time at which a symptom that its clients can end by returning counts.
	NotBefore int64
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
	bundles   map[string]memos
	expiredAt int64
}

// memos are those of one bundle.
type memos struct {
	topics packed.Slice[memo] // ordered by name
	latest int64              // of their times
}

// memo is what the lists have shown of a topic with clients.
type memo struct {
	Topic    string
	SeenAt   int64   // when it was last listed with clients and a subscription
	ActiveAt int64   // when it was last listed with producers that published
	Rate     float64 // their messages/s then
	Consumed []attendance
}

// attendance is the time in which a subscription is known to have had consumers.
type attendance struct {
	Subscription string
	From, To     int64
}

// Expire forgets the bundles whose clients are too long ago to be missed, such as deleted ones. It does so at most once
// a minute.
func (m *Memory) Expire(now int64) {
	if now-m.expiredAt < 60_000 {
		return
	}
	m.expiredAt = now
	maps.DeleteFunc(m.bundles, func(_ string, x memos) bool { return now-x.latest > changeLife })
}

// Sift takes in a list, and returns its suspects in the order of their bundles and names.
func (m *Memory) Sift(l *List) (suspects []Suspect) {
	if m.bundles == nil {
		m.bundles = map[string]memos{}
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
	arrived := l.arrival(bundle, topics)
	// Until then the statistics lack topics, or are those of an earlier time that the broker owned the bundle.
	settled := l.Since()-arrived >= SettleMargin
	before, after := m.bundles[bundle].topics.Unpack(), make([]memo, 0, len(topics))
	miss := func(x memo) {
		// Reading a topic loads it. Without a subscription, Pulsar might then delete it as inactive.
		if x.SeenAt != 0 && l.At-x.SeenAt <= changeLife {
			after = append(after, x)
			suspects = append(suspects, Suspect{Topic: x.Topic, Bundle: bundle, Strong: true, Mark: x.SeenAt,
				Vanished: true, NotBefore: arrived + returnTime})
		}
	}
	for i := range topics {
		t := &topics[i]
		s := t.lateness(l)
		if settled {
			for ; len(before) > 0 && before[0].Topic < t.Topic; before = before[1:] {
				miss(before[0])
			}
			x := memo{Topic: t.Topic}
			if len(before) > 0 && before[0].Topic == t.Topic {
				x, before = before[0], before[1:]
			}
			if x = x.after(l, t, arrived, &s); l.At-max(x.SeenAt, x.ActiveAt) <= changeLife {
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
		kept := memos{topics: packed.Of(after)}
		for _, x := range after {
			kept.latest = max(kept.latest, x.SeenAt, x.ActiveAt)
		}
		m.bundles[bundle] = kept
	}
	return suspects
}

// lateness returns the suspicion that a topic's statistics raise by themselves. Without any, its Mark is 0.
func (t *Listed) lateness(l *List) Suspect {
	s := Suspect{Topic: t.Topic, Bundle: t.Bundle}
	note := func(subscription string, waiting, rate float64) {
		if waiting > 0 && (rate == 0 || 1000*waiting >= lateAfter*t.RateIn) {
			s.Strong, s.Mark = s.Strong || rate == 0, s.Mark+t.Received+int64(waiting)+int64(1000*(rate+t.RateIn))
			s.stall(subscription, l.stalled(rate, t.RateIn))
		}
	}
	note("", float64(t.Pending), t.RateIn)
	for _, sub := range t.Subscriptions {
		if sub.Ready {
			note(sub.Name, sub.Unread, sub.RateOut)
		}
	}
	return s
}

func (s *Suspect) stall(subscription string, millis int64) {
	if s.Stalled == nil {
		s.Stalled = map[string]int64{}
	}
	s.Stalled[subscription] = millis
}

// after returns the memo after a list, and adds to a suspicion what the topic has lost.
func (x memo) after(l *List, t *Listed, arrived int64, s *Suspect) memo {
	lost := func(at int64) {
		s.Strong, s.Faint, s.Mark, s.NotBefore = true, false, s.Mark+at, arrived+returnTime
	}
	if t.Pending > 0 && s.Mark != 0 {
		s.stall("", l.stalled(t.RateIn, x.Rate))
	}
	switch {
	case t.Producers > 0 && t.RateIn > 0:
		if s.Mark == 0 && x.Rate >= busyRate && t.RateIn <= (1-leastDrop)*x.Rate {
			s.Faint, s.Mark = true, t.Received+1
		}
		x.ActiveAt, x.Rate = l.At, t.RateIn
	case l.At-x.ActiveAt > changeLife:
	case t.Producers == 0:
		s.LostProducers = true
		lost(x.ActiveAt + 1)
	case x.Rate >= busyRate: // a topic that was closed for a transfer keeps its producers
		lost(x.ActiveAt)
	}
	held, consumed, clients := l.Held[t.Bundle], []attendance(nil), t.Producers
	for _, sub := range t.Subscriptions {
		a := attendance{Subscription: sub.Name, From: min(l.At, cmp.Or(sub.Connected, l.At))}
		if i := slices.IndexFunc(x.Consumed, func(b attendance) bool { return b.Subscription == sub.Name }); i >= 0 {
			a = x.Consumed[i]
		}
		switch clients += len(sub.Consumers); {
		case len(sub.Consumers) > 0:
			a.To = l.At
		case a.To-a.From < steadyAfter, a.To >= held, l.At-a.To > changeLife:
			continue
		case sub.Backlog > 0:
			s.Deserted = append(s.Deserted, sub.Name)
			lost(a.To)
		}
		consumed = append(consumed, a)
	}
	if x.Consumed = consumed; clients > 0 && len(t.Subscriptions) > 0 {
		x.SeenAt = l.At
	}
	return x
}
