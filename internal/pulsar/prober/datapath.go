package prober

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
)

const (
	maxTopics        = 16 // of a broker that are followed
	writeTopics      = 3  // the busiest of them, whose pending writes are read too
	requestsPerCheck = 1 + maxTopics + writeTopics
	atOnce           = 8   // requests to one broker
	routineTopics    = 3   // that are read in turn with each probe of a calm broker, on a small cluster
	mostFailures     = 3   // of reads, after which a check spares the broker the rest
	perBundle        = 2   // candidates, so that one bundle cannot stand for a broker that has others
	maxClients       = 100 // of a candidate, because its statistics list them

	// relist is how long a list of a broker's topics is used at most.
	relist = 30 * time.Minute
	// statisticsLag is how long after a bundle has arrived its broker lists its topics, at the default interval.
	statisticsLag = 70 * time.Second
)

// topicList is what a watch knows of its broker's topics.
type topicList struct {
	candidates []candidate
	listed     time.Time
	justListed bool      // in the current step
	bundles    int       // how many the broker owned in the last step
	completeAt time.Time // from when a list includes those that it has gained

	topics []*topic // those that are followed
	turn   int
	readAt time.Time // of the last routine read
}

// candidate is one of the busiest topics of a bundle.
type candidate struct {
	name, bundle string
	bytes        float64 // per second, received
	share        float64 // of its bundle's
}

type topic struct {
	candidate
	delay.Topic
	fresh bool // it has not been read yet
}

// chooseTopics follows the broker's busiest topics, by the latest sample if there is one. With keep, it only replaces
// those that have left, so that their queues can be compared over time.
func (w *watch) chooseTopics(ctx context.Context, in input, keep bool) {
	w.justListed = w.listIsDue(in, keep)
	if w.justListed {
		w.list(ctx)
	}
	w.candidates = slices.DeleteFunc(w.candidates, func(c candidate) bool { return !in.holds(c.bundle) })
	followed := map[string]*topic{}
	for _, t := range w.topics {
		followed[t.name] = t
	}
	rank := func(c candidate) (kept, bytes float64) {
		if keep && followed[c.name] != nil {
			kept = 1
		}
		if rates, ok := in.sampled[c.bundle]; ok {
			return kept, c.share * rates[0]
		}
		return kept, c.bytes
	}
	slices.SortStableFunc(w.candidates, func(a, b candidate) int {
		keptA, bytesA := rank(a)
		keptB, bytesB := rank(b)
		return cmp.Or(cmp.Compare(keptB, keptA), cmp.Compare(bonus(followed, b)*bytesB, bonus(followed, a)*bytesA))
	})
	w.topics = nil
	for _, c := range w.candidates[:min(len(w.candidates), maxTopics)] {
		w.topics = append(w.topics, cmp.Or(followed[c.name], &topic{candidate: c, fresh: true}))
	}
}

// listIsDue reports whether to list the broker's topics: once its statistics include the bundles that it has gained,
// and earlier if it is suspected. waits means that its clients are known to wait, so the topics at hand will do.
func (w *watch) listIsDue(in input, waits bool) bool {
	now, suspected := w.o.Now(), w.readings.Since != 0
	if in.bundles > w.bundles && !w.listed.IsZero() {
		w.completeAt = now.Add(statisticsLag)
	}
	w.bundles = in.bundles
	age, incomplete := now.Sub(w.listed), w.listed.Before(w.completeAt) || len(w.candidates) == 0
	switch {
	case waits, in.idle && !suspected:
		return false
	case suspected:
		return incomplete && age >= refutedAfter
	}
	return age >= relist || incomplete && now.After(w.completeAt) && age >= statisticsLag
}

// bonus keeps noise from replacing a topic that is being followed.
func bonus(followed map[string]*topic, c candidate) float64 {
	if followed[c.name] != nil {
		return 1.5
	}
	return 1
}

