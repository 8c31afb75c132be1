package incidentlog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// reconnectLimit is how long, in ms, clients are awaited once their bundles can have new owners. It covers their
// keep-alive, their longest backoff, and the age of the statistics that show them.
const reconnectLimit = 300_000

// policyTopic has a reader on each broker that owns a bundle of its namespace.
const policyTopic = "/__change_events"

// reconnects compares the clients of lost brokers with those on the new owners of their bundles. The zero value awaits
// none. Times are Unix ms.
type reconnects struct {
	departures []*departure
	expected   map[string][]orphan // by namespace
	total      int

	active   bool
	began    int64
	counts   map[string][]reconnected // by broker: its latest count
	owners   []string                 // to be counted
	every    int64                    // ms between two counts of one
	askedAt  map[string]int64
	returned int64 // when most clients had reconnected; 0 = they have not
}

// orphan is a bundle of a lost broker, with its producers and consumers before the loss.
type orphan struct {
	name    string
	keys    event.Range
	clients int
	moved   bool // since its clients came back, so that their connections no longer show when that was
}

// reconnected is clients of an orphan that were connected from a time on; 0 is unknown.
type reconnected struct {
	orphan  *orphan
	clients int
	since   int64
}

// expect adds the clients that a broker had before its departure.
func (r *reconnects) expect(broker string, d *departure, now int64) {
	if slices.Contains(r.departures, d) {
		return
	}
	if r.departures = append(r.departures, d); r.expected == nil {
		r.expected = map[string][]orphan{}
	}
	readers := ownersByNamespace(d.before)
	for _, i := range d.before.Brokers[d.before.BrokerIndex(broker)].Bundles {
		b := &d.before.Bundles[i]
		name, err := event.ParseBundle(b.Name)
		if err != nil || !event.IsOrdinary(b.Name) || r.orphanOf(b.Name) != nil {
			continue
		}
		clients := int(b.Stats.ProducerCount + b.Stats.ConsumerCount)
		if holdsPolicyTopic(name) {
			clients -= len(readers[name.Namespace])
		}
		if clients > 0 {
			r.expected[name.Namespace] = append(r.expected[name.Namespace], orphan{b.Name, name.Range, clients, false})
			r.total += clients
		}
	}
	r.active, r.began, r.returned = r.total > 0, now, 0
	r.counts, r.askedAt = map[string][]reconnected{}, map[string]int64{}
}

func ownersByNamespace(snap *balance.Snapshot) map[string]map[string]bool {
	owners := map[string]map[string]bool{}
	for i := range snap.Bundles {
		if b := &snap.Bundles[i]; b.Owner != "" {
			if owners[b.Namespace] == nil {
				owners[b.Namespace] = map[string]bool{}
			}
			owners[b.Namespace][b.Owner] = true
		}
	}
	return owners
}

func holdsPolicyTopic(b event.BundleName) bool {
	topic := "persistent://" + b.Namespace + policyTopic
	return b.Range.Contains(event.TopicHash(topic)) || b.Range.Contains(event.TopicHash(topic+"-partition-0"))
}

// orphanOf returns the orphan that a bundle is, or has been split from, or nil.
func (r *reconnects) orphanOf(bundle string) *orphan {
	candidates := r.expected[event.NamespaceOf(bundle)]
	if len(candidates) == 0 {
		return nil
	}
	b, err := event.ParseBundle(bundle)
	for i := range candidates {
		if keys := candidates[i].keys; err == nil && keys.Lower <= b.Range.Lower && b.Range.Upper <= keys.Upper {
			return &candidates[i]
		}
	}
	return nil
}

// count compares the counts after an observation, and returns how many clients are missing. An owner that could not be
// counted is represented by its bundles' statistics, which take minutes longer and have no times.
func (r *reconnects) count(o Observation) (missing int) {
	snap, owners := o.Cycle.Snapshot, map[string]bool{}
	all := slices.Concat(slices.Collect(maps.Values(r.counts))...)
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		orphan := r.orphanOf(b.Name)
		if orphan == nil || snap.BrokerIndex(b.Owner) < 0 || o.silent(b.Owner) {
			continue
		}
		if owners[b.Owner] = true; orphan.moved {
			all = append(all, reconnected{orphan, orphan.clients, 0})
		} else if _, counted := r.counts[b.Owner]; !counted && b.MeasuredAt-b.MeasuredOver > max(r.began, b.OwnerSince) {
			all = append(all, reconnected{orphan, int(b.Stats.ProducerCount + b.Stats.ConsumerCount), r.began})
		}
	}
	r.owners, r.every = slices.Sorted(maps.Keys(owners)), loadmodel.Interval(snap.Settings)/2
	slices.SortFunc(all, func(a, b reconnected) int { return cmp.Compare(a.since, b.since) })
	back, missing := map[*orphan]int{}, r.total
	for _, c := range all {
		n := min(c.clients, c.orphan.clients-back[c.orphan])
		back[c.orphan], missing = back[c.orphan]+n, missing-n
		if r.active && incident.MostReconnected(r.total, missing) {
			r.active, r.returned = false, c.since
		}
	}
	return missing
}

// noteArrival takes in that clients have followed a bundle from a broker that was serving them.
func (r *reconnects) noteArrival(bundle string) {
	if orphan := r.orphanOf(bundle); orphan != nil && orphan.name == bundle {
		orphan.moved = true
	}
}

// awaitClients counts the clients of the incident's lost brokers after an observation, until most have reconnected or
// their time is up.
func (t *Tracker) awaitClients(x *tracked, o Observation) {
	now, r := o.Cycle.Snapshot.Now, &x.reconnects
	for _, id := range x.LostBrokers() {
		// A leader that has inherited an incident does not count again what its predecessor has seen reconnect.
		if d := t.departures.gone[id]; d != nil && (x.End == 0 || x.Clients == 0 || d.since > x.End) {
			r.expect(id, d, now)
		}
	}
	switch {
	case r.active:
		x.Clients, x.Missing, x.signAt[x.Broker] = r.total, r.count(o), now
		r.active = r.active && now-max(r.began, x.harmed) < reconnectLimit
	case r.total == 0 && x.End == 0 && x.MissesClients():
		x.End, x.Outcome, x.Waiting, x.Closed = x.Seen, incident.Unobserved, false, true // this process cannot count them
	case r.total == 0 && x.AllLost:
		r.returned = t.departures.firstBack(x.Start)
	}
}

// Uncounted returns the brokers whose clients are due to be counted at a time in Unix ms. Pass each result to Counted.
func (t *Tracker) Uncounted(now int64) (brokers []string) {
	for _, x := range t.open {
		r := &x.reconnects
		for _, id := range r.owners {
			if r.active && !x.Closed && now-r.askedAt[id] >= r.every && !slices.Contains(brokers, id) {
				brokers = append(brokers, id)
			}
		}
	}
	return brokers
}

// Counted takes in a broker's connections, or the error of reading them, at a time in Unix ms.
func (t *Tracker) Counted(broker string, topics []cluster.Connections, err error, now int64) {
	for _, x := range t.open {
		r := &x.reconnects
		if !r.active {
			continue
		}
		if r.askedAt[broker] = now; err != nil {
			delete(r.counts, broker)
			continue
		}
		var counts []reconnected
		for _, c := range topics {
			if orphan := r.orphanOf(c.Bundle); orphan != nil && !strings.Contains(c.Topic, policyTopic) {
				counts = append(counts, reconnected{orphan, c.Clients, cmp.Or(c.Since, now)})
			}
		}
		r.counts[broker] = counts
	}
}
