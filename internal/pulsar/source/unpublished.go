package source

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/event"
)

// An Extensible broker publishes on non-persistent topics, by default every 15 minutes and only its ten heaviest
// bundles. This file asks a broker for the rest, for as long as the log lacks it.

const (
	// askEvery is the usual time between two reads from one broker. Topic statistics follow a shorter interval.
	askEvery = time.Minute
	// askShare bounds the cost on large brokers: the pause after a read is this many times its duration, up to askAtLeast.
	askShare   = 200
	askAtLeast = 10 * time.Minute

	// An observation waits firstWait for the first answers, because the first plan is the largest, and laterWait for
	// later ones. A one-shot command waits oneShotWait.
	firstWait, laterWait, oneShotWait = 3 * time.Second, 300 * time.Millisecond, 15 * time.Second

	// drift is the fraction by which a broker's bundles may differ from its totals before they are read again.
	drift = 0.1
	// lately is how old a bundle's figures may be, in ms, before they are read again.
	lately = 10 * 60_000
)

// ask starts the reads that are due and waits for them as long as the process can afford. failure is the warning for
// a read that fails.
func ask[T any](ctx context.Context, v *Published, values *fetch.Map[T], brokers []string, now time.Time,
	minPause time.Duration, failure string, read func(ctx context.Context, broker string) (T, error)) {
	reads := make([]fetch.Done, len(brokers))
	for i, id := range brokers {
		last := values.Of(id).State()
		pause := min(max(minPause, askShare*last.Took), askAtLeast)
		if last.Err != nil { // a broker that has just started fails quickly, and not for long
			pause = min(max(askEvery/6, brokerwatch.ScrapeShare*last.Took), askAtLeast)
		}
		reads[i] = values.Of(id).Refresh(&v.reads, now, pause, func(ctx context.Context) (T, error) {
			value, err := read(webclient.WithReadTimeout(ctx, cluster.SlowLimit), id)
			if err != nil && last.Err == nil && ctx.Err() == nil && !errors.Is(err, cluster.ErrNotAdmitted) {
				v.o.Logger.Warn(failure, "broker", id, "error", err)
			}
			return value, err
		})
	}
	fetch.Wait(ctx, v.patience(), reads...)
}

// patience is how long an observation waits for the brokers' answers.
func (v *Published) patience() time.Duration {
	switch {
	case !v.o.Process.Continuous:
		return oneShotWait
	case !v.warm:
		return firstWait
	}
	return laterWait
}

// estimate is a broker's load according to its metrics.
type estimate struct {
	load event.BrokerLoadData
	top  []event.BundleLoad
}

// estimate adds estimates for the brokers that have published nothing yet, and returns those that are still missing.
func (v *Published) estimate(ctx context.Context, in *Inputs, now time.Time, missing []string) (still []string) {
	var responsive []string
	for i := range in.Brokers {
		if b := &in.Brokers[i]; b.LoadManager != "" && slices.Contains(missing, b.ID) {
			responsive = append(responsive, b.ID)
		}
	}
	if v.estimates.Keep(responsive); len(responsive) == 0 {
		return missing
	}
	ask(ctx, v, &v.estimates, responsive, now, askEvery,
		"cannot estimate the load of a broker that has published none",
		func(ctx context.Context, id string) (e estimate, err error) {
			e.load, e.top, err = v.o.Cluster.EstimateLoad(cluster.WithClass(ctx, cluster.ClassMeasurement), id)
			return e, err
		})
	for _, id := range missing {
		s := v.estimates.Of(id).State()
		if s.At.IsZero() || s.Err != nil {
			still = append(still, id)
			continue
		}
		e, at := s.Value, s.At.UnixMilli()
		in.Load = append(in.Load, Heard[event.BrokerLoadData]{Key: id, Value: e.load, At: at, Estimated: true})
		in.Top = append(in.Top, Heard[event.TopBundlesLoadData]{Key: id,
			Value: event.TopBundlesLoadData{TopBundlesLoadData: e.top}, At: at, Estimated: true})
	}
	v.configured = calibrate(in.Load, v.configured)
	return still
}

