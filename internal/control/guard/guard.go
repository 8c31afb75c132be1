package guard

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/model/shares"
)

// Verdict is the result of Check. Every decision that was checked is in exactly one of Run and Refused.
type Verdict struct {
	// Run has the allowed decisions in the order of the plan, except that the moves of a group are adjacent. It names
	// each bundle at most once.
	Run     []plan.Decision `json:"run"`
	Refused []Refusal       `json:"refused,omitempty"`
	// Slowed lists the freezes, the reduced concurrency and the flapping holds in force, even if they block no decision
	// of this cycle. An entry without a bundle and a broker applies to the whole cluster.
	Slowed []plan.LeftOut `json:"slowed,omitempty"`
	AtOnce int            `json:"atOnce,omitempty"` // how many of Run may be in flight together; 0 = no limit is set
}

// Refusal is a blocked decision, with the first reason found.
type Refusal struct {
	Decision plan.Decision `json:"decision"`
	Why      plan.Reason   `json:"why"`
	Scope    Scope         `json:"-"` // set by Check; not stored
}

// Scope is what a refusal applies to.
type Scope int

// The scopes.
const (
	// ScopeCycle: the cause is a broker, a budget or the cluster's state, so another bundle would fare no better.
	ScopeCycle Scope = iota
	// ScopeBundle: the cause is the bundle and outlasts this cycle, so the strategy should plan without it.
	ScopeBundle
)

// AboutBundle reports whether another bundle could move instead.
func (r *Refusal) AboutBundle() bool { return r.Scope == ScopeBundle }

// Check decides which decisions of a plan can run now. It evaluates them in order, and counts each allowed one towards
// the budgets and the broker loads that the later ones see. policies is nil for a cluster without any.
//
// Some moves help only together, so they are evaluated as a unit:
//
//   - The moves of a group (plan.Decision.Group) are all allowed or all blocked.
//   - Other moves in both directions between two brokers form a swap. Its longest prefix that passes the rules and
//     improves balance as a whole is allowed. The remaining moves are evaluated one by one.
func Check(snap *balance.Snapshot, decisions []plan.Decision, policies *policy.View, st State, lim Limits) Verdict {
	c := newCheck(snap, policies, st, lim)
	c.unloads = slices.ContainsFunc(decisions, func(d plan.Decision) bool { return d.Destination == "" })
	v := Verdict{Slowed: c.slowed(), AtOnce: st.Pace.AtOnce(lim)}
	v.Run = slices.Grow(v.Run, len(decisions))
	c.seen, c.owners = make(map[string]bool, len(decisions)), make(map[string]string, len(decisions))
	swaps, groups := swapsOf(decisions), groupsOf(decisions)
	for i := range decisions {
		d := &decisions[i]
		if d.Group != "" {
			c.judgeGroup(groups[d.Group], &v)
			delete(groups, d.Group)
			continue
		}
		if s := swaps[pairOf(d)]; s != nil && s.both() {
			if !s.tried {
				s.tried, s.runs = true, c.swap(decisions, s.moves)
			}
			if slices.Contains(s.runs, i) {
				v.Run = append(v.Run, *d)
				continue
			}
		}
		if refusal, refused := c.refuse(d); refused {
			v.Refused = append(v.Refused, refusal)
			continue
		}
		c.count(d, 1)
		v.Run = append(v.Run, *d)
	}
	if len(v.Run) == 0 {
		v.Run = nil
	}
	return v
}

// check is the working state of one call of Check. It never modifies snap or st.
type check struct {
	snap     *balance.Snapshot
	policies *policy.View // without the draining brokers
	draining []string
	st       State
	lim      Limits
	frozen   plan.Reason // why every decision is blocked; zero = no freeze
	stopped  plan.Reason // why all but drains and manual operations are blocked: a pause or a closed window

	group    []plan.Decision // the group being evaluated; nil = none
	swapping bool            // a swap is being evaluated, so its loads are not shifted yet
	// The following fields describe the decisions allowed so far. count maintains them.
	total      int // decisions
	topics     int64
	throughput float64
	from, to   map[string]int    // number of decisions by source and by destination
	toTopics   map[string]int64  // topics by destination
	seen       map[string]bool   // bundles
	owners     map[string]string // bundle -> destination

	modular    bool                    // the cluster runs the Modular load manager
	unloads    bool                    // some decision has no destination
	sizes      *sizes                  // see share
	groups     *placement.Groups       // see grouped
	conditions *placement.Conditions   // see destination
	stopping   map[string]*policy.View // see policy
	births     []int64                 // by broker index; see isNew
	shares     *shares.Count           // see sharing
	oldest     int64                   // the earliest of births

	load           *loadmodel.Model          // see model
	shed, received map[int]loadmodel.Traffic // traffic of the allowed moves, by broker index
	backlogs       map[int]loadmodel.Traffic // catch-up traffic of the received bundles, likewise
	medianLoad     float64                   // see coolDown
	averages       map[Figure]float64        // see average
}

