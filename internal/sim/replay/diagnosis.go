package replay

import (
	"cmp"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Remedy is what would have ended an overload.
type Remedy string

// The remedies.
const (
	Moves      Remedy = "moves"      // of whole bundles
	Split      Remedy = "split"      // of a bundle, and then moves
	Unknown    Remedy = "unknown"    // the broker's traffic was not recorded, or can include a backlog
	Host       Remedy = "host"       // less load that does not come from traffic
	Brokers    Remedy = "brokers"    // more of them
	Partitions Remedy = "partitions" // more of them for one topic
)

// remedies are in the order of precedence for a moment with several overloaded brokers.
var remedies = []Remedy{Moves, Split, Unknown, Host, Brokers, Partitions}

// mostResidual is the utilization beyond the model's that is still attributed to a broker's traffic.
const mostResidual = 0.15

// catchUpMillis is how long after the loss of a broker the reports can cover its clients' backlog. They must
// reconnect, and a report is up to two minutes behind.
const catchUpMillis = loadmodel.ReconnectTime + 120_000

// losses follows the number of brokers in the reports.
type losses struct {
	brokers    int   // in the last report
	overloaded bool  // that report showed an overload
	until      int64 // Unix ms
}

// follow takes in a report, and returns whether it can cover the backlog of a lost broker's clients. A loss does not
// explain an overload that came before it.
func (l *losses) follow(at int64, brokers int, overloaded bool) (catchUp bool) {
	if brokers < l.brokers && !l.overloaded {
		l.until = at + catchUpMillis
	}
	l.brokers, l.overloaded = brokers, overloaded
	return at < l.until
}

// finding explains one reading of an overloaded broker.
type finding struct {
	remedy        Remedy
	least         float64         // utilization that no placement avoids; 0 unless that is overload
	unexplained   float64         // utilization that traffic does not account for; 0 if it is within mostResidual
	excess        float64         // the same, with the part that is always there and that other brokers do not have
	subject       simulate.Demand // the bundle to split, or that of the topic to partition
	topicsUnknown bool            // the subject may be one topic
	brokersToAdd  int

	own     []simulate.Demand              // the broker's bundles
	share   func(simulate.Traffic) float64 // the utilization that traffic causes on the broker
	earlier *moment                        // when the broker had clearly less traffic; nil = not in the last hour
}

// diagnose explains an overloaded broker's reading. a is nil outside the segments.
func (a *anchors) diagnose(x reading, r *report) *finding {
	if a != nil && a.model.measured() {
		_, simulated := a.momentAt(r.at).recorded[x.broker]
		_, resource := highest(x.usage, a.weight)
		if b := a.broker(x.broker); simulated && b.moment != nil && b.capacity[resource] > 0 {
			if b.finding == nil {
				b.finding = a.examine(b, resource)
			}
			if lasting := b.finding.remedy == Brokers || b.finding.remedy == Host; lasting && r.catchUp {
				return &finding{remedy: Unknown, least: b.finding.least}
			}
			return b.finding
		}
	}
	return &finding{remedy: Unknown, least: math.Inf(1)}
}

// examine finds the simplest remedy for the overload of a resource.
func (a *anchors) examine(b *anchor, r int) *finding {
	f, w := &finding{}, a.weight[r]
	if w*b.residual[r] > mostResidual {
		f.unexplained = w * b.residual[r]
	}
	// The load model presumes that CPU which is always high comes from costly bundles, and so would move with them.
	host := f.unexplained + w*max(0, b.fixed[r]-a.usualFixed(b, r))
	presumed := w * b.fractions(loadmodel.Vector{loadmodel.CPU: b.moment.recorded[b.id].CPU})[r]
	if host+presumed > mostResidual {
		f.excess = host + presumed
	}
	fixed, scale := w*b.fixed[r]+f.unexplained, 1.0
	if cost := a.work(b.moment.recorded[b.id])[r]; cost > 0 && f.unexplained == 0 {
		scale = max(0, b.demand[r]-b.fixed[r]) * b.capacity[r] / cost
	}
	f.share = func(t simulate.Traffic) float64 { return w * scale * a.work(t)[r] / b.capacity[r] }
	for i := range b.moment.demands {
		if d := &b.moment.demands[i]; d.Owner == b.id {
			f.own = append(f.own, *d)
		}
	}
	lightest := f.share(b.moment.recorded[b.id]) - significant
	for _, m := range slices.Backward(a.earlier) {
		if t, running := m.recorded[b.id]; running && m.at < b.moment.at && f.share(t) < lightest {
			f.earlier, lightest = m, f.share(t)-significant/2
		}
	}
	if fixed > scoreboard.Overloaded || len(f.own) == 0 {
		f.remedy, f.least = Host, max(fixed, w*b.demand[r])
	} else {
		a.place(f, b, r, scale)
	}
	host += min(0, presumed) // bundles that cost less than their price have raised the fixed part by as much
	if f.remedy == Moves && host > mostResidual && w*b.demand[r]-host <= scoreboard.Overloaded {
		f.remedy = Host // moves would only make room for that load
	}
	if a.resized && f.remedy != Partitions {
		f.least = 0
	}
	return f
}

// usualFixed is the median utilization without traffic of the brokers that ran beside one.
func (a *anchors) usualFixed(b *anchor, r int) float64 {
	all := []float64{b.fixed[r]}
	for _, id := range b.moment.brokers {
		if id != b.id {
			all = append(all, a.broker(id).fixed[r])
		}
	}
	return quantile(all, 0.49)
}

// place tests whether the load fits on the brokers that may own it: first as topics, then as bundles.
func (a *anchors) place(f *finding, b *anchor, r int, scale float64) {
	bundleCost := func(d *simulate.Demand) float64 {
		if d.Owner == b.id {
			return scale * a.work(d.Traffic)[r]
		}
		return a.work(d.Traffic)[r]
	}
	topicCost := func(d *simulate.Demand) float64 { return bundleCost(d) * largestShare(d) }
	largest := func(cost func(*simulate.Demand) float64) simulate.Demand {
		return slices.MaxFunc(f.own, func(x, y simulate.Demand) int { return cmp.Compare(cost(&x), cost(&y)) })
	}
	bundle, topic, w := largest(bundleCost), largest(topicCost), a.weight[r]
	peers, limit := a.peers(b, bundle.Namespace), scoreboard.Overloaded/w

	var rooms []simulate.Room
	alone, used, capacity, room := math.Inf(1), 0.0, 0.0, 0.0
	for _, id := range b.moment.brokers {
		if p := peers[id]; p != nil {
			alone = min(alone, p.fixed[r]+topicCost(&topic)/p.capacity[r])
			used, capacity = used+p.demand[r]*p.capacity[r], capacity+p.capacity[r]
			rooms = append(rooms, simulate.Room{Capacity: max(0, limit-p.fixed[r]) * p.capacity[r]})
			room += rooms[len(rooms)-1].Capacity
		}
	}
	if alone > limit {
		f.remedy, f.least, f.subject = Partitions, w*alone, topic
		return
	}
	if used > limit*capacity {
		f.remedy, f.least = Brokers, w*used/capacity
		f.brokersToAdd = int(min(math.Ceil((used-limit*capacity)/room*float64(len(rooms))), MaxBrokers))
		return
	}
	var bundles, topics []simulate.Weight // small ones fill any gap
	for i, small := 0, room/float64(len(rooms))/5; i < len(b.moment.demands); i++ {
		if d := &b.moment.demands[i]; bundleCost(d) > small && peers[d.Owner] != nil {
			bundles = append(bundles, simulate.Weight{Load: bundleCost(d)})
			topics = append(topics, simulate.Weight{Load: topicCost(d)})
			for _, share := range d.NextShares {
				if cost := share * bundleCost(d); cost > small {
					topics = append(topics, simulate.Weight{Load: cost})
				}
			}
		}
	}
	switch level := leastLevel(topics, rooms); {
	case level > 1:
		f.remedy, f.least, f.subject = Partitions, scoreboard.Overloaded*level, topic
	case leastLevel(bundles, rooms) > 1:
		f.remedy, f.subject, f.topicsUnknown = Split, bundle, bundle.Largest == nil
	default:
		f.remedy = Moves
	}
}

// leastLevel is simulate.LeastLevel with a further bound for unequal brokers: of the k heaviest loads, two share a
// broker, or one is on a broker no larger than the k-th largest. It sorts its arguments.
func leastLevel(loads []simulate.Weight, rooms []simulate.Room) float64 {
	slices.SortFunc(loads, func(a, b simulate.Weight) int { return cmp.Compare(b.Load, a.Load) })
	slices.SortFunc(rooms, func(a, b simulate.Room) int { return cmp.Compare(b.Capacity, a.Capacity) })
	level := simulate.LeastLevel([][]simulate.Weight{loads}, rooms)
	for k := 1; k < min(len(loads), len(rooms)) && rooms[0].Capacity > 0; k++ {
		level = max(level, min((loads[k-1].Load+loads[k].Load)/rooms[0].Capacity, loads[k].Load/rooms[k].Capacity))
	}
	return level
}

// largestShare is the fraction of a bundle's traffic that its busiest topic has, at least.
func largestShare(d *simulate.Demand) float64 {
	if d.Largest != nil {
		return d.Largest.Share
	}
	return 1 / float64(max(d.Topics, 1))
}

// peers returns a broker and those that may own a namespace, by id.
func (a *anchors) peers(b *anchor, namespace string) map[string]*anchor {
	peers, all := map[string]*anchor{b.id: b}, make([]policy.Broker, len(b.moment.brokers))
	for i, id := range b.moment.brokers {
		peers[id], all[i] = a.broker(id), policy.Broker{ID: id, PersistentTopics: true, NonPersistentTopics: true}
	}
	if a.policies != nil {
		for _, v := range a.policies.Allowed(namespace, all, true).Brokers {
			if !v.Allowed && v.Broker != b.id {
				delete(peers, v.Broker)
			}
		}
	}
	return peers
}
