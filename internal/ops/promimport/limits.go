package promimport

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/sim/recording"
)

const (
	// percentOnly is the limit of a resource that is only known as a percentage. The load model infers the rest.
	percentOnly = 100
	// sizeTolerance is the factor within which an inferred size counts as the usual one.
	sizeTolerance = 1.4
)

// limits are the sizes of a broker's resources, in the units of recording.Broker. 0 = unknown.
type limits struct {
	reported  [resources]float64 // that its percentages refer to, by the cluster
	inferred  [resources]float64 // the same by the series, where the cluster has no figure for this broker
	given     [resources]float64 // overrides
	estimated bool
	guess     float64 // of the CPU, from a thread pool's size; it counts as reported unless the series refute it
}

func limitsOf(b recording.Broker, overrides ...load.Capacity) (l limits) {
	l.estimated = b.Estimated || !b.Reporting
	for r, u := range [resources]recording.Usage{b.CPU, b.Memory, b.DirectMemory, b.BandwidthIn, b.BandwidthOut} {
		if !b.Estimated || u.Limit != percentOnly {
			l.reported[r] = float64(u.Limit)
		}
	}
	for _, c := range overrides {
		for r, limit := range [resources]float64{c.CPU, c.Memory, c.DirectMemory, c.BandwidthIn, c.BandwidthOut} {
			l.given[r] = cmp.Or(l.given[r], limit)
		}
	}
	if b.Estimated && l.given[cpu] > 0 {
		l.reported[cpu] = 0
	} else if b.Estimated {
		l.guess = l.reported[cpu]
	}
	return l
}

// overrides returns those of a broker, the strongest first. The entry "*" is only for brokers without their own.
func (o *Options) overrides(id string) []load.Capacity {
	if own, ok := o.Capacities[id]; ok {
		return []load.Capacity{own, o.Capacity}
	}
	return []load.Capacity{o.Capacity, o.Capacities["*"]}
}

// base returns what the broker's percentage of a resource refers to, or 0 if that is unknown.
func (l *limits) base(r int) float64 {
	if l.given[r] > 0 {
		return cmp.Or(l.reported[r], l.given[r])
	}
	return cmp.Or(l.inferred[r], l.reported[r])
}

// gauge finds the size of a resource from what a broker used, and the percentage that it reported for that.
// The percentage includes other work on the host, which makes the resource look smaller for as long as it lasts.
type gauge struct {
	all, steady   usageSum // steady covers the latest points that resemble the first of them
	used, percent float64  // at that first point
	largest       float64  // the size that any few minutes of steady usage have shown
}

// usageSum has sums over time.
type usageSum struct{ used, percent, seconds float64 }

func (s *usageSum) add(used, percent, seconds float64) {
	s.used, s.percent, s.seconds = s.used+used*seconds, s.percent+percent*seconds, s.seconds+seconds
}

func (s usageSum) size() float64 { return 100 * s.used / cmp.Or(s.percent, 1) }

func (g *gauge) add(used, percent, seconds float64) {
	const least, busy = 1, 10 // percent: less may be mostly overhead, and is too little to judge a few minutes by
	const change, enough = 0.15, 4 * 60
	if !(percent >= least && used > 0 && seconds > 0) || math.IsInf(used+percent, 0) {
		return
	}
	g.all.add(used, percent, seconds)
	// The two values average different minutes, so they agree only while neither changes.
	if math.Abs(used-g.used) > change*g.used || math.Abs(percent-g.percent) > change*g.percent || percent < busy {
		g.steady, g.used, g.percent = usageSum{}, used, percent
	} else if g.steady.add(used, percent, seconds); g.steady.seconds >= enough {
		g.steady, g.largest = usageSum{}, max(g.largest, g.steady.size())
	}
}

// size returns 0 if it is unknown.
func (g gauge) size() float64 {
	const noise = 1.2
	if g.largest > noise*g.all.size() {
		return g.largest
	}
	return g.all.size()
}

// cpuTime is a reading of a process's CPU time.
type cpuTime struct{ seconds, at float64 } // at is Unix seconds

