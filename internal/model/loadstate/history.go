package loadstate

import "github.com/ballast-lb/ballast/balance/load"

// History is what Ballast's load model has learned from successive load reports. It is immutable once a snapshot refers
// to it. Times are Unix ms by Ballast's clock, and CPU is in percent of one core.
type History struct {
	At      int64                    `json:"at"`
	Brokers map[string]BrokerHistory `json:"brokers"`

	// Bundles has the bundles that cost more or less CPU than their traffic explains, by name.
	Bundles map[string]BundleHistory `json:"bundles,omitempty"`
	// Surges has the bundles whose statistics a TrafficSample adjusts, by name. Only a new sample renews an entry.
	Surges map[string]Surge `json:"surges,omitempty"`
	// Limits has the observed limits of kind LimitMeasured, by broker id. All are verified, and they outlast a restart.
	Limits map[string]ObservedLimit `json:"limits,omitempty"`
	// Relieved has the bundles that left a delayed broker, and when, until it is known whether that helped their clients.
	Relieved map[string]int64 `json:"relieved,omitempty"`
	// RelievedFrom has the id of the broker that each of them left. Release 1.2.0 does not store it.
	RelievedFrom map[string]string `json:"relievedFrom,omitempty"`
	// OrphanedAt is when a busy bundle last left a lost broker, in Unix ms; 0 = never. Revision changes with it.
	OrphanedAt int64 `json:"orphanedAt,omitempty"`
	// FullAt is when most brokers were last seen unable to follow traffic that had grown; 0 = the cluster is not full.
	FullAt int64 `json:"fullAt,omitempty"`
	// Revision changes with Bundles, Surges and Limits, with any broker's Background, Episode or observed limit, and when
	// a move begins or ends to test a cost. So does a notable restart of a broker's NIC sums.
	Revision int64 `json:"revision,omitempty"`

	// ProvisionalUntil is no longer set.
	//
	// Deprecated: See CPUHistory.ProvisionalUntil.
	ProvisionalUntil int64 `json:"provisionalUntil,omitempty"`

	// Readings has the bundles whose statistics were not accepted as they stand, by name. It is not stored.
	Readings map[string]Reading `json:"-"`

	// Covariance and Variance regress CPU usage on message size across brokers.
	Covariance float64 `json:"covariance"`
	Variance   float64 `json:"variance"`

	// IdleCPU is the fixed cost of a broker: what the lightly loaded ones last used beyond the price of their traffic.
	IdleCPU float64 `json:"idleCPU,omitempty"`
	// UsualBatch is the messages per entry that the price of a message assumes; 0 = no batch size is known. Batches has
	// the bundles that differ from it, by name.
	UsualBatch float64            `json:"usualBatch,omitempty"`
	Batches    map[string]float64 `json:"batches,omitempty"`

	// WriteQuorum is how often brokers send each message to bookies by default; 0 = unknown.
	WriteQuorum float64 `json:"writeQuorum,omitempty"`

	// Weights replace the cluster's resource weights, if set.
	Weights *load.Weights `json:"weights,omitempty"`

	// Zones, by broker id, and Overrides, by broker id or "*", are what the process that keeps the history was given.
	// Commands use the leader's, so that they need not share its configuration. Revision changes with both.
	Zones     map[string]string        `json:"zones,omitempty"`
	Overrides map[string]load.Capacity `json:"overrides,omitempty"`
}

