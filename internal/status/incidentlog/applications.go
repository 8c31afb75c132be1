package incidentlog

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// applications returns a sign for each namespace and broker with topics that wait for a reason of their own. Once a
// namespace has an incident, its topics count until they have caught up, whatever else delays their broker.
func (t *Tracker) applications(snap *balance.Snapshot) (all []sign) {
	scale := sync.OnceValue(func() *loadmodel.Scale { return loadmodel.NewScale(snap) })
	for i := range snap.Brokers {
		waits := map[string][]loadstate.TopicWait{}
		for _, w := range snap.Brokers[i].Waits {
			waits[event.NamespaceOf(w.Bundle)] = append(waits[event.NamespaceOf(w.Bundle)], w)
		}
		for _, namespace := range slices.Sorted(maps.Keys(waits)) {
			b := snap.Brokers[i]
			b.Waits = waits[namespace]
			known := slices.ContainsFunc(t.open, func(x *tracked) bool { return x.Namespace == namespace && x.End == 0 })
			if known {
				b.Delay.Cause = loadstate.CauseApplication
			}
			if topics, why := delay.Applications(&b); len(topics) > 0 && (known || !scale().Saturated(i)) {
				all = append(all, sign{kind: incident.Application, broker: b.ID, since: snap.Now,
					cause: incident.Cause(loadstate.CauseApplication), detail: t.names.In(why.Readable()),
					namespace: namespace, lag: lagsOf(&b)[namespace], age: ageOf(b.Waits, topics, snap.Now)})
			}
		}
	}
	return all
}

// ageOf returns how many ms before a time one of some topics was last read. A calm broker's topics are read in turn.
func ageOf(waits []loadstate.TopicWait, topics []string, now int64) int64 {
	var latest int64
	for _, w := range waits {
		if slices.Contains(topics, w.Topic) {
			latest = max(latest, w.At)
		}
	}
	return max(0, now-cmp.Or(latest, now))
}

// lagsOf returns the longest wait in each namespace that waits on a broker, in ms.
func lagsOf(b *balance.Broker) (lags map[string]int64) {
	for _, w := range b.Waits {
		if lag, namespace := int64(w.Write+w.Longest), event.NamespaceOf(w.Bundle); lag > lags[namespace] {
			if lags == nil {
				lags = map[string]int64{}
			}
			lags[namespace] = lag
		}
	}
	return lags
}

// catchUp follows the topics that lag after an incident has kept their clients waiting. They look like a slow
// application, but their lag shrinks. Times are Unix ms.
type catchUp struct {
	until   int64 // the lag is put down to the incident until then
	seen    int64 // when a reading last showed it
	checked int64 // when it began, or last proved to be shrinking
	lag     int64 // ms at that time; at first, the peak
	proven  bool
	stalled bool // the lag has not shrunk, so it is an application's
}

// note takes in the longest lag of an observation, in ms.
func (c *catchUp) note(o Observation, lag int64) {
	now := o.Cycle.Snapshot.Now
	if now-c.until > delay.ReceiveTime {
		*c = catchUp{checked: now, seen: c.seen}
	}
	c.until = now + o.Interval
	switch due := now-c.checked >= statisticsLag; {
	case due && lag < c.lag:
		c.checked, c.lag, c.proven = now, lag, true
	case due:
		c.until, c.stalled = c.checked, true
	case !c.proven:
		c.lag = max(c.lag, lag)
	}
}
