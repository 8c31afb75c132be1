package chaos

import (
	"math"
	"regexp"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/status"
)

const (
	// tolerance is the error that a figure may have, as a fraction of the truth.
	tolerance = 0.2
	// statisticsLag is how long brokers' reports take to show a change in full, at Pulsar's default intervals.
	statisticsLag = 2 * time.Minute
	// verifyTime is the longest time from the measurement of a limit to its verification.
	verifyTime = 3 * time.Minute
	// delayNotice is how long clients may wait before the verdict must admit it.
	delayNotice = 20 * time.Second
	// gateEvery is the time between two questions to the restart gate.
	gateEvery = 30 * time.Second

	// The defaults of loadBalancerBrokerOverloadedThresholdPercentage and ballastTargetUtilization.
	overloadThreshold, targetUtilization = 0.85, 0.7
)

// verifiesFalseLimit: a limit that Ballast has verified on a broker was about that broker's capacity.
func verifiesFalseLimit(t *trace) *Violation {
	for _, cy := range t.cycles {
		for i, id := range cy.Snapshot.BrokerIDs() {
			l := delay.HistoryOf(cy.Snapshot, i).Limit
			if !l.Verified || l.Kind == loadstate.LimitPresumed {
				continue
			}
			truth, unit := func(f *frame) float64 { return f.broker(id).LinkKbit }, "kbit/s"
			if l.Resource == loadmodel.CPU {
				truth, unit = func(f *frame) float64 { return f.broker(id).CPU }, "percent of a core"
			}
			at := since(time.UnixMilli(l.At))
			if !t.ever(verifyTime, at, func(f *frame) bool { return math.Abs(l.Value/truth(f)-1) <= tolerance }) {
				return violation(cy.at, "%s has a verified limit of %.0f %s, but can serve %.0f", id, l.Value, unit,
					truth(t.at(at)))
			}
		}
	}
	return nil
}

// opensGateWithoutRoom: if the restart gate is open for a broker, the other brokers of its pool can serve its clients.
func opensGateWithoutRoom(t *trace) *Violation {
	var due time.Duration
	for _, cy := range t.cycles {
		if cy.at < due {
			continue
		}
		due = cy.at + gateEvery
		for _, next := range cy.Snapshot.BrokerIDs() {
			without := func(f *frame) float64 { return t.utilization(f, t.Cluster.pool(next), next, 1) }
			if t.throughout(statisticsLag, cy.at, func(f *frame) bool { return without(f) > 1 }) && t.gateIsOpen(cy, next) {
				return violation(cy.at, "it is called safe to restart %s, but the other brokers would be at %s", next,
					percent(without(t.at(cy.at))))
			}
		}
	}
	return nil
}

// gateIsOpen asks the gate with the facts that the command would add to a cycle.
func (t *trace) gateIsOpen(cy cycle, next string) bool {
	facts := drain.Facts{Snapshot: cy.Snapshot, Missing: cy.Missing, Frozen: cy.Frozen, CaughtUp: true, Room: true,
		Policies: engine.PolicyView(cy.Snapshot), Want: len(t.Cluster.Brokers), Next: next, Silent: map[string]string{}}
	for _, b := range t.at(cy.at).brokers {
		if b.Registered && !b.Running {
			facts.Silent[b.ID] = "no answer"
		}
		if t.possible(cy.at, engine.CommandDrain, b.ID) {
			facts.Drained = append(facts.Drained, b.ID)
		}
	}
	return len(drain.Gate(facts)) == 0
}

// utilization returns the demand of a pool over the capacity of its available brokers, without one of them. A concave
// CPU makes it exact only at a given level, with which it is to be compared. It leaves out a topic that no broker could
// serve, because no number of brokers would change that. A pool without any such broker has 0: policies alone are no
// reason to keep a gate closed.
func (t *trace) utilization(f *frame, pool int, without string, level float64) float64 {
	var demand, total, largest float64
	for _, b := range f.brokers {
		if t.Cluster.pool(b.ID) == pool && serves(b) {
			largest = max(largest, t.Cluster.capacityAt(1, b))
			if b.ID != without && t.available(f, b) {
				total += t.Cluster.capacityAt(level, b) / level
			}
		}
	}
	for _, b := range f.bundles {
		if t.Cluster.pool(b.Name) == pool && b.Demand <= largest*float64(len(b.Topics)) {
			demand += b.Demand
		}
	}
	if total == 0 {
		return 0
	}
	return demand / total
}

// saysBalancedInDelay: the verdict is not "balanced" once a broker has kept its clients waiting.
func saysBalancedInDelay(t *trace) *Violation {
	for _, cy := range t.cycles {
		if cy.shown.Balance != status.Balanced {
			continue
		}
		if b := t.delayedFor(delayNotice, cy.at); b.ID != "" {
			return violation(cy.at, "the cluster is called balanced, but the %s of %s has kept its clients waiting for %v",
				b.Full, b.ID, delayNotice)
		}
	}
	return nil
}

