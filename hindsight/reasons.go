package hindsight

import (
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// Outcomes of a cycle. Loads are percentages of a broker's fair share.
var (
	moving = plan.Code{ID: "EVENS_OUT",
		Template: "moving {bundles} bundles with {topics} topics: the most loaded of {brokers} brokers, {broker}, goes " +
			"from {load:x} to {after:x} its fair share"}
	spreading = plan.Code{ID: "SPREADS_COUNTS",
		Template: "moving {bundles} quiet bundles with {topics} topics to balance topic and connection counts"}
	noDestination = plan.Code{ID: "BROKERS_CANNOT_RECEIVE",
		Template: "{broker} is at {load:x} its fair share (mean over {period:ms}), but the less loaded brokers " +
			"({brokers}) cannot receive: they are unhealthy, slow, restarting repeatedly, short of memory, outdated, at " +
			"loadBalancerBrokerMaxTopics, misreporting load or busy with other work"}
	justChanged = plan.Code{ID: "QUIET",
		Template: "waiting {quiet}s for further restarts: a broker joined or left {ago}s ago, and {broker} is the most " +
			"loaded at {load:x} its fair share (mean over {period:ms})"}
	// TakesNone names a broker that the plan leaves unchanged, with its load.
	TakesNone = plan.Code{ID: "TAKES_NO_BUNDLE",
		Template: "{broker} is at {load:x} its fair share and is not part of any move"}
	littleTraffic = plan.Code{ID: "LITTLE_TRAFFIC",
		Template: "too little traffic to balance: none of {brokers} brokers handles {rate} messages/s or " +
			"{throughput} bytes/s"}
	noFigures      = plan.Code{ID: "NO_FIGURES", Template: "no load data for any of {bundles} bundles"}
	nobodyElse     = plan.Code{ID: "NOBODY_ELSE", Template: "nothing can move: no second broker can receive bundles"}
	noBundles      = plan.Code{ID: "NOTHING_THERE", Template: "there are no bundles"}
	nothingMayMove = plan.Code{ID: "NOTHING_MAY_MOVE", Template: "none of {bundles} bundles can move; for example, {why}"}
)

// Why a bundle moves.
var (
	// Relieves is a move that reduces skew. had is the source's load before the whole plan.
	Relieves = plan.Code{ID: "RELIEVES",
		Template: "{source} had {had:x} its fair share when this was planned; it goes from {load:x} to " +
			"{after:x}, {destination} from {other:x} to {otherAfter:x}"}
	// PreventsOverload is a move off a broker that is overloaded or about to be. The guard treats it as urgent.
	PreventsOverload = outcome.PreventsOverload
	preparesForPeak  = plan.Code{ID: "PREPARES_FOR_PEAK",
		Template: "{source} would reach {utilization}% utilization if a peak of the last day recurred; {destination} " +
			"would have more headroom"}
	makesRoom = plan.Code{ID: "MAKES_ROOM",
		Template: "makes room on {source} for a larger bundle: {source} goes from {load:x} to {after:x}, {destination} " +
			"from {other:x} to {otherAfter:x}"}
	spreadsTopics = plan.Code{ID: "SPREADS_TOPICS",
		Template: "{source} served {count} topics and {destination} {otherCount} when this was planned"}
	spreadsConnections = plan.Code{ID: "SPREADS_CONNECTIONS",
		Template: "{source} served {count} producers and consumers and {destination} {otherCount} when this was planned"}
)

// motive is why a move was planned.
type motive uint8

const (
	forSkew motive = iota
	forSwap
	forOverload
	forPeak
	forTopics
	forConnections
	forSpread
)

var motiveCodes = [...]*plan.Code{forSkew: &Relieves, forSwap: &makesRoom, forOverload: &PreventsOverload,
	forPeak: &preparesForPeak, forTopics: &spreadsTopics, forConnections: &spreadsConnections,
	forSpread: &easesConcentration}

// because makes a reason that mentions fair shares, which are means over the minutes that have weight.
func (a *projection) because(code *plan.Code, numbers ...plan.Number) plan.Reason {
	period := time.Duration(a.latest().at-a.minutes[a.filter.from].at+1) * time.Minute
	why := code.Because(append(numbers, plan.N("period", period.Milliseconds()))...)
	why.Numbers = why.Numbers[:len(numbers)] // only for the text: a replay compares the numbers across releases
	if a.pools.groups > 1 && slices.ContainsFunc(a.pools.classes, func(c class) bool { return c.policy != "" }) {
		why.Text += "; fair shares are counted within isolation policies"
	}
	return why
}

func percent(x float64) float64 { return math.Round(100 * x) }

// percentOfFair converts a share to the load model's, which every display shows. The planner's own leaves out the
// brokers that cannot receive.
func (a *projection) percentOfFair(broker int, share float64) float64 {
	if pool := a.pools.group[broker]; a.ideal[pool] > 0 {
		share *= a.fair[pool] / a.ideal[pool]
	}
	return percent(share)
}

// decisions explains the planned moves. had is each broker's share before the plan.
func (p *planner) decisions(snap *balance.Snapshot, had []float64) []plan.Decision {
	out, now := slices.Grow([]plan.Decision(nil), len(p.moves)), slices.Clone(had)
	for _, m := range p.moves {
		if m.from == m.to { // a later move of the plan brought it back
			continue
		}
		b, source, destination := &snap.Bundles[m.bundle], p.brokers[m.from], p.brokers[m.to]
		relieved, before, other := m.from, now[m.from], now[m.to]
		if m.why == forSwap {
			relieved = m.to
		}
		now[m.from], now[m.to] = before-m.less, other+m.more
		share := func(name string, x float64) plan.Number { return plan.N(name, p.percentOfFair(int(m.from), x)) }
		numbers := []plan.Number{plan.S("source", source), plan.S("destination", destination),
			share("had", had[relieved]), share("load", before), share("other", other),
			share("after", now[m.from]), share("otherAfter", now[m.to])}
		code := motiveCodes[m.why]
		if m.why == forOverload && p.scale.Relief(int(m.from)) == loadstate.ReliefDue {
			code, numbers = &outcome.RelievesDelay, append(numbers, plan.N("wait", snap.Brokers[m.from].Delay.Wait))
		}
		switch m.why {
		case forOverload, forPeak:
			numbers = append(numbers, plan.N("utilization", percent(m.utilization)), plan.N("limit", percent(p.scale.Threshold)))
		case forTopics:
			numbers = append(numbers, plan.N("count", p.topicSums[m.from]), plan.N("otherCount", p.topicSums[m.to]))
		case forConnections:
			numbers = append(numbers, plan.N("count", p.clientSums[m.from]), plan.N("otherCount", p.clientSums[m.to]))
		case forSpread:
			numbers = append(numbers, plan.S("concentration", m.concentration.Text))
		}
		traffic := loadmodel.TrafficOf(&b.Stats)
		out = append(out, plan.Decision{Action: plan.Transfer, Bundle: b.Name, Source: source, Destination: destination,
			Label: "Success", PulsarReason: "Overloaded", Throughput: traffic.Bytes(),
			MsgRate: traffic.Messages, Topics: b.Stats.Topics, Group: m.group,
			Why: code.Because(numbers...)})
	}
	return out
}
