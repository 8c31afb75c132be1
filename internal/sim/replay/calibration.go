package replay

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

// calibration averages what the load model makes of the recorded broker reports, so that simulated brokers behave like
// the recorded ones.
type calibration struct {
	settings  *settings.Settings
	before    *balance.Snapshot // the last one, with its History
	weight    loadmodel.Vector  // 0 for a resource that does not count
	brokers   map[string]*brokerAverage
	published bool               // some broker has published its real limits
	from      int64              // Unix ms of the first sample
	cpuLimits map[string]float32 // by broker: the latest guess

	seconds float64 // the weight of all samples
	costs   bundleCosts
	noise   cpuNoise
	steady  steadyReadings

	idlePriced bool // the readings did not show idle CPU, so the price of traffic includes it; set by finish

	bytes                             float64 // the weight of the prices: busy times tell the most
	perByteIn, perByteOut, perMessage loadmodel.Vector
}

type brokerAverage struct {
	seconds               float64
	capacity, utilization loadmodel.Vector
	traffic               loadmodel.Traffic
	bundleCPU             float64          // attributed to the bundles that it owned
	backgroundCPU         float64          // the exceptional part, which balancing compensates
	fixed                 loadmodel.Vector // usage without traffic; set by finish
}

func newCalibration(s *settings.Settings) calibration {
	return calibration{settings: s, before: &balance.Snapshot{}, brokers: map[string]*brokerAverage{},
		cpuLimits: map[string]float32{}, costs: bundleCosts{}, noise: cpuNoise{last: map[string]cpuReading{}}}
}

func usageOf(b *recording.Broker) event.SystemResourceUsage {
	convert := func(u recording.Usage) event.ResourceUsage {
		return event.ResourceUsage{Usage: float64(u.Usage), Limit: float64(u.Limit)}
	}
	return event.SystemResourceUsage{CPU: convert(b.CPU), BandwidthIn: convert(b.BandwidthIn),
		BandwidthOut: convert(b.BandwidthOut)}
}

// reportedPeak is the highest CPU or network utilization that a broker reported itself.
func (c *calibration) reportedPeak(s *recording.Sample) (peak float64) {
	for i := range s.Brokers {
		peak = max(peak, load.WeightedMax(usageOf(&s.Brokers[i]), load.WeightsOf(c.settings)))
	}
	return peak
}

// add takes in a sample that stands for so many seconds.
func (c *calibration) add(s *recording.Sample, seconds float64) {
	snap := &balance.Snapshot{Now: s.At, Settings: c.settings}
	for _, b := range s.Brokers {
		if u, t := usageOf(&b), trafficOf(b.Traffic); b.Reporting {
			if c.resized(&b, s.At) || !b.Estimated && !c.published {
				c.published = c.published || !b.Estimated
				c.before, c.bytes = &balance.Snapshot{}, 0 // the prices so far were in guessed units
				clear(c.costs)
				for _, a := range c.brokers {
					a.bundleCPU, a.backgroundCPU = 0, 0
				}
			}
			c.noise.add(&b)
			snap.Brokers = append(snap.Brokers, balance.Broker{ID: b.ID, StartedAt: s.At, LoadHeard: s.At,
				Estimated: b.Estimated,
				Load: &event.BrokerLoadData{CPU: u.CPU, BandwidthIn: u.BandwidthIn, BandwidthOut: u.BandwidthOut,
					MsgRateIn: t.MsgIn, MsgRateOut: t.MsgOut, MsgThroughputIn: t.BytesIn, MsgThroughputOut: t.BytesOut}})
		}
	}
	liftSaturated(snap.Brokers)
	if unexplained(c.before.History) {
		snap.Bundles = bundlesOf(s)
	} else {
		c.before = &balance.Snapshot{History: c.before.History}
	}
	snap.History = loadmodel.Reconcile(c.before, snap.Index())
	c.before, seconds = snap, seconds*c.trust(snap.History)
	attributed := c.costs.add(snap, seconds, c.seconds)
	c.seconds += seconds
	scale, bytes := loadmodel.NewScale(snap), seconds
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		traffic, _ := loadmodel.Reported(b)
		a := cmp.Or(c.brokers[b.ID], &brokerAverage{})
		a.seconds += seconds
		part := seconds / a.seconds
		blend(&a.utilization, utilizationOf(b.Load), part)
		a.capacity, a.traffic = scale.Capacity[i], a.traffic.Times(1-part).Plus(traffic.Times(part))
		a.backgroundCPU += part * (scale.Background[i] - a.backgroundCPU)
		a.bundleCPU += part * (attributed[b.ID] - a.bundleCPU)
		c.brokers[b.ID], bytes = a, bytes+seconds*traffic.Bytes()
	}
	if scale.Measured && c.reportedPeak(s) > 0 {
		c.weight = scale.Weight
	}
	c.steady.add(snap)
	c.bytes += bytes
	blend(&c.perByteIn, scale.Cost(loadmodel.Traffic{BytesIn: 1}), bytes/c.bytes)
	blend(&c.perByteOut, scale.Cost(loadmodel.Traffic{BytesOut: 1}), bytes/c.bytes)
	blend(&c.perMessage, scale.Cost(loadmodel.Traffic{Messages: 1}), bytes/c.bytes)
}

