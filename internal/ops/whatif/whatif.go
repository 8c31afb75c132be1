// Package whatif projects a cluster: brokers that are lost, brokers that are added, traffic that grows. It says what
// each broker would have, how much room there is, what the loss of any one broker would do, and what would be planned.
// It is pure.
package whatif

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/topics/event"
)

// Scenario is what is assumed. The zero value is the cluster as it is.
type Scenario struct {
	Lose      []string    // broker ids
	LoseZones []string    // zones whose brokers are all lost
	Add       int         // brokers like the present ones, empty
	Traffic   float64     // factor; 0 = 1
	Drained   []string    // brokers that nothing is placed on or moved to, in order
	Goal      sizing.Goal // of the recommended broker count; zero = recommend none
	Brief     bool        // leaves out Losses and ZoneLosses, which take as long as a projection for each broker or zone

	// Placer places the bundles of Lose and of lost zones, as the brokers would; nil = the load manager that plans.
	Placer balance.Manager
	// Reassigns means that Ballast places the bundles of crashed followers instead.
	Reassigns bool

	// Present is what a leader plans for the cluster as it is; nil if none is running. It stands if the scenario changes
	// nothing, because a strategy without the leader's memory would move bundles that the leader leaves alone.
	Present *Planned

	// Canceled ends the projection early once it is closed. The result is then incomplete, and must be discarded.
	Canceled <-chan struct{}
}

// Planned is a plan, and what it has passed over.
type Planned struct {
	Plan    plan.Plan
	LeftOut []plan.LeftOut
}

// Broker is what a broker has, before and after.
type Broker struct {
	ID         string  `json:"broker"`
	Zone       string  `json:"zone,omitempty"`
	New        bool    `json:"new,omitempty"`
	Lost       bool    `json:"lost,omitempty"`
	Silent     bool    `json:"silent,omitempty"`  // registered, and nothing is known of its load: it counts in no average
	Drained    bool    `json:"drained,omitempty"` // it counts in no average
	Bundles    int     `json:"bundles"`
	Throughput float64 `json:"throughput"` // bytes/s, in and out
	MsgRate    float64 `json:"msgRate"`
	Usage      float64 `json:"usage"` // utilization, a fraction
}

// Headroom is how much room a cluster has.
type Headroom struct {
	Limit   float64 `json:"limit"`   // usage that no broker should exceed, a fraction
	Highest float64 `json:"highest"` // usage of the hottest broker
	Average float64 `json:"average"`
	// by how much traffic may grow until the hottest broker reaches the limit; 0 = unknown
	AsItIs  float64 `json:"asItIs"`
	IfEven  float64 `json:"ifEven"`  // likewise if every isolation pool were balanced
	Missing int     `json:"missing"` // brokers like the largest one that it would take more to stay at the limit
}

// Loss is what the loss of one broker would do.
type Loss struct {
	Broker  string  `json:"broker"`
	Bundles int     `json:"bundles"` // that need another owner
	Highest float64 `json:"highest"` // usage of the hottest broker afterwards
	On      string  `json:"on"`      // which that is
	Average float64 `json:"average"`
	Stuck   int     `json:"stuck,omitempty"` // bundles that no broker may take
	OK      bool    `json:"ok"`              // nobody is above the limit, and nothing is stuck
}

