package dashboard

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/topics/event"
)

// BrokersDocument is the answer of /api/v1/brokers and of ballast brokers.
type BrokersDocument struct {
	Balance    status.Balance      `json:"balance"`
	Imbalance  float64             `json:"imbalance"`
	Overloaded []status.Overload   `json:"overloaded,omitempty"`
	Delayed    []status.Delayed    `json:"delayed,omitempty"`
	Leader     string              `json:"leader,omitempty"` // the leader broker
	Brokers    []loadreport.Broker `json:"brokers"`
	Notes      []string            `json:"notes,omitempty"` // what is estimated or missing

	Drains map[string]engine.DrainOrder `json:"drains,omitempty"` // brokers that are kept empty, by id
}

// Brokers lists the brokers of the latest observation.
func (h *Hub) Brokers() (BrokersDocument, error) {
	cy := h.Last()
	if cy == nil {
		return BrokersDocument{}, errNothing
	}
	now, _ := h.Latest()
	load := h.load(cy, now.Leader)
	d := BrokersDocument{Balance: now.Balance, Imbalance: load.Imbalance, Overloaded: now.Overloaded, Delayed: now.Delayed,
		Leader: cy.Snapshot.Leader, Brokers: load.Rows(), Notes: load.Notes(), Drains: h.log.state().Drains}
	for i := range d.Brokers {
		_, d.Brokers[i].Drained = d.Drains[d.Brokers[i].ID]
	}
	return d, nil
}

// wanted says which bundles are listed.
type wanted struct {
	Search string // part of the name, or a whole topic
	Broker string
	Sort   string // throughput, rate, topics, owner or name
}

// bundleOrder are the places of the wanted bundles in a snapshot, in the order that is asked for.
func bundleOrder(snap *balance.Snapshot, w wanted) []int32 {
	search := strings.ToLower(w.Search)
	holds := topicBundle(w.Search)
	out := make([]int32, 0, len(snap.Bundles))
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if w.Broker != "" && b.Owner != w.Broker ||
			search != "" && !holds(b) && !strings.Contains(strings.ToLower(b.Name), search) {
			continue
		}
		out = append(out, int32(i))
	}
	if w.Sort == "name" || w.Sort == "owner" {
		slices.SortFunc(out, func(i, j int32) int {
			a, b := &snap.Bundles[i], &snap.Bundles[j]
			if w.Sort == "owner" && a.Owner != b.Owner {
				return cmp.Compare(a.Owner, b.Owner)
			}
			return cmp.Compare(a.Name, b.Name)
		})
		return out
	}
	figure := map[string]func(*event.NamespaceBundleStats) float64{
		"throughput": func(s *event.NamespaceBundleStats) float64 { return s.MsgThroughputIn + s.MsgThroughputOut },
		"rate":       func(s *event.NamespaceBundleStats) float64 { return s.MsgRateIn + s.MsgRateOut },
		"topics":     func(s *event.NamespaceBundleStats) float64 { return float64(s.Topics) },
	}[w.Sort]
	type ranked struct {
		figure float64
		at     int32
	}
	list := make([]ranked, len(out)) // small and dense: there may be 100,000
	for k, i := range out {
		list[k] = ranked{figure(status.BundleStats(snap, int(i))), i}
	}
	slices.SortFunc(list, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(b.figure, a.figure), cmp.Compare(a.at, b.at)) // those of a snapshot are ordered by name
	})
	for k := range list {
		out[k] = list[k].at
	}
	return out
}

// ordered remembers the last list that somebody asked for: who scrolls through it asks for one part after the other.
type ordered struct {
	mu   sync.Mutex
	of   *balance.Snapshot
	by   wanted
	list []int32
}

func (o *ordered) bundles(snap *balance.Snapshot, w wanted) []int32 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.of != snap || o.by != w {
		o.of, o.by, o.list = snap, w, bundleOrder(snap, w)
	}
	return o.list
}

// topicBundle finds the bundle of a topic, given as people write one: with or without its domain, and its partition.
func topicBundle(text string) func(*balance.Bundle) bool {
	topic, namespace := event.Topic(text)
	if topic == "" || strings.HasPrefix(topic, "topic://") { // a scalable topic is in no bundle: its segments are
		return func(*balance.Bundle) bool { return false }
	}
	hash := event.TopicHash(topic)
	return func(b *balance.Bundle) bool {
		if b.Namespace != namespace {
			return false
		}
		parsed, err := event.ParseBundle(b.Name)
		return err == nil && parsed.Range.Contains(hash)
	}
}

// Found is something that a search has found.
type Found struct {
	Kind  string `json:"kind" enum:"broker,bundle,cycle"`
	Name  string `json:"name"`
	About string `json:"about,omitempty"`
}

const maxFound = 50

// search finds brokers and bundles by a part of their name, and the bundle of a topic.
func search(snap *balance.Snapshot, text string) (out []Found) {
	lower := strings.ToLower(text)
	for i := range snap.Brokers {
		if strings.Contains(strings.ToLower(snap.Brokers[i].ID), lower) {
			out = append(out, Found{Kind: "broker", Name: snap.Brokers[i].ID})
		}
	}
	holds := topicBundle(text)
	var bundles []Found
	for i := range snap.Bundles {
		switch b := &snap.Bundles[i]; {
		case holds(b):
			out = append(out, Found{Kind: "bundle", Name: b.Name,
				About: "a topic of this name belongs here; on " + cmp.Or(b.Owner, "no broker")})
		case strings.Contains(strings.ToLower(b.Name), lower) && len(bundles) < maxFound:
			bundles = append(bundles, Found{Kind: "bundle", Name: b.Name, About: "on " + cmp.Or(b.Owner, "no broker")})
		}
	}
	out = slices.Concat(out, bundles)
	return out[:min(len(out), maxFound)]
}
