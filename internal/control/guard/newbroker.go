package guard

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Limits on brokers that have just joined.
var (
	Herd = plan.Code{ID: "GUARD_NEW_BROKER",
		Template: "{destination} joined {age:ms} ago: for {limit:ms} it receives at most {bundles} bundles " +
			"and {topics} topics per cycle, and this cycle has {had} and {hadTopics}"}
	GivesEarly = plan.Code{ID: "GUARD_NEW_BROKER_GIVES",
		Template: "{source} joined {age:ms} ago: for {limit:ms} it sheds nothing while its {figure} of {load} " +
			"is not above the average of {average}"}
)

// startTogether is how long after the oldest broker, in ms, another one can start without counting as new.
const startTogether = 60_000

// newcomer limits the moves of a broker that has just joined. Per cycle it receives only a fraction of the cluster's
// bundles and topics. Unless the move is urgent, it sheds nothing until its usage, throughput or message rate is above
// the average.
func (c *check) newcomer(d *plan.Decision) (plan.Reason, bool) {
	if c.lim.NewBrokerTime <= 0 || mustLeave(*d) || d.Action == plan.Split {
		return pass()
	}
	if age, is := c.isNew(d.Destination); is && c.lim.NewBrokerShare > 0 {
		bundles, topics := c.share()
		had, hadTopics := c.to[d.Destination], c.toTopics[d.Destination]
		if had >= bundles || had > 0 && c.topicsOf(d) > topics-hadTopics {
			return Herd.Because(plan.S("destination", d.Destination), plan.N("age", age), plan.N("limit", c.lim.NewBrokerTime),
				plan.N("bundles", bundles), plan.N("topics", topics), plan.N("had", had), plan.N("hadTopics", hadTopics)), true
		}
	}
	if age, is := c.isNew(d.Source); is && !c.urgent(d) {
		var why plan.Reason
		for _, by := range [...]Figure{Usage, Throughput, MsgRate} {
			load, average, ok := c.average(c.snap.BrokerIndex(d.Source), by)
			switch {
			case ok && load > average:
				return pass()
			case ok && none(why):
				why = GivesEarly.Because(plan.S("source", d.Source), plan.N("age", age), plan.N("limit", c.lim.NewBrokerTime),
					plan.S("figure", by.inUnits()), plan.N("load", load), plan.N("average", average))
			}
		}
		return why, !none(why)
	}
	return pass()
}

// passesOn reports whether a move passes a bundle from the new broker that has just received it to another new one with
// clearly less load. When brokers join one after the other, the first gets too much, and all of it is in cooldown
// (TestAStaggeredScaleOutEndsBalanced). A bundle is passed on only once.
func (c *check) passesOn(d *plan.Decision) bool {
	const clearlyLess = 0.8
	trail := c.st.Trails[d.Bundle]
	isNew := func(id string) bool { _, is := c.isNew(id); return is }
	if len(trail) == 0 || !isNew(d.Source) || !isNew(d.Destination) || isNew(trail[len(trail)-1].From) {
		return false
	}
	m, from, to := c.model(), c.snap.BrokerIndex(d.Source), c.snap.BrokerIndex(d.Destination)
	return m.LoadAt(to, m.Traffic(to)) < clearlyLess*m.LoadAt(from, m.Traffic(from))
}

// isNew reports whether a broker joined within Limits.NewBrokerTime, and clearly after the oldest one. A broker that
// returns from maintenance is not new. age is in ms.
func (c *check) isNew(id string) (age int64, is bool) {
	i := c.snap.BrokerIndex(id)
	if i < 0 || c.planned(id) {
		return 0, false
	}
	if c.births == nil {
		c.births = make([]int64, len(c.snap.Brokers))
		c.oldest = math.MaxInt64
		for k := range c.snap.Brokers {
			c.births[k] = c.born(k)
			c.oldest = min(c.oldest, c.births[k])
		}
	}
	age = c.snap.Now - c.births[i]
	return age, age < c.lim.NewBrokerTime && c.births[i]-c.oldest > startTogether
}

