package chaos

import (
	"cmp"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const (
	// reliefTime is how soon clients must have recovered.
	reliefTime = time.Minute
	// roomy is the utilization up to which a broker has room.
	roomy = 0.7
	// catchUpTime is the time in which a bundle needs room to work off its backlog.
	catchUpTime = 30 * time.Second
)

// failsToRelieve: if one broker's clients wait, the others have room and a move can help, they recover in time.
func failsToRelieve(t *trace) *Violation {
	for at := time.Duration(0); at+reliefTime <= t.Duration; at += time.Second {
		f := t.at(at)
		broker, found := f.onlyDelayed()
		if !found || t.hindered(at) {
			continue
		}
		helped := t.canHelp(f, broker)
		stillWait := func(x *frame) bool {
			return x.has(func(b bundle) bool { return b.waits() && slices.Contains(helped, b.Topics[0]) })
		}
		if t.throughout(reliefTime, at+reliefTime, stillWait) {
			return violation(at+reliefTime, "clients of %s have waited for %v, although other brokers had room for them",
				broker.ID, reliefTime)
		}
	}
	return nil
}

// onlyDelayed returns the full broker that has all the waiting clients, if every registered broker is running.
func (f *frame) onlyDelayed() (simulate.BrokerTruth, bool) {
	full := findBroker(f.brokers, func(b simulate.BrokerTruth) bool { return f.delays(b.ID) })
	if full.ID == "" || slices.ContainsFunc(f.brokers, func(b simulate.BrokerTruth) bool {
		return b.Registered && !b.Running
	}) {
		return full, false
	}
	return full, !f.has(func(b bundle) bool { return b.waits() && (b.Owner != full.ID || !b.Connected) })
}

// hindered reports whether a relief that is due at a time meets an event that prevents it, or a new one.
func (t *trace) hindered(at time.Duration) bool {
	_, found := t.during(at-aftermath, at+reliefTime, func(e Event) bool { return e.At > at || kindOf(e).hinders })
	return found
}

// canHelp returns the waiting topics of a broker that would recover if its bundles went, largest first, where there is
// most room. One bundle that is fragile or fits nowhere may stay; the topics are then the others.
func (t *trace) canHelp(f *frame, full simulate.BrokerTruth) (topics []string) {
	room, own := map[string]float64{}, []bundle(nil)
	for _, b := range f.brokers {
		if t.available(f, b) {
			room[b.ID] = t.Cluster.capacityAt(roomy, b)
		}
	}
	for _, b := range f.bundles {
		if room[b.Owner] -= b.need(); b.Owner == full.ID {
			own = append(own, b)
		}
	}
	slices.SortFunc(own, func(a, b bundle) int { return cmp.Compare(b.need(), a.need()) })
	var stuck []string
	for _, b := range own {
		switch to := t.roomiest(f, b, room); {
		case room[full.ID] >= 0:
		case to != "" && t.Cluster.fragileIn(b.Name) == "":
			room[to], room[full.ID] = room[to]-b.need(), room[full.ID]+b.need()
		default:
			stuck = append(stuck, b.Name)
		}
	}
	if room[full.ID] >= 0 {
		stuck = nil
	}
	for _, b := range own {
		if len(stuck) <= 1 && b.waits() && !slices.Contains(stuck, b.Name) {
			topics = append(topics, b.Topics...)
		}
	}
	return topics
}

// need returns the messages per second with which a bundle would soon be up to date.
func (b bundle) need() float64 { return b.Demand + b.Backlog/catchUpTime.Seconds() }

// roomiest returns the other broker with the most room that the policies allow for a bundle, or "" if it fits on none.
func (t *trace) roomiest(f *frame, b bundle, room map[string]float64) (best string) {
	rival := t.Cluster.rival(b.Namespace)
	for _, to := range f.brokers {
		allowed := to.ID != b.Owner && t.Cluster.pool(to.ID) == t.Cluster.pool(b.Name) &&
			!f.has(func(x bundle) bool { return x.Namespace == rival && x.Owner == to.ID })
		if allowed && room[to.ID] >= b.need() && (best == "" || room[to.ID] > room[best]) {
			best = to.ID
		}
	}
	return best
}
