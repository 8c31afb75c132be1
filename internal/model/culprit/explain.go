package culprit

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	maxContributors = 3
	// A topic or namespace stands out if it has grown outgrown times as much as the rest, and what it has gained beyond
	// them is leastExcess of the broker's traffic.
	outgrown, leastExcess = 1.5, 0.1
	// leastRest is the fraction of the earlier traffic from which the rest is a basis for that comparison.
	leastRest = 0.05
	// ownPart is the fraction of a namespace's excess from which its outstanding topics are named instead.
	ownPart = 0.6
	// grown is the factor from which a broker's traffic has grown.
	grown = 1.15
	// leastArrived is the fraction of its traffic from which arrivals are worth saying.
	leastArrived = 0.2
	// dominant is the fraction of its traffic from which a topic is named although it has not grown.
	dominant = 1.0 / 3
	// readsFactor is how many times its inbound traffic the deliveries must be for a topic to be blamed on its readers.
	readsFactor = 3
)

// MeasureOf returns what to attribute for a delay with a cause or, without one, for an overload of a resource.
func MeasureOf(cause loadstate.Cause, resource event.Resource) TrafficMeasure {
	switch {
	case cause == loadstate.CauseCPU, cause == "" && resource == event.CPU:
		return MeasureEntries
	case cause == loadstate.CauseStorage, cause == "" && resource == event.BandwidthIn:
		return MeasureBytesIn
	}
	return MeasureBytes
}

// group is a topic with its partitions, a namespace, or the whole broker.
type group struct {
	namespace, topic string
	before, now      traffic
	partitions       int
	busiest          *partition
	unknownBatch     bool
	assumed          bool    // as in some partition
	excess           float64 // beyond the growth of the rest, if it stands out
}

func (g *group) add(p *partition) {
	g.before, g.now = g.before.plus(p.before), g.now.plus(p.now)
	g.unknownBatch = g.unknownBatch || p.Profile.Batch == 0 && p.now.messages > 0
	g.assumed = g.assumed || p.assumed
	if g.topic != "" && g.topic != p.Topic {
		if g.partitions++; g.busiest == nil || p.now.by(MeasureBytes) > g.busiest.now.by(MeasureBytes) {
			g.busiest = p
		}
	}
}

// groupBy returns the groups in the order of their first partitions.
func groupBy(all []partition, topicOf func(string) string) (groups []*group) {
	byName := map[[2]string]*group{}
	for i := range all {
		key := [2]string{event.NamespaceOf(all[i].Bundle), topicOf(all[i].Topic)}
		if byName[key] == nil {
			byName[key] = &group{namespace: key[0], topic: key[1]}
			groups = append(groups, byName[key])
		}
		byName[key].add(&all[i])
	}
	return groups
}

// Explain attributes a broker's traffic, without its clients. It returns nil if the broker has none. Bytes cost CPU
// too, so they are the measure if they show growth where entries do not.
func Explain(r *Readings, m TrafficMeasure) *Attribution {
	all, current := r.partitions()
	a := explain(all, current, m)
	if m == MeasureEntries && !Conclusive(a) {
		if bytes := explain(all, current, MeasureBytes); Conclusive(bytes) {
			return bytes
		}
	}
	return a
}

// Conclusive reports whether an attribution, which may be nil, has found growth.
func Conclusive(a *Attribution) bool {
	return a != nil && (a.Pattern == PatternConcentrated || a.Pattern == PatternUniform)
}

// Same reports whether two attributions, which may be nil, have found the same growth.
func Same(a, b *Attribution) bool {
	if !Conclusive(a) || !Conclusive(b) || a.Pattern != b.Pattern {
		return false
	}
	x, y := culpritOf(a), culpritOf(b)
	return x == nil || y == nil || x.Namespace == y.Namespace && x.Topic == y.Topic && x.Reads == y.Reads
}

