// Package loadreport holds the per-broker and per-bundle rows that the CLI and the HTTP API report.
package loadreport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/util/jsonfloat"
	"github.com/ballast-lb/ballast/topics/event"
)

// Rates are the traffic of a broker or a bundle: messages/second and bytes/second.
type Rates struct {
	MsgRateIn        jsonfloat.Float `json:"msgRateIn"`
	MsgRateOut       jsonfloat.Float `json:"msgRateOut"`
	MsgThroughputIn  jsonfloat.Float `json:"msgThroughputIn"`
	MsgThroughputOut jsonfloat.Float `json:"msgThroughputOut"`
}

func rates(rateIn, rateOut, in, out float64) *Rates {
	return &Rates{jsonfloat.Float(rateIn), jsonfloat.Float(rateOut), jsonfloat.Float(in), jsonfloat.Float(out)}
}

// Of are the rates of a bundle's statistics.
func Of(s *event.NamespaceBundleStats) *Rates {
	return rates(s.MsgRateIn, s.MsgRateOut, s.MsgThroughputIn, s.MsgThroughputOut)
}

// Plus are the rates with others; nil = none.
func (r *Rates) Plus(o *Rates) *Rates {
	if o == nil {
		return r
	}
	return &Rates{r.MsgRateIn + o.MsgRateIn, r.MsgRateOut + o.MsgRateOut, r.MsgThroughputIn + o.MsgThroughputIn,
		r.MsgThroughputOut + o.MsgThroughputOut}
}

// Average are rates over a number of samples.
type Average struct {
	Rates
	Samples int32 `json:"samples,omitempty"` // how many it was made from; 0 = that is not known
}

// AverageOf is an average as a bundle's history has it; nil before its first sample, when it holds Pulsar's defaults.
func AverageOf(t *event.TimeAverageMessageData) *Average {
	if t.NumSamples == 0 {
		return nil
	}
	return &Average{*rates(t.MsgRateIn, t.MsgRateOut, t.MsgThroughputIn, t.MsgThroughputOut), t.NumSamples}
}

// AveragesOf are the two averages of a broker; nil without any.
func AveragesOf(d *event.TimeAverageBrokerData) (short, long *Average) {
	if d == nil {
		return nil, nil
	}
	return &Average{Rates: *rates(d.ShortTermMsgRateIn, d.ShortTermMsgRateOut, d.ShortTermMsgThroughputIn,
			d.ShortTermMsgThroughputOut)},
		&Average{Rates: *rates(d.LongTermMsgRateIn, d.LongTermMsgRateOut, d.LongTermMsgThroughputIn,
			d.LongTermMsgThroughputOut)}
}

// Usage is how much of its resources a broker uses, in percent; nil = unknown.
type Usage struct {
	CPU          *jsonfloat.Float `json:"cpu"`
	Memory       *jsonfloat.Float `json:"memory"`
	DirectMemory *jsonfloat.Float `json:"directMemory"`
	BandwidthIn  *jsonfloat.Float `json:"bandwidthIn"`
	BandwidthOut *jsonfloat.Float `json:"bandwidthOut"`
	Max          *jsonfloat.Float `json:"max"` // of all but heap memory, as Pulsar's maxResourceUsage
}

// UsageOf is the usage of five resources. A limit of 0 or less or a negative usage is unknown.
func UsageOf(r event.SystemResourceUsage) *Usage {
	u := &Usage{CPU: percent(r.CPU), Memory: percent(r.Memory), DirectMemory: percent(r.DirectMemory),
		BandwidthIn: percent(r.BandwidthIn), BandwidthOut: percent(r.BandwidthOut)}
	for _, x := range []*jsonfloat.Float{u.CPU, u.DirectMemory, u.BandwidthIn, u.BandwidthOut} {
		if x != nil && (u.Max == nil || *x > *u.Max) {
			u.Max = x
		}
	}
	return u
}

func percent(r event.ResourceUsage) *jsonfloat.Float {
	if !(r.Limit > 0) || !(r.Usage >= 0) {
		return nil
	}
	p := jsonfloat.Float(r.PercentUsage())
	return &p
}