// Projection is what would be.
type Projection struct {
	Before  []Broker       `json:"before"`
	After   []Broker       `json:"after"`
	Now     Headroom       `json:"now"`
	Then    Headroom       `json:"then"`
	Moved   int            `json:"moved"`             // bundles that get another owner because theirs is lost
	Nowhere []plan.LeftOut `json:"nowhere,omitempty"` // bundles that no broker may take
	// the loss of each broker that is left and known, one at a time, if others are known
	Losses   []Loss            `json:"losses"`
	Plan     plan.Plan         `json:"plan"` // what would be planned then
	LeftOut  []plan.LeftOut    `json:"leftOut,omitempty"`
	Snapshot *balance.Snapshot `json:"-"`

	// Reassigned means that Ballast places the lost bundles, and not Pulsar.
	Reassigned bool `json:"reassigned,omitempty"`
	// Placements is set if the outcome depends on Pulsar's random placement of the lost bundles. After is the median.
	Placements *Placements `json:"placements,omitempty"`
	// Rebalanced is the highest utilization after the transfers of Plan, a fraction.
	Rebalanced float64 `json:"rebalanced"`
	// Splits is set if whole bundles leave a broker above the limit and splitting them would help.
	Splits *Splits `json:"splits,omitempty"`
	// Unexplained says how much usage is assumed to move with the bundles, if that is enough to matter.
	Unexplained plan.Reason `json:"unexplained,omitzero"`
	// Delay is set while clients are waiting, and names the broker with the longest wait.
	Delay plan.Reason `json:"delay,omitzero"`
	// Pinned says, by namespace, why its bundles stay in place unless their broker is lost.
	Pinned map[string]plan.Reason `json:"pinned,omitempty"`
	// Recommended is the broker count for the assumed traffic; nil if data is missing.
	Recommended *sizing.Recommendation `json:"recommended,omitempty"`
	// ZoneLosses has the loss of each zone that is left, the worst first. Brokers without a zone survive.
	ZoneLosses []ZoneLoss `json:"zoneLosses,omitempty"`
	// Concentrations are the worst ones in the cluster as it is.
	Concentrations []placement.Concentration `json:"concentrations,omitempty"`
}

// Nowhere is why a bundle of a lost broker has no new owner.
var Nowhere = plan.Code{ID: "WHATIF_NOWHERE", Template: "{broker} is lost and no broker may take the bundle: {why}"}

// MaxAdd bounds how many brokers a scenario adds: each is a broker in all that is computed.
const MaxAdd = 1000

// Check says what is wrong with a scenario for a cluster.
func Check(snap *balance.Snapshot, s Scenario) error {
	for i, id := range s.Lose {
		if snap.BrokerIndex(id) < 0 {
			return fmt.Errorf("%q is not a registered broker", id)
		}
		if slices.Contains(s.Lose[:i], id) {
			return fmt.Errorf("broker %q is lost twice", id)
		}
	}
	if err := checkZones(snap, s.LoseZones); err != nil {
		return err
	}
	s.Lose = s.lost(snap)
	switch {
	case s.Add < 0 || s.Add > MaxAdd:
		return fmt.Errorf("%d brokers are added: it must be from 0 to %d", s.Add, MaxAdd)
	case len(snap.Brokers)+s.Add-len(s.Lose) < 1:
		return fmt.Errorf("no broker is left: %d are registered, %d are lost", len(snap.Brokers), len(s.Lose))
	case s.Traffic < 0 || s.Traffic != s.Traffic || s.Traffic > 1e6:
		return fmt.Errorf("traffic is multiplied by %v: it must be above 0 and at most 1000000", s.Traffic)
	}
	return nil
}