func explain(all []partition, current bool, m TrafficMeasure) *Attribution {
	var before, now, known, arrived float64
	for i := range all {
		p := &all[i]
		if before, now = before+p.before.by(m), now+p.now.by(m); p.known {
			known += p.now.by(m)
		} else if p.arrived {
			arrived += p.now.by(m)
		}
	}
	if !(now >= 1) || math.IsInf(now+before, 0) {
		return nil
	}
	a := &Attribution{Measure: m, Before: math.Round(before), During: math.Round(now),
		Arrived: math.Round(100*arrived/now) / 100}
	topics := groupBy(all, cluster.WholeTopic)
	// Topics with an unknown past would dilute the growth of the others.
	knownBefore := before - (now - known)
	hasGrown, lead := known >= now/2 && known >= grown*knownBefore, outgrown
	alike := hasGrown && mostGrew(topics, m)
	if hasGrown && !alike { // a few have grown, and were large before
		lead = grown
	}
	named := outstanding(topics, groupBy(all, func(string) string { return "" }), knownBefore, known, now, lead, m)
	switch {
	case len(named) > 0 && named[0].now.by(m) < now/2 && readAlone(named[0], topics):
		a.Pattern, named = PatternUnknown, nil
	case len(named) > 0:
		a.Pattern = PatternConcentrated
	case alike:
		a.Pattern = PatternUniform
		return a
	case a.Arrived >= leastArrived:
		a.Pattern = PatternArrived
	case current && !hasGrown && known >= (1-leastArrived)*now:
		a.Pattern = PatternSteady
	default:
		a.Pattern = PatternUnknown
	}
	if len(named) == 0 {
		named = ranked(topics, func(g *group) float64 { return g.now.by(m) })
	}
	for _, g := range named[:min(len(named), maxContributors)] {
		a.Contributors = append(a.Contributors, g.contributor(m, a.Pattern == PatternConcentrated))
	}
	return a
}

// mostGrew reports whether at least as many topics have grown as were seen not to.
func mostGrew(topics []*group, m TrafficMeasure) bool {
	grew := func(g *group) bool { return g.now.by(m) > math.Sqrt(grown)*g.before.by(m) }
	return count(topics, grew) >= count(topics, func(g *group) bool { return !grew(g) && !g.assumed && g.now.by(m) > 0 })
}

// outstanding returns the topics and namespaces that have grown lead times as much as the rest, the largest excess
// first. A namespace is followed by its topic that has gained most. before and now are those of the topics whose past
// is known.
func outstanding(topics, namespaces []*group, before, now, total, lead float64, m TrafficMeasure) []*group {
	for _, g := range slices.Concat(topics, namespaces) {
		was, is, factor := g.before.by(m), g.now.by(m), 1.0
		if before-was >= leastRest*before && before > was {
			factor = max(1, (now-is)/(before-was))
		} else if g.topic == "" && now-is < leastRest*now && was > 0 {
			continue // the growth of the broker's only namespace is that of all its traffic
		}
		if is >= lead*factor*was && is-factor*was >= leastExcess*total && !mostGrewLike(g, topics, lead, m) {
			g.excess = is - factor*was
		}
	}
	excess := func(g *group) float64 { return g.excess }
	named := ranked(topics, excess)
	for _, namespace := range ranked(namespaces, excess) {
		within := func(g *group) bool { return g.namespace == namespace.namespace }
		explained := 0.0
		for _, g := range named[:min(len(named), maxContributors)] {
			if within(g) {
				explained += g.excess
			}
		}
		// Two of its topics can be all that were read of a namespace whose others have grown too.
		n := count(named, within)
		if explained < ownPart*namespace.excess || n >= maxContributors || n > 1 && namespace.assumed {
			named = append(slices.DeleteFunc(named, within), namespace)
		}
	}
	if named = ranked(named, excess); len(named) > 0 && named[0].topic == "" {
		gains := ranked(topics, func(g *group) float64 {
			if g.namespace != named[0].namespace {
				return 0
			}
			return g.now.by(m) - g.before.by(m)
		})
		named = slices.Insert(named, 1, gains[:min(len(gains), 1)]...)
	}
	return named
}

