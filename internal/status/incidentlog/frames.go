package incidentlog

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

const (
	margin   = 60_000 // ms that are plotted before an incident and after it
	leastGap = 30_000 // ms beyond the cycle interval from which a plot shows that nothing was observed
)

// frame is what one observation adds to the plots.
type frame struct {
	at       int64   // Unix ms
	limit    float64 // the overload threshold; 0 = none
	readings []reading
}

// reading has the units of an incident.Point.
type reading struct {
	broker            string
	utilization, wait int64
	lags              map[string]int64 // by namespace: the wait of the subscription that is furthest behind
}

// remember keeps an observation, and forgets old ones and old moves.
func (t *Tracker) remember(o Observation) {
	snap := o.Cycle.Snapshot
	f := frame{at: snap.Now, readings: make([]reading, len(snap.Brokers))}
	if limit := loadmodel.NewScale(snap).Threshold; !math.IsInf(limit, 0) {
		f.limit = limit
	}
	for i := range snap.Brokers {
		b := &o.Load.Brokers[i]
		r := reading{b.Name, incident.Unknown, incident.Unknown, lagsOf(&snap.Brokers[i])}
		if b.Measured && b.Trouble == "" {
			r.utilization = int64(math.Round(100 * b.Usage))
		}
		if wait := int64(snap.Brokers[i].Delay.Wait); b.Delay != nil && (b.Trouble == "" || wait > 0) {
			r.wait = wait
		}
		f.readings[i] = r
	}
	t.frames = append(slices.DeleteFunc(t.frames, func(old frame) bool { return f.at-old.at > memory }), f)
	t.moves = slices.DeleteFunc(t.moves, func(m incident.Move) bool { return f.at-m.End > memory })
}

// plot adds the frames that the incident lacks to its series and its peaks.
func (x *tracked) plot(frames []frame, interval int64) {
	for _, f := range frames {
		last := x.Series.Last()
		if f.at <= last || f.at < x.Start-margin || x.End != 0 && f.at > max(x.End+margin, x.Seen) {
			continue
		}
		if last != 0 && f.at-last > interval+leastGap {
			x.Series = x.Series.With(incident.Gap(last + interval))
		}
		p := incident.Gap(f.at)
		for _, r := range f.readings {
			if lag, lags := r.lags[x.Namespace]; lags || x.Kind == incident.Application && r.wait > 0 {
				r.wait = lag
			}
			utilization, wait := &p[incident.PeerUtilization], &p[incident.PeerWait]
			if r.broker == x.Broker {
				utilization, wait = &p[incident.OwnUtilization], &p[incident.OwnWait]
			}
			*utilization, *wait = max(*utilization, r.utilization), max(*wait, r.wait)
			if x.Concerns(r.broker) && f.at >= x.Start && (x.End == 0 || f.at == x.signAt[r.broker]) {
				x.PeakUtilization, x.PeakWait = max(x.PeakUtilization, float64(r.utilization)/100), max(x.PeakWait, r.wait)
			}
		}
		x.Series, x.Limit = x.Series.With(p), f.limit
	}
}
