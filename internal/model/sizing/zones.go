package sizing

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// ZoneLoss is what the loss of a zone leaves, once the other brokers are balanced.
type ZoneLoss struct {
	Zone        string  `json:"zone"`
	Utilization float64 `json:"utilization"`     // of the most loaded broker, a fraction; it can exceed 1
	Stuck       int     `json:"stuck,omitempty"` // bundles that isolation policies allow on no remaining broker
	Fits        bool    `json:"fits"`            // nothing is stuck, and no broker is above the overload threshold
}

// ZoneLosses returns the loss of each zone, the worst first. Drained brokers receive nothing, and brokers without a
// zone survive. It returns nil with fewer than two zones, or if a broker's load or a policy is unknown.
func ZoneLosses(snap *balance.Snapshot, drained []string) []ZoneLoss {
	zones := placement.ZonesOf(snap.Brokers)
	if len(zones) < 2 || !reporting(snap) {
		return nil
	}
	p, ok := newPacking(snap, 1, min(loadmodel.NewScale(snap).Threshold, 1))
	if !ok {
		return nil
	}
	return p.zoneLosses(len(snap.Brokers), zones, drained...)
}

// zoneLosses is ZoneLosses for the first n brokers.
func (p *packing) zoneLosses(n int, zones placement.Zones, drained ...string) (losses []ZoneLoss) {
	view := p.policies.Over(p.brokers[:n]).Without(drained...)
	for _, z := range zones {
		remaining := p.without(view, z)
		l := ZoneLoss{Zone: z.Name, Utilization: math.Round(1e4*p.lowestPeak(n, remaining)) / 1e4}
		for k, c := range p.classes {
			if len(remaining[k]) == 0 {
				l.Stuck += c.bundles
			}
		}
		l.Fits = l.Stuck == 0 && l.Utilization <= p.model.Threshold
		losses = append(losses, l)
	}
	slices.SortStableFunc(losses, func(a, b ZoneLoss) int {
		return cmp.Or(cmp.Compare(b.Stuck, a.Stuck), cmp.Compare(b.Utilization, a.Utilization))
	})
	return losses
}

// without returns the brokers of each class after the loss of a zone.
func (p *packing) without(view *policy.View, z placement.Zone) [][]int {
	lost := slices.DeleteFunc(slices.Clone(z.Brokers), func(id string) bool { return view.Index(id) < 0 })
	return allowed(view.Without(lost...), p.classes...)
}

// lowestPeak returns the usage of the most loaded broker in the tightest packing, to half a percentage point. It leaves
// out the classes that have no broker, and ignores the topic limit.
func (p *packing) lowestPeak(n int, allowed [][]int) float64 {
	const step = 0.005
	trial, stuck := *p, 0
	trial.maxTopics, trial.strict = math.Inf(1), true
	for k, c := range p.classes {
		if len(allowed[k]) == 0 {
			stuck += len(c.items)
		}
	}
	try := func(steps int) (peak float64, ok bool) {
		trial.target = float64(steps) * step
		placed, left := trial.pack(n, allowed)
		for b, sum := range placed {
			if sum != (item{}) {
				peak = max(peak, p.machines[b].Usage(sum.traffic))
			}
		}
		return peak, left <= stuck
	}
	enough := 256
	for _, ok := try(enough); !ok && enough < math.MaxInt32/2; _, ok = try(enough) {
		enough *= 2
	}
	peak, _ := try(1 + sort.Search(enough-1, func(i int) bool {
		_, ok := try(1 + i)
		return ok
	}))
	return peak
}

// zoneOverflow counts the bundles that do not fit on n brokers, summed over the loss of each zone. As in overflow, a
// pinned class is not expected to survive its broker.
func (p *packing) zoneOverflow(n int) (sum int) {
	view := p.policies.Over(p.brokers[:n])
	for _, z := range p.zones {
		remaining := p.without(view, z)
		_, left := p.pack(n, remaining)
		for k, c := range p.classes {
			if c.pinned && len(remaining[k]) == 0 {
				left -= len(c.items)
			}
		}
		sum += left
	}
	return sum
}

// strands reports whether the loss of some zone leaves a class without any of the first n brokers.
func (p *packing) strands(n int) bool {
	view := p.policies.Over(p.brokers[:n])
	return slices.ContainsFunc(p.zones, func(z placement.Zone) bool {
		return slices.ContainsFunc(p.without(view, z), func(brokers []int) bool { return len(brokers) == 0 })
	})
}

// zoneless counts the brokers without a zone.
func zoneless(snap *balance.Snapshot) int {
	return len(slices.DeleteFunc(slices.Clone(snap.Brokers), func(b balance.Broker) bool { return b.Zone != "" }))
}
