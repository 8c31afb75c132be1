package chaos

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// warmUp is how long the cluster runs before Ballast starts, so that its brokers have statistics.
	warmUp = 2 * time.Minute
	// tick is how often the cluster's traffic is counted and its conditions are read.
	tick = 250 * time.Millisecond
)

// bubbleStart is the time at which synctest.Test begins.
var bubbleStart = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// since converts a time to the time since the start of Ballast.
func since(t time.Time) time.Duration { return t.Sub(bubbleStart) - warmUp }

// world is a simulated cluster on which a schedule's events happen. It is for one goroutine at a time.
type world struct {
	schedule Schedule
	cluster  *simulate.Cluster
	film     film
	err      error // of events that could not happen

	ids       []string // the present id of each broker, by its number less one
	departed  []string // brokers and namespaces that are gone for good
	lostHosts map[string]bool
	stores    stores
}

// stores is what is wrong with the bookies and the metadata store.
type stores struct{ slowBookies, frozenBookies, frozenMetadata bool }

// newWorld plans the events that act on the cluster, and a frame of the truth for every second.
func newWorld(s Schedule, config simulate.Config) (*world, error) {
	c, err := simulate.New(config)
	if err != nil {
		return nil, fmt.Errorf("start the simulated cluster: %w", err)
	}
	w := &world{schedule: s, cluster: c, ids: c.Brokers(), lostHosts: map[string]bool{}}
	for team := 1; team <= len(w.ids); team++ {
		if s.hasScalable(team) {
			w.must(c.AddScalable(scalableTopic(team), s.calmScalable(team)))
		}
	}
	w.film.frames = make([]frame, 0, s.Duration/time.Second+1)
	c.Hold(true) // Pulsar's balancer must not get ahead of the take-over
	w.at(10*time.Second, func() { c.Hold(false) })
	c.Every(warmUp, time.Second, func() bool {
		w.film.shoot(c, s.Cluster)
		return w.now() < s.Duration
	})
	for _, e := range s.Events {
		if k := kindOf(e); k.begin != nil {
			w.at(e.At, func() {
				if end := k.begin(w, e); end != nil {
					w.at(e.end(), end)
				}
			})
		}
	}
	return w, nil
}

func (w *world) now() time.Duration { return w.cluster.Elapsed() - warmUp }

func (w *world) at(t time.Duration, do func()) { w.cluster.After(t-w.now(), do) }

func (w *world) must(err error) { w.err = errors.Join(w.err, err) }

// id returns the present id of an event's broker.
func (w *world) id(e Event) string { return w.ids[e.Broker-1] }

// conditions are what a request to the cluster meets. They are never changed.
type conditions struct {
	stores
	brokers   []simulate.BrokerTruth
	ids       []string // as in world
	lostHosts map[string]bool
	system    map[event.Range]string // the owners of the system namespace's bundles
}

func (w *world) conditions() *conditions {
	return &conditions{stores: w.stores, brokers: w.cluster.BrokerTruths(), ids: append([]string(nil), w.ids...),
		lostHosts: maps.Clone(w.lostHosts), system: w.cluster.SystemOwners()}
}

// ownerOf returns the broker that has a topic of the system namespace, or "".
func (c *conditions) ownerOf(topic string) string {
	if topic == topics.ServiceUnitState || topic == topics.BrokerLoadData || topic == topics.TopBundles {
		return findBroker(c.brokers, func(b simulate.BrokerTruth) bool { return b.Leads }).ID
	}
	hash := event.TopicHash(topic)
	for keys, owner := range c.system {
		if keys.Contains(hash) {
			return owner
		}
	}
	return ""
}

func (c *conditions) broker(id string) simulate.BrokerTruth { return brokerNamed(c.brokers, id) }

// findBroker returns the first broker that matches, or the zero value.
func findBroker(all []simulate.BrokerTruth, matches func(simulate.BrokerTruth) bool) simulate.BrokerTruth {
	for _, b := range all {
		if matches(b) {
			return b
		}
	}
	return simulate.BrokerTruth{}
}

func brokerNamed(all []simulate.BrokerTruth, id string) simulate.BrokerTruth {
	return findBroker(all, func(b simulate.BrokerTruth) bool { return b.ID == id })
}
