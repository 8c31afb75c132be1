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
		unmeasured          bool // estimate assigns the difference instead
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
		case b.Owner == "": // the totals may or may not include it
			delete(updated, t.owner)
		case !b.Measured:
			x.unmeasured = true
		case fresh:
			x.fresh += b.Traffic.Bytes()
		default:
			x.stale, stale = x.stale+b.Traffic.Bytes(), append(stale, t)
		}
	}
	for _, t := range stale {
		const maxScale = 10 // nearly idle bundles say nothing about where the traffic is
		x := updated[t.owner]
		if x == nil {
			continue
		}
		if t.scale = 1; !x.unmeasured && x.stale > 0 && math.Abs(x.total-x.fresh-x.stale) > staleDrift*x.total {
			t.scale = min(max((x.total-x.fresh)/x.stale, 1.0/maxScale), maxScale)
		}
	}
}