// resized reports whether a broker's guessed size has just been corrected. An import finds the sizes in its first few
// samples, and until then unequal brokers seem to have traffic of unequal cost.
func (c *calibration) resized(b *recording.Broker, at int64) bool {
	const change, early = 1.25, 10 * 60_000
	before, now := c.cpuLimits[b.ID], b.CPU.Limit
	if c.from = cmp.Or(c.from, at); !b.Estimated || now == 0 || at-c.from > early {
		return false
	}
	c.cpuLimits[b.ID] = now
	return before > 0 && max(before, now) > change*min(before, now)
}

// trust weighs a sample. The model needs some minutes to notice CPU that traffic does not explain, and then presumes a
// cause until moves have tested it. What it believed meanwhile says little.
func (c *calibration) trust(h *loadstate.History) float64 {
	const little, learning = 0.01, 10 * 60 // s
	if len(h.Bundles) == 0 {
		return 1
	}
	if len(c.costs) == 0 && c.seconds < learning {
		c.seconds, c.bytes = little*little*c.seconds, little*little*c.bytes
		for _, a := range c.brokers {
			a.seconds *= little * little
		}
	}
	for _, b := range h.Brokers {
		if b.MovedAt != 0 {
			return little
		}
	}
	return 1
}

func utilizationOf(d *event.BrokerLoadData) (v loadmodel.Vector) {
	for r, u := range [loadmodel.Resources]event.ResourceUsage{d.CPU, d.BandwidthIn, d.BandwidthOut} {
		if u.Limit > 0 {
			v[r] = u.Usage / u.Limit
		}
	}
	return v
}

func blend(mean *loadmodel.Vector, x loadmodel.Vector, part float64) {
	for r := range x {
		mean[r] += part * (x[r] - mean[r])
	}
}

// measured reports whether utilization is known. If not, only traffic can be compared.
func (c *calibration) measured() bool { return c.weight != loadmodel.Vector{} }

const kbitPerByte = 8.0 / 1000

// nicScale is 1 unless traffic bypasses the interface that brokers measure. The simulator charges every byte, so its
// interfaces are then that much larger.
func (c *calibration) nicScale() float64 {
	return kbitPerByte / max(c.perByteIn[loadmodel.BandwidthIn], c.perByteOut[loadmodel.BandwidthOut])
}

// cost leaves out the CPU cost of moves, because the recorded placement is measured without it.
func (c *calibration) cost() simulate.Cost {
	k := simulate.DefaultCost
	k.CPUPerMsg, k.CPUPerMB = c.perMessage[loadmodel.CPU], 1e6*c.perByteOut[loadmodel.CPU]
	k.Replicas = c.perByteIn[loadmodel.BandwidthOut] / kbitPerByte
	return k
}

// broker returns the simulated twin of a broker. One that was not recorded gets the median size and overhead.
func (c *calibration) broker(id string) simulate.Broker {
	a := c.brokers[id]
	if a == nil {
		var all []simulate.Broker
		for _, known := range slices.Sorted(maps.Keys(c.brokers)) {
			all = append(all, c.broker(known))
		}
		slices.SortStableFunc(all, func(a, b simulate.Broker) int {
			return cmp.Or(cmp.Compare(a.Cores, b.Cores), cmp.Compare(a.NICKbit, b.NICKbit),
				cmp.Compare(a.Background.CPU, b.Background.CPU))
		})
		median := all[(len(all)-1)/2]
		median.ID = id
		return median
	}
	fixed := a.fixed
	b := simulate.Broker{ID: id, Cores: a.capacity[loadmodel.CPU] / 100, Background: simulate.Background{
		CPU: fixed[loadmodel.CPU], InKbit: c.nicScale() * fixed[loadmodel.BandwidthIn],
		OutKbit: c.nicScale() * fixed[loadmodel.BandwidthOut]}}
	for _, r := range []int{loadmodel.BandwidthIn, loadmodel.BandwidthOut} { // the simulator has one speed for both
		if c.weight[r] > 0 {
			b.NICKbit = c.nicScale() * a.capacity[r]
		}
	}
	return b
}

func (c *calibration) backgroundCPU() map[string]float64 {
	out := map[string]float64{}
	for id, a := range c.brokers {
		out[id] = a.backgroundCPU
	}
	return out
}
