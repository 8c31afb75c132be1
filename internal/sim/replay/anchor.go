package replay

import (
	"cmp"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// significant is the utilization by which the model must miss a reading before that is taken for more than noise.
const significant = 0.05

// anchors tie a simulation to the brokers' readings. A simulated broker reports the recorded reading, plus the cost of
// the traffic that it has gained, minus that of the traffic it has lost. With the recorded owners, the two are equal.
// Usage is a fraction of the broker's capacity, without weights.
type anchors struct {
	model    *calibration
	cost     simulate.Cost
	weight   loadmodel.Vector
	policies *policy.Set // nil without isolation policies
	resized  bool        // the simulated brokers are not the recorded ones

	from, step    int64 // Unix ms of the first frame, and ms between frames
	period, delay int64 // ms that a reading averages, and from their end until the recording shows it
	moments       []*moment
	earlier       []*moment // one for every five minutes of the last hour
	brokers       map[string]*anchor
}

// moment is a frame with the traffic of each running broker under both placements.
type moment struct {
	frame
	at                  int64 // Unix ms
	recorded, simulated map[string]simulate.Traffic
}

// anchor is a broker as of its latest reading.
type anchor struct {
	id              string
	capacity, fixed loadmodel.Vector

	at        int64            // Unix ms; 0 = it has not reported
	reading   reading          // as recorded
	moment    *moment          // the most typical one of those that the reading averages
	demand    loadmodel.Vector // the reading, or the model where that is missing or saturated
	residual  loadmodel.Vector // demand beyond fixed usage and the cost of traffic
	lasting   loadmodel.Vector // the residual without noise; the simulated broker has it as background load
	simulated loadmodel.Vector
	saturated bool
	finding   *finding // nil until the reading is diagnosed
}

func newAnchors(s *simulation, config simulate.Config) *anchors {
	w := load.WeightsOf(config.Settings)
	a := &anchors{model: &s.model, cost: config.Cost, weight: loadmodel.Vector{w.CPU, w.BandwidthIn, w.BandwidthOut},
		resized: s.Brokers > 0, from: s.from, step: s.frames.step.Milliseconds(), brokers: map[string]*anchor{},
		period: max(s.phases.host.period, s.frames.step).Milliseconds()}
	if a.delay = s.phases.delay.Milliseconds(); s.frames.step == coarseStep {
		a.delay = -a.step / 2 // a frame has the readings of its end
	}
	if len(s.policies.Isolation) > 0 {
		a.policies = s.policies.Set()
	}
	return a
}

func (a *anchors) broker(id string) *anchor {
	if a.brokers[id] == nil {
		spec := a.model.broker(id)
		b := &anchor{id: id, capacity: loadmodel.Vector{100 * spec.Cores, spec.NICKbit, spec.NICKbit}}
		b.fixed = b.fractions(loadmodel.Vector{spec.Background.CPU, spec.Background.InKbit, spec.Background.OutKbit})
		a.brokers[id] = b
	}
	return a.brokers[id]
}

func (b *anchor) fractions(usage loadmodel.Vector) (v loadmodel.Vector) {
	for r, capacity := range b.capacity {
		if capacity > 0 {
			v[r] = usage[r] / capacity
		}
	}
	return v
}

// work is what traffic costs a simulated broker, in the units of its capacity.
func (a *anchors) work(t simulate.Traffic) loadmodel.Vector {
	return loadmodel.Vector{t.CPU + a.cost.CPUPerMsg*(t.MsgIn+t.MsgOut) + a.cost.CPUPerMB*t.Throughput()/1e6,
		kbitPerByte * t.BytesIn, kbitPerByte * (t.BytesOut + a.cost.Replicas*t.BytesIn)}
}

// highest returns the weighted maximum and its resource.
func highest(usage, weight loadmodel.Vector) (peak float64, resource int) {
	for r := range usage {
		if x := weight[r] * usage[r]; x > peak {
			peak, resource = x, r
		}
	}
	return peak, resource
}

// background is the load of a simulated broker that does not follow its traffic.
func (a *anchors) background(id string) simulate.Background {
	b := a.broker(id)
	of := func(r int) float64 { return max(0, b.fixed[r]+b.lasting[r]) * b.capacity[r] }
	return simulate.Background{CPU: of(loadmodel.CPU), InKbit: of(loadmodel.BandwidthIn),
		OutKbit: of(loadmodel.BandwidthOut)}
}

// add takes in the frame that begins at a Unix ms. The caller sets the simulated traffic of the result.
func (a *anchors) add(at int64, f frame) *moment {
	const spacing, kept = 5 * 60_000, 13
	m := &moment{frame: f, at: at, recorded: make(map[string]simulate.Traffic, len(f.brokers))}
	sums := make(map[string]*simulate.Traffic, len(f.brokers))
	for _, id := range f.brokers {
		sums[id] = &simulate.Traffic{}
	}
	for i := range f.demands {
		if sum := sums[f.demands[i].Owner]; sum != nil {
			*sum = sum.Plus(f.demands[i].Traffic)
		}
	}
	for id, sum := range sums {
		m.recorded[id] = *sum
	}
	m.simulated = m.recorded
	a.moments = append(slices.DeleteFunc(a.moments, func(x *moment) bool {
		return x.at < at-3*a.period-a.delay-3*a.step
	}), m)
	if n := len(a.earlier); n == 0 || at-a.earlier[n-1].at >= spacing {
		a.earlier = append(slices.Delete(a.earlier, 0, max(0, n+1-kept)), m)
	}
	return m
}

// average is the mean cost of a broker's traffic over some frames.
type average struct {
	recorded, simulated loadmodel.Vector
	moments             []*moment
}

// average covers the period that ends at a Unix ms, or the nearest frame.
func (a *anchors) average(b *anchor, end int64) (x average) {
	after := func(at int64) int {
		i, _ := slices.BinarySearchFunc(a.moments, at, func(m *moment, at int64) int {
			return cmp.Compare(m.at+a.step/2, at)
		})
		return i
	}
	last := max(after(end), 1)
	x.moments = a.moments[min(after(end-a.period), last-1):last]
	var recorded, simulated simulate.Traffic
	for _, m := range x.moments {
		recorded, simulated = recorded.Plus(m.recorded[b.id]), simulated.Plus(m.simulated[b.id])
	}
	part := 1 / float64(len(x.moments))
	x.recorded, x.simulated = b.fractions(a.work(recorded.Times(part))), b.fractions(a.work(simulated.Times(part)))
	return x
}

// residualOf returns how far a reading is above the model. A missing or saturated one does not contradict it.
func (b *anchor) residualOf(r int, cost float64) (residual float64, saturated bool) {
	const overshoot = 1.02 // a higher reading shows that the limit is not a real one
	u := b.reading.usage[r]
	residual = u - b.fixed[r] - cost
	saturated = u >= saturation && (r == loadmodel.CPU || u <= overshoot) && residual < min(b.lasting[r], 0)
	if saturated || !b.reading.known[r] {
		return min(b.lasting[r], 0), saturated
	}
	return residual, false
}

// match returns the frames that a reading averages. Usage, traffic and owners are sampled at different times, so around
// a change the reading can belong to frames up to a period earlier or later.
func (a *anchors) match(b *anchor, at int64) (best average) {
	least, noise, end := math.Inf(1), 0.02+2.5*a.cost.CPUNoise*b.reading.usage[loadmodel.CPU], at-a.delay
	for _, end := range []int64{end, end - a.period/2, end + a.period/2, at, end - a.period, at + a.lag()} {
		x, miss := a.average(b, end), 0.0
		for r, cost := range x.recorded {
			residual, _ := b.residualOf(r, cost)
			miss = max(miss, a.weight[r]*math.Abs(residual-b.lasting[r]))
		}
		if miss < least-noise {
			best, least = x, miss
		}
		if least <= noise {
			break
		}
	}
	return best
}

// lag is the ms by which the frames must be ahead of a reading.
func (a *anchors) lag() int64 { return a.period + max(0, -a.delay) }

// update takes in a broker's reading at a Unix ms. A repeated one is news only after a period.
func (a *anchors) update(x reading, at int64) *anchor {
	b := a.broker(x.broker)
	if x == b.reading && at-b.at < a.period {
		return b
	}
	first := b.at == 0
	b.reading, b.at, b.finding, b.saturated = x, at, nil, false
	mean := a.match(b, at)
	for r, recorded := range mean.recorded {
		residual, saturated := b.residualOf(r, recorded)
		if b.residual[r], b.demand[r] = residual, x.usage[r]; saturated || !x.known[r] {
			b.demand[r] = b.fixed[r] + recorded + residual
		}
		gained := mean.simulated[r] - recorded
		if math.Abs(gained) < 1e-6 {
			gained = 0
		} else if residual < 0 && gained < 0 { // this broker's traffic is cheaper than the model's
			gained *= max(0, 1+residual/recorded)
		}
		b.simulated[r], b.saturated = b.demand[r]+gained, b.saturated || saturated
		if miss := residual - b.lasting[r]; first || math.Abs(miss) > significant+2.5*a.cost.CPUNoise*x.usage[r] {
			b.lasting[r] = residual
		} else {
			b.lasting[r] += miss / 5
		}
	}
	_, r := highest(b.demand, a.weight)
	distance := func(m *moment) float64 { return math.Abs(b.fractions(a.work(m.recorded[b.id]))[r] - mean.recorded[r]) }
	b.moment = slices.MinFunc(mean.moments, func(x, y *moment) int { return cmp.Compare(distance(x), distance(y)) })
	return b
}

// simulatedPeak takes in a report, and returns the highest utilization that the simulated brokers would have reported.
// recorded is the highest one in the report.
func (a *anchors) simulatedPeak(r *report, recorded float64) (peak float64) {
	readings, saturated := make(map[string]reading, len(r.readings)), false
	for _, x := range r.readings {
		readings[x.broker] = x
	}
	now := a.momentAt(r.at)
	for _, x := range r.readings {
		if _, simulated := now.recorded[x.broker]; !simulated {
			u, _ := highest(x.usage, a.weight)
			peak = max(peak, u)
		} else if _, kept := now.simulated[x.broker]; !kept {
			a.update(x, r.at)
		}
	}
	for id := range now.simulated {
		x, listed := readings[id]
		x.broker = id
		b := a.update(x, r.at)
		u, resource := highest(b.simulated, a.weight)
		if demand, _ := highest(b.demand, a.weight); !b.saturated && (listed || !a.resized) {
			u -= max(0, demand-recorded) // overload that no broker reported is on neither side
		}
		if resource == loadmodel.CPU && !a.resized { // a broker cannot report more CPU than it has
			u = min(u, max(recorded, a.weight[resource]))
		}
		peak, saturated = max(peak, u), saturated || b.saturated
	}
	if saturated && !a.resized {
		return min(peak, recorded)
	}
	return peak
}

// marginal reports whether the simulated brokers are overloaded only by the uncertain part of the CPU that they gained.
// A price that includes idle CPU overstates what more traffic costs. Call it after simulatedPeak.
func (a *anchors) marginal(r *report) bool {
	if !a.model.idlePriced || a.resized {
		return false
	}
	for id := range a.momentAt(r.at).simulated {
		b := a.broker(id)
		least := b.simulated
		least[loadmodel.CPU] -= (1 - leastGain) * max(0, least[loadmodel.CPU]-b.demand[loadmodel.CPU])
		if u, _ := highest(least, a.weight); u > scoreboard.Overloaded {
			return false
		}
	}
	return true
}

// momentAt returns the frame at a Unix ms, or the nearest one.
func (a *anchors) momentAt(at int64) *moment {
	i := len(a.moments) - 1
	for i > 0 && a.moments[i].at > at {
		i--
	}
	return a.moments[i]
}
