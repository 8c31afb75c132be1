package loadstate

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
	// Since is when the current signs of delay began, such as a slow probe; 0 if the broker is not suspected.
	Since int64 `json:"since,omitempty"`
	// Queues are the latest checks of the data path, oldest first.
	Queues []QueueReading `json:"queues,omitempty"`
	// Stalls are how long the threads that serve its clients took to react, oldest first. There are none while the
	// threads react at once.
	Stalls []float64 `json:"stalls,omitempty"`
	// RoundTrips are how long the latest TCP handshakes with its client port took, oldest first. Its kernel answers those,
	// so they show the network alone. UsualRoundTrip is the least at calm times; 0 is unknown.
	RoundTrips     []float64 `json:"roundTrips,omitempty"`
	UsualRoundTrip float64   `json:"usualRoundTrip,omitempty"`
	// Topics has the topics of the latest check of the data path, and any other whose clients wait.
	Topics []TopicWait `json:"topics,omitempty"`
	// Missed is how many of its latest probes in a row were not answered in time.
	Missed int `json:"missed,omitempty"`
	// Delayed means that the broker's delay was confirmed before the latest readings.
	Delayed bool `json:"delayed,omitempty"`
}

// TopicWait is how long the messages of one topic wait on its broker. Durations are ms, and 0 if they are negligible.
type TopicWait struct {
	Topic  string `json:"topic"`
	Bundle string `json:"bundle"`
	At     int64  `json:"at"` // Unix ms when it was read
	// Rate is the bytes per second that it receives, and Growth is that over its usual rate; 0 is unknown.
	Rate   float64 `json:"rate"`
	Growth float64 `json:"growth,omitempty"`

	// Write is the wait for the bookies. It is a lower bound if Pulsar's back-pressure has Paused the producers.
	Write  float64 `json:"write,omitempty"`
	Paused bool    `json:"paused,omitempty"`
	// Delivery is the further wait of the subscription that is least behind, among those that Pulsar does not hold on
	// purpose. Doubtful means that it may have another cause, as when consumers lack permits or get nothing at all.
	Delivery float64 `json:"delivery,omitempty"`
	Doubtful bool    `json:"doubtful,omitempty"`
	// Since is the Unix ms from which those two have added up to a noticeable wait; 0 if they do not.
	Since int64 `json:"since,omitempty"`
	// CatchingUp means that it delivers clearly more than it receives, so that a backlog is getting smaller.
	CatchingUp bool `json:"catchingUp,omitempty"`

	// Longest is the wait of the subscription that is furthest behind, and Hold is what holds it or the producers.
	// Scheduled messages and open transactions do not count.
	Longest float64 `json:"longest,omitempty"`
	Hold    Hold    `json:"hold,omitempty"`
}

// Hold is a reason of an application's own why its messages do not flow.
type Hold string

// The holds that a topic's statistics show.
const (
	HoldNone          Hold = ""
	HoldConsumers     Hold = "consumers"      // a consumer asks for no messages, or has too many unacknowledged ones
	HoldSchedule      Hold = "schedule"       // messages are scheduled for later delivery
	HoldTransaction   Hold = "transaction"    // an open transaction hides the messages behind it
	HoldDispatchLimit Hold = "dispatch-limit" // a dispatch rate limit applies
	HoldPublishLimit  Hold = "publish-limit"  // producers are paused although no writes are pending
)

// QueueReading is one check of the messages that a broker has received on a few busy topics, and has yet to store or to
// deliver.
type QueueReading struct {
	At int64 `json:"at"`
	// Wait is that of the topic that is second furthest behind, or of the furthest if the broker's link has a queue.
	Wait float64 `json:"wait"`
	// Messages are in the queues of the topics that all the checks of a DelayReadings have in common.
	Messages  float64 `json:"messages"`
	Topics    int     `json:"topics"`              // that were checked
	SlowProbe bool    `json:"slowProbe,omitempty"` // the probe before the check was slow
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
	ReliefShared    Relief = "shared"    // storage or most brokers are slow, or too much capacity is written off
	ReliefUnknown   Relief = "unknown"   // nothing shows what causes the delay
	ReliefFollows   Relief = "follows"   // the delay arrived with bundles from another delayed broker
	ReliefFailing   Relief = "failing"   // it fails at a load that it used to bear, and is evacuated
)

// LimitKind says how an ObservedLimit is known.
type LimitKind string

// The kinds of observed limits.
const (
	// LimitMeasured is about the most that the broker has ever carried, so its reported limit is overstated.
	LimitMeasured LimitKind = "measured"
	// LimitPresumed follows from the limit of a broker that reports the same capacity. It only keeps moves from
	// overfilling the broker.
	LimitPresumed LimitKind = "presumed"
	// LimitDegraded is less than the broker has carried before, so it has a fault that may pass.
	LimitDegraded LimitKind = "degraded"
	// LimitCurrent is not verified, and holds only until the broker's Episode ends.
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
	// Verified means that less traffic ended the wait: after a relief, both on the broker and for the topics that left
	// it, or at the end of a surge that filled the cluster.
	Verified bool `json:"verified,omitempty"`
	// From is the id of the broker whose limit a presumed one follows from; "" = the broker's own.
	From string `json:"from,omitempty"`
}

// DelayHistory is what a broker's delays have shown about its capacity. Times are Unix ms.
type DelayHistory struct {
	Episode Episode `json:"episode,omitzero"`
	// Relief follows from the Episode while the broker's clients wait.
	Relief Relief `json:"relief,omitempty"`
	// Limit is the observed limit that is in force. Only those of kind LimitMeasured are in History.Limits too.
	Limit ObservedLimit `json:"limit,omitzero"`
	// AtPresumed means that the broker's usage has reached a presumed limit, which has been raised to fit it.
	AtPresumed bool `json:"atPresumed,omitempty"`
	// Last is the limit that its latest successful relief showed. It is kept after its expiry, to recognize a recurrence.
	Last ObservedLimit `json:"last,omitzero"`

	// Proven is the highest usage that it has reported, as in BrokerHistory.Usage. It fades a little every hour, and
	// FadedAt is when it last did.
	Proven  [3]float64 `json:"proven,omitzero"`
	FadedAt int64      `json:"fadedAt,omitempty"`
	// Degradations is how many limits of kind LimitDegraded it has had in a row.
	Degradations  int   `json:"degradations,omitempty"`
	DegradedUntil int64 `json:"degradedUntil,omitempty"` // no longer set
	// ShedAt is when a bundle last left it while its clients waited, and ReceivedAt when such a bundle, or one of a
	// lost broker, last arrived.
	ShedAt     int64 `json:"shedAt,omitempty"`
	ReceivedAt int64 `json:"receivedAt,omitempty"`
	FailingAt  int64 `json:"failingAt,omitempty"` // when it was last judged to be failing
	// DoubtUntil is until when the last waits of its clients withhold good news.
	DoubtUntil int64 `json:"doubtUntil,omitempty"`
}
