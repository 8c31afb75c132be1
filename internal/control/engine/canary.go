package engine

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/topics/event"
)

// A broker that serves no clients may be one that they cannot reach. Before it receives any other bundle with clients,
// it therefore receives one small one, the canary. The others wait in the queue until clients have connected to it.

// CanaryState says whether clients are known to reach a broker.
type CanaryState string

// The states of a broker's canary.
const (
	CanaryPending CanaryState = "pending" // it serves no clients yet
	CanaryPassed  CanaryState = "passed"
	CanaryFailed  CanaryState = "failed" // it is on probation
)

// Arrival is the last move after which clients connected to a broker. It proves that they can reach the broker.
type Arrival struct {
	Namespace string `json:"namespace"`
	At        int64  `json:"at"` // Unix ms
	// Blind is when a later canary moved there without any topic whose clients could be counted, in Unix ms.
	Blind int64 `json:"blind,omitempty"`
}

const (
	// arrivalLife is how long an arrival counts as proof. By then the broker's own statistics show the clients.
	arrivalLife = 3 * time.Minute
	// usualWait is how long after an unload the first clients must have arrived. Pulsar's clients double their backoff
	// and retry after about 25s and 51s, so a bundle that returns now is in time for the first of these.
	usualWait = 21 * time.Second
	// reliefWait replaces it on an overloaded source, where the request to reconnect queues behind the clients' data.
	reliefWait = 30 * time.Second
)

// A move's ClientCheck travels to the mover, and into the decision log, as these numbers in the decision's reason.
const (
	canaryNumber = "canary"
	waitNumber   = "clientWait" // ms
	hurryNumber  = "hurried"
)

// topicsNumber marks a manual move as a canary; see AsCanary. Its text has one topic per line.
const topicsNumber = "canaryTopics"

// AsCanary returns the reason for a manual move that is to be checked as a canary, whatever is known of its
// destination. topics are some of the bundle's with clients, in case its source does not list them yet.
func AsCanary(why plan.Reason, topics []string) plan.Reason {
	why.Numbers = append(slices.Clip(why.Numbers), plan.S(topicsNumber, strings.Join(topics, "\n")))
	return why
}

// ClientCheck tells the mover when to return a bundle to its source because its clients do not reach the destination.
type ClientCheck struct {
	// Wait is how long after the unload some must have arrived; 0 = the bundle stays either way.
	Wait time.Duration
	// Canary means that producers and consumers must both arrive, because they can use different listeners.
	Canary bool
	// Hurried means that a canary's source stops soon, so the move cannot wait until it can be verified.
	Hurried bool
	// Topics are those of AsCanary.
	Topics []string
}

// ClientCheckOf returns the check that the engine chose for a move.
func ClientCheckOf(d plan.Decision) ClientCheck {
	check := ClientCheck{Wait: usualWait}
	for _, n := range d.Why.Numbers {
		switch n.Name {
		case canaryNumber:
			check.Canary = true
		case topicsNumber:
			check.Topics = strings.Split(n.Text, "\n")
		case hurryNumber:
			check.Hurried = true
		case waitNumber:
			check.Wait = time.Duration(n.Value) * time.Millisecond
		}
	}
	return check
}

// Canary returns whether clients are known to reach a broker of a snapshot, and the reason if they do not.
func (s *State) Canary(snap *balance.Snapshot, id string) (CanaryState, plan.Reason) {
	i := snap.BrokerIndex(id)
	if i < 0 {
		return CanaryPending, plan.Reason{}
	}
	b := &snap.Brokers[i]
	if p := s.probation(b, snap.Now); !p.IsZero() {
		return CanaryFailed, placement.ProbationReason(id, p)
	}
	arrival, fault := s.Arrivals[id], s.Faults[id]
	switch {
	case fault.Unreachable && fault.At > max(arrival.At, b.StartedAt): // its older connections prove nothing
		return CanaryPending, plan.Reason{}
	case arrival.At > b.StartedAt && snap.Now-arrival.At < arrivalLife.Milliseconds(), servesClients(snap, b):
		return CanaryPassed, plan.Reason{}
	}
	return CanaryPending, plan.Reason{}
}

// untried returns the brokers that clients are not known to reach.
func (s *State) untried(snap *balance.Snapshot) (ids []string) {
	for _, id := range snap.BrokerIDs() {
		if state, _ := s.Canary(snap, id); state != CanaryPassed {
			ids = append(ids, id)
		}
	}
	return ids
}

