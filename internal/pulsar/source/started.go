package source

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// start is when one run of a Modular broker began, in Unix ms.
type start struct {
	reported int64 // by the broker's clock
	at       int64 // by ours
}

// addStartTimes takes the start times of Modular brokers from their load reports. Each is converted to our clock once,
// so that it does not move when the broker's clock is set. A Simple report's startTimestamp is the time of the report.
func (l *reportedLook) addStartTimes() {
	before := l.starts
	l.starts = make(map[string]start, len(before))
	for i := range l.snap.Brokers {
		b := &l.snap.Brokers[i]
		s, known := before[b.ID]
		if reported := l.reportedStart(b); reported > 0 && reported != s.reported {
			ahead := cluster.ContactWith(l.o.Cluster, b.ID).Ahead
			s, known = start{reported, max(1, min(reported-ahead.Milliseconds(), l.snap.Now))}, true
		}
		if known {
			l.starts[b.ID], b.StartedAt = s, s.at
		}
	}
}

// reportedStart is the startTimestamp of a broker's current run, or 0. The clock of a broker that has not answered is
// unknown, and a report from before it joined is of its previous run.
func (l *reportedLook) reportedStart(b *balance.Broker) int64 {
	e, ok := l.reports.Get(b.ID)
	if !ok || e.Value.local == nil || b.Version == "" || e.Received.UnixMilli() < b.StartedAt {
		return 0
	}
	return e.Value.local.StartTimestamp
}
