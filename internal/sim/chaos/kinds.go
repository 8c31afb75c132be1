package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// kind is a kind of event. One that acts on the cluster has begin, and happens in the control run too. One that acts
// on Ballast has play.
type kind struct {
	name  string
	tells string  // what happens; {n} stands for Event.Broker and {size} for Event.Size
	odds  float64 // that a seed enables it

	seconds, size span          // from which Event.For and Event.Size are drawn; zero = it has none
	notBefore     time.Duration // an event that is drawn earlier begins so much later
	early         bool          // it is drawn in the first minute of Ballast
	// occupies is what no other event may use meanwhile. It is a path, so "cpu" collides with "cpu/{n}".
	occupies string
	// hinders means that no relief can be expected while it lasts.
	hinders bool
	stuck   loadstate.StuckKind // how it leaves a team's feed stuck; "" = it does not

	// begin starts the event, and returns what ends it, or nil.
	begin func(w *world, e Event) (end func())
	// play runs the whole event on a goroutine of its own.
	play func(r *run, ctx context.Context, e Event)
}

// The kinds that checks refer to.
const (
	surge          = "surge"
	earlySurge     = "early-surge"
	namespaceSurge = "namespace-surge"
	runaway        = "runaway"
	growth         = "growth"
	crash          = "crash"
	lostHost       = "lost-host"
	replace        = "replace"
	pause          = "pause"
	storageOutage  = "storage-outage"
	metadataOutage = "metadata-outage"
)

var kinds = slices.Concat(clusterKinds, topicKinds, segmentKinds)