// BrokerHistory holds the time averages of one broker's reports, and how far they can be trusted.
type BrokerHistory struct {
	Usage   [3]float64 `json:"usage"`   // CPU; bandwidth in and out in kbit/s
	Limit   [3]float64 `json:"limit"`   // that Usage was reported against
	Traffic [3]float64 `json:"traffic"` // bytes/s in, bytes/s out, messages/s

	// Unbatched is how many more entries that traffic has than at History.UsualBatch, as a fraction from -1 up.
	Unbatched float64 `json:"unbatched,omitempty"`

	Estimated bool  `json:"estimated,omitempty"` // Limit is a guess
	Since     int64 `json:"since,omitempty"`     // when the averages began

	// CPU is what the readings of its process show.
	CPU CPUHistory `json:"cpu,omitzero"`

	// Attributed is the part of the CPU in Usage that History.Bundles accounts for.
	Attributed float64 `json:"attributed,omitempty"`
	// Background is the part that is assumed to stay on the host. BackgroundSince is since when it is known to be other
	// work than the broker's, or 0.
	Background      float64 `json:"background,omitempty"`
	BackgroundSince int64   `json:"backgroundSince,omitempty"`
	// Residual is CPU usage that none of these has explained since ResidualSince, at a steady ResidualBytes
	// per second. It can be negative.
	Residual      float64 `json:"residual,omitempty"`
	ResidualBytes float64 `json:"residualBytes,omitempty"`
	ResidualSince int64   `json:"residualSince,omitempty"`
	// Surplus is how much more than the averages predict the latest report shows of an overloaded resource.
	Surplus [3]float64 `json:"surplus,omitzero"`

	// NIC sums up the reports that the price of its traffic is fitted from. NICOutliers sums up the latest run of reports
	// that contradict those.
	NIC         NICSums `json:"nic,omitzero"`
	NICOutliers NICSums `json:"nicOutliers,omitzero"`

	// Disputes is no longer set.
	//
	// Deprecated: See NICOutliers.
	Disputes [2]NICDispute `json:"disputes,omitzero"`

	State Consistency `json:"state,omitempty"`
	// MismatchSince is when its bundles stopped adding up to its own totals; 0 if they add up.
	MismatchSince int64 `json:"mismatchSince,omitempty"`
	// InvalidAt is when most of its bundle statistics were last negative or not numbers; 0 if that was long ago.
	InvalidAt int64 `json:"invalidAt,omitempty"`
	// SettlingSince and MovedAt are the first and the last move that its reports do not cover yet; 0 if there is none.
	// Shed is the usage that left with those moves.
	SettlingSince int64      `json:"settlingSince,omitempty"`
	MovedAt       int64      `json:"movedAt,omitempty"`
	Shed          [3]float64 `json:"shed,omitzero"`

	// Throttled is set while it is out of a resource, and then until its reports cover its moves.
	Throttled bool `json:"throttled,omitempty"`

	SampledAt int64 `json:"sampledAt,omitempty"` // when its last TrafficSample was heard
	HandedAt  int64 `json:"handedAt,omitempty"`  // the At of the last one with Handovers
	// Capped is set if that sample ended at the broker's capacity, and no bundle has moved since.
	Capped bool `json:"capped,omitempty"`

	Delay   DelayHistory `json:"delay,omitzero"`
	CatchUp CatchUp      `json:"catchUp,omitzero"`
}

// CatchUp describes the last time in which a broker's traffic was not what its clients ask for, because they were cut
// off, had to wait, or were making up for that. The zero value means that there has been none.
type CatchUp struct {
	// WaitedAt is when they were last seen to wait or to be cut off. Traffic can be below the demand until then. Only a
	// symptom advances it, and never a move.
	WaitedAt int64 `json:"waitedAt,omitempty"`
	// Until is its end, and is not before WaitedAt. Traffic can be above the demand until then. It lies ahead while
	// clients may still be reconnecting.
	Until int64 `json:"until"`
	// Unsent estimates the bytes that producers have been kept from sending. It is 0 from Until on. While it is positive,
	// more inbound traffic is no sign of more demand.
	Unsent float64 `json:"unsent,omitempty"`
}

// NICSums are a broker's NIC usage and traffic, summed over the same reports and divided by their duration. They stand
// still while its reports can cover a wait, and only other reports replace them.
type NICSums struct {
	Millis  int64      `json:"millis"`  // the duration; 0 = there are no reports
	Usage   [2]float64 `json:"usage"`   // kbit/s in and out
	Traffic [2]float64 `json:"traffic"` // bytes/s in and out
}

