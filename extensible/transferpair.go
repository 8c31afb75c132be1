package extensible

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/util/jsonfloat"
	"github.com/ballast-lb/ballast/topics/event"
)

// shedding is one run of TransferShedder.
type shedding struct {
	*TransferShedder
	snap *balance.Snapshot
	st   *State
	tr   *plan.Trace
	conf *settings.Settings
	plan plan.Plan

	avg, std, sqSum float64
	n               int // brokers counted in avg and std
	ranking         []ranked
	low, high       int // places of the next pair in the ranking
	holds           *plan.Code

	pairs      int // pairs with moves
	emptyData  int // brokers to unload without top bundles
	fewBundles int // brokers to unload with none that may move

	causes  []cause // of the decisions of the pair at hand
	cycle   *Cycle
	base    map[int]dropped // by index of a broker: why no bundle may go there
	scratch []int
}

// cause is what makes a decision, and how much of the pair's traffic (bytes/s) was moved before it.
type cause struct {
	code  *plan.Code
	moved float64
}

func number(x float64) jsonfloat.Float { return jsonfloat.Float(x) }

// pair is a broker to unload and one to load.
type pair struct {
	source, destination           *balance.BrokerLoad
	reason                        string // Pulsar's word for why
	code                          *plan.Code
	sourceLoad, destinationLoad   float64
	sourceBytes, destinationBytes float64 // throughputs before the cycle, bytes/s
	target                        float64 // bytes/s to move
	underLimit                    float64 // the destination is underloaded below this load,
	throughputLimit               float64 // or below this throughput
	out, gain                     float64 // bytes/s moved away, and back by swaps
	remaining                     int     // top bundles that stay so far
	next                          int     // the next swap candidate of the destination
	first                         int     // the pair's first decision
}

// pairUp goes through the pairs of brokers from the outside of the ranking inwards.
func (s *shedding) pairUp() {
	limit := s.conf.LoadBalancerMaxNumberOfBrokerSheddingPerCycle
	for int64(s.pairs) < limit && s.low < s.high {
		code := s.condition()
		if code == nil {
			return
		}
		p := &pair{source: s.at(s.high), destination: s.at(s.low), code: code, reason: overloaded,
			first: len(s.plan.Decisions)}
		if code == &brokerUnderloaded {
			p.reason = underloaded
		}
		m := s.multiplier()
		p.underLimit, p.throughputLimit = s.avg*m, p.source.Data.MsgThroughputEMA*m
		s.high--
		s.measurePair(p)
		top := p.source.TopBundles
		switch {
		case len(top) == 0:
			s.emptyData++
			heard := "none were reported"
			if p.source.HasTop {
				heard = "its list is empty"
			}
			s.skip(p, "", withoutTopBundles, plan.S("heard", heard))
			continue
		case len(top) == 1:
			s.fewBundles++
			s.skip(p, "", soleBundle, plan.S("bundle", top[0].BundleName))
			continue
		}
		p.remaining = len(top)
		for i := range top {
			if !s.move(p, &top[i]) {
				break
			}
		}
		s.settle(p)
	}
}

// measurePair works out how much is to move between the brokers of a pair.
func (s *shedding) measurePair(p *pair) {
	x, n := &p.source.Data, &p.destination.Data
	p.sourceLoad, p.destinationLoad = x.WeightedMaxEMA, n.WeightedMaxEMA
	p.sourceBytes, p.destinationBytes = x.MsgThroughputIn+x.MsgThroughputOut, n.MsgThroughputIn+n.MsgThroughputOut
	p.target = p.sourceBytes * ((p.sourceLoad - p.destinationLoad) / 2) / p.sourceLoad // NaN when nothing is loaded
	if s.Options.TargetWithoutLoad && p.sourceLoad == 0 {
		p.target = max(0, (p.sourceBytes-p.destinationBytes)/2)
	}
}