var clusterKinds = []kind{
	{name: surge, tells: "team-{n} asks for {size} of its broker's capacity", odds: 0.4,
		seconds: span{30, 300}, size: span{0.9, 1.7}, occupies: "traffic/{n}", begin: (*world).surge},
	{name: earlySurge, tells: "team-{n} asks for {size} of its broker's capacity", odds: 0.12, early: true,
		seconds: span{30, 300}, size: span{0.9, 1.7}, occupies: "traffic/{n}", begin: (*world).surge},
	{name: namespaceSurge, tells: "team-{n}/orders asks for {size} of its broker's capacity", odds: 0.15,
		seconds: span{30, 120}, size: span{0.8, 2.2}, occupies: "traffic/{n}", begin: (*world).surgeOrders},
	{name: runaway, tells: "the topic of team-{n}/feed asks for {size} of its broker's capacity", odds: 0.2,
		seconds: span{60, 240}, size: span{0.6, 1.5}, occupies: "traffic/{n}", begin: (*world).runaway},
	{name: growth, tells: "all traffic grows to {size} of the cluster's capacity", odds: 0.15,
		seconds: span{60, 240}, size: span{0.8, 1.3}, occupies: "traffic", begin: (*world).grow},
	{name: "lag", tells: "the consumers of team-{n}/clicks leave {size} of their messages unread", odds: 0.15,
		seconds: span{30, 240}, size: span{0.3, 1}, occupies: "consumers/{n}", begin: (*world).lag},
	{name: "split", tells: "somebody splits the busiest bundle of team-{n}/orders", odds: 0.15,
		occupies: "bundles/{n}", begin: (*world).split},
	{name: "delete-namespace", tells: "team-{n}/clicks is deleted", odds: 0.1,
		occupies: "bundles/{n}", begin: (*world).deleteNamespace},
	{name: "delete-topics", tells: "a topic of each bundle of team-{n}/clicks is deleted", odds: 0.1,
		occupies: "bundles/{n}", begin: (*world).deleteTopics},

	{name: "failing-link", tells: "the link of broker-{n} carries only {size} of its speed", odds: 0.2,
		seconds: span{30, 300}, size: span{0.1, 0.5}, occupies: "link/{n}", begin: (*world).failLink},
	{name: "starve", tells: "broker-{n} gets only {size} of its CPU", odds: 0.2,
		seconds: span{15, 300}, size: span{0.03, 0.3}, occupies: "cpu/{n}", begin: (*world).starve},
	{name: "starve-all", tells: "every broker gets only {size} of its CPU", odds: 0.1, hinders: true,
		seconds: span{30, 240}, size: span{0.1, 0.4}, occupies: "cpu", begin: (*world).starveAll},
	{name: crash, tells: "broker-{n} is killed, and stays down", odds: 0.25,
		seconds: span{5, 240}, occupies: "process/{n}", begin: (*world).crash},
	{name: "freeze", tells: "broker-{n} is frozen", odds: 0.15,
		seconds: span{5, 120}, occupies: "process/{n}", begin: (*world).freeze},
	{name: lostHost, tells: "the host of broker-{n} is lost", odds: 0.15,
		seconds: span{90, 300}, occupies: "process/{n}", begin: (*world).loseHost},
	{name: replace, tells: "broker-{n} shuts down, and one with a new name starts", odds: 0.15,
		occupies: "process/{n}", begin: (*world).replace},

	{name: "slow-storage", tells: "the bookies write only {size} of the messages", odds: 0.15, hinders: true,
		seconds: span{10, 120}, size: span{0.4, 0.9}, occupies: "storage", begin: (*world).slowStorage},
	{name: storageOutage, tells: "the bookies are frozen", odds: 0.1, hinders: true,
		seconds: span{15, 150}, occupies: "storage", begin: (*world).freezeBookies},
	{name: metadataOutage, tells: "the metadata store is frozen", odds: 0.1, hinders: true,
		seconds: span{15, 150}, occupies: "storage", begin: (*world).freezeMetadata},

	{name: pause, tells: "an operator pauses balancing", odds: 0.15, hinders: true,
		seconds: span{30, 240}, occupies: "pause", play: (*run).pause},
	{name: "drain", tells: "an operator drains broker-{n}", odds: 0.2,
		seconds: span{30, 300}, occupies: "drain/{n}", play: (*run).drain},
	{name: "move", tells: "an operator moves the busiest bundle of broker-{n} to the next broker", odds: 0.1,
		occupies: "move", play: (*run).move},

	{name: "stop-leader", tells: "Ballast's leader is stopped", odds: 0.15,
		seconds: span{5, 120}, occupies: "ballast", play: (*run).stopLeader},
	{name: "kill-leader", tells: "Ballast's leader is killed, and stays down", odds: 0.2,
		seconds: span{5, 120}, occupies: "ballast", play: (*run).killLeader},
	{name: "kill-both", tells: "both instances of Ballast are killed, and stay down", odds: 0.05, hinders: true,
		seconds: span{5, 60}, occupies: "ballast", play: (*run).killBoth},
	{name: "cut-leader", tells: "Ballast's leader is cut off from the cluster", odds: 0.1, hinders: true,
		seconds: span{10, 180}, occupies: "ballast", play: (*run).cutLeader},
	{name: "cut-path", tells: "Ballast's leader cannot reach broker-{n}", odds: 0.1, hinders: true,
		seconds: span{10, 180}, occupies: "ballast", play: (*run).cutLeader},
}

// kindOf returns nil if the event has an unknown kind.
func kindOf(e Event) *kind {
	for i := range kinds {
		if kinds[i].name == e.Kind {
			return &kinds[i]
		}
	}
	return nil
}

func kindNames() string {
	var names []string
	for _, k := range kinds {
		names = append(names, k.name)
	}
	return strings.Join(names, ", ")
}

func (k *kind) hasBroker() bool { return strings.Contains(k.tells, "{n}") }

// ofTopics reports whether it concerns the topics of one namespace, and no broker.
func (k *kind) ofTopics() bool { return k.occupies == "feed/{n}" || k.occupies == "consumers/{n}" }

func (e Event) occupies() string {
	return strings.ReplaceAll(kindOf(e).occupies, "{n}", fmt.Sprint(e.Broker))
}

// aftermath is how long an event occupies something after its end, which lets a broker start.
const aftermath = 30 * time.Second

// collides reports whether two events need the same thing at the same time.
func (e Event) collides(other Event) bool {
	a, b := e.occupies()+"/", other.occupies()+"/"
	return (strings.HasPrefix(a, b) || strings.HasPrefix(b, a)) &&
		e.At < other.end()+aftermath && other.At < e.end()+aftermath
}
