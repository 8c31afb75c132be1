package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

// What Ballast is doing about an overloaded broker.
var (
	relieving = plan.Code{ID: "OVERLOAD_MOVING",
		Template: "Ballast is moving {bundles} off {broker}{effect}"}
	measuring = plan.Code{ID: "OVERLOAD_MEASURING",
		Template: "Ballast is waiting for readings that cover the last moves off {broker}{effect}"}
	splitting = plan.Code{ID: "OVERLOAD_SPLITTING",
		Template: "Ballast is splitting {bundles} on {broker} so that a part can move"}
	emptying     = plan.Code{ID: "OVERLOAD_DRAINING", Template: "Ballast is draining {broker}"}
	leftToLeader = plan.Code{ID: "OVERLOAD_LEFT_TO_LEADER",
		Template: "this dry run would {action}; ballast log shows what the leader is doing"}
)

// Why Ballast is not doing what would help.
var (
	dryRun = plan.Code{ID: "OVERLOAD_DRY_RUN",
		Template: "Ballast would {action}, but this is a dry run; start ballast run --mode govern --take-over"}
	leaderless = plan.Code{ID: "OVERLOAD_NO_LEADER",
		Template: "nothing can move while no Ballast instance is the leader; check the instances' logs"}
	paused = plan.Code{ID: "OVERLOAD_PAUSED",
		Template: "nothing moves while balancing is paused; run ballast resume"}
	unapproved = plan.Code{ID: "OVERLOAD_AWAITS_REVIEW",
		Template: "nothing moves until plan {id} is reviewed; run ballast approve {id}"}
	blocked = plan.Code{ID: "OVERLOAD_BLOCKED", Template: "a safety rule blocks the moves off {broker}: {why} ({code})"}
	noData  = plan.Code{ID: "OVERLOAD_NO_DATA", Template: "Ballast cannot plan: {why}; run ballast doctor"}
)

// Why moves cannot help.
var (
	memoryFull = plan.Code{ID: "OVERLOAD_MEMORY",
		Template: "moving bundles does not reliably free {resource}; check the caches and limits of {broker}, " +
			"or set {key} to 0 if this level is normal"}
	clusterFull = plan.Code{ID: "OVERLOAD_CLUSTER_FULL",
		Template: "the cluster is full: even when balanced, its brokers would be at {average:%}; {fix}"}
	poolFull = plan.Code{ID: "OVERLOAD_POOL_FULL",
		Template: "no broker that may take the bundles of {broker} has headroom; add brokers to its isolation policy"}
	hostLoad = plan.Code{ID: "OVERLOAD_NOT_FROM_BUNDLES",
		Template: "the load of {broker} does not come from bundles that can move; check what else runs on its host"}
	noMove = plan.Code{ID: "OVERLOAD_NO_MOVE", Template: "no move off {broker} is planned: {why}"}
)

// possibleRemedy says what Ballast is doing about an overloaded broker, or the first thing that keeps it from helping.
func (l *Load) possibleRemedy(i int) plan.Reason {
	cy, b := l.cycle, &l.Brokers[i]
	broker := plan.S("broker", b.Name)
	moves, splits := l.relief(b.Name)
	obstacle := l.obstacle(i)
	refused := slices.IndexFunc(cy.Verdict.Refused, func(r guard.Refusal) bool { return r.Decision.Source == b.Name })
	switch {
	case !l.Outage().IsZero() && moves == 0:
		return noMove.Because(broker, plan.S("why", "moves are stopped until the outage ends ("+l.Outage().Code+")"))
	case cy.Mode == engine.Govern && !l.Led:
		return leaderless.Because()
	case len(cy.Frozen) > 0:
		return noData.Because(plan.S("why", cy.Frozen[0].Readable()))
	case (b.Draining || l.model.Relief(i) == loadstate.ReliefFailing) && moves > 0 && l.Led:
		return emptying.Because(broker)
	case moves == 0 && b.Source == string(loadmodel.FromProcess) &&
		(!l.model.Overloaded(i) || l.model.Stepping(i) && rounded(b.UsageAfter) < rounded(b.Usage)):
		return measuring.Because(broker, plan.N("after", b.UsageAfter), effectOn(b))
	case !obstacle.IsZero() && (moves == 0 || b.UsageAfter > l.model.Threshold):
		return obstacle
	case moves == 0 && l.shed(b.Name) > 0:
		return measuring.Because(broker, plan.N("after", b.UsageAfter), effectOn(b))
	case cy.Pause != nil:
		return paused.Because()
	case cy.Review != nil:
		return unapproved.Because(plan.S("id", cy.Review.ID))
	case moves+splits > 0:
		return l.action(b, moves, splits)
	case refused >= 0:
		why := cy.Verdict.Refused[refused].Why
		return blocked.Because(broker, plan.S("why", why.Readable()), plan.S("code", why.Code))
	case l.Blind != "":
		return noData.Because(plan.S("why", l.Blind))
	}
	return l.inaction(i)
}

// relief counts the pending moves and splits of a broker's bundles.
func (l *Load) relief(broker string) (moves, splits int) {
	for _, d := range l.pending {
		switch {
		case d.Source != broker:
		case d.Action == plan.Split:
			splits++
		default:
			moves++
		}
	}
	return moves, splits
}

// shed counts the bundles that have left a broker in this cycle, after it was observed.
func (l *Load) shed(broker string) (moves int) {
	for _, d := range completed(l.cycle) {
		if d.Source == broker && d.Action != plan.Split {
			moves++
		}
	}
	return moves
}