func newCheck(snap *balance.Snapshot, policies *policy.View, st State, lim Limits) *check {
	c := &check{snap: snap, policies: policies, st: st, lim: lim, from: map[string]int{}, to: map[string]int{},
		toTopics: map[string]int64{}, seen: map[string]bool{}, owners: map[string]string{},
		shed: map[int]loadmodel.Traffic{}, received: map[int]loadmodel.Traffic{}, averages: map[Figure]float64{},
		backlogs: map[int]loadmodel.Traffic{}}
	c.modular, c.draining = placement.Modular(snap), slices.Collect(maps.Keys(st.Draining))
	c.policies, c.stopping = policies.Without(c.draining...), map[string]*policy.View{}
	c.frozen, c.stopped = c.freeze()
	return c
}

// count adds an allowed decision to the running totals, or with sign -1 removes it. Removing does not undo shift, so a
// caller that rolls back must restore the loads itself.
func (c *check) count(d *plan.Decision, sign int) {
	c.total += sign
	c.topics += int64(sign) * c.topicsOf(d)
	c.throughput += float64(sign) * c.throughputOf(d)
	c.from[d.Source] += sign
	c.to[d.Destination] += sign
	c.toTopics[d.Destination] += int64(sign) * c.topicsOf(d)
	if i := c.snap.BundleIndex(d.Bundle); c.groups != nil && i >= 0 && d.Destination != "" && d.Action != plan.Split {
		ns := c.snap.Bundles[i].Namespace
		c.addToGroup(ns, c.snap.BrokerIndex(d.Source), -sign)
		c.addToGroup(ns, c.snap.BrokerIndex(d.Destination), sign)
	}
	if c.shares != nil && d.Destination != "" && d.Action != plan.Split {
		at := d.Destination
		if sign < 0 {
			at = d.Source
		}
		c.shares.Move(c.snap.BundleIndex(d.Bundle), c.snap.BrokerIndex(at))
	}
	if sign < 0 {
		delete(c.seen, d.Bundle)
		delete(c.owners, d.Bundle)
		return
	}
	c.seen[d.Bundle] = true
	if d.Destination != "" && d.Action != plan.Split {
		c.owners[d.Bundle] = d.Destination
		if !c.swapping {
			c.shift(d)
		}
	}
}

// slowed returns Verdict.Slowed.
func (c *check) slowed() []plan.LeftOut {
	var out []plan.LeftOut
	for _, why := range []plan.Reason{c.frozen, c.stopped} {
		if !none(why) {
			out = append(out, plan.LeftOut{Why: why})
		}
	}
	if p := c.st.Pace; c.lim.MovesAtOnce > 0 && p.At > 0 && p.AtOnce(c.lim) < c.lim.MovesAtOnce &&
		c.snap.Now-p.At < shown {
		out = append(out, plan.LeftOut{Why: Slower.Because(plan.N("width", p.AtOnce(c.lim)),
			plan.N("limit", c.lim.MovesAtOnce), plan.S("why", p.Why))})
	}
	if !c.lim.watchesTurns() {
		return out
	}
	// A hold can outlast the move history of its bundle or broker.
	bundles := slices.Sorted(maps.Keys(c.st.Trails))
	brokers := slices.Sorted(maps.Keys(c.st.Swings))
	for _, subject := range slices.Sorted(maps.Keys(c.st.Rests)) {
		if _, ok := slices.BinarySearch(bundles, subject); ok {
			continue
		}
		if _, ok := slices.BinarySearch(brokers, subject); ok {
			continue
		}
		if c.snap.BrokerIndex(subject) >= 0 {
			brokers = append(brokers, subject)
		} else {
			bundles = append(bundles, subject)
		}
	}
	for _, b := range bundles {
		if why, _ := c.bundleTurns(b); !none(why) {
			out = append(out, plan.LeftOut{Bundle: b, Why: why})
		}
	}
	for _, b := range brokers {
		if why := c.brokerTurns(b); !none(why) {
			out = append(out, plan.LeftOut{Broker: b, Why: why})
		}
	}
	return out
}
