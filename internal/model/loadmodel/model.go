package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// Model is the load of every broker in a snapshot, plus any moves applied to it. Traffic is booked on a bundle's
// current owner, so a move shows at once and not when the brokers next report. A Model is not safe for concurrent use.
type Model struct {
	*Scale

	reading  func(bundle int) (Traffic, bool)
	accounts []account   // by broker
	moved    map[int]int // bundle to broker
	pools    *pools      // computed on first use
}

// account is the traffic booked on one broker.
type account struct {
	clients  Traffic
	other    Traffic // system topics, and reported traffic that no bundle accounts for
	measured Traffic // of all its bundles that have statistics, before any applied move
	arrived  Traffic // the part of measured that arrived after its report
	estimate Traffic // of each client bundle without statistics

	known, unknown int  // client bundles with and without statistics
	unknownSystem  bool // it owns a system bundle without statistics
	excluded       bool
}

// systemAllowance is the most traffic attributed to unmeasured system topics on one broker.
var systemAllowance = Traffic{BytesIn: 1e6, BytesOut: 1e6, Messages: 1000}

// Of builds the model of an indexed snapshot in one pass over its bundles.
func Of(snap *balance.Snapshot) *Model {
	return OfReadings(snap, func(i int) (Traffic, bool) { return measuredTraffic(&snap.Bundles[i]) })
}

// OfReadings is Of for a caller that filters or remembers bundle statistics. reading returns a bundle's traffic, or no
// traffic and false if it is unknown.
func OfReadings(snap *balance.Snapshot, reading func(bundle int) (Traffic, bool)) *Model {
	m := &Model{reading: reading, Scale: NewScale(snap), accounts: make([]account, len(snap.Brokers)),
		moved: map[int]int{}}
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		owner := snap.BrokerIndex(b.Owner)
		if owner < 0 {
			continue
		}
		a := &m.accounts[owner]
		t, ok := reading(i)
		a.measured = a.measured.Plus(t)
		if b.OwnerSince > snap.Brokers[owner].LoadHeard {
			a.arrived = a.arrived.Plus(t)
		}
		switch {
		case !event.IsOrdinary(b.Name):
			a.other, a.unknownSystem = a.other.Plus(t), a.unknownSystem || !ok && event.IsSystem(b.Name)
		case ok:
			a.clients = a.clients.Plus(t)
			a.known++
		default:
			a.unknown++
		}
	}
	m.bookRemainders()
	return m
}

func measuredTraffic(b *balance.Bundle) (Traffic, bool) {
	if !b.Known {
		return Traffic{}, false
	}
	return fromStats(&b.Stats)
}

// bookRemainders books what brokers report beyond their measured bundles; Extensible brokers publish only their
// busiest. A report that predates a move leaves a remainder on the source and an equal surplus on the destination, so
// only the cluster's net remainder is real.
func (m *Model) bookRemainders() {
	var gross, reported, measured Traffic
	remainders := make([]Traffic, len(m.accounts))
	for i := range m.accounts {
		if m.Known(i) {
			remainders[i] = m.remainder(i)
			gross = gross.Plus(remainders[i])
			reported, measured = reported.Plus(m.latest[i].traffic), measured.Plus(m.accounts[i].measured)
		}
	}
	net := reported.Minus(measured)
	for i, rest := range remainders {
		a := &m.accounts[i]
		rest.BytesIn *= min(1, ratio(net.BytesIn, gross.BytesIn))
		rest.BytesOut *= min(1, ratio(net.BytesOut, gross.BytesOut))
		rest.Messages *= min(1, ratio(net.Messages, gross.Messages))
		switch {
		case len(m.snap.Bundles) == 0: // broker totals are all there is
			a.clients = rest
		case a.unknown == 0 || m.isSystemTraffic(i, rest):
			a.other = a.other.Plus(rest)
		default:
			a.clients, a.estimate = a.clients.Plus(rest), rest.Times(1/float64(a.unknown))
		}
	}
}

// remainder is what a broker reported beyond the measured bundles that it owned at the time.
func (m *Model) remainder(broker int) Traffic {
	a, b := &m.accounts[broker], &m.snap.Brokers[broker]
	rest := m.latest[broker].traffic.Minus(a.measured.Minus(a.arrived))
	at := m.snap.LoadIndex(b.ID)
	if at < 0 || rest.Bytes() < 1 {
		return rest
	}
	for _, top := range m.snap.Load[at].TopBundles {
		i := m.snap.BundleIndex(top.BundleName)
		if i >= 0 && m.snap.Bundles[i].Owner != b.ID && m.snap.Bundles[i].OwnerSince > b.LoadHeard {
			rest = rest.Minus(TrafficOf(&top.Stats))
		}
	}
	return rest
}

