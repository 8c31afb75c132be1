package scoreboard

import (
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// inZones returns failure domains that take the brokers in turn, or nil for no zones.
func inZones(brokers, zones int) *policy.Set {
	if zones == 0 {
		return nil
	}
	domains := make([]policy.Domain, zones)
	for i := range brokers {
		d := &domains[i%zones]
		d.Name, d.Brokers = fmt.Sprint("zone-", i%zones), append(d.Brokers, simulate.BrokerID(i))
	}
	return policy.New(nil, nil, domains, nil)
}

// zoneOutage kills the first zone after 5 minutes. Five minutes later its brokers return, 10 seconds apart.
func zoneOutage(brokers, zones int) (changes []scenario.Change) {
	for i := 0; i < brokers; i += zones {
		id := simulate.BrokerID(i)
		changes = append(changes,
			scenario.Change{After: 5 * time.Minute, What: "lost", Do: func(c *simulate.Cluster) error { return c.Kill(id) }},
			scenario.Change{After: 10*time.Minute + time.Duration(i/zones)*10*time.Second, What: "back",
				Do: func(c *simulate.Cluster) error { return c.Restart(id) }})
	}
	return changes
}

// namespaceSurges is a scale-out from six brokers to nine. Three namespaces have the bundles with the most traffic for
// their topics, which a plan would rather move than any other, and then each of them surges as a whole.
func namespaceSurges(seed uint64) scenario.Scenario {
	const before, after, zones, busy, bundles, factor = 6, 9, 3, 3, 6, 2.5
	s := town{seed: seed, sizes: alike(before), bundles: 96, load: 0.42, skew: 0.2, shape: flicker}.scenario()
	s.Config.Policies = inZones(after, zones)
	for i := before; i < after; i++ {
		s.Changes = append(s.Changes, scenario.Change{After: 5*time.Minute + time.Duration(i-before)*3*time.Minute,
			What: "scale-out", Do: func(c *simulate.Cluster) error { return c.AddBroker(machine(i, 1)) }})
	}
	for k := range busy {
		ns := simulate.Namespace{Name: fmt.Sprint("shop/busy-", k)}
		for i := range bundles {
			ns.Bundles = append(ns.Bundles, simulate.Bundle{Owner: simulate.BrokerID(i % before), NumTopics: 4,
				Traffic: carrying((0.09 - 0.01*float64(k)) * full), Shape: flicker(i, seed<<16+uint64(1000+k*bundles+i))})
		}
		s.Config.Namespaces = append(s.Config.Namespaces, ns)
		at := time.Duration(20+13*k) * time.Minute
		s.Changes = append(s.Changes,
			scenario.Change{After: at, What: "surge", Do: func(c *simulate.Cluster) error { return c.Scale(ns.Name, factor) }},
			scenario.Change{After: at + 8*time.Minute, What: "end of the surge",
				Do: func(c *simulate.Cluster) error { return c.Scale(ns.Name, 1/factor) }})
	}
	return s
}