// Broker is what is known of a broker now. What is not known is nil.
type Broker struct {
	ID            string           `json:"broker"`
	Zone          string           `json:"zone,omitempty"`
	Leads         bool             `json:"leads"`
	Drained       bool             `json:"drained,omitempty"` // it gets no bundles until ballast undrain
	Version       string           `json:"version,omitempty"`
	Manager       string           `json:"manager,omitempty"` // simple, modular or extensible
	Usage         *Usage           `json:"usage"`
	Bundles       *int64           `json:"bundles"`
	Topics        *int64           `json:"topics"`
	Producers     *int64           `json:"producers"`
	Consumers     *int64           `json:"consumers"`
	Now           *Rates           `json:"rates"`
	Short         *Average         `json:"shortTerm"`
	Long          *Average         `json:"longTerm"`
	LoadEMA       *jsonfloat.Float `json:"weightedMaxEMA,omitempty"`   // Extensible: fraction, as the broker publishes it
	ThroughputEMA *jsonfloat.Float `json:"msgThroughputEMA,omitempty"` // Extensible: bytes/s, as the broker publishes it
	Age           *int64           `json:"ageMillis"`                  // of its load data
	Estimated     bool             `json:"estimated,omitempty"`        // usage was made from its metrics
	Error         string           `json:"error,omitempty"`            // why something is missing

	// Values of the load model. Unlike the raw values above, they apply weights and capacity overrides.
	Utilization *float64 `json:"utilization,omitempty"` // fraction
	Bottleneck  string   `json:"bottleneck,omitempty"`  // resource that determines the utilization
	Overloaded  bool     `json:"overloaded,omitempty"`  // above the overload threshold
	Share       float64  `json:"share,omitempty"`       // load relative to fair share
	Traffic     *float64 `json:"traffic,omitempty"`     // client bytes/s, in and out
	Messages    *float64 `json:"messages,omitempty"`    // client messages/s, in and out
	// Owned counts the bundles that it owns, without heartbeat, SLA and system bundles. Bundles counts all that are known.
	Owned *int64 `json:"ownedBundles,omitempty"`

	// Source says where Utilization comes from: process, report or prediction. SourceAge is the age of that CPU reading,
	// or else of the load report.
	Source    string `json:"utilizationSource,omitempty"`
	SourceAge int64  `json:"utilizationAgeMillis,omitempty"`
	// Predicted is the utilization now. It is set only if Utilization predates moves that change it noticeably.
	Predicted float64 `json:"predictedUtilization,omitempty"`

	Delay         *Delay         `json:"delay,omitempty"` // nil without a recent probe
	ObservedLimit *ObservedLimit `json:"observedLimit,omitempty"`
	// Barred says why it can receive no bundles: clients cannot reach it, or it is unhealthy.
	Barred string `json:"barred,omitempty"`
}

// Bundle is what is known of a bundle now. What is not known is nil.
type Bundle struct {
	Name      string   `json:"bundle"`
	Namespace string   `json:"namespace"`
	Owner     string   `json:"owner,omitempty"` // broker id, "" = none
	State     string   `json:"state,omitempty"` // on an Extensible cluster
	Topics    *int64   `json:"topics"`
	Producers *int32   `json:"producers"`
	Consumers *int32   `json:"consumers"`
	Now       *Rates   `json:"rates"`
	Short     *Average `json:"shortTerm"`
	Long      *Average `json:"longTerm"`
}

// SortKeys are the names by which bundles can be sorted.
var SortKeys = []string{"throughput", "rate", "topics", "short", "long", "name", "owner"}

// SortBundles orders bundles by one of SortKeys: by name or by owner and then throughput upwards in the alphabet, by
// everything else the greatest first. Bundles that the figure is not known of come last; equals are in the order of
// their names.
func SortBundles(list []Bundle, key string) error {
	if !slices.Contains(SortKeys, key) {
		return fmt.Errorf("%q is not a sort key: it must be %s", key, strings.Join(SortKeys, ", "))
	}
	slices.SortFunc(list, func(a, b Bundle) int {
		if key == "owner" && a.Owner != b.Owner {
			return strings.Compare(a.Owner, b.Owner)
		}
		return cmp.Or(cmp.Compare(b.figure(key), a.figure(key)), strings.Compare(a.Name, b.Name))
	})
	return nil
}

// figure returns what a key sorts by, or -1 if that is unknown.
func (b *Bundle) figure(key string) jsonfloat.Float {
	switch {
	case (key == "throughput" || key == "owner") && b.Now != nil:
		return b.Now.MsgThroughputIn + b.Now.MsgThroughputOut
	case key == "rate" && b.Now != nil:
		return b.Now.MsgRateIn + b.Now.MsgRateOut
	case key == "topics" && b.Topics != nil:
		return jsonfloat.Float(*b.Topics)
	case key == "short" && b.Short != nil:
		return b.Short.MsgRateIn + b.Short.MsgRateOut
	case key == "long" && b.Long != nil:
		return b.Long.MsgRateIn + b.Long.MsgRateOut
	}
	return -1
}