func (w *watch) list(ctx context.Context) {
	active, err := w.o.Cluster.ActiveTopics(ctx, w.id)
	w.listed = w.o.Now()
	if err != nil {
		w.failed(ctx, err)
		w.completeAt = w.listed.Add(statisticsLag)
		return
	}
	active = slices.SortedFunc(slices.Values(active), func(a, b cluster.ActiveTopic) int {
		return cmp.Or(cmp.Compare(b.Rates[0], a.Rates[0]), strings.Compare(a.Topic, b.Topic))
	})
	totals, taken := map[string]float64{}, map[string]int{}
	for _, t := range active {
		totals[t.Bundle] += t.Rates[0]
	}
	if len(active) > 0 && active[0].Rates[0] == 0 {
		w.completeAt = w.listed.Add(statisticsLag)
	}
	w.candidates = nil
	for _, t := range active {
		share := 1.0 / perBundle
		if totals[t.Bundle] > 0 {
			share = t.Rates[0] / totals[t.Bundle]
		}
		// Statistics from an outage, or from the moment that a bundle arrived, show its clients but no traffic.
		busy := t.Rates[0] > 0 || totals[t.Bundle] == 0 && w.readings.Since != 0
		stored := !strings.HasPrefix(t.Topic, "non-persistent:") && !strings.HasPrefix(t.Topic, "segment:")
		if stored && busy && t.Clients < maxClients && taken[t.Bundle] < perBundle {
			taken[t.Bundle]++
			w.candidates = append(w.candidates, candidate{t.Topic, t.Bundle, t.Rates[0], share})
		}
	}
}

// readNextTopics reads the topics whose turn it is, if that is due, and reports whether one has fallen behind.
func (w *watch) readNextTopics(ctx context.Context, in input) bool {
	due := min(routineTopics, len(w.topics), int(w.o.Now().Sub(w.readAt)/in.topicPause))
	var next []*topic
	for range due {
		w.turn, w.readAt = w.turn+1, w.o.Now()
		next = append(next, w.topics[w.turn%len(w.topics)])
	}
	for _, t := range w.topics { // a lag shows only at the second reading, so a new list is read once in full
		if t.fresh && w.justListed && !slices.Contains(next, t) {
			next = append(next, t)
		}
	}
	return slices.ContainsFunc(w.readTopics(ctx, next, false), delay.Topic.FellBehind)
}

// readTopics reads some topics, as a routine or for a check of the data path, and returns those that answered.
func (w *watch) readTopics(ctx context.Context, topics []*topic, check bool) (answered []delay.Topic) {
	topics = slices.Clone(topics)
	read, gone := make([]bool, len(topics)), make([]bool, len(topics))
	var g errgroup.Group
	var failures atomic.Int64
	g.SetLimit(atOnce)
	for i, t := range topics {
		do := func() error {
			if failures.Load() >= mostFailures {
				return nil
			}
			read[i], gone[i] = w.read(ctx, t, check, check && i < writeTopics)
			if !read[i] && !gone[i] {
				failures.Add(1)
			}
			return nil
		}
		if w.o.Inline {
			_ = do()
		} else {
			g.Go(do)
		}
	}
	_ = g.Wait() // read has logged the errors
	for i, t := range topics {
		if read[i] {
			answered = append(answered, t.Topic)
		} else if gone[i] {
			w.forget(t)
		}
	}
	if failures.Load() >= mostFailures {
		return nil // the few that answered say little about the others
	}
	return answered
}

// read updates one topic. A request would load a topic, so one without producers is gone until the next list.
func (w *watch) read(ctx context.Context, t *topic, check, withWrites bool) (read, gone bool) {
	flow, err := w.o.Cluster.TopicFlow(ctx, w.id, t.name)
	at := w.o.Now().UnixMilli()
	t.fresh = false
	if err == nil && (flow == nil || flow.Producers == 0) {
		return false, true
	}
	var writes *cluster.TopicWrites
	if err == nil && withWrites {
		writes, err = w.o.Cluster.TopicWrites(ctx, w.id, t.name)
	}
	if err != nil {
		w.failed(ctx, err)
		return false, false
	}
	t.Topic = t.Read(at, flow, writes, check)
	return true, false
}

func (w *watch) forget(t *topic) {
	w.topics = slices.DeleteFunc(w.topics, func(x *topic) bool { return x == t })
	w.candidates = slices.DeleteFunc(w.candidates, func(c candidate) bool { return c.name == t.name })
}
