package hindsight

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// What a bundle costs is kept in three figures.
const (
	bytesIn = iota
	bytesOut
	messages // in and out, in thousandths
	figures
)

// maxCount caps the topics and clients of a bundle, so that adding two cannot overflow.
const maxCount = 1 << 29

// remembered is how many minutes are kept.
const remembered = 10

// history is the traffic of every bundle over time, and its current owner. It is immutable: fold returns a new one that
// shares what is unchanged.
type history struct {
	names    []string
	measured []int64 // Unix ms: when the newest figures were made; 0 = never
	topics   []int32
	clients  []int32 // producers and consumers
	owner    []int32 // index of a broker, -1 = none
	brokers  []string
	minutes  []minute // oldest first; only those that were watched
	recent   []minute // the readings of the last minute, if they come faster; at is Unix ms
	baseline minute   // long-term mean
	forecast minute
	age      int   // finished minutes
	surged   int64 // the last minute in which samples adjusted traffic
	layout   int   // changes whenever names does

	topicSums, clientSums []float64 // by broker

	moved []int32 // bundles that others served in the history before: was says who
	was   []int32 // by bundle

	first    *balance.Bundle // of the snapshot: the same list again has nothing new
	readings loadmodel.Readings
	special  []special
	extras   []extra // by bundle; nil = none has any
	odd      []int32 // bundles whose newest statistics were rejected
	filter   *noiseFilter
}

// special is a bundle that is not simply served, or that has topics of another kind than most.
type special struct {
	bundle        int32
	state         event.ServiceUnitState
	nonPersistent bool
}

// minute is what bundles and brokers cost in one minute. Figures are whole numbers, so that sums do not depend on their
// order.
type minute struct {
	at   int64               // minutes since 1970
	cost []float32           // by bundle, its figures
	sums []float64           // by broker, its figures
	more []loadmodel.Traffic // by broker, what history.extras add to those; nil = nothing
}

// extra is what a bundle costs beyond the usual price of its rates.
type extra struct {
	cpu       float64 // attributed to it, in percent of a core
	unbatched float64 // a fraction of its messages
}

// fold takes in a snapshot. memory is after which time what a bundle cost counts half.
func (b *history) fold(snap *balance.Snapshot, memory time.Duration) *history {
	n := len(snap.Bundles)
	if b == nil {
		b = &history{}
	}
	sameBrokers := sameIDs(b.brokers, snap)
	readings := loadmodel.ReadingsOf(snap)
	if sameBrokers && n > 0 && b.first == &snap.Bundles[0] && len(b.names) == n && readings.Same(b.readings) {
		return b
	}
	brokers := b.brokers
	if !sameBrokers {
		brokers = make([]string, len(snap.Brokers))
		for i := range snap.Brokers {
			brokers[i] = snap.Brokers[i].ID
		}
	}
	next := b.next(snap, brokers, readings)
	moved, fresh, ok := next.read(b, snap, sameBrokers)
	if !ok {
		b = b.aligned(snap)
		next = b.next(snap, brokers, readings)
		moved, fresh, _ = next.read(b, snap, sameBrokers)
	}
	if next.surged = b.surged; loadmodel.Surging(snap.History) {
		next.surged = snap.Now / 60_000
	}
	changed := fresh || !sameBrokers || len(moved) > 0 || b.filter == nil
	if len(next.minutes) > 0 {
		if changed = changed || next.minutes[0].sums == nil; fresh {
			next.updateBaseline(b)
			next.updateForecast()
		}
		next.addUp(b.owner, moved, !sameBrokers || len(moved) > n/8)
	}
	next.moved, next.was = moved, b.owner
	if next.filter = b.filter; changed {
		next.filter = newNoiseFilter(next, memory)
	}
	return next
}

// addUp brings the totals of each broker up to date. Unless all is set, it reuses those that still hold.
func (b *history) addUp(owners, moved []int32, all bool) {
	update := func(m *minute) {
		if m.more = b.sumExtras(m.cost); all || m.sums == nil {
			m.sums = b.sum(m.cost)
		} else if len(moved) > 0 {
			m.sums = b.shift(m, owners, moved)
		}
	}
	for i := range b.minutes {
		update(&b.minutes[i])
	}
	for _, m := range [...]*minute{&b.baseline, &b.forecast} {
		if len(m.cost) > 0 && &m.cost[0] == &b.latest().cost[0] {
			m.sums, m.more = b.latest().sums, b.latest().more
		} else {
			update(m)
		}
	}
	b.topicSums, b.clientSums = make([]float64, len(b.brokers)), make([]float64, len(b.brokers))
	for i, at := range b.owner {
		if at >= 0 {
			b.topicSums[at] += float64(b.topics[i])
			b.clientSums[at] += float64(b.clients[i])
		}
	}
}