// move plans to move a bundle, with a swap if it is too big; false ends the pair.
func (s *shedding) move(p *pair, b *event.BundleLoad) bool {
	if !s.movable(p, b.BundleName) {
		return true
	}
	if p.remaining <= 1 {
		s.skip(p, b.BundleName, lastBundle, plan.N("bundles", len(p.source.TopBundles)))
		return false
	}
	q := load.Throughput(&b.Stats)
	if q == 0 {
		s.skip(p, b.BundleName, idle)
		return true
	}
	transfer := s.conf.LoadBalancerTransferEnabled
	if p.out-p.gain+q > p.target {
		if !transfer || !p.destination.HasTop {
			s.exceeds(p, b.BundleName, q, "swaps are off or the destination's top bundles are not reported")
			return false
		}
		back, z := s.swap(p, q)
		if back == nil {
			s.exceeds(p, b.BundleName, q, "no swap makes room for it")
			return false
		}
		for _, m := range back {
			s.decide(p, &p.destination.TopBundles[m], p.destination.Broker, p.source.Broker, &swappedBack)
		}
		if s.conf.LoadBalancerDebugModeEnabled || s.Options.CountSwapGain {
			p.gain += z
		}
	}
	destination := ""
	if transfer {
		destination = p.destination.Broker
	}
	s.decide(p, b, p.source.Broker, destination, p.code)
	p.out += q
	p.remaining--
	return true
}

// swapRelief is which part of its throughput the source may keep at most for a swap to be worth it. Pulsar:
// TransferShedder.
const swapRelief = 0.75

// swap finds bundles of the destination to move back, so that the one of throughput q fits: their places in its top
// list and their throughput, nil if there are none. Candidates that were looked at are not looked at again in this
// pair.
func (s *shedding) swap(p *pair, q float64) (back []int, throughput float64) {
	source, destination := p.sourceBytes-p.out+p.gain-q, p.destinationBytes+p.out-p.gain+q
	top := p.destination.TopBundles
	for p.next < len(top) {
		m := &top[p.next]
		p.next++
		if !s.swappable(p, m.BundleName) {
			continue
		}
		v := load.Throughput(&m.Stats)
		if v == 0 {
			s.tr.Skip(m.BundleName, p.destination.Broker, p.source.Broker, s.tr.Because(idle))
			continue
		}
		sourceAfter, destinationAfter := source+v, destination-v
		if !(sourceAfter < p.sourceBytes && destinationAfter < p.sourceBytes) {
			s.tr.Skip(m.BundleName, p.destination.Broker, p.source.Broker, s.tr.Because(swapExceeds,
				plan.N("throughput", v), plan.N("sourceAfter", sourceAfter), plan.N("destinationAfter", destinationAfter),
				plan.N("limit", p.sourceBytes)))
			continue
		}
		back = append(back, p.next-1)
		source, destination = sourceAfter, destinationAfter
		throughput += v
		if destination <= source && source < p.sourceBytes*swapRelief {
			return back, throughput
		}
	}
	return nil, 0
}

// swappable says whether a bundle of the destination may move back.
func (s *shedding) swappable(p *pair, bundle string) bool {
	back := &pair{source: p.destination, destination: p.source}
	if s.Options.CheckSwapCandidates {
		return s.movable(back, bundle)
	}
	return s.transferable(back, bundle)
}

// movable says whether a bundle of the source may be considered at all.
func (s *shedding) movable(p *pair, bundle string) bool {
	if !s.Detached {
		owner, state := "", event.ServiceUnitState("")
		if i := s.snap.BundleIndex(bundle); i >= 0 {
			owner, state = s.snap.Bundles[i].Owner, s.snap.Bundles[i].State
		}
		if owner != p.source.Broker {
			s.skip(p, bundle, notOwned, plan.S("owner", quoted(owner)))
			return false
		}
		if s.Options.SkipInFlight && (state == event.Assigning || state == event.Releasing || state == event.Splitting) {
			s.skip(p, bundle, inFlight, plan.S("state", string(state)))
			return false
		}
	}
	if excluded := s.conf.LoadBalancerSheddingExcludedNamespaces; len(excluded) > 0 &&
		slices.Contains(excluded, event.NamespaceOf(bundle)) {
		s.skip(p, bundle, namespaceExcluded, plan.S("namespace", event.NamespaceOf(bundle)))
		return false
	}
	if at, ok := s.st.UnloadedBundles[bundle]; ok {
		s.skip(p, bundle, recentlyUnloaded, plan.N("age", s.snap.Now-at),
			plan.N("limit", s.conf.LoadBalancerSheddingGracePeriodMinutes*60_000))
		return false
	}
	return s.transferable(p, bundle)
}

