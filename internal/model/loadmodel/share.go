package loadmodel

import (
	"math"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/topics/event"
)

// pools are the sets of brokers that isolation policies allow to exchange bundles. A value is immutable.
type pools struct {
	of    []int     // by broker: its pool, or -1 if it does not serve
	level []float64 // by pool; nil if not computed
	size  []float64 // by broker
}

func (m *Model) serves(broker int) bool { return m.Known(broker) && !m.accounts[broker].excluded }

// Pool identifies the brokers that this one can exchange bundles with. It is -1 for an excluded or unknown broker.
func (m *Model) Pool(broker int) int { return m.levels().of[broker] }

// FairLoad returns the load that a broker would have in a perfectly balanced pool, or 0 if it is in none.
func (m *Model) FairLoad(broker int) float64 {
	if p := m.levels(); p.of[broker] >= 0 {
		return p.level[p.of[broker]]
	}
	return 0
}

// Share returns a broker's load relative to its fair share: 1 is fair. It is 0 if its pool has no traffic, and at most
// 1 while the broker is Restricted.
func (m *Model) Share(broker int) float64 {
	share := math.Round(1e9*ratio(m.Load(broker), m.FairLoad(broker))) / 1e9
	if m.Restricted(broker) {
		return min(share, 1)
	}
	return share
}

// Size returns how much of the cluster's kind of traffic a broker can carry, relative to the largest broker.
func (m *Model) Size(broker int) float64 { return m.levels().size[broker] }

// Imbalance returns the largest share among brokers above the idle floor, at least 1, and that broker. An idle cluster
// gives 1 and -1.
func (m *Model) Imbalance() (imbalance float64, broker int) {
	broker = -1
	for i := range m.accounts {
		if m.serves(i) && !m.Traffic(i).Idle() && (broker < 0 || m.Share(i) > imbalance) {
			imbalance, broker = m.Share(i), i
		}
	}
	return max(imbalance, 1), broker
}

// Idle reports whether no broker has enough client traffic to be worth balancing.
func (m *Model) Idle() bool {
	_, broker := m.Imbalance()
	return broker < 0
}

func (m *Model) levels() *pools {
	if m.pools == nil {
		m.pools = &pools{of: Pools(m.snap, m.serves)}
	}
	if m.pools.level != nil {
		return m.pools
	}
	n := len(m.accounts)
	p := &pools{of: m.pools.of, level: make([]float64, n), size: m.sizes()}
	members, traffic := make([][]int, n), make([]Traffic, n)
	for i, pool := range p.of {
		if pool >= 0 {
			members[pool], traffic[pool] = append(members[pool], i), traffic[pool].Plus(m.Traffic(i))
		}
	}
	for pool := range members {
		p.level[pool] = m.Level(members[pool], traffic[pool])
	}
	m.pools = p
	return p
}

func (m *Model) sizes() []float64 {
	var total Traffic
	for i := range m.accounts {
		total = total.Plus(m.Traffic(i))
	}
	cost := m.Cost(total.Plus(Traffic{BytesIn: 1, BytesOut: 1, Messages: 0.002})) // some traffic, even when idle
	sizes, largest := make([]float64, len(m.accounts)), 0.0
	for i := range sizes {
		sizes[i] = m.fit(i, Vector{}, cost, 1)
		largest = max(largest, sizes[i])
	}
	for i := range sizes {
		sizes[i] /= largest
	}
	return sizes
}

// Pools joins the brokers that any one namespace may use. It returns each broker's pool, or -1 if it does not serve.
func Pools(snap *balance.Snapshot, serves func(broker int) bool) []int {
	of, brokers := make([]int, len(snap.Brokers)), make([]policy.Broker, len(snap.Brokers))
	restricted := len(snap.Policies.Policies()) > 0
	for i := range brokers {
		b := &snap.Brokers[i]
		brokers[i] = policy.Broker{ID: b.ID, PersistentTopics: b.PersistentTopics,
			NonPersistentTopics: b.NonPersistentTopics}
		restricted = restricted || b.NonPersistentTopics && !b.PersistentTopics
	}
	for i := range of {
		if !serves(i) {
			of[i] = -1
		} else if restricted {
			of[i] = i
		}
	}
	if !restricted {
		return of
	}
	view, seen := snap.Policies.Over(brokers), map[*policy.BrokerVerdict]bool{}
	type kind struct {
		namespace     string
		nonPersistent bool
	}
	asked := map[kind]bool{}
	for i := range snap.Bundles {
		b, previous := &snap.Bundles[i], &snap.Bundles[max(i-1, 0)]
		if i > 0 && b.Namespace == previous.Namespace && b.NonPersistent == previous.NonPersistent ||
			asked[kind{b.Namespace, b.NonPersistent}] || !event.IsOrdinary(b.Namespace) {
			continue
		}
		asked[kind{b.Namespace, b.NonPersistent}] = true
		// Namespaces under one policy share their slice of verdicts.
		if v := view.Allowed(b.Namespace, !b.NonPersistent); len(v.Brokers) > 0 && !seen[&v.Brokers[0]] {
			seen[&v.Brokers[0]] = true
			join(of, v.Candidates())
		}
	}
	return of
}

// join merges the pools of the brokers.
func join(of, brokers []int) {
	merged, into := map[int]bool{}, -1
	for _, b := range brokers {
		if of[b] >= 0 {
			merged[of[b]], into = true, of[b]
		}
	}
	for i, pool := range of {
		if merged[pool] {
			of[i] = into
		}
	}
}
