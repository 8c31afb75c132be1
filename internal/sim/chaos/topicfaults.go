package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// watchWarmUp is how long a leader must have watched a topic to miss its clients.
const watchWarmUp = 4 * time.Minute

// topicKinds are the stuck topics and their look-alikes. They strike a team's feed, which is alone in its bundle.
var topicKinds = []kind{
	stuckKind(loadstate.StuckSubscription, "loses the read of its subscription"),
	stuckKind(loadstate.StuckWrites, "completes no write"),
	stuckKind(loadstate.StuckFenced, "is fenced"),
	stuckKind(loadstate.StuckClosed, "stays closed"),
	stuckKind(loadstate.StuckLoading, "does not load"),
	stuckKind(loadstate.StuckClients, "is moved, and its consumers do not follow"),

	lookAlike(simulate.UnackedLimit, "reaches its limit of unacknowledged messages"),
	lookAlike(simulate.BlockedKey, "waits for the acknowledgment of a key"),
	lookAlike(simulate.RateLimit, "gets a dispatch rate limit"),
	lookAlike(simulate.NoConsumers, "has its consumers stopped"),
	lookAlike(simulate.NoProducers, "has its producers stopped"),
	topicKind("scheduled", "schedules its messages for later", span{60, 120}, (*world).scheduleFeed),
}

func topicKind(name, tells string, seconds span, begin func(*world, Event) func()) kind {
	return kind{name: name, tells: "the topic of team-{n}/feed " + tells, odds: 0.03, notBefore: watchWarmUp,
		seconds: seconds, occupies: "feed/{n}", begin: begin}
}

// stuckKind lasts until a remedy, or until an operator ends it.
func stuckKind(stuck loadstate.StuckKind, tells string) kind {
	k := topicKind("stuck-"+string(stuck), tells, span{240, 300},
		func(w *world, e Event) func() { return w.stick(e, stuck) })
	k.stuck = stuck
	return k
}

func lookAlike(s simulate.Stall, tells string) kind {
	return topicKind(string(s), tells, span{150, 300}, func(w *world, e Event) func() { return w.stall(e, s) })
}

func feedTopic(team int) string  { return fmt.Sprintf("persistent://%s/topic-0", feed.of(team)) }
func feedBundle(team int) string { return feed.of(team) + "/0x00000000_0xffffffff" }

func (w *world) stick(e Event, stuck loadstate.StuckKind) func() {
	if stuck == loadstate.StuckClients {
		w.moveFeed(e)
		return w.stall(e, simulate.NoConsumers)
	}
	_ = w.cluster.Stick(feedTopic(e.Broker), stuck) // a topic that no broker has loaded is spared
	return func() { w.cluster.Unstick(feedTopic(e.Broker)) }
}

// moveFeed starts to move a feed to the first other broker that the policies allow, if any.
func (w *world) moveFeed(e Event) {
	c, name, now := w.schedule.Cluster, feedBundle(e.Broker), w.film.at(e.At)
	i := slices.IndexFunc(now.brokers, func(to simulate.BrokerTruth) bool {
		return serves(to) && c.pool(to.ID) == c.pool(name) && !now.has(func(b bundle) bool {
			return b.Owner == to.ID && (b.Name == name || b.Namespace == c.rival(feed.of(e.Broker)))
		})
	})
	if i >= 0 && w.stores == (stores{}) {
		_ = w.cluster.StartUnload(name, now.brokers[i].ID) // it is refused if the bundle is moving anyway
	}
}

func (w *world) stall(e Event, s simulate.Stall) func() {
	const idle = 1e-9 // of the traffic; none at all could not be undone
	namespace, resume := feed.of(e.Broker), func() {}
	if w.cluster.SetStall(namespace, s); s == simulate.NoProducers {
		resume = w.scale(idle, namespace)
	}
	return func() {
		w.cluster.SetStall(namespace, "")
		resume()
	}
}

func (w *world) scheduleFeed(e Event) func() {
	w.must(w.cluster.Schedule(feedBundle(e.Broker), e.For))
	return nil
}
