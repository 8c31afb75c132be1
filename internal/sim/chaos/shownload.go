package chaos

import (
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

const (
	// loadTolerance is the error that shown traffic may have, as a fraction of the truth.
	loadTolerance = 0.1
	// statisticsPeriod is the time over which brokers average their rates.
	statisticsPeriod = time.Minute
	// reportPeriod is how long a broker takes to publish new statistics.
	reportPeriod = 5 * time.Second
	// idleTraffic is the bytes/s that count as none.
	idleTraffic = messageBytes
)

// showsFalseLoad: once nobody has waited for two minutes, the traffic shown for each broker is that of its topics.
func showsFalseLoad(t *trace) *Violation {
	for _, cy := range t.cycles {
		if !t.steady(cy.at) {
			continue
		}
		for _, b := range cy.loads {
			if !b.Known || b.Trouble != "" || t.changesBundles(b.Name, cy.at) {
				continue
			}
			low, high := t.traffic(b.Name, cy.at)
			if b.Load < (1-loadTolerance)*low-idleTraffic || b.Load > (1+loadTolerance)*high+idleTraffic {
				return violation(cy.at, "%s is shown with %.0f kB/s, but its topics have had %.0f to %.0f kB/s for %v",
					b.Name, b.Load/1000, low/1000, high/1000, statisticsLag)
			}
		}
	}
	return nil
}

// steady reports whether brokers have had the time to report their true demand: nobody has waited, no event has changed
// the cluster, and none hides it.
func (t *trace) steady(at time.Duration) bool {
	from := at - statisticsLag - reportPeriod
	_, disturbed := t.during(from, at, func(e Event) bool {
		k := kindOf(e)
		return k.begin != nil && (e.At >= from || e.end() <= at) || k.ofTopics() || k.hinders && e.Kind != pause
	})
	behind := func(b bundle) bool { return b.wait >= noticeable && (b.Connected || b.wait > reconnect) }
	return from >= 0 && !disturbed && !t.ever(statisticsLag, at, func(f *frame) bool { return f.has(behind) })
}

// changesBundles reports whether a broker gains or loses a bundle so near a time that its owner may be in doubt.
// It loses a segment when that is sealed.
func (t *trace) changesBundles(id string, at time.Duration) bool {
	own := func(f *frame) (names []string) {
		for _, b := range f.bundles {
			if sealed := cluster.IsSegment(b.Topics[0]) && b.Demand == 0; b.Owner == id && !sealed {
				names = append(names, b.Name)
			}
		}
		return names
	}
	present := own(t.at(at))
	return t.ever(ownerNotice+reconnect, at+reconnect, func(f *frame) bool { return !slices.Equal(own(f), present) })
}

// traffic returns the lowest and the highest bytes/s, in and out, that the present topics of a broker have had in any
// minute that its statistics can cover. A segment counts as it is now, because its past belongs to its parents.
func (t *trace) traffic(id string, at time.Duration) (low, high float64) {
	low = math.Inf(1)
	for end := at - statisticsLag - reportPeriod + statisticsPeriod; end <= at; end += time.Second {
		var messages float64
		for _, b := range t.at(at).bundles {
			if b.Owner == id && cluster.IsSegment(b.Topics[0]) {
				messages += b.Demand * statisticsPeriod.Seconds() / t.Cluster.weight(b.Namespace)
				continue
			}
			for i := 0; b.Owner == id && i < len(b.Topics); i++ {
				sent := t.sent[b.Topics[i]]
				messages += (sent[t.index(end)] - sent[t.index(end-statisticsPeriod)]) / t.Cluster.weight(b.Namespace)
			}
		}
		bytes := 2 * messageBytes * messages / statisticsPeriod.Seconds()
		low, high = min(low, bytes), max(high, bytes)
	}
	return low, high
}