// Of projects a scenario, which must have passed Check. The snapshot holds the figures of all bundles. limit is the
// usage that no broker should exceed (a fraction); rnd is the randomness of placement. hits is how often in a row a
// strategy must see its condition before it acts.
//
// Utilization follows the upper view of the load model. Bundles of lost brokers are placed by Scenario.Placer on the
// loads from before the loss, as brokers do. That can be random, so the median of several trials is shown.
func Of(snap *balance.Snapshot, s Scenario, m balance.Manager, limit float64, hits int, rnd balance.Rand) Projection {
	snap, s.Lose = loadmodel.Reconciled(snap), s.lost(snap)
	model := loadmodel.Of(snap)
	w := world{m: m, placer: cmp.Or(s.Placer, m), rnd: rnd, drained: s.Drained, base: snap, model: model,
		load: model.Project(1), canceled: s.Canceled}
	for range placementTrials {
		w.seeds = append(w.seeds, uint64(rnd.IntN(math.MaxInt32)))
	}
	p := Projection{Before: w.brokers(snap), Now: w.headroom(snap, limit), Unexplained: model.Caveat(),
		Concentrations: placement.WorstConcentrations(snap, model), Pinned: snap.Pinned}
	factor := cmp.Or(s.Traffic, 1)
	if r, ok := sizing.NeededUnless(s.Canceled, snap, factor, s.Goal); ok && !s.Goal.Withholds(r) {
		p.Recommended = &r
	}
	w.load = model.Project(factor)
	w.fresh = w.load.NewMachine()
	next := w.add(w.scale(clone(snap), factor), s)
	if factor != 1 || s.Add > 0 {
		w.report(next)
	}
	if len(s.Lose) > 0 {
		x := w.failuresIn(next).fail(s.Lose, s.Reassigns && len(s.LoseZones) == 0, 1) // a lost zone closes no connections
		p.Reassigned = x.reassigned
		next, p.Moved, p.Nowhere, p.Placements = w.report(x.Snapshot), x.moved, x.nowhere, x.spread
	}
	p.After = w.brokers(next)
	for i := range p.After {
		p.After[i].New = snap.BrokerIndex(p.After[i].ID) < 0
	}
	for i := range p.Before {
		p.Before[i].Lost = slices.Contains(s.Lose, p.Before[i].ID)
	}
	p.Then = w.headroom(next, limit)
	if s.Present != nil && factor == 1 && s.Add == 0 && len(s.Lose) == 0 {
		p.Plan, p.LeftOut = s.Present.Plan, s.Present.LeftOut
		p.Plan.Decisions = slices.DeleteFunc(slices.Clone(p.Plan.Decisions),
			func(d plan.Decision) bool { return d.Action == plan.Split })
	} else {
		p.Plan, p.LeftOut = w.plan(next, hits)
	}
	p.Snapshot = next
	p.stateDelay(snap)
	rebalanced := w.transfer(next, p.Plan.Decisions)
	top, _ := busiest(w.brokers(rebalanced))
	p.Rebalanced = top.Usage
	if p.Rebalanced > limit && snap.Settings != nil {
		p.Splits = w.splits(w.report(clone(rebalanced)), limit)
	}
	if s.Add+len(s.Lose) > 0 { // a rebalance comes before the next failure
		next = w.report(rebalanced)
	}
	if !s.Brief {
		f := w.failuresIn(next)
		p.Losses, p.ZoneLosses = f.losses(limit, s.Reassigns), f.zoneLosses(limit)
	}
	return p
}

type world struct {
	m       balance.Manager
	placer  balance.Manager // see Scenario.Placer
	rnd     balance.Rand
	drained []string
	seeds   []uint64 // of the trials of a loss, so that one loss has the same result wherever it is shown

	canceled <-chan struct{} // see Scenario.Canceled

	base  *balance.Snapshot // the cluster as it is; projected snapshots keep its bundle indexes
	model *loadmodel.Model  // of base
	load  *loadmodel.Projection
	fresh loadmodel.Machine // an added broker
}

func (w world) isCanceled() bool {
	select {
	case <-w.canceled:
		return true
	default:
		return false
	}
}

// members returns the brokers of a projected snapshot with the traffic of the bundles that they own in it. It takes
// nothing but owners from that snapshot.
func (w world) members(snap *balance.Snapshot) []sizing.Broker {
	out := make([]sizing.Broker, len(snap.Brokers))
	for i, id := range snap.BrokerIDs() {
		out[i].Machine = w.fresh
		if at := w.base.BrokerIndex(id); at >= 0 {
			out[i].Machine, out[i].Traffic = w.load.Machine(at), w.load.Traffic(at)
		}
		if !w.model.Known(out[i].Like) || slices.Contains(w.drained, id) {
			out[i].Pool = -1
		}
	}
	for k := range snap.Bundles {
		was, b := w.base.Bundles[k].Owner, &snap.Bundles[k]
		if b.Owner == was || !event.IsOrdinary(b.Name) {
			continue
		}
		if from := snap.BrokerIndex(was); from >= 0 {
			out[from].Traffic = out[from].Traffic.Minus(w.load.Bundle(k))
		}
		if to := snap.BrokerIndex(b.Owner); to >= 0 {
			out[to].Traffic = out[to].Traffic.Plus(w.load.Bundle(k))
		}
	}
	return out
}

