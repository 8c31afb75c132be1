package hindsight

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// figuresOf are the figures of a bundle, false if they are none that can be.
func figuresOf(s *event.NamespaceBundleStats) ([figures]float32, bool) {
	in, out, rate := s.MsgThroughputIn, s.MsgThroughputOut, 1000*(s.MsgRateIn+s.MsgRateOut)
	if !(in >= 0 && out >= 0 && s.MsgRateIn >= 0 && s.MsgRateOut >= 0 && in < 1e15 && out < 1e15 && rate < 1e15) {
		return [figures]float32{}, false
	}
	return [figures]float32{float32(int64(in + 0.5)), float32(int64(out + 0.5)), float32(int64(rate + 0.5))}, true
}

// read takes in who serves what and the figures of the snapshot. It returns the bundles that are served by another
// broker than before, and whether there were new figures; not ok: the bundles are others, or in another order.
func (b *history) read(before *history, snap *balance.Snapshot, sameBrokers bool) (moved []int32, fresh, ok bool) {
	if len(b.names) != len(snap.Bundles) {
		return nil, false, false
	}
	at := snap.Now / 60_000
	var last []float32
	if n := len(b.minutes); n > 0 {
		last = b.minutes[n-1].cost
	}
	var cost []float32 // made when something is other than before
	words, lies := make([]word, len(b.brokers)), make([]bool, len(b.brokers))
	b.crossCheck(words, snap)
	for i, id := range b.brokers {
		lies[i] = b.trust[id].suspect(snap.Now)
	}
	namespace, internal := "", false
	doubtful := slices.Contains(lies, true)
	for i := range snap.Bundles {
		x := &snap.Bundles[i]
		if x.Name != b.names[i] {
			return nil, false, false
		}
		if b.look(before, snap, i, sameBrokers) {
			moved = append(moved, int32(i))
		}
		if !x.Known {
			continue
		}
		if x.MeasuredAt != 0 && x.MeasuredAt == b.measured[i] {
			if d, ok := before.doubts[int32(i)]; ok {
				b.doubt(int32(i), d)
			}
			continue
		}
		if b.omitted(words, snap, i) {
			b.topics[i], b.clients[i] = before.topics[i], before.clients[i]
			continue
		}
		old := last != nil && x.MeasuredAt > 0 && x.MeasuredAt < x.OwnerSince // by the broker that had it before
		if old && (last[i*figures] == last[i*figures] || doubtful) {
			continue
		}
		f, ok := figuresOf(&x.Stats)
		if x.Namespace != namespace {
			namespace, internal = x.Namespace, !event.IsOrdinary(x.Namespace)
		}
		if internal { // the traffic of Pulsar's and Ballast's own topics is never an imbalance
			f, ok = [figures]float32{}, true
		} else if at := b.owner[i]; at >= 0 && !old {
			b.hear(&words[at], last, i, f, ok)
			ok = ok && (!lies[at] || words[at].correct(&f))
		}
		if !ok {
			b.odd = append(b.odd, int32(i))
			continue
		}
		b.measured[i], fresh = x.MeasuredAt, true
		if last != nil && f == [figures]float32(last[i*figures:]) {
			continue
		}
		if last != nil && b.doubtful(before, int32(i), f, max(x.MeasuredAt, 0)) && !confirmed(words, snap, b.owner[i]) {
			b.doubt(int32(i), f)
			continue
		}
		if cost == nil {
			if cost = slices.Clone(last); cost == nil {
				cost, b.holes = slices.Repeat([]float32{unknown}, len(snap.Bundles)*figures), true
			}
		}
		copy(cost[i*figures:], f[:])
	}
	forget := b.judge(words, snap.Now)
	if cost == nil {
		cost = last
	}
	if !fresh && forget == nil || cost == nil {
		return moved, false, true
	}
	if n := len(b.minutes); n > 0 && b.minutes[n-1].at == at {
		b.minutes[n-1] = minute{at: at, cost: cost}
	} else {
		b.minutes = append(b.minutes, minute{at: at, cost: cost})
	}
	if n := len(b.minutes); n > remembered {
		b.minutes = slices.Clone(b.minutes[n-remembered:])
	}
	b.forget(b.minutes, b.by(forget))
	b.backfill()
	return moved, true, true
}