// mostGrewLike reports whether most other topics, with most of the other traffic, have grown about as much as a topic
// or namespace. Their sum can hide that, if one of them was once much busier.
func mostGrewLike(g *group, topics []*group, lead float64, m TrafficMeasure) bool {
	var others, alike int
	var traffic, alikeTraffic float64
	for _, x := range topics {
		if x == g || g.topic == "" && x.namespace == g.namespace || x.before.by(m) == 0 {
			continue
		}
		others, traffic = others+1, traffic+x.now.by(m)
		if lead*x.now.by(m)*g.before.by(m) > g.now.by(m)*x.before.by(m) {
			alike, alikeTraffic = alike+1, alikeTraffic+x.now.by(m)
		}
	}
	return 2*alike > max(others, quorum) && 2*alikeTraffic > traffic
}

// readAlone reports whether a topic has been read since the trouble began, but none of the others in its namespace, or
// on its broker if it is the only one there. They may have grown as much.
func readAlone(g *group, topics []*group) bool {
	isPeer := func(x *group) bool { return x != g && x.namespace == g.namespace }
	if count(topics, isPeer) == 0 {
		isPeer = func(x *group) bool { return x != g && x.excess == 0 }
	}
	read := func(x *group) bool { return isPeer(x) && !x.assumed }
	return g.topic != "" && !g.assumed && count(topics, isPeer) > 0 && count(topics, read) == 0
}

func count(groups []*group, is func(*group) bool) (n int) {
	for _, g := range groups {
		if is(g) {
			n++
		}
	}
	return n
}

// ranked returns the groups with a positive weight, the heaviest first.
func ranked(groups []*group, weight func(*group) float64) []*group {
	out := slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return weight(g) <= 0 })
	slices.SortFunc(out, func(a, b *group) int {
		return cmp.Or(cmp.Compare(weight(b), weight(a)), strings.Compare(a.topic, b.topic),
			strings.Compare(a.namespace, b.namespace))
	})
	return out
}

func (g *group) contributor(m TrafficMeasure, grew bool) Contributor {
	c := Contributor{Namespace: bounded(g.namespace, maxName), Topic: bounded(g.topic, maxName),
		Before: math.Round(g.before.by(m)), During: math.Round(g.now.by(m)), PartitionsHere: g.partitions,
		BytesIn: math.Round(g.now.in), BytesOut: math.Round(g.now.out),
		MessagesIn: math.Round(g.now.messages * g.now.in / max(g.now.in+g.now.out, 1))}
	if p := g.busiest; p != nil && cluster.IsSegment(p.Topic) && len(p.Topic) <= maxName {
		c.Segment, c.SegmentShare = p.Topic, math.Round(100*p.now.by(MeasureBytes)/max(g.now.by(MeasureBytes), 1))/100
	}
	if c.Reads = g.now.out > readsFactor*g.now.in; grew { // more input explains more output, at any fan-out
		fanOut := max(1, g.before.out/max(g.before.in, 1))
		c.Reads = g.now.out-g.before.out > readsFactor*fanOut*max(0, g.now.in-g.before.in) && g.now.out > 2*g.before.out
	}
	if c.Reads = c.Reads && m != MeasureBytesIn; !g.unknownBatch && g.now.entries > 0 {
		c.Batch = math.Round(10*g.now.messages/g.now.entries) / 10
	}
	return c
}

// Bounds in bytes, which keep an attribution within the limit of the event that carries it.
const maxName, maxAddress = 256, 64

const ellipsis = "…"

func bounded(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + ellipsis
}

// FromWaits attributes a delay by the few topics whose queues were read, for recordings that have nothing else. It
// returns nil unless the inbound traffic of some of them has outgrown that of the others.
func FromWaits(waits []loadstate.TopicWait) *Attribution {
	var all []partition
	for _, w := range waits {
		if w.Growth > 0 {
			all = append(all, partition{ActiveTopic: &cluster.ActiveTopic{Topic: w.Topic, Bundle: w.Bundle}, known: true,
				before: traffic{in: w.Rate / w.Growth}, now: traffic{in: w.Rate}})
		}
	}
	if a := explain(all, false, MeasureBytesIn); len(all) >= quorum && a != nil &&
		a.Pattern == PatternConcentrated {
		return a
	}
	return nil
}