// servesClients reports whether a broker has measured clients itself.
func servesClients(snap *balance.Snapshot, b *balance.Broker) bool {
	return slices.ContainsFunc(b.Bundles, func(i int) bool { return measuredClients(&snap.Bundles[i]) })
}

// measuredClients reports whether a bundle has clients by its owner's statistics. One that has just arrived still has
// those of its previous owner.
func measuredClients(b *balance.Bundle) bool {
	return hasClients(b) && event.IsOrdinary(b.Name) && (b.MeasuredAt == 0 || b.MeasuredAt >= b.OwnerSince)
}

func hasClients(b *balance.Bundle) bool {
	return b.Stats.ProducerCount+b.Stats.ConsumerCount > 0 || b.Stats.MsgThroughputIn+b.Stats.MsgThroughputOut > 0
}

// brokerMillis is the duration of a move without the wait for slow clients, which says nothing about the brokers.
func (o *Outcome) brokerMillis() int64 {
	if !o.Moved() || len(o.Loads) == 0 {
		return o.Millis
	}
	return min(o.Millis, o.UnservedMillis+reconnectMargin.Milliseconds())
}

// needsAnotherCheck reports whether a canary is still on its destination, and its check was cut short before it passed.
func (o *Outcome) needsAnotherCheck() bool {
	return o.Unverified && o.Arrived == 0 && o.Owner == o.Decision.Destination && ClientCheckOf(o.Decision).Canary
}

// noteArrival updates Arrivals from an outcome at a time in Unix ms.
func (s *State) noteArrival(out *Outcome, at int64) {
	broker := cmp.Or(out.Decision.Destination, out.Owner)
	arrival := s.Arrivals[broker]
	switch {
	case out.Arrived > 0:
		arrival = Arrival{Namespace: event.NamespaceOf(out.Decision.Bundle), At: at}
	case out.blindCanary():
		arrival.Blind = at
	default:
		return
	}
	arrivals := map[string]Arrival{}
	maps.Copy(arrivals, s.Arrivals)
	maps.DeleteFunc(arrivals, func(_ string, a Arrival) bool { return at-max(a.At, a.Blind) > faultMemory.Milliseconds() })
	arrivals[broker], s.Arrivals = arrival, arrivals
}

// blindCanary reports whether a canary moved without any topic whose clients could be counted. An inherited canary
// never counts as such, because its source's statistics may no longer list its topics.
func (o *Outcome) blindCanary() bool {
	return o.Result == Done && len(o.Loads) == 0 && !o.Unverified && !o.Inherited && ClientCheckOf(o.Decision).Canary
}

// verifiable reports whether waiting for a small canary can show anything about a broker. It cannot where the brokers'
// statistics list no topics.
func (e *Engine) verifiable(broker string) bool {
	return e.now.UnixMilli()-e.state.Arrivals[broker].Blind >= arrivalLife.Milliseconds()
}

// Canaries is what the queue needs from the latest observation to send canaries first.
type Canaries struct {
	At      int64    `json:"at,omitempty"`      // Unix ms when it was computed
	Pending []string `json:"pending,omitempty"` // brokers that clients are not known to reach
	Quiet   []string `json:"quiet,omitempty"`   // bundles queued for those brokers, with clients but no traffic
	Large   []string `json:"large,omitempty"`   // bundles queued for those brokers, too large to be the canary

	// Tried has, by broker id, the canaries that ended inconclusively: at most canaryTries bundles each.
	Tried map[string][]string `json:"tried,omitempty"`
}

// trackCanaries updates Local.Canaries from an observation, after its cycle has been planned.
func (e *Engine) trackCanaries(snap *balance.Snapshot) {
	c := Canaries{At: e.now.UnixMilli(), Pending: e.state.untried(snap), Tried: e.local.Canaries.Tried}
	maps.DeleteFunc(c.Tried, func(id string, _ []string) bool {
		state, _ := e.state.Canary(snap, id)
		return state != CanaryPending || snap.BrokerIndex(id) < 0
	})
	if len(c.Pending) > 0 && len(e.state.Queue) > 0 {
		_, c.Large = e.chooseCanaries(snap, PolicyView(snap), decisionsOf(e.state.Queue))
	}
	for _, t := range e.state.Queue {
		d := t.Decision
		i := snap.BundleIndex(d.Bundle)
		if i >= 0 && !hasTraffic(d) && hasClients(&snap.Bundles[i]) && slices.Contains(c.Pending, d.Destination) {
			c.Quiet = append(c.Quiet, d.Bundle)
		}
	}
	e.local.Canaries = c
}