// sumExtras adds up by broker what the extras make of some rates.
func (b *history) sumExtras(rates []float32) []loadmodel.Traffic {
	if b.extras == nil {
		return nil
	}
	sums := make([]loadmodel.Traffic, len(b.brokers))
	for i, at := range b.owner {
		if at >= 0 && b.extras[i] != (extra{}) {
			t := b.traffic(rates, int32(i))
			sums[at].CPU, sums[at].Unbatched = sums[at].CPU+t.CPU, sums[at].Unbatched+t.Unbatched
		}
	}
	return sums
}

// shift is the sums of a minute after some bundles were moved.
func (b *history) shift(m *minute, before []int32, moved []int32) []float64 {
	sums := slices.Clone(m.sums)
	for _, i := range moved {
		for f, x := range b.costs(m.cost, int(i)) {
			if at := before[i]; at >= 0 {
				sums[int(at)*figures+f] -= float64(x)
			}
			if at := b.owner[i]; at >= 0 {
				sums[int(at)*figures+f] += float64(x)
			}
		}
	}
	return sums
}

func sameIDs(ids []string, snap *balance.Snapshot) bool {
	if len(ids) != len(snap.Brokers) {
		return false
	}
	for i := range ids {
		if ids[i] != snap.Brokers[i].ID {
			return false
		}
	}
	return true
}

// next is a new history that begins with what is known.
func (b *history) next(snap *balance.Snapshot, brokers []string, readings loadmodel.Readings) *history {
	out := &history{names: b.names, measured: slices.Clone(b.measured), topics: slices.Clone(b.topics),
		owner: slices.Clone(b.owner), brokers: brokers, minutes: slices.Clone(b.minutes), readings: readings,
		clients: slices.Clone(b.clients), baseline: b.baseline, forecast: b.forecast, age: b.age, layout: b.layout,
		recent: slices.Clone(b.recent)}
	if len(snap.Bundles) > 0 {
		out.first = &snap.Bundles[0]
	}
	return out
}

// look reads who serves a bundle, and says whether that is another one than before.
func (b *history) look(before *history, snap *balance.Snapshot, i int, sameBrokers bool) bool {
	x := &snap.Bundles[i]
	if x.NonPersistent || x.State != event.Owned && x.State != "" {
		b.special = append(b.special, special{int32(i), x.State, x.NonPersistent})
	}
	if at := before.owner[i]; sameBrokers && at >= 0 && b.brokers[at] == x.Owner || at < 0 && x.Owner == "" {
		return false
	}
	b.owner[i] = int32(snap.BrokerIndex(x.Owner))
	return true
}

// later marks a bundle that came after others had been measured, such as a part
// of one that was split, until it is, too.
const later = -1

// aligned is the history with the bundles of a snapshot in its order. A new one has no traffic.
func (b *history) aligned(snap *balance.Snapshot) *history {
	n := len(snap.Bundles)
	places := make(map[string]int, len(b.names))
	for i, name := range b.names {
		places[name] = i
	}
	out := &history{names: make([]string, n), measured: make([]int64, n), topics: make([]int32, n),
		owner: make([]int32, n), brokers: b.brokers, clients: make([]int32, n), age: b.age, layout: b.layout + 1}
	from := make([]int, n)
	for i := range snap.Bundles {
		out.names[i], out.owner[i], from[i] = snap.Bundles[i].Name, -1, -1
		if at, ok := places[out.names[i]]; ok {
			out.measured[i], out.owner[i], out.topics[i], from[i] = b.measured[at], b.owner[at], b.topics[at], at
			out.clients[i] = b.clients[at]
		} else if len(b.minutes) > 0 {
			out.measured[i] = later
		}
	}
	align := func(m minute) minute {
		cost := make([]float32, n*figures)
		for i, at := range from {
			if at >= 0 {
				copy(cost[i*figures:(i+1)*figures], m.cost[at*figures:])
			}
		}
		return minute{at: m.at, cost: cost}
	}
	for _, m := range b.minutes {
		out.minutes = append(out.minutes, align(m))
	}
	for _, m := range b.recent {
		out.recent = append(out.recent, align(m))
	}
	if len(b.minutes) > 0 {
		out.baseline, out.forecast = align(b.baseline), align(b.forecast)
	}
	return out
}

// costs are the figures of a bundle in a minute.
func (b *history) costs(minute []float32, i int) []float32 {
	return minute[i*figures : i*figures+figures]
}

// sum adds up by broker.
func (b *history) sum(cost []float32) []float64 {
	sums := make([]float64, len(b.brokers)*figures)
	for i, at := range b.owner {
		c := b.costs(cost, i)
		if at < 0 {
			continue
		}
		s := sums[int(at)*figures : int(at)*figures+figures]
		s[0] += float64(c[0])
		s[1] += float64(c[1])
		s[2] += float64(c[2])
	}
	return sums
}
