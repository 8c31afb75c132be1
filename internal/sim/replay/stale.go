package replay

import (
	"math"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/sim/recording"
)

// staleDrift is the fraction of a broker's totals that its bundles can differ by without a correction.
const staleDrift = 0.1

// correctStale scales the bundles whose rates did not change with their broker's totals, so that they add up again.
// Rates of unpublished and recently moved bundles can be minutes old, which would hide a surge. A correction lasts
// until the bundle is measured again.
func (d *Demands) correctStale(s *recording.Sample, previous []recording.Broker, previousAt int64) {
	type sums struct {
		total, fresh, stale float64
		unknown             bool // a bundle is unmeasured, or between owners: the totals may or may not include it
	}
	updated := map[string]*sums{}
	for i, b := range d.brokers {
		if i < len(previous) && previous[i].ID == b.ID && previous[i].Traffic != b.Traffic && b.Reporting &&
			previousAt-d.movedAt[b.ID] > loadmodel.Interval(d.settings) { // the totals cover only its current bundles
			updated[b.ID] = &sums{total: b.Traffic.Bytes()}
		}
	}
	var stale []*trackedBundle
	for i := range s.Bundles {
		b, t := &s.Bundles[i], &d.bundles[i]
		fresh := t.scale == 0 || b.Traffic != t.traffic
		if fresh {
			t.traffic, t.scale = b.Traffic, 1
		}
		switch x := updated[t.owner]; {
		case x == nil || !d.active(i, s.At):
		case !b.Measured || b.Owner == "":
			x.unknown = true
		case fresh:
			x.fresh += b.Traffic.Bytes()
		default:
			x.stale, stale = x.stale+b.Traffic.Bytes(), append(stale, t)
		}
	}
	for _, t := range stale {
		const maxScale = 10 // nearly idle bundles say nothing about where the traffic is
		x := updated[t.owner]
		if t.scale = 1; !x.unknown && x.stale > 0 && math.Abs(x.total-x.fresh-x.stale) > staleDrift*x.total {
			t.scale = min(max((x.total-x.fresh)/x.stale, 1.0/maxScale), maxScale)
		}
	}
}
