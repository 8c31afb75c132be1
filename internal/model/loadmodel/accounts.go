package loadmodel

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// Brokers report their traffic up to a minute late, so a move would not show for as long. The model therefore adds up
// the bundles that a broker owns now, and takes from its report only what no bundle accounts for.

// account is the traffic booked on one broker.
type account struct {
	clients  Traffic
	catchUp  Traffic // the part of clients that is no demand
	other    Traffic // system topics, and reported traffic that no bundle accounts for
	measured Traffic // of all its bundles that have a reading, before any applied move
	arrived  Traffic // the part of measured that arrived after its report
	gone     Traffic // what the statistics of its bundles have beyond their later samples
	estimate Traffic // of each client bundle without a reading

	topics        int64 // of the bundles in measured
	unknown       int   // client bundles without a reading
	unknownSystem bool  // it owns a system bundle without one
	excluded      bool
	changed       bool // a move was applied to it
}

// all is the traffic of the broker's clients and everything else on it.
func (a *account) all() Traffic { return a.clients.Plus(a.other) }

// systemAllowance is the most traffic attributed to unmeasured system topics on one broker.
var systemAllowance = Traffic{BytesIn: 1e6, BytesOut: 1e6, Messages: 1000}

// unknown reports whether a reading has neither statistics nor an estimate. Every estimate counts a topic.
func (r *Reading) unknown() bool { return r.At == 0 && r.Topics == 0 }

// book adds up the readings by owner.
func book(readings Readings, brokers []*broker) []account {
	snap, accounts := readings.snap, make([]account, len(brokers))
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		owner := snap.BrokerIndex(b.Owner)
		if owner < 0 {
			continue
		}
		a, r := &accounts[owner], readings.Of(i)
		a.measured, a.topics = a.measured.Plus(r.Traffic), a.topics+r.Topics
		if b.OwnerSince > snap.Brokers[owner].LoadHeard {
			a.arrived = a.arrived.Plus(r.Traffic)
		} else if r.Quality == loadstate.Sampled {
			a.gone = a.gone.Plus(TrafficOf(&b.Stats).Minus(r.Traffic))
		}
		if !event.IsOrdinary(b.Name) {
			a.other, a.unknownSystem = a.other.Plus(r.Traffic), a.unknownSystem || r.At == 0 && event.IsSystem(b.Name)
		} else if a.clients = a.clients.Plus(r.Traffic).Plus(r.CatchUp); r.unknown() {
			a.unknown++
		}
		a.catchUp = a.catchUp.Plus(r.CatchUp)
	}
	bookRemainders(snap, brokers, accounts)
	return accounts
}

// bookRemainders books what brokers report beyond their measured bundles; Extensible brokers publish only their
// busiest. A report that predates a move leaves a remainder on the source and an equal surplus on the destination, so
// only the cluster's net remainder is real.
func bookRemainders(snap *balance.Snapshot, brokers []*broker, accounts []account) {
	var gross, reported, measured Traffic
	remainders := make([]Traffic, len(accounts))
	for i, b := range brokers {
		if b.latest.ok {
			remainders[i] = accounts[i].remainder(snap, b)
			gross = gross.Plus(remainders[i])
			reported, measured = reported.Plus(b.latest.traffic), measured.Plus(accounts[i].measured)
		}
	}
	net := reported.Minus(measured)
	for i, rest := range remainders {
		a := &accounts[i]
		rest = Traffic{BytesIn: rest.BytesIn * min(1, ratio(net.BytesIn, gross.BytesIn)),
			BytesOut: rest.BytesOut * min(1, ratio(net.BytesOut, gross.BytesOut)),
			Messages: rest.Messages * min(1, ratio(net.Messages, gross.Messages))}
		switch h := snap.History.Brokers[snap.Brokers[i].ID]; {
		case len(snap.Bundles) == 0: // broker totals are all there is
			a.clients = rest
		case a.unknown == 0 && distorted(h.CatchUp, snap): // it is no demand
		case a.unknown == 0 && h.MovedAt != 0: // it can be bundles that have left
			a.other = a.other.Plus(rest.Minus(rest.Minus(systemAllowance)))
		case a.unknown == 0 || a.isSystemTraffic(snap, snap.Brokers[i].ID, rest):
			a.other = a.other.Plus(rest)
		default:
			a.clients, a.estimate = a.clients.Plus(rest), rest.Times(1/float64(a.unknown))
		}
	}
}

// remainder is what a broker reported beyond the measured bundles that it owned at the time.
func (a *account) remainder(snap *balance.Snapshot, b *broker) Traffic {
	rest := b.latest.traffic.Minus(a.measured.Minus(a.arrived)).Minus(a.gone)
	at := snap.LoadIndex(b.ID)
	if at < 0 || rest.Bytes() < 1 {
		return rest
	}
	for _, top := range snap.Load[at].TopBundles {
		i := snap.BundleIndex(top.BundleName)
		if i >= 0 && snap.Bundles[i].Owner != b.ID && snap.Bundles[i].OwnerSince > b.LoadHeard {
			rest = rest.Minus(TrafficOf(&top.Stats))
		}
	}
	return rest
}

// isSystemTraffic reports whether a remainder belongs to the broker's system topics, which a top-bundles report never
// lists. That report omits a client bundle with traffic only when it is full.
func (a *account) isSystemTraffic(snap *balance.Snapshot, broker string, rest Traffic) bool {
	if !a.unknownSystem || rest.Minus(systemAllowance) != (Traffic{}) {
		return false
	}
	at, set := snap.LoadIndex(broker), snap.Settings
	return a.clients.Idle() || at >= 0 && set != nil && snap.Load[at].HasTop &&
		int64(len(snap.Load[at].TopBundles)) < set.LoadBalancerMaxNumberOfBundlesInBundleLoadReport
}
