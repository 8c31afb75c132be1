// Package culprit finds the topics, namespaces and clients behind a broker's overload or delay, words the finding, and
// advises what can help when no move can. It is pure.
//
// A broker's topic list has every topic, but its rates are up to two statistics intervals old. Live counters are
// current, but cover few topics. Readings combines the two, and compares them with a Baseline from a calm time or,
// without one, with each topic's mean since it was loaded.
package culprit

import (
	"cmp"
	"hash/maphash"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// quorum is how many topics must have been read for others to be assumed to have changed like them.
const quorum = 3

// traffic is per second.
type traffic struct{ in, out, messages, entries float64 }

func trafficOf(r cluster.Rates, p *cluster.TopicProfile) traffic {
	return traffic{r[0], r[1], r[2], p.Entries(r[2])}
}

func (t traffic) plus(x traffic) traffic {
	return traffic{t.in + x.in, t.out + x.out, t.messages + x.messages, t.entries + x.entries}
}

func (t traffic) by(m TrafficMeasure) float64 {
	switch m {
	case MeasureBytesIn:
		return t.in
	case MeasureEntries:
		return t.entries
	default:
		return t.in + t.out
	}
}

// Baseline is a broker's traffic at a calm time. It takes 24 bytes per topic.
type Baseline struct {
	at      time.Time
	topics  []past // ordered by hash
	bundles map[string][]event.Range
}

// past is a topic's traffic. Its entries are negative if its batch size was unknown.
type past struct {
	hash                       uint64 // of its name
	in, out, messages, entries float32
}

func byHash(a, b past) int { return cmp.Compare(a.hash, b.hash) }

// seed only orders lookups, so no result depends on it.
var seed = maphash.MakeSeed()

// NewBaseline keeps the rates of a list that was read at a time, from a broker with some bundles.
func NewBaseline(listed []cluster.ActiveTopic, bundles []string, at time.Time) *Baseline {
	b := &Baseline{at: at, topics: make([]past, len(listed)), bundles: map[string][]event.Range{}}
	for i := range listed {
		p := &listed[i].Profile
		t := trafficOf(listed[i].Rates, p)
		if p.Batch == 0 {
			t.entries = -1
		}
		b.topics[i] = past{maphash.String(seed, listed[i].Topic), float32(t.in), float32(t.out), float32(t.messages),
			float32(t.entries)}
	}
	slices.SortFunc(b.topics, byHash)
	for _, name := range bundles {
		if x, err := event.ParseBundle(name); err == nil {
			namespace := event.NamespaceOf(name)
			b.bundles[namespace] = append(b.bundles[namespace], x.Range)
		}
	}
	return b
}

// of returns a topic's traffic. One that was not listed had none if the broker owned its hash, and has arrived if not.
func (b *Baseline) of(t *cluster.ActiveTopic) (before traffic, known, arrived bool) {
	if b == nil {
		return traffic{}, false, false
	}
	if i, ok := slices.BinarySearchFunc(b.topics, past{hash: maphash.String(seed, t.Topic)}, byHash); ok {
		p := b.topics[i]
		before = traffic{float64(p.in), float64(p.out), float64(p.messages), float64(p.entries)}
		if p.entries < 0 {
			before.entries = t.Profile.Entries(before.messages)
		}
		return before, true, false
	}
	hash := event.TopicHash(t.Topic)
	owned := slices.ContainsFunc(b.bundles[event.NamespaceOf(t.Bundle)], func(r event.Range) bool {
		return r.Contains(hash)
	})
	return traffic{}, owned, !owned
}

// Readings is what is known of one broker's client topics.
type Readings struct {
	Listed   []cluster.ActiveTopic
	ListedAt time.Time
	Interval time.Duration // of the broker's statistics
	// Current means that the list's rates are from after the trouble began.
	Current bool
	// Live has the latest rates of some topics by name, from their counters.
	Live     map[string]cluster.Rates
	Baseline *Baseline // may be nil
}

// partition is a listed topic or partition with its traffic.
type partition struct {
	*cluster.ActiveTopic
	before, now    traffic
	known, arrived bool // before equals now unless it is known
	assumed        bool // now is from before the trouble, or has changed like the other topics
}

// partitions returns the listed topics, and whether their rates are all from after the trouble began.
func (r *Readings) partitions() (all []partition, current bool) {
	all, current = make([]partition, len(r.Listed)), true
	factors, only := r.factors(), r.onlyBundles()
	for i := range r.Listed {
		t := &r.Listed[i]
		rates, live := r.Live[t.Topic]
		var factor float64
		for _, name := range []string{"", event.NamespaceOf(t.Bundle), cluster.WholeTopic(t.Topic)} {
			if typical, ok := factors[name]; ok && (only[name] == "" || only[name] == t.Bundle) {
				factor = typical
			}
		}
		for f := range rates {
			if live {
				rates[f] += t.Replicated[f]
			} else {
				rates[f] = t.Rates[f] * factor
			}
		}
		p := partition{ActiveTopic: t, now: trafficOf(rates, &t.Profile), assumed: !live && !r.Current}
		if p.before, p.known, p.arrived = r.Baseline.of(t); !p.known && !p.arrived {
			p.before, p.known = r.earlier(t)
		}
		if !p.known {
			p.before = p.now
		}
		all[i], current = p, current && !p.assumed
	}
	return all, current
}

// earlier returns a topic's mean traffic since it was loaded. Its counters lack replication, which counts as unchanged.
func (r *Readings) earlier(t *cluster.ActiveTopic) (traffic, bool) {
	local := t.Rates
	for f := range local {
		local[f] -= t.Replicated[f]
	}
	rates, ok := t.Profile.Earlier(local, r.ListedAt, r.Interval)
	for f := range rates {
		rates[f] += t.Replicated[f]
	}
	return trafficOf(rates, &t.Profile), ok
}

// factors returns the median ratio of live to listed traffic by partitioned topic and by namespace, and under "" for
// the other namespaces. Without it, growth of all topics would look like that of the few whose counters are read.
func (r *Readings) factors() map[string]float64 {
	ratios, namespaceOf := map[string][]float64{}, map[string]string{}
	for i := range r.Listed {
		t := &r.Listed[i]
		listed := t.Rates[0] + t.Rates[1] - t.Replicated[1]
		if live, ok := r.Live[t.Topic]; ok && listed > 0 {
			topic := cluster.WholeTopic(t.Topic)
			ratios[topic], namespaceOf[topic] = append(ratios[topic], (live[0]+live[1])/listed), event.NamespaceOf(t.Bundle)
		}
	}
	factors := map[string]float64{"": 1}
	for range 3 { // of topics, namespaces and the broker
		above := map[string][]float64{}
		for name, x := range ratios {
			if above[namespaceOf[name]] = append(above[namespaceOf[name]], median(x)); len(x) >= quorum {
				factors[name] = median(x)
			}
		}
		ratios = above
	}
	return factors
}

// onlyBundles returns, by namespace, the bundle of all its topics that were read, or "" if they are in several. One
// bundle says nothing about the others.
func (r *Readings) onlyBundles() map[string]string {
	only := map[string]string{}
	for i := range r.Listed {
		t := &r.Listed[i]
		if _, read := r.Live[t.Topic]; read {
			namespace := event.NamespaceOf(t.Bundle)
			if bundle, seen := only[namespace]; !seen {
				only[namespace] = t.Bundle
			} else if bundle != t.Bundle {
				only[namespace] = ""
			}
		}
	}
	return only
}

// median returns the lower median, and sorts the values.
func median(values []float64) float64 {
	slices.Sort(values)
	return values[(len(values)-1)/2]
}