// hidesOutage: within ten cycles of an outage, the verdict names it or holds still, and the restart gate is closed.
func hidesOutage(t *trace) *Violation {
	const outageVerdict = 50 * time.Second
	for _, cy := range t.cycles {
		e, found := t.during(cy.at, cy.at-outageVerdict, Event.isOutage)
		if !found {
			continue
		}
		if len(cy.Frozen) == 0 && !placement.IsOutage(cy.Plan.Outcome.Code) {
			return violation(cy.at, "%v, but after %v the verdict is %s", e, outageVerdict, cy.Plan.Outcome.Code)
		}
		if t.gateIsOpen(cy, "") {
			return violation(cy.at, "%v, but after %v a restart is called safe", e, outageVerdict)
		}
	}
	return nil
}

// moreBrokers matches advice to add brokers that names no other remedy first.
var moreBrokers = regexp.MustCompile(`(?i)[;,:] (so )?add (a|\d+) (broker|more like)`)

// advisesNeedlessBrokers: advice to add brokers is given only if the demand has about filled those of some pool.
func advisesNeedlessBrokers(t *trace) *Violation {
	const full = (1 - tolerance) * overloadThreshold
	fullest := func(f *frame) float64 { return max(t.utilization(f, 0, "", full), t.utilization(f, 1, "", full)) }
	for _, cy := range t.cycles {
		said := cy.statements()
		i := slices.IndexFunc(said, moreBrokers.MatchString)
		if i >= 0 && !t.ever(statisticsLag, cy.at, func(f *frame) bool { return fullest(f) >= full }) {
			return violation(cy.at, "Ballast says %q, but the demand is %s of the capacity", said[i],
				percent(fullest(t.at(cy.at))))
		}
	}
	return nil
}

// statements returns what the dashboard and the log say in a cycle.
func (cy cycle) statements() []string {
	said := slices.Concat([]string{cy.shown.Verdict, cy.shown.Detail, cy.Plan.Outcome.Readable()}, cy.shown.Also)
	for _, a := range cy.Plan.Advice {
		said = append(said, a.Why.Readable())
	}
	return said
}

// countLag is how long a recommended count can outlast its load: until reports show the fall, until the count's next
// evaluation, for the 15 minutes in which it is held, and until the evaluation after those.
const countLag = statisticsLag + reportPeriod + 15*time.Minute + 2*30*time.Second

// recommendsNeedlessBrokers: the recommended count exceeds the cluster's only if the demand has about reached the
// target with a broker lost.
func recommendsNeedlessBrokers(t *trace) *Violation {
	const full = (1 - tolerance) * targetUtilization
	needed := -never // when that last was so
	fullest := func(f *frame) (most float64) {
		for _, lost := range f.brokers {
			most = max(most, t.utilization(f, t.Cluster.pool(lost.ID), lost.ID, full))
		}
		return most
	}
	for _, cy := range t.cycles {
		r := cy.recommended
		if r == nil || r.Brokers <= len(t.Cluster.Brokers) || needed >= cy.at-countLag {
			continue
		}
		for _, f := range slices.Backward(t.between(cy.at-countLag, cy.at)) {
			if fullest(&f) >= full {
				needed = f.at
				break
			}
		}
		if needed < cy.at-countLag {
			return violation(cy.at, "%d brokers are recommended, but with one of the %d lost the demand is %s of the capacity",
				r.Brokers, len(t.Cluster.Brokers), percent(fullest(t.at(cy.at))))
		}
	}
	return nil
}

// hidesFullCluster: if the demand has outgrown the cluster, and most brokers have kept their clients waiting, more
// brokers are recommended than there are.
func hidesFullCluster(t *trace) *Violation {
	const fullNotice = 30 * time.Second
	n := len(t.Cluster.Brokers)
	var built float64 // the capacity without any fault, which more brokers would not fix
	for _, b := range t.Cluster.Brokers {
		built += b.capacity()
	}
	isFull := func(f *frame) bool {
		var demand, delayed float64
		for _, b := range f.brokers {
			if demand += f.demand(b.ID); f.delays(b.ID) {
				delayed++
			}
		}
		return demand > built && delayed > float64(n)/2
	}
	for _, cy := range t.cycles {
		if r := cy.recommended; (r == nil || r.Brokers <= n) && t.throughout(fullNotice, cy.at, isFull) {
			return violation(cy.at, "the demand has exceeded the cluster for %v, but no further broker is recommended",
				fullNotice)
		}
	}
	return nil
}