// decide adds a decision unless the pair has the same one already. It is explained when the pair is settled.
func (s *shedding) decide(p *pair, b *event.BundleLoad, source, destination string, c *plan.Code) {
	for i := p.first; i < len(s.plan.Decisions); i++ {
		if d := &s.plan.Decisions[i]; d.Bundle == b.BundleName && d.Source == source {
			return
		}
	}
	action := plan.Transfer
	if destination == "" {
		action = plan.Unload
	}
	if s.plan.Decisions == nil {
		n := min(len(p.source.TopBundles), 64)
		s.plan.Decisions, s.causes = make([]plan.Decision, 0, n), make([]cause, 0, n)
	}
	s.plan.Decisions = append(s.plan.Decisions, plan.Decision{})
	d := &s.plan.Decisions[len(s.plan.Decisions)-1] // filled in place: it is too big to copy for nothing
	d.Action, d.Bundle, d.Source, d.Destination = action, b.BundleName, source, destination
	d.Label, d.PulsarReason = Success, p.reason
	d.Throughput, d.MsgRate, d.Topics = load.Throughput(&b.Stats), load.MsgRate(&b.Stats), b.Stats.Topics
	s.causes = append(s.causes, cause{c, p.out - p.gain})
}

// explain says why the bundles of a pair move. std is the standard deviation before they did.
func (s *shedding) explain(p *pair, std float64) {
	for i, x := range s.causes {
		d := &s.plan.Decisions[p.first+i]
		if s.tr == nil { // collecting the numbers takes a seventh of a small cluster's cycle
			d.Why = s.tr.Because(*x.code)
			continue
		}
		d.Why = s.tr.Because(*x.code,
			plan.N("sourceLoad", p.sourceLoad), plan.N("destinationLoad", p.destinationLoad), plan.N("avg", s.avg),
			plan.N("std", std), plan.N("targetStd", s.conf.LoadBalancerBrokerLoadTargetStd), plan.N("target", p.target),
			plan.N("underLimit", p.underLimit), plan.N("leastThroughput", p.destination.Data.MsgThroughputEMA),
			plan.N("throughputLimit", p.throughputLimit), plan.N("overLimit", s.overLimit()), plan.N("stdAfter", s.std),
			plan.N("moved", x.moved), plan.N("throughput", d.Throughput), plan.S("source", d.Source),
			plan.S("destination", p.destination.Broker))
	}
	s.causes = s.causes[:0]
}

// settle takes the moves of a pair into the standard deviation.
func (s *shedding) settle(p *pair) {
	std := s.std
	if !(p.out > 0) {
		s.fewBundles++
		if len(s.plan.Decisions) == p.first {
			s.skip(p, "", pairWithoutMoves, plan.N("bundles", len(p.source.TopBundles)),
				plan.N("sourceLoad", p.sourceLoad), plan.N("destinationLoad", p.destinationLoad), plan.N("target", p.target))
		}
	} else {
		adj := (p.out - p.gain) * p.sourceLoad / p.sourceBytes
		s.sqSum -= float64(p.sourceLoad*p.sourceLoad) + float64(p.destinationLoad*p.destinationLoad)
		a, c := max(0, p.sourceLoad-adj), p.destinationLoad+adj
		s.sqSum += float64(a*a) + float64(c*c)
		s.std = math.Sqrt(math.Abs(s.sqSum/float64(s.n) - float64(s.avg*s.avg)))
		s.pairs++
		s.low++
	}
	s.explain(p, std)
}

// skip records that a bundle of the source was passed over.
func (s *shedding) skip(p *pair, bundle string, c plan.Code, numbers ...plan.Number) {
	s.tr.Skip(bundle, p.source.Broker, p.destination.Broker, s.tr.Because(c, numbers...))
}

// exceeds records that a bundle is too big to move.
func (s *shedding) exceeds(p *pair, bundle string, q float64, swap string) {
	s.skip(p, bundle, exceedsTarget, plan.N("moved", p.out), plan.N("gained", p.gain), plan.N("throughput", q),
		plan.N("target", p.target), plan.S("swap", swap))
}