// plan is what the strategy plans once its condition has held for long enough.
func (w world) plan(snap *balance.Snapshot, hits int) (plan.Plan, []plan.LeftOut) {
	marked, state := *engine.LeavingPinned(snap).Undrained(w.drained), w.m.NewState()
	marked.Preview = true
	for n := 0; ; n++ {
		trace := new(plan.Trace)
		p, next := w.m.Shed(&marked, state, w.rnd, trace)
		if len(p.Decisions) > 0 || n >= hits || w.isCanceled() {
			p.Decisions = slices.DeleteFunc(p.Decisions, func(d plan.Decision) bool { // as the guard would
				return !snap.Pinned[event.NamespaceOf(d.Bundle)].IsZero()
			})
			return p, trace.Entries
		}
		state = next
	}
}

// losses are what the loss of each broker would do.
func (f failures) losses(limit float64, reassigns bool) (out []Loss) {
	heard := slices.DeleteFunc(slices.Clone(f.snap.Brokers), func(b balance.Broker) bool { return silent(&b) })
	if len(heard) < 2 {
		return nil
	}
	for i := range heard {
		id := heard[i].ID
		x := f.fail([]string{id}, reassigns, len(f.snap.Brokers))
		l := Loss{Broker: id, Bundles: x.moved + len(x.nowhere), Stuck: len(x.nowhere)}
		top, mean := busiest(f.brokers(x.Snapshot))
		l.Highest, l.On, l.Average = top.Usage, top.ID, mean
		l.OK = l.Stuck == 0 && l.Highest <= limit
		out = append(out, l)
	}
	return out
}

func (w world) brokers(snap *balance.Snapshot) []Broker {
	out := make([]Broker, len(snap.Brokers))
	for i, x := range w.members(snap) {
		id := snap.Brokers[i].ID
		out[i] = Broker{ID: id, Zone: snap.Brokers[i].Zone, Silent: !w.model.Known(x.Like),
			Drained: slices.Contains(w.drained, id), Throughput: x.Traffic.Bytes(), MsgRate: x.Traffic.Messages}
		if !out[i].Silent {
			out[i].Usage = x.Utilization(x.Traffic)
		}
	}
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if at := snap.BrokerIndex(b.Owner); at >= 0 && event.IsOrdinary(b.Namespace) {
			out[at].Bundles++
		}
	}
	return out
}

// busiest returns the known broker with the highest utilization, and their mean utilization.
func busiest(brokers []Broker) (top Broker, mean float64) {
	known := 0.0
	for _, b := range brokers {
		if b.Silent {
			continue
		}
		if top.ID == "" || b.Usage > top.Usage {
			top = b
		}
		if !b.Drained {
			mean, known = mean+b.Usage, known+1
		}
	}
	return top, mean / max(known, 1)
}

func (w world) headroom(snap *balance.Snapshot, limit float64) Headroom {
	top, mean := busiest(w.brokers(snap))
	h := Headroom{Limit: limit, Highest: top.Usage, Average: mean}
	if !w.model.Measured || h.Highest == 0 {
		return h
	}
	members := w.members(snap)
	h.AsItIs = sizing.MaxGrowth
	for i, pool := range loadmodel.Pools(snap, func(i int) bool { return members[i].Pool >= 0 }) {
		x := &members[i]
		if x.Pool = pool; w.model.Known(x.Like) {
			h.AsItIs = min(h.AsItIs, x.Room(x.Traffic, limit))
		}
	}
	even := sizing.HeadroomOf(members, limit)
	h.IfEven, h.Missing = even.Grow, even.Missing
	return h
}

// silent says whether nothing is known of a broker's load.
func silent(b *balance.Broker) bool { return b.Load == nil }
