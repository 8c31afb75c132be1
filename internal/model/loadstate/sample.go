package loadstate

// TrafficSampleVersion is the version of TrafficSample that this release writes, and the highest that it reads.
const TrafficSampleVersion = 1

// TrafficSample is the recent traffic of a broker that may be heading for overload. It is the JSON payload on
// topics.TrafficSamples, keyed by broker id. CPU is that of the broker's process, in percent of one core; 0 is unknown.
type TrafficSample struct {
	Version int   `json:"version"`
	At      int64 `json:"at"` // Unix ms by the sampler's clock, at the end of the last window
	// CPUBefore is the average before the first window, over about the time that the broker's own report covers.
	CPUBefore float64        `json:"cpuBefore"`
	Windows   []SampleWindow `json:"windows"` // consecutive, oldest first
	// Handovers take the place of Windows once, when segments have been sealed.
	Handovers []Handover `json:"handovers,omitempty"`
}

// Handover says that a split or a merge has sealed a segment, whose traffic has gone on to its successors. One
// can follow from a half to the other, if that has turned out to have most of the traffic.
type Handover struct {
	Bundle string     `json:"bundle"`
	Left   [3]float64 `json:"left"` // the traffic that stays in that bundle, as in SampleWindow
	To     []uint32   `json:"to"`   // the hashes of the successors' names
	Age    int64      `json:"age"`  // the most ms that can have passed since the seal
	// Traffic is what the segment last had, if that was measured. One that statistics have never covered would otherwise
	// pass on what it has inherited, however old that is.
	Traffic [3]float64 `json:"traffic,omitzero"`
}

// SampleWindow is the traffic between two readings of a broker's topic counters.
type SampleWindow struct {
	Millis int64   `json:"millis"`
	CPU    float64 `json:"cpu"`
	// Bundles has bytes/s in, bytes/s out and messages/s by bundle: the broker's statistics, plus what the counters show
	// of a change.
	Bundles map[string][3]float64 `json:"bundles"`
	// Total is the same for all of the broker's listed topics, including any bundles that Bundles leaves out. It is zero
	// in samples from release 1.1.0, as are Coverage and Margin.
	Total [3]float64 `json:"total,omitzero"`
	// Coverage is the fraction of the traffic in the broker's statistics whose counters were read. The rest is estimated.
	Coverage float64 `json:"coverage,omitempty"`
	// Margin is two standard errors of that estimate, in bytes/s in and out.
	Margin float64 `json:"margin,omitempty"`
}

// Surge replaces a bundle's statistics with what a sample has shown, until statistics cover that. Times are Unix ms.
type Surge struct {
	Traffic [3]float64 `json:"traffic"` // the demand, as in BrokerHistory
	Since   int64      `json:"since"`   // start of the sample
	At      int64      `json:"at"`      // when it was heard
	// Delayed means that it was sampled for the relief of waiting clients. Statistics that include their catch-up do not
	// replace it.
	Delayed bool `json:"delayed,omitempty"`
	// AtLeast means that its broker's clients were waiting, so that they may ask for more than Traffic. The next two
	// fields are set only then.
	AtLeast bool `json:"atLeast,omitempty"`
	// Served is the traffic that was measured. Whatever exceeds the demand is catch-up.
	Served [3]float64 `json:"served,omitzero"`
	// Backlog estimates the bytes that its consumers have yet to receive. It moves with the bundle.
	Backlog float64 `json:"backlog,omitempty"`
	// Covered is no longer set.
	//
	// Deprecated: A surge is removed once the statistics have caught up.
	Covered bool `json:"covered,omitempty"`
	// Cost is no longer set.
	Cost float64 `json:"cost"`
	// CPU is no longer set.
	//
	// Deprecated: History.Bundles has the CPU beyond the price of a bundle's traffic.
	CPU float64 `json:"cpu,omitempty"`
}
