// Package topicrank ranks topics by their load, with partitions and segments grouped under their topic. It is pure.
package topicrank

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Load is that of a topic or a partition in its broker's last statistics update. Rates are per second.
type Load struct {
	BytesIn     float64 `json:"bytesIn"`
	BytesOut    float64 `json:"bytesOut"`
	MessagesIn  float64 `json:"messagesIn"`
	MessagesOut float64 `json:"messagesOut"`
	// Entries are those written and dispatched. EntriesAtMost means that this is an upper bound, because no consumer
	// shows how the messages are batched.
	Entries       float64 `json:"entries"`
	EntriesAtMost bool    `json:"entriesAtMost,omitempty"`
	Backlog       float64 `json:"backlogBytes"`
	Producers     int     `json:"producers"`
	Consumers     int     `json:"consumers"`
	// Growth is the bytes/s in and out above their mean since the topic was loaded. It is valid if GrowthKnown is set.
	Growth      float64 `json:"growthBytes"`
	GrowthKnown bool    `json:"growthKnown"`
}

// Bytes returns the bytes per second in both directions.
func (l *Load) Bytes() float64 { return l.BytesIn + l.BytesOut }

// Messages returns the messages per second in both directions.
func (l *Load) Messages() float64 { return l.MessagesIn + l.MessagesOut }

// add leaves out the growth of a part that has none, so that one young partition does not hide that of the others.
func (l *Load) add(x *Load) {
	l.BytesIn, l.BytesOut = l.BytesIn+x.BytesIn, l.BytesOut+x.BytesOut
	l.MessagesIn, l.MessagesOut = l.MessagesIn+x.MessagesIn, l.MessagesOut+x.MessagesOut
	l.Entries, l.EntriesAtMost = l.Entries+x.Entries, l.EntriesAtMost || x.EntriesAtMost
	l.Producers, l.Consumers = l.Producers+x.Producers, l.Consumers+x.Consumers
	l.Growth, l.GrowthKnown = l.Growth+x.Growth, l.GrowthKnown || x.GrowthKnown && x.Bytes() > 0
	l.Backlog += x.Backlog
}

// Partition is a partition or a segment, or a topic that has neither, on the broker that serves it.
type Partition struct {
	Name   string `json:"name"`
	Bundle string `json:"bundle"`
	Broker string `json:"broker"`
	Sealed bool   `json:"sealed,omitempty"` // it is a segment that receives no more messages
	Load
}

// MarkSealed finds the segments that have a successor, and leaves them only the traffic of their consumers. A
// broker's last statistics can be from before the split or the merge, and would count that traffic twice.
func MarkSealed(all []Partition) {
	var segments []string
	for i := range all {
		if cluster.IsSegment(all[i].Name) {
			segments = append(segments, all[i].Name)
		}
	}
	sealed := cluster.SealedAmong(segments)
	for i := range all {
		switch p := &all[i]; {
		case !sealed[p.Name]:
		case p.Producers > 0:
			p.Sealed, p.Load = true, Load{Backlog: p.Backlog}
		default:
			p.Sealed, p.BytesIn, p.MessagesIn = true, 0, 0
		}
	}
}

// Topic is the sum of those partitions of a topic that a Query selects.
type Topic struct {
	Name       string   `json:"topic"`
	Partitions int      `json:"partitions,omitempty"` // or active segments; 0 if it has neither
	Brokers    []string `json:"brokers"`
	Load
}

// SortKeys are the values of Query.Sort.
var SortKeys = []string{"bytes", "messages", "entries", "backlog", "clients", "growth"}

var measures = map[string]func(*Load) float64{
	"bytes":    (*Load).Bytes,
	"messages": (*Load).Messages,
	"entries":  func(l *Load) float64 { return l.Entries },
	"backlog":  func(l *Load) float64 { return l.Backlog },
	"clients":  func(l *Load) float64 { return float64(l.Producers + l.Consumers) },
	"growth":   func(l *Load) float64 { return l.Growth },
}

// Query selects and orders topics. Empty fields select everything.
type Query struct {
	Broker, Bundle, Namespace string
	Topic                     string // the full name of a topic or of one partition
	Search                    string // a part of the name, in any case
	Client                    string // a part of a client's name or address; the caller selects by it, not Rank
	System                    bool   // include Pulsar's own namespaces, even if they are not asked for by name
	Sort                      string // one of SortKeys
	Limit                     int    // 0 = all
}

// Check returns an error that names the first invalid field.
func (q *Query) Check() error {
	tenant, namespace, _ := strings.Cut(q.Namespace, "/")
	_, bundleErr := event.ParseBundle(q.Bundle)
	switch {
	case measures[q.Sort] == nil:
		return fmt.Errorf("sort is %q: it must be one of %s", q.Sort, strings.Join(SortKeys, ", "))
	case q.Limit < 0:
		return fmt.Errorf("limit is %d: it must be 0 or more", q.Limit)
	case q.Namespace != "" && (tenant == "" || namespace == ""):
		return fmt.Errorf("namespace is %q: it must be tenant/namespace", q.Namespace)
	case q.Bundle != "" && bundleErr != nil:
		return fmt.Errorf("bundle is %q: it must be like tenant/namespace/0x00000000_0x40000000", q.Bundle)
	}
	return nil
}