// noteCanary remembers a canary that ended inconclusively, so that the next cycle chooses another bundle. That cycle
// comes early if large bundles are waiting.
func (e *Engine) noteCanary(out Outcome) {
	d, c := out.Decision, &e.local.Canaries
	verdict := out.Arrived > 0 || out.Faulty != "" || out.blindCanary()
	if !ClientCheckOf(d).Canary && !d.Is(plan.Canary) || verdict || out.Result == Unknown {
		return
	}
	if c.Tried == nil {
		c.Tried = map[string][]string{}
	}
	if tried := c.Tried[d.Destination]; len(tried) < canaryTries {
		c.Tried[d.Destination] = append(tried, d.Bundle)
	}
	e.local.Hurried = e.local.Hurried || len(c.Large) > 0
}

func isCanary(t Task) bool { return ClientCheckOf(t.Decision).Canary }

// hasCanary reports whether a broker's canary is in flight.
func (s *State) hasCanary(broker string) bool {
	return slices.ContainsFunc(s.Begun, func(o Task) bool { return o.Decision.Destination == broker && isCanary(o) })
}

func hasTraffic(d plan.Decision) bool { return d.MsgRate > 0 || d.Throughput > 0 }

// risksClients reports whether a decision sends clients to a broker that they are not known to reach.
func (e *Engine) risksClients(d plan.Decision) bool {
	c := &e.local.Canaries
	if d.Is(plan.Reassignment) {
		return false // they have no broker to return to
	}
	return slices.Contains(c.Pending, d.Destination) && e.state.Arrivals[d.Destination].At < c.At &&
		event.IsOrdinary(d.Bundle) && (hasTraffic(d) || slices.Contains(c.Quiet, d.Bundle))
}

// awaitsCanary reports whether a task must wait because another one is, or will be, its destination's canary. A large
// bundle also waits for the cycle that adds a small one, unless it has a deadline or is a manual move.
func (e *Engine) awaitsCanary(t Task) bool {
	d := t.Decision
	if !e.risksClients(d) {
		return false
	}
	canWait := e.o.Manager != nil && !d.Is(plan.Manual) && !e.state.hasDeadline(d) &&
		e.verifiable(d.Destination)
	better := func(o Task) bool {
		return o.Decision.Destination == d.Destination && e.risksClients(o.Decision) && e.betterCanary(o, t) &&
			!e.awaitsRoom(o)
	}
	return e.state.hasCanary(d.Destination) || canWait && e.tooLarge(t) || slices.ContainsFunc(e.state.Queue, better)
}

func (e *Engine) tooLarge(t Task) bool {
	return slices.Contains(e.local.Canaries.Large, t.Decision.Bundle)
}

// betterCanary prefers a bundle that is small enough, then relief, and then the smaller bundle.
func (e *Engine) betterCanary(a, b Task) bool {
	if large := e.tooLarge(a); large != e.tooLarge(b) {
		return !large
	}
	if urgent := e.urgent(a); urgent != e.urgent(b) {
		return urgent
	}
	return cmp.Or(cmp.Compare(a.Decision.Topics, b.Decision.Topics),
		cmp.Compare(a.Decision.Throughput, b.Decision.Throughput)) < 0
}

// withClientCheck returns a task that is about to begin with its ClientCheck.
func (e *Engine) withClientCheck(t Task) Task {
	d := &t.Decision
	namespace, now, canary := event.NamespaceOf(d.Bundle), e.now.UnixMilli(), e.risksClients(*d)
	canary = canary || ClientCheckOf(*d).Topics != nil
	arrival := e.state.Arrivals[d.Destination]
	proven := arrival.Namespace == namespace && now-arrival.At < arrivalLife.Milliseconds()
	wait := max(usualWait, e.state.Namespaces[namespace].reconnectTime())
	if !canary { // the clients of the last arrival may have been slow, and so may these
		wait = max(wait, e.state.Namespaces[arrival.Namespace].reconnectTime())
	}
	switch {
	case d.Waives(plan.DespiteProbation), d.Is(plan.Rescue),
		!canary && (proven || e.state.hasDeadline(*d) || e.state.strands(namespace, now)):
		wait = 0
	case e.urgent(t):
		wait = max(wait, reliefWait)
	}
	numbers := slices.DeleteFunc(slices.Clone(d.Why.Numbers), func(n plan.Number) bool {
		return n.Name == canaryNumber || n.Name == waitNumber || n.Name == hurryNumber // of an earlier attempt
	})
	if canary {
		numbers = append(numbers, plan.N(canaryNumber, 1))
	}
	if canary && e.state.hasDeadline(*d) {
		numbers = append(numbers, plan.N(hurryNumber, 1))
	}
	if wait != usualWait {
		numbers = append(numbers, plan.N(waitNumber, wait.Milliseconds()))
	}
	d.Why.Numbers = numbers
	return t
}

