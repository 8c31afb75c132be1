package engine

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// maxReports bounds the reports in a record, to about 40 kB. Commands estimate the load of any further brokers.
	maxReports = 100
	// reportsLife is how long after the leader's last record its reports are used: one heartbeat may be a little late.
	reportsLife = Heartbeat * 3 / 2
)

// Report is the load of an Extensible broker as the leader knows it. Such a broker can publish as rarely as every 15
// minutes, on a topic without history, so a command that has just started would have to scrape its metrics instead.
type Report struct {
	Broker    string `json:"broker"`
	Heard     int64  `json:"heard"`               // Unix ms by the leader's clock
	Estimated bool   `json:"estimated,omitempty"` // by the leader, from the broker's metrics

	Usage   [5]float32 `json:"usage"`   // indexed by event.Resource
	Limit   [5]float64 `json:"limit"`   // exact, because the load model restarts its averages when a limit changes
	Traffic [4]float32 `json:"traffic"` // bytes/s in and out, messages/s in and out
	// Summary has the broker's own maxResourceUsage, weightedMaxEMA and msgThroughputEMA.
	Summary [3]float32 `json:"summary"`
	Bundles int64      `json:"bundles"`
	Topics  int64      `json:"topics"`
}

// fields returns the figures of load data in the order of a Report's.
func fields(d *event.BrokerLoadData) (resources [5]*event.ResourceUsage, traffic [4]*float64, summary [3]*float64) {
	return [...]*event.ResourceUsage{event.CPU: &d.CPU, event.Memory: &d.Memory, event.DirectMemory: &d.DirectMemory,
			event.BandwidthIn: &d.BandwidthIn, event.BandwidthOut: &d.BandwidthOut},
		[...]*float64{&d.MsgThroughputIn, &d.MsgThroughputOut, &d.MsgRateIn, &d.MsgRateOut},
		[...]*float64{&d.MaxResourceUsage, &d.WeightedMaxEMA, &d.MsgThroughputEMA}
}

// Load returns the report as its broker published it, to seven digits.
func (r *Report) Load() event.BrokerLoadData {
	d := event.BrokerLoadData{BundleCount: r.Bundles, Topics: r.Topics, UpdatedAt: r.Heard, ReportedAt: r.Heard}
	resources, traffic, summary := fields(&d)
	for i, u := range resources {
		*u = event.ResourceUsage{Usage: float64(r.Usage[i]), Limit: r.Limit[i]}
	}
	for i, x := range traffic {
		*x = float64(r.Traffic[i])
	}
	for i, x := range summary {
		*x = float64(r.Summary[i])
	}
	return d
}

// reportsOf returns the usable reports of a snapshot, which may be nil. Other brokers than Extensible ones answer a
// request for their report, so theirs are left out.
func reportsOf(snap *balance.Snapshot) (reports []Report) {
	for i := 0; snap != nil && i < len(snap.Brokers) && len(reports) < maxReports; i++ {
		b := &snap.Brokers[i]
		if b.Load == nil || b.Local != nil || b.Report != nil || !b.Stale.IsZero() {
			continue
		}
		r := Report{Broker: b.ID, Heard: b.LoadHeard, Estimated: b.Estimated, Bundles: b.Load.BundleCount,
			Topics: b.Load.Topics}
		resources, traffic, summary := fields(b.Load)
		for i, u := range resources {
			r.Usage[i], r.Limit[i] = float32(u.Usage), u.Limit
		}
		for i, x := range traffic {
			r.Traffic[i] = float32(*x)
		}
		for i, x := range summary {
			r.Summary[i] = float32(*x)
		}
		if finite(r.Limit[:]) && finite(slices.Concat(r.Usage[:], r.Traffic[:], r.Summary[:])) { // JSON has no others
			reports = append(reports, r)
		}
	}
	return reports
}

func finite[T float32 | float64](values []T) bool {
	return !slices.ContainsFunc(values, func(x T) bool { return math.IsNaN(float64(x)) || math.IsInf(float64(x), 0) })
}
