package dashboard

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/room"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

const (
	maxBrokers = 80   // above it a page shows the busiest ones, and a cell for each other one
	hottest    = 10   // so many then
	maxGroups  = 30   // of a plan: an update stays small
	evenBelow  = 1.25 // max/mean below which a cluster is called even
	full       = 0.9  // of a resource: from there on a broker needs help
	idle       = 1e5  // bytes/s: where no broker has more, nobody cares who has them
)

// loads are what every broker has and would have after the plan, in bytes/s.
func loads(snap *balance.Snapshot, moves []plan.Decision) []status.Broker {
	out := make([]status.Broker, len(snap.Brokers))
	booked := make([]float64, len(snap.Brokers))
	unknown := make([]bool, len(snap.Brokers)) // the traffic of some of its bundles is not known
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if at := snap.BrokerIndex(b.Owner); at >= 0 {
			out[at].Bundles++
			unknown[at] = unknown[at] || !b.Known
			booked[at] += b.Stats.MsgThroughputIn + b.Stats.MsgThroughputOut
		}
	}
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		out[i].Name, out[i].Load = b.ID, booked[i]
		if b.Load != nil {
			out[i].Usage = b.Load.MaxResourceUsage
			if unknown[i] { // it publishes its heaviest bundles alone, and carries more than those
				out[i].Load = max(out[i].Load, b.Load.MsgThroughputIn+b.Load.MsgThroughputOut)
			}
		}
		if !b.Stale.IsZero() {
			out[i].Trouble = b.Stale.Readable()
		}
		out[i].After = out[i].Load
	}
	for _, d := range moves {
		from, to := snap.BrokerIndex(d.Source), snap.BrokerIndex(d.Destination)
		if from < 0 || to < 0 {
			continue
		}
		out[from].After = max(0, out[from].After-d.Throughput)
		out[to].After += d.Throughput
		out[from].Leaves, out[to].Leaves = out[from].Leaves+1, out[to].Leaves-1
	}
	return out
}

// groups are the moves of a plan by pair of brokers, the heaviest first.
func groups(moves []plan.Decision, names terminal.Names) []status.Group {
	at := map[[2]string]int{}
	var out []status.Group
	for _, d := range moves {
		pair := [2]string{d.Source, d.Destination}
		i, known := at[pair]
		why := names.In(d.Why.Readable())
		if !known {
			i = len(out)
			at[pair] = i
			out = append(out, status.Group{From: names.Short(d.Source), To: names.Short(d.Destination), Why: why})
		}
		if out[i].Why != why {
			out[i].Why = ""
		}
		out[i].Bundles++
		out[i].Topics += d.Topics
		out[i].Load += d.Throughput
	}
	slices.SortStableFunc(out, func(a, b status.Group) int { return cmp.Compare(b.Load, a.Load) })
	return out
}

// largest are the groups with most traffic, and what the others move together.
func largest(all []status.Group) []status.Group {
	if len(all) <= maxGroups {
		return all
	}
	out := append(slices.Clone(all[:maxGroups-1]), status.Group{})
	others := &out[maxGroups-1]
	for _, g := range all[maxGroups-1:] {
		others.Bundles, others.Topics, others.Load = others.Bundles+g.Bundles, others.Topics+g.Topics, others.Load+g.Load
	}
	return out
}

// entry tells what came of a cycle.
func entry(cy *engine.Cycle) status.Entry {
	e := status.Entry{
		From:  cy.At,
		To:    cy.At,
		Times: 1,
		Cycle: cy.N,
		Code:  cy.Plan.Outcome.Code,
		Text:  cy.Plan.Outcome.Readable(),
	}
	switch moved, topics, slowest := arrivals(cy); {
	case len(cy.Frozen) > 0:
		e.Text, e.Code = cy.Frozen[0].Readable(), cy.Frozen[0].Code
	case moved > 0:
		e.Code = ""
		e.Text = fmt.Sprintf("%s moved with %s, the slowest in %s", units.Count(moved, "bundle"),
			units.Count(topics, "topic"), millis(slowest))
	case len(cy.Plan.Decisions) == 0:
	case cy.Mode != engine.Govern:
		e.Code = ""
		e.Text = fmt.Sprintf("%s would move", units.Count(len(cy.Plan.Decisions), "bundle"))
	}
	if e.Text == "" {
		e.Text = "nothing to do"
	}
	if n := len(cy.Verdict.Refused); n > 0 {
		e.Held = fmt.Sprintf("%d held back: %s", n, cy.Verdict.Refused[0].Why.Readable())
	}
	return e
}