const (
	// A small bundle has at most this fraction of the cluster's traffic, and of an average broker's.
	smallOfCluster, smallOfBroker = 0.02, 0.1
	// Any other bundle can be a canary only if it is at most this many times as large as the smallest that can.
	canarySlack = 2
	// canaryTries is how many canaries of a broker can end inconclusively before no further one is added.
	canaryTries = 3
	// canaryCandidates is how many bundles the guard is asked about.
	canaryCandidates = 16
)

// canaryChoice finds the canaries of one observation.
type canaryChoice struct {
	*Engine
	snap     *balance.Snapshot
	policies *policy.View
	load     *loadmodel.Model
	small    float64         // bytes/s
	taken    map[string]bool // bundles that are moving or about to
}

// chooseCanaries examines the moves that are waiting to start. It returns a move of a small bundle for each
// destination that needs one, and the bundles that are too large to go first.
func (e *Engine) chooseCanaries(snap *balance.Snapshot, policies *policy.View, waiting []plan.Decision) (
	added []plan.Decision, large []string) {
	if len(waiting) == 0 {
		return nil, nil
	}
	untried, risks := e.state.untried(snap), map[string][]plan.Decision{}
	for _, d := range waiting {
		i := snap.BundleIndex(d.Bundle)
		if slices.Contains(untried, d.Destination) && event.IsOrdinary(d.Bundle) && !d.Is(plan.Reassignment) &&
			(hasTraffic(d) || i >= 0 && hasClients(&snap.Bundles[i])) {
			risks[d.Destination] = append(risks[d.Destination], d)
		}
	}
	if len(risks) == 0 {
		return nil, nil
	}
	c := e.newCanaryChoice(e.projected(snap), policies, waiting)
	for _, broker := range slices.Sorted(maps.Keys(risks)) {
		moves := risks[broker]
		least := c.size(slices.MaxFunc(moves, c.bySize))
		for _, d := range moves {
			if d.Group != d.Bundle { // a group's own bundle moves last, so it cannot be the canary
				least = min(least, c.size(d))
			}
		}
		if least > c.small && e.mayAddCanary(broker, moves) {
			if d, found := c.find(broker, least/canarySlack); found {
				added, least, c.taken[d.Bundle] = append(added, d), d.Throughput, true
			}
		}
		for _, d := range moves {
			if c.size(d) > max(c.small, canarySlack*least) {
				large = append(large, d.Bundle)
			}
		}
	}
	return added, large
}

// mayAddCanary reports whether another bundle may go ahead of some moves to a broker. An operator's moves, and those
// that an operator has approved, move only what they name.
func (e *Engine) mayAddCanary(broker string, moves []plan.Decision) bool {
	automatic := func(d plan.Decision) bool {
		queued := slices.ContainsFunc(e.state.Queue, func(t Task) bool { return t.Decision.Bundle == d.Bundle })
		return !d.Is(plan.Manual) && !(e.o.Review && (queued || d.Ordered()))
	}
	return e.o.Manager != nil && e.local.Hold.Why.IsZero() && len(e.local.Canaries.Tried[broker]) < canaryTries &&
		e.verifiable(broker) && slices.ContainsFunc(moves, automatic)
}

func (e *Engine) newCanaryChoice(snap *balance.Snapshot, policies *policy.View, waiting []plan.Decision) *canaryChoice {
	c := &canaryChoice{Engine: e, snap: snap, policies: policies, load: loadmodel.Of(snap), taken: map[string]bool{}}
	for i := range snap.Brokers {
		c.small += c.load.Traffic(i).Bytes() * min(smallOfCluster, smallOfBroker/float64(len(snap.Brokers)))
	}
	maps.Copy(c.taken, snap.Stays)
	for _, d := range waiting {
		c.taken[d.Bundle] = true
	}
	return c
}