// measure takes in the i-th point of a broker's target. step and scrape are in ms.
func (b *broker) measure(i int, step, scrape int64) {
	t, before := b.target, b.cpuTime
	if t.cpuSeconds.has(i) && t.cpuSeconds[i] < before.seconds { // the new process may have less of each resource
		b.gauges[cpu].largest, b.gauges[bandwidthIn].largest = 0, 0
	}
	if b.cpuTime = (cpuTime{t.cpuSeconds.or0(i), t.scraped[i]}); b.state != reporting {
		return
	}
	if seconds := b.cpuTime.at - before.at; before.seconds > 0 && seconds <= 2*maxStep.Seconds() {
		used := 100 * (b.cpuTime.seconds - before.seconds) / seconds
		if !t.unnamed[i] && seconds <= 2.5*millis(max(step, scrape)).Seconds() { // one percentage cannot stand for a gap
			b.gauges[cpu].add(used, t.usage[cpu].or0(i), seconds)
		}
		if seconds > 0 {
			b.cpuUsed = used
		}
	} else {
		b.cpuUsed = 0
	}
	b.gauges[bandwidthIn].add(b.totals(i)[2]*8/1000, t.usage[bandwidthIn].or0(i), millis(step).Seconds())
}

// infer sizes the brokers that the cluster does not describe, from all points so far. One that is close to the usual
// size, or has shown none, gets the usual size: that of the cluster's median broker, or else of the median gauge.
func (s *brokers) infer() {
	refuted := s.guessesRefuted()
	for _, b := range s.list {
		if l := &b.limits; l.guess > 0 && refuted {
			l.reported[cpu] = 0
		} else if l.guess > 0 {
			l.reported[cpu], l.inferred[cpu] = l.guess, 0
		}
	}
	for _, r := range []int{cpu, bandwidthIn} {
		var sizes []float64
		for _, b := range s.list {
			if size := b.gauges[r].size(); size > 0 {
				sizes = append(sizes, size)
			}
		}
		if len(sizes) == 0 {
			continue
		}
		slices.Sort(sizes)
		for _, b := range s.list {
			l := &b.limits
			if l.reported[r] > 0 && b.known || l.reported[r] == 0 && !l.estimated {
				continue
			}
			l.inferred[r] = cmp.Or(l.reported[r], sizes[len(sizes)/2])
			if size := b.gauges[r].size(); size > 0 && differ(size, l.inferred[r]) {
				l.inferred[r] = size
			}
			l.inferred[bandwidthOut] = l.inferred[bandwidthIn]
		}
	}
}

// guessesRefuted reports whether the brokers' settings do not show their CPU limits. Other work on a host makes its
// broker look smaller, so one broker is evidence only if it looks larger.
func (s *brokers) guessesRefuted() bool {
	var ratios []float64
	for _, b := range s.list {
		if size := b.gauges[cpu].size(); b.known && b.limits.guess > 0 && size > 0 {
			ratios = append(ratios, size/b.limits.guess)
		}
	}
	slices.Sort(ratios)
	return len(ratios) > 0 && (differ(ratios[len(ratios)/2], 1) || slices.Max(ratios) > sizeTolerance)
}

func differ(a, b float64) bool { return max(a, b) > sizeTolerance*min(a, b) }

// cpuSizes returns the size of each broker's CPU, by the id in the series, from raw samples of its percentage and of
// its process's CPU time.
func cpuSizes(percentages, times model.Matrix) map[string]float64 {
	sizes, byInstance := map[string]float64{}, map[model.LabelValue][]model.SamplePair{}
	for _, x := range times {
		byInstance[x.Metric["instance"]] = x.Values
	}
	for _, x := range percentages {
		var g gauge
		for _, percent := range x.Values {
			t := byInstance[x.Metric["instance"]]
			if i := slices.IndexFunc(t, func(p model.SamplePair) bool { return p.Timestamp == percent.Timestamp }); i > 0 {
				seconds := t[i].Timestamp.Sub(t[i-1].Timestamp).Seconds()
				g.add(100*float64(t[i].Value-t[i-1].Value)/seconds, float64(percent.Value), seconds)
			}
		}
		id := brokerID(model.LabelSet(x.Metric))
		sizes[id] = cmp.Or(g.size(), sizes[id])
	}
	return sizes
}

// estimatedCPU returns the percentage that the broker's CPU time corresponds to, or 0 if that is unknown.
func (b *broker) estimatedCPU() float64 {
	size := cmp.Or(b.gauges[cpu].size(), b.finalCPU)
	own := b.known && b.limits.reported[cpu] > 0 || b.limits.given[cpu] > 0
	if size == 0 && own { // the median broker's size could invent overload
		size = b.limits.base(cpu)
	}
	if size > 0 && b.cpuUsed > 0 {
		return min(100*b.cpuUsed/size, 100)
	}
	return 0
}
