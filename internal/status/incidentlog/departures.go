package incidentlog

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
)

// departure is a broker that has stopped answering, left the registry or restarted. Times are Unix ms.
type departure struct {
	before  *balance.Snapshot // the last observation in which it answered
	since   int64
	noticed int64
	back    int64 // when it started again; 0 = it has not
}

// sessionTime is how long, in ms, a lost broker stays in the registry with Pulsar's default settings.
const sessionTime = 30_000

// answer is an observation in which a broker has answered.
type answer struct {
	snap *balance.Snapshot
	at   int64 // see certainAt
}

// certainAt returns when the brokers that seem to answer were running, in Unix ms. A standby does not ping them, so it
// knows that only from the leader's last cycle and from the registry.
func (o Observation) certainAt() int64 {
	now, doubt := o.Cycle.Snapshot.Now, int64(sessionTime)
	if o.Mirrored { // later cycles may not have been logged, so this halves the error either way
		doubt /= 2
	}
	return min(now, max(o.Cycle.At, now-doubt))
}

// lapse is a time in which observations failed or were late. Times are Unix ms.
type lapse struct {
	answered    map[string]answer // before it
	from, until int64
}

// maxLapses bounds the lapses that are kept, because each holds on to a snapshot.
const maxLapses = 3

// departures dates the losses of brokers. The guard counts a loss only once Ballast leads and can plan, and the loss
// itself can prevent both.
type departures struct {
	answered map[string]answer // by broker: the last observation of its current run
	gone     map[string]*departure
	lapses   []lapse // recent ones, oldest first

	began   int64 // Unix ms of the first observation
	latest  int64 // Unix ms of the last one
	planned int64 // Unix ms of the last cycle of the leader before this process's latest election
}

// observe takes in an observation.
func (all *departures) observe(o Observation) {
	snap := o.Cycle.Snapshot
	if all.began == 0 {
		all.began, all.answered, all.gone = snap.Now, map[string]answer{}, map[string]*departure{}
	}
	all.noteLapse(snap.Now, o.Interval)
	for id, last := range all.answered {
		started := startOf(last.snap, id)
		if snap.BrokerIndex(id) < 0 || o.silent(id) || started > 0 && !sameRun(started, startOf(snap, id)) {
			// An observation that was due and did not arrive has probably waited for this broker.
			all.gone[id] = &departure{before: last.snap, since: min(snap.Now, last.at+o.Interval), noticed: snap.Now}
			delete(all.answered, id)
		}
	}
	maps.DeleteFunc(all.gone, func(id string, d *departure) bool { return snap.Now-d.noticed > 2*memory && !o.silent(id) })
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if o.silent(b.ID) {
			continue
		}
		if d := all.gone[b.ID]; d != nil && d.back == 0 {
			switch started := startOf(d.before, b.ID); {
			case started == 0 || sameRun(started, b.StartedAt):
				delete(all.gone, b.ID)
			case b.StartedAt == 0: // it is not known yet which run this is
				continue
			default:
				d.back = b.StartedAt
				all.backdate(b.ID, d, o.Interval)
			}
		}
		all.answered[b.ID] = answer{snap, o.certainAt()}
	}
}

// noteLapse takes in the time of an observation and the interval at which they are due, in ms.
func (all *departures) noteLapse(now, interval int64) {
	all.lapses = slices.DeleteFunc(all.lapses, func(l lapse) bool { return now-l.until > memory })
	switch n := len(all.lapses); {
	case all.latest == 0, now-all.latest <= 2*interval:
	case n > 0 && all.lapses[n-1].until == all.latest:
		all.lapses[n-1].until = now
	default:
		all.lapses = append(slices.Delete(all.lapses, 0, max(0, n+1-maxLapses)),
			lapse{maps.Clone(all.answered), all.latest, now})
	}
	all.latest = now
}

// backdate corrects a departure by the start of the broker's next run. That is learned some observations after the
// broker answers again, so its latest answers can have been those of the next run. A broker that has started during a
// lapse was last seen before it.
func (all *departures) backdate(broker string, d *departure, interval int64) {
	for _, l := range all.lapses {
		last, answered := l.answered[broker]
		if answered && l.from < d.back && d.back <= l.until+interval && last.at+interval < d.since {
			d.before, d.since = last.snap, last.at+interval
		}
	}
	d.since = min(d.since, d.back)
}

func sameRun(startedBefore, started int64) bool { return started != 0 && started <= startedBefore }

// startOf returns when a broker started, in Unix ms, or 0 if that is unknown.
func startOf(snap *balance.Snapshot, broker string) int64 {
	if i := snap.BrokerIndex(broker); i >= 0 {
		return snap.Brokers[i].StartedAt
	}
	return 0
}

// since returns when a broker was lost, in Unix ms, or the given time if nothing shows that it was earlier.
func (all *departures) since(broker string, snap *balance.Snapshot, latest int64) int64 {
	if d := all.gone[broker]; d != nil {
		if d.noticed-d.before.Now > memory && !all.leftNone(d) { // it can have happened at any time since
			return min(latest, d.noticed)
		}
		return min(latest, d.since)
	}
	started := startOf(snap, broker)
	unseen := snap.BrokerIndex(broker) < 0 || all.planned < started && started <= all.began
	if unseen && all.planned < all.began && all.began-all.planned <= memory {
		return min(latest, all.planned)
	}
	return latest
}

// leftNone reports whether all other brokers were gone too when one departed.
func (all *departures) leftNone(d *departure) bool {
	for _, id := range d.before.BrokerIDs() {
		other := all.gone[id]
		if other == nil || other.since > d.since+onsetTime || other.back != 0 && other.back < d.since {
			return false
		}
	}
	return true
}

// firstBack returns when the first broker started again after a time, in Unix ms, or 0.
func (all *departures) firstBack(after int64) (first int64) {
	for _, d := range all.gone {
		if d.back > after && (first == 0 || d.back < first) {
			first = d.back
		}
	}
	return first
}
