package whatif

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/model/sizing"
)

// ZoneLoss is what the loss of one zone would do.
type ZoneLoss struct {
	Zone    string  `json:"zone"`
	Brokers int     `json:"brokers"` // that are lost
	Bundles int     `json:"bundles"` // that need another owner
	Highest float64 `json:"highest"` // usage of the hottest broker once they have one
	On      string  `json:"on"`      // which that is
	Average float64 `json:"average"`
	// Rebalanced is the highest usage once the remaining brokers are balanced, with splits where needed.
	Rebalanced float64 `json:"rebalanced"`
	Stuck      int     `json:"stuck,omitempty"` // bundles that no broker may take
	OK         bool    `json:"ok"`              // nothing is stuck, and Rebalanced is within the limit
}

// checkZones returns an error that lists the zones if one of the lost ones does not exist.
func checkZones(snap *balance.Snapshot, lost []string) error {
	zones := placement.ZonesOf(snap.Brokers)
	for _, name := range lost {
		if len(zones) == 0 {
			return fmt.Errorf("cannot lose zone %q: no broker has a zone; see docs/zones.md", name)
		}
		if zones.Index(name) < 0 {
			var names []string
			for _, z := range zones {
				names = append(names, z.Name)
			}
			return fmt.Errorf("no registered broker is in zone %q: the zones are %s", name, strings.Join(names, ", "))
		}
	}
	return nil
}

// lost returns the brokers that a scenario loses, alone or with their zone.
func (s Scenario) lost(snap *balance.Snapshot) []string {
	lost := slices.Clone(s.Lose)
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; slices.Contains(s.LoseZones, b.Zone) && !slices.Contains(lost, b.ID) {
			lost = append(lost, b.ID)
		}
	}
	return lost
}

// zoneLosses returns what the loss of each zone would do, the worst first. It returns nil while a broker's load is
// unknown, because the result would be too good.
func (f failures) zoneLosses(limit float64) (out []ZoneLoss) {
	snap := f.snap
	if slices.ContainsFunc(snap.Brokers, func(b balance.Broker) bool { return silent(&b) }) {
		return nil
	}
	balanced := sizing.ZoneLosses(snap, f.drained)
	for _, z := range placement.ZonesOf(snap.Brokers) {
		l := ZoneLoss{Zone: z.Name, Brokers: len(z.Brokers)}
		if len(z.Brokers) == len(snap.Brokers) {
			for _, b := range f.brokers(snap) {
				l.Bundles, l.Stuck = l.Bundles+b.Bundles, l.Stuck+b.Bundles
			}
			return []ZoneLoss{l}
		}
		x := f.fail(z.Brokers, false, 1)
		top, mean := busiest(f.brokers(x.Snapshot))
		l.Bundles, l.Stuck, l.Average = x.moved+len(x.nowhere), len(x.nowhere), mean
		l.Highest, l.On, l.Rebalanced = top.Usage, top.ID, top.Usage
		if i := slices.IndexFunc(balanced, func(b sizing.ZoneLoss) bool { return b.Zone == z.Name }); i >= 0 {
			l.Rebalanced = min(l.Highest, balanced[i].Utilization)
		}
		l.OK = l.Stuck == 0 && l.Rebalanced <= limit
		out = append(out, l)
	}
	beyond := func(l ZoneLoss) float64 { return max(l.Rebalanced, limit) }
	slices.SortStableFunc(out, func(a, b ZoneLoss) int {
		return cmp.Or(cmp.Compare(b.Stuck, a.Stuck), cmp.Compare(beyond(b), beyond(a)), cmp.Compare(b.Highest, a.Highest))
	})
	return out
}