// born returns when a broker joined, in Unix ms: when the guard saw it join or restart, or else the start time that it
// reports. A start time in the future comes from a wrong clock and is ignored.
func (c *check) born(i int) int64 {
	b := &c.snap.Brokers[i]
	if s, ok := c.st.Seen[b.ID]; ok && s.Since > 0 {
		return s.Since
	}
	if b.StartedAt > c.snap.Now {
		return 0
	}
	return b.StartedAt
}

// sizes are the totals of the cluster.
type sizes struct {
	bundles int
	topics  int64
}

// share returns how many bundles and topics a new broker can receive in a cycle. The first bundle is allowed however
// many topics it has.
func (c *check) share() (bundles int, topics int64) {
	if c.sizes == nil {
		c.sizes = &sizes{}
		// Extensible brokers report topic counts only for their top bundles, and one total for all.
		var known, reported, bundles int64
		for i := range c.snap.Bundles {
			known += clamp(c.snap.Bundles[i].Stats.Topics)
		}
		for i := range c.snap.Brokers {
			if load := c.snap.Brokers[i].Load; load != nil {
				reported, bundles = reported+clamp(load.Topics), bundles+clamp(load.BundleCount)
			}
		}
		c.sizes.bundles, c.sizes.topics = max(len(c.snap.Bundles), int(bundles)), max(known, reported)
	}
	share := min(c.lim.NewBrokerShare, 1)
	return max(1, int(share*float64(c.sizes.bundles))), int64(share * float64(c.sizes.topics))
}

// average returns one broker's load after the moves allowed so far, and the mean over the brokers with known load at
// the start of the cycle. ok is false if that broker's load is unknown.
func (c *check) average(i int, by Figure) (load, average float64, ok bool) {
	m := c.model()
	if _, cached := c.averages[by]; !cached {
		sum, n := 0.0, 0.0
		for k := range c.snap.Brokers {
			if m.Known(k) {
				sum, n = sum+c.value(by, k, m.AllTraffic(k)), n+1
			}
		}
		c.averages[by] = sum / max(n, 1)
	}
	return c.value(by, i, c.carried(i)), c.averages[by], m.Known(i)
}

// refillStep is the time, in ms, that a broker gets to show that it can serve what it has received.
const refillStep = 30_000

// refill lets a broker that was evacuated double its bundles at most once per refillStep, because an empty broker can
// look healthy although its fault persists.
func (c *check) refill(d *plan.Decision) (plan.Reason, bool) {
	to := c.snap.BrokerIndex(d.Destination)
	if c.snap.Now >= c.st.Refills[d.Destination] || to < 0 || mustLeave(*d) || c.relievesOverload(d) {
		return pass()
	}
	owned, received := 0, int64(0)
	for _, i := range c.snap.Brokers[to].Bundles {
		if b := &c.snap.Bundles[i]; event.IsOrdinary(b.Name) {
			owned, received = owned+1, max(received, c.st.Moved[b.Name])
		}
	}
	if age := c.snap.Now - received; age < refillStep {
		return BrokerRests.Because(plan.S("broker", d.Destination), plan.N("age", age), plan.N("limit", refillStep)), true
	}
	if limit := max(1, owned); c.to[d.Destination] >= limit {
		return TargetBudget.Because(plan.N("limit", limit), plan.S("destination", d.Destination)), true
	}
	return pass()
}

// WithStarts returns a copy of the snapshot in which each broker that has not restarted keeps its remembered start
// time. Observe treats any change of that time as a restart, but it can change without one: each leader makes its own
// estimate, and it is unknown while a broker does not answer.
func WithStarts(st State, snap *balance.Snapshot) *balance.Snapshot {
	out := *snap
	out.Brokers = slices.Clone(snap.Brokers)
	for i := range out.Brokers {
		b := &out.Brokers[i]
		if before := st.Seen[b.ID].Started; before > 0 && !cluster.Restarted(before, b.StartedAt) {
			b.StartedAt = before
		}
	}
	return &out
}
