package splitplan

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	goal         = 1.04 // share up to which a broker needs no split
	minGain      = 0.02 // of a fair share, by which a split must lower the busier of two brokers
	minFirstGain = 0.1  // likewise, and of the excess, for the first split of a series, short of an overload
	minNeighbors = 0.15 // of a fair share: what the other topics beside a hot one must carry, short of an overload

	costlyPrice = 10 // divides the score of a part whose move costs its clients more than a reconnect

	maxExamined = 4 // brokers in a cycle, and bundles on each
)

// search plans the splits of one cycle.
type search struct {
	snap     *balance.Snapshot
	policies *policy.View
	trace    *plan.Trace
	load     *loadmodel.Model
	rules    *placement.Rules    // nil until a destination is needed
	traffic  []loadmodel.Traffic // by broker, once the parts planned so far have moved
	sources  []int               // brokers above the goal, the most loaded first
	movable  map[int][]int       // their bundles, the busiest first
	added    map[string]int      // bundles by namespace

	obstacles map[int][]balance.MoveCost // by bundle: the findings that must stay on the source

	begun      bool // a series of splits has begun
	incomplete bool // statistics of a candidate were missing
}

func newSearch(snap *balance.Snapshot, policies *policy.View, obstacles Obstacles, trace *plan.Trace) *search {
	m := loadmodel.Of(snap)
	s := &search{snap: snap, policies: policies, trace: trace, load: m,
		movable: map[int][]int{}, added: map[string]int{}, obstacles: map[int][]balance.MoveCost{}}
	for i := range snap.Brokers {
		s.traffic = append(s.traffic, m.Traffic(i))
	}
	for i := range snap.Bundles {
		b, owner := &snap.Bundles[i], m.Owner(i)
		if _, pinned := snap.Pinned[b.Namespace]; pinned {
			continue
		}
		if owner < 0 || m.Share(owner) <= goal || m.Traffic(owner).Idle() || b.State != event.Owned && b.State != "" {
			continue
		}
		if guessed(m, owner) {
			continue
		}
		if m.Utilization(owner) <= m.Threshold && balance.LevelOf(snap.CostsOf(b.Name)) == balance.CostSevere {
			continue // its parts could not move either
		}
		if s.obstacles[i] = obstacles(snap, b.Name, m.Overloaded(owner)); !separable(b, s.obstacles[i]) {
			continue
		}
		if policy.Unmanaged(b.Namespace, snap.Settings.LoadBalancerSheddingExcludedNamespaces).IsZero() {
			s.movable[owner] = append(s.movable[owner], i)
		}
	}
	for owner, bundles := range s.movable {
		slices.SortStableFunc(bundles, func(a, b int) int {
			return cmp.Compare(m.LoadAt(owner, m.Bundle(b)), m.LoadAt(owner, m.Bundle(a)))
		})
		if len(s.candidates(owner)) > 0 {
			s.sources = append(s.sources, owner)
		}
	}
	slices.SortFunc(s.sources, func(a, b int) int { return cmp.Or(cmp.Compare(m.Share(b), m.Share(a)), a-b) })
	s.sources = s.sources[:min(len(s.sources), maxExamined)]
	return s
}

// guessed reports whether a broker's load is measured against a presumed limit, or against the limit of a fault that
// may pass. Neither justifies a step that cannot be undone.
func guessed(m *loadmodel.Model, broker int) bool {
	l := m.ObservedLimit(broker)
	if l.Kind == loadstate.LimitPresumed {
		return (l.Resource == loadmodel.CPU) == (m.Observed(broker).Resource == event.CPU)
	}
	return l.Kind == loadstate.LimitCurrent && l.Resource == loadmodel.CPU && m.Restricted(broker)
}

// candidates returns a broker's busiest bundles that have several topics and enough traffic to matter.
func (s *search) candidates(broker int) (bundles []int) {
	for _, i := range s.movable[broker] {
		relief := s.load.Share(broker) - s.share(broker, s.load.Traffic(broker).Minus(s.load.Bundle(i)))
		if b := &s.snap.Bundles[i]; b.Known && b.Stats.Topics > 1 && relief > 2*minGain && len(bundles) < maxExamined {
			bundles = append(bundles, i)
		}
	}
	return bundles
}

func (s *search) request() (r Request) {
	for _, broker := range s.sources {
		r.Brokers = append(r.Brokers, s.snap.Brokers[broker].ID)
		for _, i := range s.candidates(broker) {
			if ns := s.snap.Bundles[i].Namespace; !slices.Contains(r.Namespaces, ns) {
				r.Namespaces = append(r.Namespaces, ns)
			}
		}
	}
	return r
}

func (s *search) share(broker int, t loadmodel.Traffic) float64 {
	return s.load.LoadAt(broker, t) / s.load.FairLoad(broker)
}

