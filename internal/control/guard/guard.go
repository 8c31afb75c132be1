// Package guard stands between plan and action: it lets through what may run now and says why the rest may not. It is
// pure: the snapshot, its own state and the limits go in, verdicts and the next state come out.
//
// A cycle is Observe (what has changed), Check (what may run), and Learn for everything that was tried.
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

// Verdict is what may run, what may not, and what the guard slows or lets rest even if no decision of this cycle is
// about it.
type Verdict struct {
	Run     []plan.Decision `json:"run"`
	Refused []Refusal       `json:"refused,omitempty"`
	Slowed  []plan.LeftOut  `json:"slowed,omitempty"` // a bundle, a broker, or neither: the whole cluster
	AtOnce  int             `json:"atOnce,omitempty"` // how many of Run may be in flight together; 0 = no limit is set
}

// Refusal is a decision that may not run now.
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

// Check lets through the decisions of a plan that may run now, in their order. policies is nil for a cluster without
// any.
//
// The moves of a group (plan.Decision.Group) run all or not at all.
//
// Other moves in both directions between two brokers are a swap: as many of the first as may run, and together gain
// something, are let through together; the others are judged alone.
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

// check is one cycle: what it has let through so far counts for what comes next.
type check struct {
	snap     *balance.Snapshot
	policies *policy.View // without the draining brokers
	draining []string
	st       State
	lim      Limits
	frozen   plan.Reason // why nothing runs; zero = it may
	stopped  plan.Reason // why nothing runs that no operator ordered; zero = it may

	group      []plan.Decision // that is being judged as a whole
	swapping   bool            // a swap is judged as a whole
	total      int
	topics     int64
	throughput float64
	from, to   map[string]int
	toTopics   map[string]int64
	seen       map[string]bool
	owners     map[string]string // bundle -> destination, of what was let through

	modular    bool
	unloads    bool                    // some decision has no destination
	sizes      *sizes                  // see size
	groups     *placement.Groups       // see grouped
	conditions *placement.Conditions   // see destination
	stopping   map[string]*policy.View // see policy
	births     []int64                 // by index; see isNew
	shares     *shares.Count           // see sharing
	oldest     int64

	load           *loadmodel.Model          // see model
	shed, received map[int]loadmodel.Traffic // by broker, in this cycle
	backlogs       map[int]loadmodel.Traffic // that come with what is received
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

// count takes a decision that runs into account, or with sign -1 takes it back out.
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

// slowed is everything that the guard slows or lets rest now.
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
	// What rests need not be remembered in any other way.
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