// NICDispute is a time in which a broker's reported NIC usage has stayed above, or below, what its averages predict.
// The zero value means that they agree.
type NICDispute struct {
	Began int64 `json:"began,omitempty"`
	Above bool  `json:"above,omitempty"`
	// Since is when its traffic last changed within that time, to Bytes per second.
	Since int64   `json:"since,omitempty"`
	Bytes float64 `json:"bytes,omitempty"`
}

// CPUHistory is a broker's measured CPU, and the point from which the effect of moves is predicted.
type CPUHistory struct {
	// Used is the CPU of its process plus Host, as measured until At. At is 0 if there are no usable readings.
	Used float64 `json:"used,omitempty"`
	At   int64   `json:"at,omitempty"`
	// SurgedAt is the start of the last TrafficSample that showed an overload. Earlier readings do not count.
	SurgedAt int64 `json:"surgedAt,omitempty"`
	// Host is what its reports show beyond its process. Unit converts readings to the scale of its reports; it is 1
	// unless its limit is a guess.
	Host float64 `json:"host,omitempty"`
	Unit float64 `json:"unit,omitempty"`
	// Overpriced is the part of BrokerHistory.Usage that the readings refute. The price of traffic leaves it out.
	Overpriced float64 `json:"overpriced,omitempty"`

	// AnchoredAt is when readings last covered its moves, or 0. Base is what its bundles cost at the last measurement
	// that did, be it a reading or a report, and Fixed is the rest of that reading. Fixed can be negative.
	AnchoredAt int64   `json:"anchoredAt,omitempty"`
	Base       float64 `json:"base,omitempty"`
	Fixed      float64 `json:"fixed,omitempty"`
	// Uncertain is set if History.Bundles had any of those bundles, or has any that came since.
	Uncertain bool `json:"uncertain,omitempty"`
	// ProvisionalUntil is how long their costs follow every reading, after an overload or a first attribution.
	ProvisionalUntil int64 `json:"provisionalUntil,omitempty"`
}

// Consistency says whether a broker's reports agree with each other.
type Consistency string

// The states of a broker's reports.
const (
	Consistent    Consistency = ""
	Settling      Consistency = "settling"      // they still show bundles that have moved, or a recent mismatch
	Contradictory Consistency = "contradictory" // its bundle statistics are invalid, or do not add up to its totals
)

// BundleHistory is what a bundle costs beyond the price of its traffic.
type BundleHistory struct {
	CPU float64 `json:"cpu"` // negative if the bundle is cheaper than most
	// Followed is set once the CPU has moved with the bundle. Until then it is a presumption.
	Followed bool `json:"followed,omitempty"`
	// Moved is set from a move until a measurement of the new owner covers it.
	Moved bool `json:"moved,omitempty"`
}

// Quality says where a bundle's accepted traffic comes from.
type Quality uint8

// The qualities of a reading.
const (
	Measured    Quality = iota // by its owner
	CarriedOver                // from earlier statistics, because newer ones are missing or distorted by a move
	Estimated                  // from its owner's totals
	Rejected                   // its statistics are not credible; the traffic is carried over or estimated
	Sampled                    // its statistics are adjusted by a TrafficSample
)

// Reading is the traffic that the load model accepts for a bundle. Only a measurement advances At, and never a move.
type Reading struct {
	Traffic [3]float64 // as in BrokerHistory
	Topics  int64
	Clients int64 // producers and consumers
	Quality Quality
	At      int64 // when the statistics behind it were measured; 0 if there are none

	Replaces int64 // MeasuredAt of the statistics that it stands in for; -1 if the bundle has none
	// Sent is no longer set.
	Sent float64 `json:",omitzero"`
	// Deprecated: Jump is always 0.
	Jump float64
}