// selector returns the test for the partitions that the query asks for.
func (q *Query) selector() func(*Partition) bool {
	search, system := strings.ToLower(q.Search), q.System || q.Namespace+q.Bundle+q.Topic != ""
	return func(p *Partition) bool {
		return (q.Broker == "" || p.Broker == q.Broker) && (q.Bundle == "" || p.Bundle == q.Bundle) &&
			(q.Namespace == "" || event.NamespaceOf(p.Bundle) == q.Namespace) &&
			(q.Topic == "" || p.Name == q.Topic || cluster.WholeTopic(p.Name) == q.Topic) &&
			(system || event.IsOrdinary(p.Bundle)) && (search == "" || contains(p.Name, search))
	}
}

// contains reports whether the name of a part, or of its scalable topic, has a text in lower case.
func contains(name, text string) bool {
	return strings.Contains(strings.ToLower(name), text) ||
		cluster.IsSegment(name) && strings.Contains(strings.ToLower(cluster.ParentTopic(name)), text)
}

// compare orders by the query's key, then by bytes.
func (q *Query) compare(a, b *Load) int {
	measure := measures[q.Sort]
	return cmp.Or(cmp.Compare(measure(b), measure(a)), cmp.Compare(b.Bytes(), a.Bytes()))
}

// Ranking is the answer to a Query.
type Ranking struct {
	Total  int     `json:"total"` // the topics that match, before the limit
	Sum    Load    `json:"sum"`   // of those
	Topics []Topic `json:"topics"`
}

// Rank returns the heaviest topics of a query that has passed Check.
func Rank(all []Partition, q Query) Ranking {
	r, selects := Ranking{Topics: []Topic{}}, q.selector()
	var topics []*Topic
	byName := map[string]*Topic{}
	for i := range all {
		p := &all[i]
		if !selects(p) {
			continue
		}
		name := cluster.WholeTopic(p.Name)
		t := byName[name]
		if t == nil {
			t = &Topic{Name: name}
			byName[name], topics = t, append(topics, t)
		}
		if name != p.Name && !p.Sealed {
			t.Partitions++
		}
		if at, found := slices.BinarySearch(t.Brokers, p.Broker); !found {
			t.Brokers = slices.Insert(t.Brokers, at, p.Broker)
		}
		t.add(&p.Load)
		r.Sum.add(&p.Load)
	}
	r.Total, topics = len(topics), q.candidates(topics)
	slices.SortFunc(topics, func(a, b *Topic) int {
		return cmp.Or(q.compare(&a.Load, &b.Load), strings.Compare(a.Name, b.Name))
	})
	if q.Limit > 0 {
		topics = topics[:min(len(topics), q.Limit)]
	}
	for _, t := range topics {
		r.Topics = append(r.Topics, *t)
	}
	return r
}

// candidates drops the topics that cannot be within the limit, because numbers sort much faster than topics.
func (q *Query) candidates(topics []*Topic) []*Topic {
	if q.Limit == 0 || q.Limit >= len(topics) {
		return topics
	}
	measure, values := measures[q.Sort], make([]float64, len(topics))
	for i, t := range topics {
		values[i] = measure(&t.Load)
	}
	slices.Sort(values)
	least := values[len(values)-q.Limit]
	return slices.DeleteFunc(topics, func(t *Topic) bool { return measure(&t.Load) < least })
}

// Partitions returns all the partitions that a valid query selects, the heaviest first.
func Partitions(all []Partition, q Query) (selected []Partition) {
	selects := q.selector()
	for i := range all {
		if selects(&all[i]) {
			selected = append(selected, all[i])
		}
	}
	slices.SortFunc(selected, func(a, b Partition) int {
		return cmp.Or(q.compare(&a.Load, &b.Load), strings.Compare(a.Name, b.Name))
	})
	return selected
}

// Merge adds up the clients of a topic's partitions, and orders them by traffic. Nil parts are skipped.
func Merge(parts ...*cluster.TopicParties) cluster.TopicParties {
	out := cluster.TopicParties{Subscriptions: []cluster.TopicSubscription{}}
	at := map[string]int{}
	for _, p := range parts {
		if p == nil {
			continue
		}
		out.Producers = append(out.Producers, p.Producers...)
		for _, s := range p.Subscriptions {
			if _, known := at[s.Name]; !known {
				at[s.Name] = len(out.Subscriptions)
				out.Subscriptions = append(out.Subscriptions, cluster.TopicSubscription{Name: s.Name, Type: s.Type})
			}
			sum := &out.Subscriptions[at[s.Name]]
			sum.Bytes, sum.Messages, sum.Backlog = sum.Bytes+s.Bytes, sum.Messages+s.Messages, sum.Backlog+s.Backlog
			sum.Consumers = append(sum.Consumers, s.Consumers...)
		}
	}
	out.Producers = mergeClients(out.Producers)
	for i := range out.Subscriptions {
		out.Subscriptions[i].Consumers = mergeClients(out.Subscriptions[i].Consumers)
	}
	slices.SortFunc(out.Subscriptions, func(a, b cluster.TopicSubscription) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(b.Backlog, a.Backlog), strings.Compare(a.Name, b.Name))
	})
	return out
}

// mergeClients adds up the clients that have the same name and connection.
func mergeClients(all []cluster.TopicClient) []cluster.TopicClient {
	merged, at := []cluster.TopicClient{}, map[[2]string]int{}
	for _, c := range all {
		key := [2]string{c.Name, c.Address}
		if i, known := at[key]; known {
			merged[i].Bytes, merged[i].Messages = merged[i].Bytes+c.Bytes, merged[i].Messages+c.Messages
		} else {
			at[key], merged = len(merged), append(merged, c)
		}
	}
	slices.SortFunc(merged, func(a, b cluster.TopicClient) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Name, b.Name), strings.Compare(a.Address, b.Address))
	})
	return merged
}
