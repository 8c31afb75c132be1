package status

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/util/brokername"
)

const (
	maxBrokers = 80  // a larger cluster lists only its most loaded brokers
	topBrokers = 10  // how many it lists then
	fullFrom   = 0.9 // utilization above which a broker is listed in Now.Full
)

// Update sets the load, plan and verdict from a cycle and its load. Set Leader and Missing first. A cycle without a
// snapshot keeps the last known brokers.
func (n *Now) Update(cy *engine.Cycle, l *Load) {
	n.At, n.Observed, n.Cycle, n.Pause, n.Review = cy.At, max(cy.At, l.snap.Now), cy.N, nil, ""
	if p := cy.Pause; p != nil {
		n.Pause = &Pause{Reason: p.Reason, By: p.By, Until: p.Until}
	}
	if cy.Review != nil {
		n.Review = cy.Review.ID
	}
	n.Balance, n.Blind, n.Room, n.MaxMean = l.Balance, l.Blind, l.headroom(), l.Imbalance
	if l.Balance == Unknown && l.Imbalance < imbalancedFrom {
		n.MaxMean = 0 // partial data can prove an imbalance, but not balance
	}
	if cy.Snapshot != nil {
		n.setBrokers(l)
	}
	groups := Groups(l.pending, l.names)
	n.Plan, n.Sources, n.Splits = Largest(groups, maxGroups), sources(groups), splits(l.pending, l.names)
	n.Overloaded, n.Warnings = l.Overloads(), warnings(l.pending, l.names)
	n.Delayed, n.Avoided, n.Unreleased = l.Delays(), l.Avoided(), l.unreleased()
	n.State, n.Stuck, n.Blocked = l.state(), l.stuckTopics(), len(cy.Verdict.Refused)
	n.said = map[Kind]statement{KindOutage: l.outageStatement(), KindRestart: l.unreleasedStatement(),
		KindClusterFull: l.fullStatement(), KindDelayed: l.delayStatement(), KindStuck: l.stuckStatement(),
		KindOverloaded: l.overloadStatement(), KindAvoided: l.avoidedStatement(), KindNoLeader: l.leaderStatement(),
		KindMissing: n.departureStatement(l), KindApplication: l.applicationStatement()}
	if n.State == "silent" && n.catchingUp(cy, l) {
		n.State = "waiting"
		n.said[KindBalance] = statement{state: "This standby is waiting for the brokers' next load reports.",
			next: "The leader's last cycle: " + cmp.Or(l.short(cy.Plan.Outcome), "nothing to do") + "."}
		n.Balance, n.MaxMean, n.Silent, n.Room, n.Brokers, n.Others = Unknown, 0, "", nil, []Broker{}, nil
	} else {
		n.addActivity(l)
	}
	n.standing = l.standing()
	n.fallback = slices.ContainsFunc(append(slices.Clip(cy.Blind), cy.Plan.Outcome), func(r plan.Reason) bool {
		return r.Code == engine.FallingBack.ID || r.Code == engine.ExpiryFallback.ID
	})
	*n = n.Assessed(time.UnixMilli(cy.At))
}

// catchingUp reports whether a standby lacks only load reports that the leader has. Load topics keep no history, so a
// new standby knows nothing about a broker until it reports again.
func (n *Now) catchingUp(cy *engine.Cycle, l *Load) bool {
	standby := cy.Mode == engine.Govern && l.Led && n.Leader != n.Instance
	dead := func(b balance.Broker) bool { return b.Stale.Code == "STALE_NO_ANSWER" }
	return standby && len(cy.Missing)+len(cy.Blind) == 0 && !l.Overloaded() && !l.Delayed() &&
		!slices.ContainsFunc(l.snap.Brokers, dead) &&
		!slices.ContainsFunc(l.Brokers, func(b Broker) bool { return b.Known && b.Trouble != "" })
}

// setBrokers lists the brokers. A shortened list keeps the most utilized one and those that need attention.
func (n *Now) setBrokers(l *Load) {
	n.All = l.Brokers
	all := slices.Clone(l.Brokers)
	slices.SortFunc(all, func(a, b Broker) int {
		return cmp.Or(cmp.Compare(rounded(b.Share), rounded(a.Share)), cmp.Compare(rounded(b.Usage), rounded(a.Usage)),
			cmp.Compare(b.Load, a.Load), brokername.Natural(a.Name, b.Name))
	})
	n.Suffix, n.Count, n.Silent, n.Others, n.Full = l.names.Suffix, len(all), l.Silent, nil, nil
	if n.Limit = l.model.Threshold; math.IsInf(n.Limit, 0) {
		n.Limit = 0
	}
	highest, _, _ := l.Utilization()
	top := slices.IndexFunc(all, func(b Broker) bool { return b.Usage == highest })
	n.Brokers = []Broker{}
	for i, b := range all {
		b.Name = l.names.Short(b.Name)
		if b.Usage > fullFrom {
			n.Full = append(n.Full, b.Name)
		}
		notable := b.Overloaded || b.Draining || b.Trouble != "" || b.Delay.Confirmed()
		if len(all) <= maxBrokers || i < topBrokers || i == top || notable && len(n.Brokers) < maxBrokers-1 {
			n.Brokers = append(n.Brokers, b)
		} else {
			n.Others = append(n.Others, b.Load)
		}
	}
}
