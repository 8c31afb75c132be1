package inspect

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// attributeLimit is how long a command looks for culprits at most.
	attributeLimit = 6 * time.Second
	// Unless a broker's statistics show its trouble, the counters of its countedTopics busiest topics are read twice,
	// countingGap apart.
	countedTopics, countingGap = 48, 2100 * time.Millisecond
)

// Attribute finds whose traffic the overloaded and delayed brokers of a load carry. A broker that does not answer in
// time is logged, and has no culprit.
func Attribute(ctx context.Context, c *connect.Cluster, l *status.Load) {
	ctx, cancel := context.WithTimeout(ctx, attributeLimit)
	defer cancel()
	l.Attribute(func(broker string, m culprit.TrafficMeasure, reported bool) *culprit.Attribution {
		a, err := attribute(ctx, c, broker, m, reported)
		if err != nil {
			c.Logger.Warn("cannot read which topics and clients load a broker", "broker", broker, "error", err)
		}
		return a
	})
}

// attribute returns what it has found even with an error.
func attribute(ctx context.Context, c *connect.Cluster, broker string, m culprit.TrafficMeasure,
	reported bool) (*culprit.Attribution, error) {
	listed, err := c.Admin.ActiveTopics(ctx, broker)
	if err != nil {
		return nil, err
	}
	r := culprit.Readings{ListedAt: time.Now(), Current: reported,
		Listed:   slices.DeleteFunc(listed, func(t cluster.ActiveTopic) bool { return !event.IsOrdinary(t.Bundle) }),
		Interval: time.Duration(loadmodel.Interval(c.Settings.Settings)) * time.Millisecond}
	if !reported {
		r.Live = liveRates(ctx, c.Admin, broker, r.Listed)
	}
	a := culprit.Explain(&r, m)
	if a == nil {
		return nil, nil
	}
	parties, err := culprit.ReadParties(ctx, c.Admin, broker, a.Contributors, culprit.Wanted(a, &r))
	culprit.Name(a, parties)
	return a, err
}

// liveRates returns the present rates of a broker's busiest topics. Those that do not answer twice are left out.
func liveRates(ctx context.Context, from cluster.Sampled, broker string,
	listed []cluster.ActiveTopic) map[string]cluster.Rates {
	busiest := slices.SortedStableFunc(slices.Values(listed), func(a, b cluster.ActiveTopic) int {
		return cmp.Compare(b.Rates[0]+b.Rates[1], a.Rates[0]+a.Rates[1])
	})
	busiest = busiest[:min(len(busiest), countedTopics)]
	var counters culprit.Counters
	segments := make([]*cluster.SegmentTraffic, len(busiest)) // the first reading's factors apply to both
	read := func() {
		totals, at := make([]*cluster.TopicCounters, len(busiest)), make([]time.Time, len(busiest))
		g, ctx := errgroup.WithContext(ctx) // the first failure spares the broker the rest
		g.SetLimit(topicReads)
		for i := range busiest {
			g.Go(func() (err error) {
				totals[i], err = from.TopicCounters(ctx, broker, busiest[i].Topic)
				at[i] = time.Now()
				return err
			})
		}
		_ = g.Wait() // the list's rates stand in
		for i, x := range totals {
			if x == nil {
				continue
			}
			if segments[i] = cmp.Or(segments[i], x.Segment); segments[i] != nil {
				stored, per := x.Totals[0], segments[i].PerByte
				x.Totals = cluster.Rates{stored * per[0], stored * per[1], stored * per[2]}
			}
			counters.Add(busiest[i].Topic, at[i], x.Totals)
		}
	}
	began := time.Now()
	if read(); (cluster.SystemClock{}).Sleep(ctx, countingGap) == nil {
		read()
	}
	return counters.Rates(began)
}
