package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
)

// These functions begin the events that act on the cluster. Each returns what ends its event, or nil.

func (w *world) surge(e Event) func() {
	return w.scale(w.capacityShare(e)/w.schedule.demand(e.Broker), namespacesOf(e.Broker)...)
}

func (w *world) surgeOrders(e Event) func() {
	return w.scale(w.capacityShare(e)/(orders.share*w.schedule.demand(e.Broker)), orders.of(e.Broker))
}

func (w *world) runaway(e Event) func() {
	return w.scale(w.capacityShare(e)/(feed.share*w.schedule.demand(e.Broker)), feed.of(e.Broker))
}

func (w *world) grow(e Event) func() {
	var all []string
	for n := range w.ids {
		all = append(all, namespacesOf(n+1)...)
	}
	return w.scale(e.Size/w.schedule.Cluster.Utilization, all...)
}

// capacityShare returns the messages per second that are an event's Size of its broker's capacity.
func (w *world) capacityShare(e Event) float64 {
	return e.Size * w.schedule.Cluster.Brokers[e.Broker-1].capacity()
}

func namespacesOf(team int) (names []string) {
	for _, a := range applications {
		names = append(names, a.of(team))
	}
	return names
}

// scale multiplies the traffic of those namespaces that exist.
func (w *world) scale(factor float64, namespaces ...string) (undo func()) {
	for _, name := range namespaces {
		if !slices.Contains(w.departed, name) {
			w.must(w.cluster.Scale(name, factor))
		}
	}
	return func() { w.scale(1/factor, namespaces...) }
}

func (w *world) lag(e Event) func() {
	w.cluster.SlowConsumers(clicks.of(e.Broker), e.Size)
	return func() { w.cluster.SlowConsumers(clicks.of(e.Broker), 0) }
}

func (w *world) split(e Event) func() {
	if !w.stores.frozenMetadata {
		w.must(w.cluster.SplitBusiest(orders.of(e.Broker)))
	}
	return nil
}

func (w *world) deleteNamespace(e Event) func() {
	w.cluster.DeleteNamespace(clicks.of(e.Broker))
	w.departed = append(w.departed, clicks.of(e.Broker))
	return nil
}

func (w *world) deleteTopics(e Event) func() {
	w.cluster.DeleteTopics(clicks.of(e.Broker))
	return nil
}

func (w *world) failLink(e Event) func() {
	id, kbit := w.id(e), 1000*w.schedule.Cluster.Brokers[e.Broker-1].LinkMbit
	w.must(w.cluster.SetLink(id, e.Size*kbit))
	return func() { w.must(w.cluster.SetLink(id, kbit)) }
}

func (w *world) starve(e Event) func() { return w.leaveCPU(e.Size, w.id(e)) }

func (w *world) starveAll(e Event) func() { return w.leaveCPU(e.Size, slices.Clone(w.ids)...) }

func (w *world) leaveCPU(share float64, ids ...string) (undo func()) {
	for _, id := range ids {
		w.must(w.cluster.Starve(id, 1-share))
	}
	return func() { w.leaveCPU(1, ids...) }
}

func (w *world) crash(e Event) func() {
	w.must(w.cluster.Kill(w.id(e)))
	return func() { w.must(w.cluster.Restart(w.id(e))) }
}

func (w *world) freeze(e Event) func() {
	w.must(w.cluster.Freeze(w.id(e)))
	return func() { w.must(w.cluster.Thaw(w.id(e))) }
}

// loseHost looks like a freeze, except that no port accepts connections, until the other brokers' keep-alive drops it.
func (w *world) loseHost(e Event) func() {
	id := w.id(e)
	w.lostHosts[id] = true
	w.must(w.cluster.Freeze(id))
	w.at(min(e.At+brokerKeepAlive, e.end()), func() { w.must(w.cluster.Kill(id)) })
	return func() {
		delete(w.lostHosts, id)
		w.must(w.cluster.Restart(id))
	}
}

// brokerKeepAlive is how long a broker takes to drop a silent connection, on average.
const brokerKeepAlive = 45 * time.Second

func (w *world) replace(e Event) func() {
	old, id := w.id(e), fmt.Sprintf("broker-%d-%.0f:8080", e.Broker, e.At.Seconds())
	w.must(w.cluster.Stop(old))
	w.must(w.cluster.AddBroker(w.schedule.broker(e.Broker, id)))
	w.ids[e.Broker-1], w.departed = id, append(w.departed, old)
	return nil
}

func (w *world) slowStorage(e Event) func() {
	return w.setStores(stores{slowBookies: true}, simulate.Storage{Shortfall: 1 - e.Size})
}

func (w *world) freezeBookies(e Event) func() {
	w.cluster.Silence(topics.ServiceUnitState, e.For)
	return w.setStores(stores{frozenBookies: true}, simulate.Storage{Shortfall: 1, NoLedgers: true})
}

func (w *world) freezeMetadata(Event) func() {
	return w.setStores(stores{frozenMetadata: true}, simulate.Storage{NoLedgers: true})
}

func (w *world) setStores(s stores, effect simulate.Storage) (undo func()) {
	w.stores = s
	w.cluster.SetStorage(effect)
	return func() { w.setStores(stores{}, simulate.Storage{}) }
}