// isSystemTraffic reports whether a remainder belongs to the broker's system topics, which a top-bundles report never
// lists. That report omits a client bundle with traffic only when it is full.
func (m *Model) isSystemTraffic(broker int, rest Traffic) bool {
	a := &m.accounts[broker]
	if !a.unknownSystem || rest.Minus(systemAllowance) != (Traffic{}) {
		return false
	}
	at, set := m.snap.LoadIndex(m.snap.Brokers[broker].ID), m.snap.Settings
	return a.clients.Idle() || at >= 0 && set != nil && m.snap.Load[at].HasTop &&
		int64(len(m.snap.Load[at].TopBundles)) < set.LoadBalancerMaxNumberOfBundlesInBundleLoadReport
}

// Traffic returns a broker's client traffic. System topics, Ballast's among them, are left out.
func (m *Model) Traffic(broker int) Traffic { return m.accounts[broker].clients }

// AllTraffic also counts system topics and whatever the broker reports beyond its bundles.
func (m *Model) AllTraffic(broker int) Traffic {
	return m.Traffic(broker).Plus(m.accounts[broker].other)
}

// Bundle returns a bundle's traffic. Without statistics it is an equal part of what its owner reports beyond the
// measured bundles.
func (m *Model) Bundle(bundle int) Traffic {
	b := &m.snap.Bundles[bundle]
	t, ok := m.reading(bundle)
	if ok || !event.IsOrdinary(b.Name) {
		return t
	}
	if owner := m.snap.BrokerIndex(b.Owner); owner >= 0 {
		return m.accounts[owner].estimate
	}
	return t
}

// Load returns the quantity that is balanced, as a fraction of the broker's capacity.
func (m *Model) Load(broker int) float64 { return m.LoadWith(broker, Traffic{}) }

// LoadWith returns the broker's load if it received more traffic.
func (m *Model) LoadWith(broker int, more Traffic) float64 {
	return m.LoadAt(broker, m.accounts[broker].clients.Plus(more))
}

// Utilization returns the weighted usage of a broker's busiest resource, as a fraction.
func (m *Model) Utilization(broker int) float64 { return m.UtilizationWith(broker, Traffic{}) }

// UtilizationWith returns the broker's utilization if it received more traffic.
func (m *Model) UtilizationWith(broker int, more Traffic) float64 {
	return m.UtilizationAt(broker, m.AllTraffic(broker).Plus(more))
}

// Pressure ranks placements: it is the broker's load with the given client traffic, plus a steep penalty on utilization
// above the overload threshold. The penalty is left out where traffic does not explain the CPU readings.
func (m *Model) Pressure(broker int, clients Traffic) float64 {
	const penalty = 100
	x := m.LoadAt(broker, clients)
	if m.cpuExplained {
		x += penalty * max(0, m.UtilizationAt(broker, clients.Plus(m.accounts[broker].other))-m.Limit)
	}
	return x
}

// Bottleneck returns the resource that determines a broker's utilization.
func (m *Model) Bottleneck(broker int) event.Resource {
	x, r := m.peak(broker, m.Fixed[broker], m.AllTraffic(broker))
	if memory, kind := m.memoryOf(broker); memory > x {
		return kind
	}
	return [Resources]event.Resource{event.CPU, event.BandwidthIn, event.BandwidthOut}[r]
}

// Owner returns the broker that a bundle is booked on, or -1.
func (m *Model) Owner(bundle int) int {
	if to, ok := m.moved[bundle]; ok {
		return to
	}
	return m.snap.BrokerIndex(m.snap.Bundles[bundle].Owner)
}

// Move books a bundle on another broker, or on none if to is -1. A bundle of -1 is ignored.
func (m *Model) Move(bundle, to int) {
	if bundle < 0 {
		return
	}
	t, from := m.Bundle(bundle), m.Owner(bundle)
	booked := func(broker int) *Traffic {
		if event.IsOrdinary(m.snap.Bundles[bundle].Name) {
			return &m.accounts[broker].clients
		}
		return &m.accounts[broker].other
	}
	if from >= 0 {
		*booked(from) = booked(from).Minus(t)
	}
	if to >= 0 {
		*booked(to) = booked(to).Plus(t)
	}
	m.moved[bundle] = to
	if p := m.pools; p != nil && (from < 0 || to < 0 || p.of[from] != p.of[to]) {
		m.pools = &pools{of: p.of}
	}
}

// Apply books the transfers and unloads among the decisions and returns m. A bundle without a destination only leaves.
func (m *Model) Apply(decisions []plan.Decision) *Model {
	for i := range decisions {
		if d := &decisions[i]; d.Action == plan.Transfer || d.Action == plan.Unload {
			m.Move(m.snap.BundleIndex(d.Bundle), m.snap.BrokerIndex(d.Destination))
		}
	}
	return m
}

// Exclude leaves brokers, such as draining ones, out of fair shares and the imbalance. It returns m.
func (m *Model) Exclude(ids ...string) *Model {
	for _, id := range ids {
		if i := m.snap.BrokerIndex(id); i >= 0 {
			m.accounts[i].excluded, m.pools = true, nil
		}
	}
	return m
}

// Clone returns a model on which moves can be tried without changing m.
func (m *Model) Clone() *Model {
	return &Model{Scale: m.Scale, accounts: slices.Clone(m.accounts), moved: maps.Clone(m.moved), pools: m.pools,
		reading: m.reading}
}