// estimating reports whether the first estimate of a broker is still being read, and worth waiting for. A stalled
// broker may never give one, and the wait would delay its evacuation.
func (v *Published) estimating(broker string) bool {
	stalled := func(b balance.Broker) bool { return b.ID == broker && b.Delay.Stalled }
	if v.snap != nil && slices.ContainsFunc(v.snap.Brokers, stalled) {
		return false
	}
	s := v.estimates.Of(broker).State()
	return s.Running != nil && !s.Finished()
}

// complete adds the traffic of unpublished bundles from the brokers' topic statistics.
func (v *Published) complete(ctx context.Context, p *page, now time.Time) {
	var responsive, wanted []string
	every := min(askEvery, time.Duration(statsPass(v.o.Settings))*time.Millisecond)
	for i := range p.Brokers {
		b := &p.Brokers[i]
		if b.LoadManager == "" {
			continue
		}
		responsive = append(responsive, b.ID)
		updated := v.book.taken[b.ID] > v.booked[b.ID].UnixMilli() // a list follows every statistics update
		if updated && p.truncated(b) || now.Sub(v.booked[b.ID]) >= every && p.incomplete(b) {
			wanted = append(wanted, b.ID)
		}
	}
	if v.booked == nil && len(wanted) > 0 && loadmodel.StatisticsLag(p.Snapshot) {
		wanted = responsive // the figures of a bundle that has just moved are with its previous owner
	}
	v.statistics.Keep(responsive)
	ask(ctx, v, &v.statistics, wanted, now, every/2, // a shorter pause lets the reads fall in step with the lists
		"cannot read the traffic of the bundles that a broker does not publish", v.o.Cluster.BundleStats)
	pass, before := statsPass(v.o.Settings), v.booked
	v.booked = make(map[string]time.Time, len(responsive))
	for _, id := range responsive {
		s := v.statistics.Of(id).State()
		if v.booked[id] = s.At; !s.At.After(before[id]) {
			continue
		}
		m := &measured{broker: id, at: s.At.UnixMilli(), over: pass, late: pass, all: true}
		for _, x := range s.Value {
			m.bundles = append(m.bundles, event.BundleLoad{BundleName: x.Bundle, Stats: x.Stats})
		}
		p.take(m)
	}
	p.settle()
}

// truncated reports whether a broker's list of top bundles is full and leaves out a notable part of its traffic.
func (p *page) truncated(b *balance.Broker) bool {
	at := p.LoadIndex(b.ID)
	if at < 0 || p.Settings == nil ||
		int64(len(p.Load[at].TopBundles)) != p.Settings.LoadBalancerMaxNumberOfBundlesInBundleLoadReport {
		return false
	}
	listed := map[string]bool{}
	for _, top := range p.Load[at].TopBundles {
		listed[top.BundleName] = true
	}
	var rest loadmodel.Traffic
	for _, i := range b.Bundles {
		if x := &p.Bundles[i]; !listed[x.Name] && event.IsOrdinary(x.Name) && p.Now-x.OwnerSince > x.MeasuredOver {
			rest = rest.Plus(loadmodel.TrafficOf(&x.Stats))
		}
	}
	return !rest.Idle()
}

// incomplete reports whether a broker has bundles whose traffic is unknown or old, or unpublished ones that no longer
// add up to its totals.
func (p *page) incomplete(b *balance.Broker) bool {
	sum, unpublished := 0.0, false
	for _, i := range b.Bundles {
		x := &p.Bundles[i]
		if x.State == event.Owned && (!x.Known || p.Now-x.MeasuredAt > lately) {
			return true
		}
		sum += x.Stats.MsgThroughputIn + x.Stats.MsgThroughputOut
		since := x.MeasuredAt
		if since <= x.OwnerSince { // its new owner measures it within one interval
			since = x.OwnerSince + x.MeasuredOver
		}
		unpublished = unpublished || p.Now-since > x.MeasuredOver*5/4
	}
	total, ok := loadmodel.Reported(b)
	return ok && unpublished && math.Abs(sum-total.Bytes()) > drift*total.Bytes()+loadmodel.IdleBytes
}