// gain is how far the share of the busier of two brokers falls if traffic moves between them.
func (s *search) gain(from, to int, t loadmodel.Traffic) float64 {
	after := max(s.share(from, s.traffic[from].Minus(t)), s.share(to, s.traffic[to].Plus(t)))
	return s.share(from, s.traffic[from]) - after
}

// cuts splits each bundle at most once: Extensible brokers accept only one boundary at a time.
func (s *search) cuts(topics *Topics) (cuts []Cut) {
	for _, from := range s.sources {
		var open []profile
		for _, i := range s.candidates(from) {
			if p, ok := s.profile(i, topics); ok {
				open = append(open, p)
			}
		}
		for s.share(from, s.traffic[from]) > goal {
			open = slices.DeleteFunc(open, func(p profile) bool { return s.atLimit(p.bundle, topics) })
			best := s.bestOption(from, open)
			if best.score == 0 || !s.worthwhile(from, best) || s.moveSuffices(from, best) {
				break
			}
			cuts, s.begun = append(cuts, s.describe(from, best)), true
			s.traffic[from], s.traffic[best.to] = s.traffic[from].Minus(best.moving), s.traffic[best.to].Plus(best.moving)
			s.added[s.snap.Bundles[best.bundle].Namespace]++
			open = slices.DeleteFunc(open, func(p profile) bool { return p.bundle == best.bundle })
		}
	}
	return cuts
}

// worthwhile reports whether an option gains enough for a step that cannot be undone. Once a series of splits has
// begun, smaller gains complete it.
func (s *search) worthwhile(from int, o option) bool {
	gain := min(s.gain(from, o.to, o.moving), s.share(from, s.traffic[from])-1)
	if s.begun || gain >= minFirstGain || s.load.Utilization(from) > s.load.Threshold {
		return true
	}
	b := &s.snap.Bundles[o.bundle]
	why := SmallGain.Because(plan.N("gain", wholePercent(gain)), plan.N("least", minFirstGain))
	s.trace.Skip(b.Name, b.Owner, "", why)
	return false
}

func (s *search) atLimit(bundle int, topics *Topics) bool {
	b, limit := &s.snap.Bundles[bundle], s.snap.Settings.LoadBalancerNamespaceMaximumBundles
	served := 0 // may be newer than the list, if Pulsar has split a bundle since
	for i := range s.snap.Bundles {
		if x := &s.snap.Bundles[i]; x.Namespace == b.Namespace && x.Owner != "" {
			served++
		}
	}
	if int64(max(served, len(topics.Bundles[b.Namespace]))+s.added[b.Namespace]) < limit {
		return false
	}
	s.trace.Skip(b.Name, b.Owner, "", AtLimit.Because(plan.S("namespace", b.Namespace), plan.N("limit", limit)))
	return true
}

// moveSuffices reports whether whole ordinary bundles would do nearly as well, once their cooldown has ended.
func (s *search) moveSuffices(from int, o option) bool {
	var moving loadmodel.Traffic
	for _, i := range s.movable[from] {
		more := moving.Plus(s.load.Bundle(i))
		if s.gain(from, o.to, more) > s.gain(from, o.to, moving) && s.accepts(i, o.to) &&
			len(s.snap.CostsOf(s.snap.Bundles[i].Name)) == 0 {
			moving = more
		}
	}
	return s.gain(from, o.to, moving) > 0.75*s.gain(from, o.to, o.moving)
}

// destination returns the least loaded broker that can take part of a bundle, or -1.
func (s *search) destination(from, bundle int) int {
	best := -1
	for to := range s.snap.Brokers {
		if to != from && s.load.Pool(to) == s.load.Pool(from) &&
			(best < 0 || s.share(to, s.traffic[to]) < s.share(best, s.traffic[best])) && s.accepts(bundle, to) {
			best = to
		}
	}
	return best
}

// accepts reports whether a broker can take a bundle or a part of it. The rest of the namespace stays on the source, so
// a part must not meet its anti-affinity group at all.
func (s *search) accepts(bundle, broker int) bool {
	if s.rules == nil {
		s.rules = placement.New(s.snap, s.load.Scale, s.policies, s.snap.Drained...)
	}
	return s.rules.Check(bundle, broker) == placement.None && s.rules.Conflicts(bundle, broker).Broker == 0 &&
		!s.understated(broker)
}

// understated reports whether a broker only looks light because its new bundles are still estimated, such as the parts
// of a split. The search is then incomplete.
func (s *search) understated(broker int) bool {
	const margin = 1.1
	b := &s.snap.Brokers[broker]
	isNew := func(i int) bool {
		x := &s.snap.Bundles[i]
		return event.IsOrdinary(x.Namespace) && s.snap.Now-x.OwnerSince < loadmodel.SettlingTime(s.snap.Settings)
	}
	reported, _ := loadmodel.Reported(b)
	if reported.Bytes() <= margin*s.load.Traffic(broker).Bytes()+loadmodel.IdleBytes ||
		!slices.ContainsFunc(b.Bundles, isNew) {
		return false
	}
	s.incomplete = true
	return true
}
