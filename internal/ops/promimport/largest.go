package promimport

import (
	"cmp"
	"context"
	"maps"
	"math"
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

// detailMetrics are read only to find the largest topic of a bundle that has its own metrics.
var detailMetrics = &family{label: topicMetrics.label, by: topicMetrics.by, rates: topicMetrics.rates}

func (r *row) at(i int) (x rates) {
	for k := range x {
		x[k] = r.rates[k].or0(i) + r.replication[k].or0(i)
	}
	return x
}

// shareOf is the larger of the fractions of a total's bytes and messages.
func (r rates) shareOf(total rates, messages bool) float64 {
	share := r.bytes() / max(total.bytes(), 1)
	if messages {
		share = max(share, (r[0]+r[1])/max(total[0]+total[1], 1e-3))
	}
	return min(share, 1)
}

// network is the higher of a target's bandwidth percentages at the i-th point.
func (t *target) network(i int) float64 {
	return max(t.usage[bandwidthIn].or0(i), t.usage[bandwidthOut].or0(i))
}

// fetchDetails reads the topics of the bundles that dominate an overloaded broker. The import can do without them, and
// the report then says that they are unknown.
func (s *source) fetchDetails(ctx context.Context, server *Server, p *page) {
	const dominant, most = 0.25, 25 // of a broker's traffic; namespaces in a query
	rows := map[*target][]*row{}
	for _, r := range p.bundles {
		rows[r.target] = append(rows[r.target], r)
	}
	for _, r := range p.topics {
		delete(rows, r.target)
	}
	instances, namespaces := map[string]bool{}, map[string]bool{}
	for t, own := range rows {
		for i := range p.n {
			if max(t.usage[cpu].or0(i), t.network(i)) <= 100*scoreboard.Overloaded {
				continue
			}
			var total rates
			for _, r := range own {
				total.add(r.at(i))
			}
			for _, r := range own {
				if r.at(i).shareOf(total, true) >= dominant {
					instances[t.instance], namespaces[regexp.QuoteMeta(newFlow(r).namespace)] = true, true
				}
			}
		}
	}
	if len(instances) == 0 {
		return
	}
	for some := range slices.Chunk(slices.Sorted(maps.Keys(namespaces)), most) {
		selector := s.selector.forTopics().with("topic", "=~", "[a-z-]+://("+strings.Join(some, "|")+")/.*")
		found, err := p.fetchRows(ctx, server, detailMetrics, selector.atInstances(slices.Collect(maps.Keys(instances)))...)
		if err != nil {
			return
		}
		p.details = append(p.details, found...)
	}
}

// largestTopics follows the busiest topics of each bundle that has much of its broker's traffic. A split does not
// divide them.
type largestTopics struct {
	rows    map[string][]hashedRow // of the page, by namespace and sorted
	current map[string]recording.LargestTopic
	changes []recording.LargestTopic // not yet written
}

type hashedRow struct {
	hash uint32
	*row
}

func (l *largestTopics) load(p *page) {
	l.rows = map[string][]hashedRow{}
	for _, r := range slices.Concat(p.topics, p.details) {
		x := newFlow(r)
		l.rows[x.namespace] = append(l.rows[x.namespace], hashedRow{x.hash, r})
	}
	for _, rows := range l.rows {
		slices.SortFunc(rows, func(a, b hashedRow) int {
			return cmp.Or(cmp.Compare(a.hash, b.hash), cmp.Compare(a.name, b.name))
		})
	}
}

// observe takes in the bundles at the i-th point of the page, which becomes the sample at a Unix ms.
func (l *largestTopics) observe(bundles []placed, i int, at int64) {
	const heavy, light = 0.15, 0.1 // shares of the broker's traffic at which following a bundle begins and ends
	if len(l.rows)+len(l.current) == 0 {
		return
	}
	before := l.current
	l.current = make(map[string]recording.LargestTopic, len(before))
	for _, x := range bundles {
		t, followed := before[x.name]
		if x.owner != nil && x.owner.target != nil {
			if share := x.rates.shareOf(x.owner.traffic, true); share < light || share < heavy && !followed {
				continue
			}
			if now := l.largest(x, i, t); now != t && now.Topic != "" {
				now.At = at
				t, l.changes = now, append(l.changes, now)
			} else {
				t = now
			}
		}
		if t.Topic != "" {
			l.current[x.name] = t
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, followed := l.current[name]; !followed {
			l.changes = append(l.changes, recording.LargestTopic{At: at, Bundle: name})
		}
	}
}

// largest returns a bundle's largest topic, which is the previous one unless that has clearly changed.
func (l *largestTopics) largest(x placed, i int, previous recording.LargestTopic) recording.LargestTopic {
	const tolerance, large = 0.02, 0.15 // shares of the bundle
	rows, target := l.rows[x.namespace], x.owner.target
	rows = rows[sort.Search(len(rows), func(k int) bool { return rows[k].hash >= x.keys.Lower }):]
	rows = rows[:sort.Search(len(rows), func(k int) bool { return !x.keys.Contains(rows[k].hash) })]
	var total rates
	listed := false
	for _, r := range rows {
		if r.target == target {
			total.add(r.at(i))
			listed = listed || r.has(i)
		}
	}
	if !listed {
		return recording.LargestTopic{}
	}
	if total.bytes() == 0 { // a new owner has not measured them yet
		return previous
	}
	if total.bytes() < x.rates.bytes()/2 && target.source[i] == bundleMetrics { // series of its topics are missing
		return recording.LargestTopic{}
	}
	best, previousShare := recording.LargestTopic{Bundle: x.name}, 0.0
	messages := target.usage[cpu].or0(i) > target.network(i)
	var shares []float64
	for _, r := range rows {
		if r.target != target {
			continue
		}
		share := r.at(i).shareOf(total, messages)
		if share >= large {
			shares = append(shares, math.Round(1000*share)/1000)
		}
		if share > best.Share {
			best.Topic, best.Share = r.name, share
		}
		if r.name == previous.Topic {
			previousShare = share
		}
	}
	slices.SortFunc(shares, func(a, b float64) int { return cmp.Compare(b, a) })
	copy(best.Next[:], shares[min(1, len(shares)):])
	same := func(a, b float64) bool { return math.Abs(max(a, large)-max(b, large)) < tolerance }
	if previous.Topic != "" && math.Abs(best.Share-previous.Share) < tolerance && best.Share-previousShare < 2*tolerance &&
		slices.EqualFunc(best.Next[:], previous.Next[:], same) {
		return previous
	}
	best.Share = math.Round(1000*best.Share) / 1000
	return best
}