// size is the traffic of a move in bytes/s. Its bundle can have grown since it was planned.
func (c *canaryChoice) size(d plan.Decision) float64 {
	if i := c.snap.BundleIndex(d.Bundle); i >= 0 {
		return max(d.Throughput, c.load.Bundle(i).Bytes())
	}
	return d.Throughput
}

func (c *canaryChoice) bySize(a, b plan.Decision) int { return cmp.Compare(c.size(a), c.size(b)) }

// find returns the best canary for a broker that the guard allows and whose traffic is under below, in bytes/s.
func (c *canaryChoice) find(broker string, below float64) (plan.Decision, bool) {
	rules, to := placement.New(c.snap, c.load.Scale, c.policies, c.drained()...), c.snap.BrokerIndex(broker)
	resting := guard.Resting(c.snap, c.state.guard(), c.o.Limits)
	var moves []plan.Decision
	for _, i := range c.candidates(rules, broker, below) {
		b, t := &c.snap.Bundles[i], c.load.Bundle(i)
		if why, _ := resting(b); !why.IsZero() || rules.Check(i, to) > rules.Of(to) || len(c.snap.CostsOf(b.Name)) > 0 {
			continue
		}
		moves = append(moves, plan.Decision{Action: plan.Transfer, Bundle: b.Name, Source: b.Owner, Destination: broker,
			Label: "Success", PulsarReason: "Underloaded", Throughput: t.Bytes(), MsgRate: t.Messages,
			Topics: b.Stats.Topics, Intent: plan.Intent{Kind: plan.Canary},
			Why: outcome.Canary.Because(plan.S("destination", broker))})
		if len(moves) == canaryCandidates {
			break
		}
	}
	if run := c.check(c.snap, moves, c.policies).Run; len(run) > 0 {
		return run[0], true
	}
	return plan.Decision{}, false
}

// candidates returns the bundles whose owners have measured their clients, the best canary first. Among small bundles
// it prefers a healthy owner, then one with both producers and consumers, then the fewest topics.
func (c *canaryChoice) candidates(rules *placement.Rules, broker string, below float64) (bundles []int) {
	closed, ranks := slices.Concat(c.drained(), failing(c.snap), c.state.untried(c.snap)), map[int][]float64{}
	for owner := range c.snap.Brokers {
		source := &c.snap.Brokers[owner]
		if rules.Of(owner) >= placement.Silent || slices.Contains(closed, source.ID) {
			continue
		}
		troubled := rules.Of(owner) >= placement.Slow || unjudged(c.snap, owner)
		for _, i := range source.Bundles {
			b, size := &c.snap.Bundles[i], c.load.Bundle(i).Bytes()
			_, pinned := c.snap.Pinned[b.Namespace]
			if size >= below || !measuredClients(b) || pinned || c.taken[b.Name] ||
				slices.Contains(c.local.Canaries.Tried[broker], b.Name) {
				continue
			}
			partial := size == 0 || b.Stats.ProducerCount == 0 || b.Stats.ConsumerCount == 0
			ranks[i] = []float64{max(size, c.small), penalty(troubled), penalty(partial), float64(b.Stats.Topics), size}
			bundles = append(bundles, i)
		}
	}
	slices.SortStableFunc(bundles, func(a, b int) int { return slices.Compare(ranks[a], ranks[b]) })
	return bundles
}

// penalty returns a sort key that places the entries to which it applies last.
func penalty(applies bool) float64 {
	if applies {
		return 1
	}
	return 0
}

// addCanaries puts a small bundle ahead of the queued and the allowed moves to a broker that has none among them. It
// counts against the cycle's budgets like any other move.
func (e *Engine) addCanaries(p *planning, v guard.Verdict) guard.Verdict {
	if e.o.Mode != Govern {
		return v
	}
	added, _ := e.chooseCanaries(p.seen, p.policies, slices.Concat(decisionsOf(e.state.Queue), v.Run))
	added = slices.DeleteFunc(added, func(d plan.Decision) bool { return e.state.hasCanary(d.Destination) })
	if len(added) == 0 {
		return v
	}
	p.Plan.Decisions = slices.Concat(added, p.Plan.Decisions)
	together := e.check(p.seen, slices.Concat(added, v.Run), p.policies)
	together.Refused = append(together.Refused, v.Refused...)
	return together
}

func decisionsOf(tasks []Task) (ds []plan.Decision) {
	for _, t := range tasks {
		ds = append(ds, t.Decision)
	}
	return ds
}
