package load

// DelayReadingsVersion is the version of DelayReadings that this release writes, and the highest that it reads.
const DelayReadingsVersion = 1

// DelayReadings is how long a broker takes to answer, and how long its messages wait. It is the JSON payload on
// topics.DelayProbes, keyed by broker id. Each event repeats what still matters, so a reader needs only the latest.
// Times are Unix ms by the prober's clock, and durations are ms.
type DelayReadings struct {
	Version int   `json:"version"`
	At      int64 `json:"at"`
	// Probe is the duration of the latest trivial request. Usual is that of the broker's probes at calm times, or else of
	// its peers' probes; 0 is unknown.
	Probe float64 `json:"probe"`
	Usual float64 `json:"usual,omitempty"`
	// Since is when a probe was first slow or a topic fell behind; 0 if the broker is not suspected.
	Since int64 `json:"since,omitempty"`
	// Queues are the latest checks of the data path, oldest first.
	Queues []QueueReading `json:"queues,omitempty"`
	// Stalls are how long the threads that serve its clients took to react, oldest first. They are measured only while it
	// is suspected and its probes are very slow.
	Stalls []float64 `json:"stalls,omitempty"`
}

// QueueReading is one check of the messages that a broker has received on a few busy topics, and has yet to store or to
// deliver.
type QueueReading struct {
	At int64 `json:"at"`
	// Wait is that of the topic that is second furthest behind, or of the furthest if the broker's probe is slow.
	Wait     float64 `json:"wait"`
	Messages float64 `json:"messages"` // in the queues of all the topics
	Topics   int     `json:"topics"`   // that were checked
}

// Relief says whether a broker whose clients are waiting is to shed load, or why not.
type Relief string

// The states of a delayed broker's relief.
const (
	ReliefNone      Relief = ""          // its clients are not known to wait
	ReliefDue       Relief = "due"       // it is at its real capacity, and sheds load
	ReliefMeasuring Relief = "measuring" // its traffic, or the effect of its latest moves, is being measured
	ReliefCatchUp   Relief = "catch-up"  // its queues are getting shorter
	ReliefOff       Relief = "off"       // acting on delay is switched off
	ReliefShared    Relief = "shared"    // most brokers are delayed, or too much capacity is written off already
	ReliefFollows   Relief = "follows"   // the delay arrived with bundles from another delayed broker
	ReliefFailing   Relief = "failing"   // it fails at a load that it used to bear, and is evacuated
)

// LimitKind says how an ObservedLimit is known.
type LimitKind string

// The kinds of observed limits.
const (
	// LimitMeasured is the most that the broker has ever carried, so its reported limit is overstated.
	LimitMeasured LimitKind = "measured"
	// LimitPresumed follows from the measured limit of a broker that reports the same capacity.
	LimitPresumed LimitKind = "presumed"
	// LimitDegraded is less than the broker has carried before, so it has a fault that may pass.
	LimitDegraded LimitKind = "degraded"
	// LimitCurrent holds only while the broker is being relieved. It is close to the capacity that is already known, or
	// the traffic behind it could not be measured.
	LimitCurrent LimitKind = "current"
)

// ObservedLimit is the usage at which clients had to wait. It replaces a higher reported limit. The zero value is none.
type ObservedLimit struct {
	Kind LimitKind `json:"kind"`
	// Resource is an index into BrokerHistory.Usage, and Value is in its unit. A NIC's limit holds in both directions.
	Resource int     `json:"resource"`
	Value    float64 `json:"value"`
	Reported float64 `json:"reported"` // the limit that the broker reported at the time; 0 = none
	At       int64   `json:"at"`       // Unix ms
	Until    int64   `json:"until"`    // Unix ms when it expires
}

// DelayHistory is what a broker's delays have shown about its capacity. Times are Unix ms.
type DelayHistory struct {
	Relief Relief `json:"relief,omitempty"`
	// Limit is the observed limit that is in force. Only those of kind LimitMeasured are in History.Limits too.
	Limit ObservedLimit `json:"limit,omitzero"`

	// Proven is the highest usage that it has reported, as in BrokerHistory.Usage. It fades a little every hour, and
	// FadedAt is when it last did.
	Proven  [3]float64 `json:"proven,omitzero"`
	FadedAt int64      `json:"fadedAt,omitempty"`
	// Degradations is how many limits of kind LimitDegraded it has had in a row, and DegradedUntil when the last expires.
	Degradations  int   `json:"degradations,omitempty"`
	DegradedUntil int64 `json:"degradedUntil,omitempty"`
	// ShedAt is when a bundle last left it while its clients waited, and ReceivedAt when such a bundle last arrived.
	ShedAt     int64 `json:"shedAt,omitempty"`
	ReceivedAt int64 `json:"receivedAt,omitempty"`
	FailingAt  int64 `json:"failingAt,omitempty"` // when it was last judged to be failing
}
