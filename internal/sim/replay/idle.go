package replay

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// saturation is the utilization from which a reading may understate demand.
const saturation = 0.97

// steadyReadings keeps an evenly spaced selection of the readings that brokers took under steady traffic.
type steadyReadings struct {
	brokers       map[string]*steadyBroker
	samples, skip int // one sample in skip+1 is kept
}

type steadyBroker struct {
	bytes    float64 // per second, when its traffic last changed
	since    int64   // Unix ms of that change
	readings []steadyReading
}

type steadyReading struct {
	traffic     loadmodel.Traffic
	utilization loadmodel.Vector
}

func (s *steadyReadings) add(snap *balance.Snapshot) {
	const change, settling, most = 0.15, 2 * 60_000, 256
	if s.brokers == nil {
		s.brokers = map[string]*steadyBroker{}
	}
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		traffic, _ := loadmodel.Reported(b)
		x := cmp.Or(s.brokers[b.ID], &steadyBroker{bytes: traffic.Bytes()})
		if s.brokers[b.ID] = x; math.Abs(traffic.Bytes()-x.bytes) > change*x.bytes {
			x.bytes, x.since = traffic.Bytes(), snap.Now
		}
		u := utilizationOf(b.Load)
		if s.samples%(s.skip+1) == 0 && snap.Now-x.since >= settling && slices.Max(u[:]) < saturation {
			x.readings = append(x.readings, steadyReading{traffic, u})
		}
	}
	if s.samples++; s.samples == most*(s.skip+1) {
		s.skip = 2*s.skip + 1
		for _, x := range s.brokers {
			for i := 0; i < len(x.readings); i += 2 {
				x.readings[i/2] = x.readings[i]
			}
			x.readings = x.readings[:(len(x.readings)+1)/2]
		}
	}
}

// liftSaturated raises the CPU of saturated brokers to what their traffic costs on the other busy ones. Their readings
// would otherwise make that traffic seem cheap.
func liftSaturated(brokers []balance.Broker) {
	const busy = 0.2
	var perByte, perMessage []float64
	for i := range brokers {
		t, _ := loadmodel.Reported(&brokers[i])
		d := brokers[i].Load
		if u := utilizationOf(d)[loadmodel.CPU]; u >= busy && u < saturation && t.Bytes() > 0 && t.Messages > 0 {
			perByte, perMessage = append(perByte, d.CPU.Usage/t.Bytes()), append(perMessage, d.CPU.Usage/t.Messages)
		}
	}
	for i := 0; i < len(brokers) && len(perByte) > 0; i++ {
		t, _ := loadmodel.Reported(&brokers[i])
		if d := brokers[i].Load; utilizationOf(d)[loadmodel.CPU] >= saturation {
			d.CPU.Usage = max(d.CPU.Usage, min(quantile(perByte, 0.4)*t.Bytes(), quantile(perMessage, 0.4)*t.Messages))
		}
	}
}

// finish separates what brokers use when idle from what traffic costs. The load model prices both as traffic, which
// overstates what a move relieves.
func (c *calibration) finish() {
	slope, explained := c.cpuSlope()
	if c.idlePriced = slope == 1 && !explained; slope < 1 {
		for _, price := range []*loadmodel.Vector{&c.perByteIn, &c.perByteOut, &c.perMessage} {
			price[loadmodel.CPU] *= slope
		}
		if explained { // what was attributed to bundles and hosts was idle CPU
			clear(c.costs)
			for _, a := range c.brokers {
				a.bundleCPU, a.backgroundCPU = 0, 0
			}
		}
	}
	for id, a := range c.brokers {
		for r := range a.fixed {
			if c.weight[r] == 0 {
				continue
			}
			attributed := loadmodel.Vector{loadmodel.CPU: a.bundleCPU}[r]
			var rests []float64
			for _, x := range c.steady.brokers[id].readings {
				if x.utilization[r] > 0 {
					rests = append(rests, x.utilization[r]*a.capacity[r]-c.price(r, x.traffic))
				}
			}
			mean := a.utilization[r]*a.capacity[r] - c.price(r, a.traffic) - attributed
			if len(rests) > 0 { // load that comes and goes is not fixed
				mean = quantile(rests, 0.1) - attributed
			}
			a.fixed[r] = max(0, mean)
		}
	}
	c.steady, c.before = steadyReadings{}, nil
}

func (c *calibration) price(r int, t loadmodel.Traffic) float64 {
	return c.perByteIn[r]*t.BytesIn + c.perByteOut[r]*t.BytesOut + c.perMessage[r]*t.Messages
}

// cpuSlope returns the fraction of the CPU price that really follows traffic, or 1 if the readings do not show it.
// explained says that this fraction and one idle utilization fit every broker.
func (c *calibration) cpuSlope() (slope float64, explained bool) {
	const fewest, leastSlope, mostIdle, tolerance = 3, 0.4, 0.25, 0.03
	var all []cpuPoint
	var brokers [][]cpuPoint
	var slopes []float64
	for _, id := range slices.Sorted(maps.Keys(c.brokers)) {
		var own []cpuPoint
		for _, x := range c.steady.brokers[id].readings {
			if u := x.utilization[loadmodel.CPU]; u > 0 {
				own = append(own, cpuPoint{c.price(loadmodel.CPU, x.traffic) / c.brokers[id].capacity[loadmodel.CPU], u})
			}
		}
		if len(own) > 0 {
			all, brokers, slopes = append(all, own...), append(brokers, own), append(slopes, slopesOf(own)...)
		}
	}
	if len(slopes) < fewest { // brokers are compared only as a last resort: their sizes may be guesses
		slopes = slopesOf(all)
	}
	if len(slopes) < fewest {
		return 1, false
	}
	slope = quantile(slopes, 0.5)
	rest := func(points []cpuPoint, q float64) float64 {
		rests := make([]float64, len(points))
		for i, p := range points {
			rests[i] = p.reported - slope*p.priced
		}
		return quantile(rests, q)
	}
	idle := rest(all, 0.5)
	if slope < leastSlope || idle > mostIdle {
		return 1, false
	}
	return slope, !slices.ContainsFunc(brokers, func(own []cpuPoint) bool {
		return rest(own, 0.8) > idle+tolerance || rest(own, 0.2) < idle-tolerance
	})
}

// cpuPoint is a broker's CPU utilization as the price of its traffic, and as reported.
type cpuPoint struct{ priced, reported float64 }

// slopesOf pairs the lightest points with the heaviest, as long as they are far enough apart to outweigh noise.
func slopesOf(points []cpuPoint) (slopes []float64) {
	const apart = 0.1
	slices.SortStableFunc(points, func(a, b cpuPoint) int { return cmp.Compare(a.priced, b.priced) })
	for i, k := 0, len(points)-1; i < k && points[k].priced-points[i].priced >= apart; i, k = i+1, k-1 {
		slopes = append(slopes, (points[k].reported-points[i].reported)/(points[k].priced-points[i].priced))
	}
	return slopes
}

// quantile sorts the values, of which there must be some.
func quantile(values []float64, q float64) float64 {
	slices.Sort(values)
	return values[int(q*float64(len(values)))]
}
