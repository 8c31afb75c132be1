package loadstate

// SweepVersion is the version of Sweep that this release writes, and the highest that it reads.
const SweepVersion = 1

// Sweep is the result of checking all topics of a broker for progress. It is the JSON payload on topics.Sweeps, keyed
// by broker id. Each event repeats what still matters, so a reader needs only the latest. Times are Unix ms by the
// sweeper's clock.
type Sweep struct {
	Version int   `json:"version"`
	At      int64 `json:"at"`
	// Stuck is ordered by topic.
	Stuck []StuckTopic `json:"stuck,omitempty"`
	// Suspects is the number of further topics that show a symptom which has not been confirmed yet.
	Suspects int `json:"suspects,omitempty"`
	// Checked is a time by which no other topic showed a symptom in the broker's statistics; 0 = there is none yet.
	Checked int64 `json:"checked,omitempty"`
	// Gap says why a stuck topic could be missed; "" = the sweep is complete. GapSince is when the gaps began.
	Gap      string `json:"gap,omitempty"`
	GapSince int64  `json:"gapSince,omitempty"`
}

// StuckKind says how a topic is stuck.
type StuckKind string

// The kinds of stuck topics.
const (
	StuckSubscription StuckKind = "subscription" // a ready consumer is not sent the messages that wait for it
	StuckWrites       StuckKind = "writes"       // writes are pending, and none completes
	StuckFenced       StuckKind = "fenced"       // the topic is loaded, and refuses new clients
	StuckClosed       StuckKind = "closed"       // the topic is loaded, but its ledger is closed
	StuckLoading      StuckKind = "loading"      // its owner does not finish loading it
	StuckConnection   StuckKind = "connection"   // the broker no longer reads from a connection of its producers
	StuckClients      StuckKind = "clients"      // its consumers did not follow it to a new owner
	StuckUnreadable   StuckKind = "unreadable"   // a subscription's next entry cannot be read from the storage
	StuckReplay       StuckKind = "replay"       // a subscription keeps replaying messages that no consumer can be sent
)

// StuckTopic is a topic or partition that makes no progress although its clients are ready.
type StuckTopic struct {
	Topic        string    `json:"topic"`
	Bundle       string    `json:"bundle"`
	Kind         StuckKind `json:"kind"`
	Subscription string    `json:"subscription,omitempty"`
	Client       string    `json:"client,omitempty"` // host:port of a paused connection
	// Since is the first reading that showed the symptom, and Seen the latest, in Unix ms.
	Since int64 `json:"since"`
	Seen  int64 `json:"seen"`
	// Next says what Ballast does about it, or what an operator should do. The engine fills it in, after the sweep.
	Next string `json:"next,omitempty"`

	// Stats and InternalStats are the broker's JSON responses when the symptom was confirmed, shortened and without the
	// clients' metadata. They are empty if the topic does not load, and for all but the first few topics of a broker.
	Stats         string `json:"stats,omitempty"`
	InternalStats string `json:"internalStats,omitempty"`
}