// effectOn ends a sentence about the moves off a broker. It promises no utilization that is not lower.
func effectOn(b *Broker) plan.Number {
	if rounded(b.UsageAfter) >= rounded(b.Usage) { // its demand is above what it was measured to serve
		return plan.S("effect", "; further moves may follow")
	}
	return plan.S("effect", ", which should bring it to "+units.Percent(b.UsageAfter))
}

func (l *Load) action(b *Broker, moves, splits int) plan.Reason {
	bundles := units.Count(cmp.Or(moves, splits), "bundle")
	divides := func(d plan.Decision) bool { return d.Source == b.Name && d.SplitsSegment() }
	if i := slices.IndexFunc(l.pending, divides); i >= 0 && moves == 0 {
		bundles = l.pending[i].Topic
	}
	action := "move " + bundles + " off " + b.Name
	if moves == 0 {
		action = "split " + bundles + " on " + b.Name
	}
	switch acting := l.cycle.Mode == engine.Govern; {
	case acting && moves > 0:
		return relieving.Because(plan.S("broker", b.Name), plan.S("bundles", bundles), plan.N("after", b.UsageAfter),
			effectOn(b))
	case acting:
		return splitting.Because(plan.S("broker", b.Name), plan.S("bundles", bundles))
	case l.Led:
		return leftToLeader.Because(plan.S("action", action))
	}
	return dryRun.Because(plan.S("action", action))
}

var memoryWeights = map[event.Resource]string{event.Memory: "loadBalancerMemoryResourceWeight",
	event.DirectMemory: "loadBalancerDirectMemoryResourceWeight"}

// obstacle returns why no allowed placement of bundles would relieve a broker, or the zero reason.
func (l *Load) obstacle(i int) plan.Reason {
	m, broker := l.model, plan.S("broker", l.Brokers[i].Name)
	if r := m.Observed(i).Resource; memoryWeights[r] != "" {
		return memoryFull.Because(broker, plan.S("resource", resourceNames[r]), plan.S("key", memoryWeights[r]))
	}
	if l.Brokers[i].Bundles == 0 || m.UtilizationAt(i, loadmodel.Traffic{}) > m.Threshold && l.hasRoom() {
		return hostLoad.Because(broker)
	}
	if why := l.fullness(); !why.IsZero() {
		return why
	}
	return l.pinned(i)
}

// hasRoom reports whether some serving broker is below the overload threshold.
func (l *Load) hasRoom() bool {
	return slices.ContainsFunc(l.Brokers, func(b Broker) bool { return b.serving() && !b.Overloaded })
}

// clusterFullness returns why the serving brokers cannot carry the load together, or the zero reason.
func (l *Load) clusterFullness() plan.Reason {
	short := l.model.Shortage(-1)
	if short.Missing == 0 {
		return plan.Reason{}
	}
	return clusterFull.Because(plan.N("average", short.Utilization), plan.S("fix", l.fix(short)))
}

// fix says what ends a shortage of brokers.
func (l *Load) fix(short loadmodel.Shortage) string {
	add := "add " + units.Count(short.Missing, "broker")
	if i := slices.IndexFunc(l.Brokers, func(b Broker) bool { return b.Draining }); i >= 0 {
		return "end the drain of " + l.names.Short(l.Brokers[i].Name) + ", or " + add
	}
	if i := slices.IndexFunc(l.Brokers, func(b Broker) bool { return b.Trouble != "" }); i >= 0 {
		return "restore " + l.names.Short(l.Brokers[i].Name) + ", or " + add
	}
	return add
}

// inaction explains why a cycle that could plan proposes nothing for a broker.
func (l *Load) inaction(i int) plan.Reason {
	cy, m, id := l.cycle, l.model, l.Brokers[i].Name
	broker := plan.S("broker", id)
	peer := false
	for k := range l.Brokers {
		peer = peer || m.Pool(k) == m.Pool(i) && l.Brokers[k].serving() && !l.Brokers[k].Overloaded
	}
	if !peer && m.Pool(i) >= 0 && l.hasRoom() && m.Shortage(m.Pool(i)).Missing > 0 {
		return poolFull.Because(broker)
	}
	for _, a := range slices.Concat(cy.Plan.Advice, l.unsplit()) {
		at := l.snap.BundleIndex(a.Bundle)
		switch {
		case a.Broker != id && (at < 0 || m.Owner(at) != i), placement.OnlyBarsArrivals(a.Why.Code):
		case slices.Contains(backgroundLoad, a.Why.Code):
			return hostLoad.Because(broker)
		default:
			return noMove.Because(broker, plan.S("why", strings.TrimPrefix(a.Bundle+": ", ": ")+a.Why.Readable()))
		}
	}
	why := cy.Plan.Outcome.Readable()
	if len(cy.Plan.Decisions) > 0 {
		why = "other moves come first"
	} else if why == "" || delay.IsReason(cy.Plan.Outcome.Code) { // a delay is what calls for a move
		why = "see ballast plan --details"
	} else if class := outcome.ClassOf(cy.Plan.Outcome); class == outcome.Balanced || class == outcome.Tolerated {
		why = "the last minute's average is not above the limit yet"
	}
	return noMove.Because(broker, plan.S("why", why))
}

// backgroundLoad lists the advice that blames a broker's host.
var backgroundLoad = []string{"HOST_HAS_OTHER_WORK", "USAGE_OUTSIDE_BUNDLES"}

// unsplit returns the reasons why bundles were not split.
func (l *Load) unsplit() []plan.LeftOut {
	return slices.DeleteFunc(slices.Clone(l.cycle.LeftOut), func(x plan.LeftOut) bool {
		return !strings.HasPrefix(x.Why.Code, "SPLIT_")
	})
}
