package promimport

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/topics/event"
)

// rates are messages in and out, then bytes in and out, per second.
type rates [4]float64

func (r rates) bytes() float64 { return r[2] + r[3] }

func (r *rates) add(x rates) {
	for k := range r {
		r[k] += x[k]
	}
}

func (r rates) times(x float64) rates { return rates{r[0] * x, r[1] * x, r[2] * x, r[3] * x} }

// flow follows one bundle or topic from broker to broker.
type flow struct {
	name, namespace string
	keys            event.Range // of a bundle
	hash            uint32      // of a topic
	ordinary        bool        // false: it only counts in its broker's totals

	owner  *broker // the latest one
	rates  rates
	counts [3]float64 // topics, producers, consumers
	seenAt int64      // Unix ms

	filled   bool    // its rates are estimated
	measured float64 // bytes per second, before that

	rows    []*row    // of the current page
	listed  []*broker // that had its series at the previous point
	movedAt int64     // Unix ms; 0 once the new owner's rates are trusted
	first   rates     // the first that the new owner measured
}

// flows are the bundles or the topics.
type flows struct {
	settle int64   // ms that a new owner can take to show a full measurement
	list   []*flow // sorted by name
	byName map[string]*flow
}

// load attaches the rows of a page, and forgets the flows that have ended.
func (f *flows) load(rows []*row, now int64) (added []*flow) {
	for _, x := range f.list {
		x.rows = nil
	}
	for _, r := range rows {
		x := f.byName[r.name]
		if x == nil {
			x = newFlow(r)
			f.byName[r.name], added = x, append(added, x)
		}
		x.rows = append(x.rows, r)
	}
	f.list = slices.DeleteFunc(append(f.list, added...), func(x *flow) bool {
		ended := x.rows == nil && now-x.seenAt > max(f.settle, maxSilence)
		if ended {
			delete(f.byName, x.name)
		}
		return ended
	})
	if len(added) > 0 {
		slices.SortFunc(f.list, func(a, b *flow) int { return strings.Compare(a.name, b.name) })
	}
	return added
}

func newFlow(r *row) *flow {
	x := &flow{name: r.name}
	if r.family != bundleMetrics {
		_, path, _ := strings.Cut(r.name, "://")
		if parts := strings.SplitN(path, "/", 3); len(parts) == 3 {
			x.namespace, x.hash = parts[0]+"/"+parts[1], event.TopicHash(r.name)
		}
	} else if bundle, err := event.ParseBundle(r.name); err == nil {
		x.namespace, x.keys = bundle.Namespace, bundle.Range
	}
	x.ordinary = x.namespace != "" && event.IsOrdinary(x.namespace)
	return x
}

// observe reads the i-th point of the page, and reports whether several brokers claim the flow. The series of a former
// owner can linger for minutes, so the broker whose series began last is the owner.
func (f *flows) observe(x *flow, i int, now int64) (contested bool) {
	var best *row
	var owner *broker
	var buffer [4]*broker
	listed, bestRank := buffer[:0], -1
	for _, r := range x.rows {
		b := r.target.broker
		if b == nil || r.target.source[i] != r.family || !r.has(i) {
			continue
		}
		rank := 0
		if !slices.Contains(x.listed, b) && (b != x.owner || len(x.listed) > 0) {
			rank = 2
		} else if b == x.owner {
			rank = 1
		}
		if rank > bestRank || rank == bestRank && r.rates[2][i] > best.rates[2][i] {
			best, owner, bestRank = r, b, rank
		}
		listed = append(listed, b)
	}
	if bestRank == 0 && x.owner.silent() {
		return false // only a former owner's series is left
	}
	if x.listed = append(x.listed[:0], listed...); best == nil {
		return false
	}
	if x.owner != nil && owner != x.owner && now-x.seenAt <= maxSilence {
		x.movedAt, x.first = now, rates{}
	}
	var measured rates
	for k := range measured {
		measured[k] = best.rates[k][i] + best.replication[k].or0(i)
	}
	if !f.unsettled(x, measured, now) {
		x.rates, x.movedAt = measured, 0
	}
	for k, counts := range best.counts {
		if at := (best.skipped + i) / countEvery; counts.has(at) {
			x.counts[k] = counts[at]
		}
	}
	x.owner, x.seenAt, x.filled, x.measured = owner, now, false, x.rates.bytes()
	return len(listed) > 1
}

// unsettled reports whether rates are an effect of a move. A new owner shows zero until its next statistics update,
// and that update can divide the clients' backlog by a few milliseconds.
func (f *flows) unsettled(x *flow, measured rates, now int64) bool {
	if now-x.movedAt >= f.settle {
		return false
	}
	if x.first == (rates{}) {
		x.first = measured
	}
	return measured == x.first && (measured == rates{} || x.rates.bytes() > 0 && measured.bytes() > 2*x.rates.bytes())
}

// estimate fills the gaps of a broker's flows that have no series while its totals still show the missing bytes per
// second. They share them as they did before. It returns how many it filled.
func estimate(list []*flow, missing float64, now int64) (filled int) {
	const maxGrowth = 10
	if missing < throughput(list)/2 { // those that have just vanished have left or ended
		list = slices.DeleteFunc(slices.Clone(list), func(x *flow) bool { return !x.filled })
	}
	measured := 0.0
	for _, x := range list {
		measured += x.measured
	}
	if missing <= 0 || missing > maxGrowth*measured { // the difference has another cause
		return 0
	}
	scale := missing / throughput(list)
	for _, x := range list {
		x.rates, x.seenAt, x.filled = x.rates.times(scale), now, true
		x.owner.traffic.add(x.rates)
	}
	return len(list)
}

func throughput(list []*flow) (bytes float64) {
	for _, x := range list {
		bytes += x.rates.bytes()
	}
	return bytes
}

// holder returns the broker that has the flow now. A flow that no series shows keeps its last rates while its broker
// is silent, and for a while without an owner: its new one may not have measured it yet.
func (f *flows) holder(x *flow, now int64) (owner *broker, exists bool) {
	switch {
	case x.owner == nil:
		return nil, false
	case x.seenAt == now, x.owner.silent() && x.seenAt == x.owner.seenAt:
		if x.owner.state == restarted {
			return nil, true
		}
		return x.owner, true
	}
	return nil, x.rates != rates{} && now-x.seenAt <= f.settle
}