// roomOf is the room of a cluster, nil if too little is known.
func roomOf(snap *balance.Snapshot) *status.Room {
	limit, used, known := room.Of(snap).Most, 0.0, 0.0
	for i := range snap.Brokers {
		if d := snap.Brokers[i].Load; d != nil {
			used, known = used+max(d.WeightedMaxEMA, 0), known+1
		}
	}
	if !(used > 0) || math.IsInf(limit, 0) {
		return nil
	}
	return &status.Room{Fail: max(0, int(known-used/limit)), Grow: math.Round(100*limit*known/used) / 100}
}

const maxFindings = 3

// findingsOf are the first findings about what a cycle saw, one of each kind. What a broker that does not answer would
// need is left out: the verdict names it.
func findingsOf(cy *engine.Cycle) (out []status.Finding) {
	names, at := terminal.NamesOf(cy.Snapshot), map[string]int{}
	for _, a := range slices.Concat(advise.All(cy.Snapshot), cy.Plan.Advice) {
		broker := a.Broker
		if i := cy.Snapshot.BundleIndex(a.Bundle); i >= 0 {
			broker = cy.Snapshot.Bundles[i].Owner
		}
		if i := cy.Snapshot.BrokerIndex(broker); i >= 0 && !cy.Snapshot.Brokers[i].Stale.IsZero() {
			continue
		}
		if i, known := at[a.Why.Code]; known {
			out[i].More++
			continue
		}
		at[a.Why.Code] = len(out)
		out = append(out,
			status.Finding{Code: a.Why.Code, About: names.Short(cmp.Or(a.Bundle, a.Broker)), Text: names.In(a.Why.Readable())})
	}
	return out[:min(len(out), maxFindings)]
}

// movedSince is what was moved since a time (Unix ms).
func movedSince(records []engine.Record, at int64) (m status.Moved) {
	for i := len(records) - 1; i >= 0 && records[i].At >= at; i-- {
		if o := records[i].Outcome; o != nil && (o.Result == engine.Done || o.Result == engine.Elsewhere) {
			m.Bundles, m.Topics, m.Slowest = m.Bundles+1, m.Topics+int(o.Decision.Topics), max(m.Slowest, o.Millis)
		}
	}
	return m
}

// failedSince counts the moves that ended badly since a time (Unix ms).
func failedSince(records []engine.Record, at int64) (n int) {
	for i := len(records) - 1; i >= 0 && records[i].At >= at; i-- {
		if o := records[i].Outcome; o != nil &&
			slices.Contains([]engine.Result{engine.Refused, engine.Failed, engine.TimedOut}, o.Result) {
			n++
		}
	}
	return n
}

// arrivals is what was moved in a cycle.
func arrivals(cy *engine.Cycle) (moved, topics int, slowest int64) {
	for _, o := range cy.Outcomes {
		if o.Result == engine.Done || o.Result == engine.Elsewhere {
			moved, topics, slowest = moved+1, topics+int(o.Decision.Topics), max(slowest, o.Millis)
		}
	}
	return moved, topics, slowest
}

func millis(ms int64) string {
	return fmt.Sprintf("%.1f s", float64(ms)/1000)
}

// Silence names the brokers of which nothing is known, with what they have; "" = there are none.
func Silence(snap *balance.Snapshot) string { return silence(loads(snap, nil), terminal.NamesOf(snap)) }

// silence names the brokers of which nothing is known, with what they have; "" = there are none.
func silence(all []status.Broker, names terminal.Names) string {
	var silent []status.Broker
	bundles := 0
	for _, b := range all {
		if b.Trouble != "" {
			silent, bundles = append(silent, b), bundles+b.Bundles
		}
	}
	switch len(silent) {
	case 0:
		return ""
	case 1:
		b := silent[0]
		why, begins := strings.CutPrefix(b.Trouble, b.Name+" ")
		if !begins {
			why = "is not known: " + why
		}
		return fmt.Sprintf("%s %s. It has %s.", names.Short(b.Name), names.In(why), units.Count(bundles, "bundle"))
	}
	return fmt.Sprintf("%d of %d brokers do not report, %s among them. They have %s.", len(silent), len(all),
		names.Short(silent[0].Name), units.Count(bundles, "bundle"))
}