// leap is how much more or less than in any minute before a single reading may say to be believed at once.
const leap = 8

// doubt notes a reading that the next one has to confirm.
func (b *history) doubt(i int32, f [figures]float32) {
	if b.doubts == nil {
		b.doubts = map[int32][figures]float32{}
	}
	b.doubts[i] = f
	b.odd = append(b.odd, i)
}

// doubtful says whether figures are so far from all those of before that only the next reading can confirm them.
func (b *history) doubtful(before *history, i int32, now [figures]float32, measured int64) bool {
	if measured == 0 {
		return false // nobody could tell the next reading from this one
	}
	x := now[bytesIn] + now[bytesOut]
	for t := range b.minutes {
		y := b.minutes[t].cost[i*figures+bytesIn] + b.minutes[t].cost[i*figures+bytesOut]
		if y != y || max(x, y) <= leap*min(x, y) {
			return false
		}
	}
	if d, again := before.doubts[i]; again {
		if y := d[bytesIn] + d[bytesOut]; max(x, y) <= 2*min(x, y) {
			return false
		}
	}
	return true
}

// backfill gives minutes before a bundle was first measured its newest figures.
func (b *history) backfill() {
	if !b.holes {
		return
	}
	last := len(b.minutes) - 1
	newest := b.minutes[last].cost
	b.holes = false
	for i := 0; i < len(newest); i += figures {
		b.holes = b.holes || newest[i] != newest[i]
	}
	for m := last - 1; m >= 0; m-- {
		cost, own := b.minutes[m].cost, false
		for i := 0; i < len(cost); i += figures {
			if cost[i] == cost[i] || newest[i] != newest[i] {
				continue
			}
			if !own {
				cost, own = slices.Clone(cost), true
			}
			copy(cost[i:i+figures], newest[i:])
		}
		if own {
			b.minutes[m].cost, b.minutes[m].sums = cost, nil
		}
	}
}

// totals returns a broker's own total and the sum of its bundles, in bytes/s; zeros without a broker.
func totals(words []word, snap *balance.Snapshot, broker int32) (reported, sum float64) {
	if broker < 0 {
		return 0, 0
	}
	w := &words[broker]
	if !w.summed {
		total, _ := loadmodel.Reported(&snap.Brokers[broker])
		w.summed, w.reported = true, total.Bytes()
		for _, i := range snap.Brokers[broker].Bundles {
			x := &snap.Bundles[i]
			w.sum += loadmodel.TrafficOf(&x.Stats).Bytes()
			w.blanks = w.blanks || blank(x) && event.IsOrdinary(x.Namespace)
		}
	}
	return w.reported, w.sum
}

// confirmed reports whether a broker's own total agrees with its bundles, which makes a leap a real burst.
func confirmed(words []word, snap *balance.Snapshot, broker int32) bool {
	reported, sum := totals(words, snap, broker)
	return max(sum, reported) < 1.5*min(sum, reported)
}

// blank reports whether a bundle is listed without topics or traffic.
func blank(x *balance.Bundle) bool {
	return x.Known && x.Stats.Topics == 0 && loadmodel.TrafficOf(&x.Stats).Bytes() == 0
}

// incomplete reports whether a broker has blank bundles, and much more traffic than its other bundles explain.
func incomplete(words []word, snap *balance.Snapshot, broker int32) bool {
	const margin, systemTopics = 1.1, 2e6 // bytes/s
	reported, sum := totals(words, snap, broker)
	return reported > margin*sum+systemTopics && words[broker].blanks
}

// omitted reports whether a blank bundle has only dropped out of its broker's statistics, as it can after a move. Its
// last reading or estimate then still counts, unless the broker's total shows that the traffic is gone.
func (b *history) omitted(words []word, snap *balance.Snapshot, i int) bool {
	const patience = 5 * 60_000 // ms
	x := &snap.Bundles[i]
	if !blank(x) {
		return false
	}
	if incomplete(words, snap, b.owner[i]) {
		return true
	}
	if len(b.minutes) == 0 || snap.Now-b.measured[i] > patience {
		return false
	}
	reported, sum := totals(words, snap, b.owner[i])
	last := trafficOf(b.latest().cost[i*figures:]).Bytes()
	return last > 0 && (reported-sum > last/2 || snap.Now-x.OwnerSince < patience)
}
