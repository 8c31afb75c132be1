// Package incident declares what the decision log stores about a time of trouble: when and where it happened, its
// cause, what Ballast did, and how it ended. Package incidentlog derives incidents, and incidentreport presents them.
package incident

import (
	"regexp"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Kind is the worst condition that an incident has reached.
type Kind string

// The kinds of incidents.
const (
	Application Kind = "application" // some topics lag for a reason of their own
	Overload    Kind = "overload"    // a broker is above the overload threshold
	Delay       Kind = "delay"       // a broker's clients wait
	Failing     Kind = "failing"     // a registered broker is stalled, or gives no answer
	Lost        Kind = "lost"        // a broker has died, left or restarted without a drain
	Outage      Kind = "outage"      // storage or metadata fails
	TakenBack   Kind = "taken-back"  // a move left clients without service, and Ballast tried to undo it
	Stuck       Kind = "stuck"       // some topics of a broker make no progress although their clients are ready
)

// Cause is why an incident happened: a loadstate.Cause, or one of those below.
type Cause string

// The causes that are not those of a delay.
const (
	Utilization Cause = "utilization"
	EarlyRelief Cause = "early-relief" // the overload is inferred from measurements after its relief
	NoAnswer    Cause = "no-answer"
	Stopped     Cause = "stopped"
	HealthCheck Cause = "health-check"
	Unreachable Cause = "unreachable" // clients could not connect to a move's destination
	Unserved    Cause = "unserved"    // the destination did not serve them for another reason
	NoProgress  Cause = "no-progress" // Incident.Stuck has the symptoms
)

// Outcome is how an incident ended.
type Outcome string

// The outcomes.
const (
	Ongoing    Outcome = "ongoing"
	Relieved   Outcome = "relieved"   // it ended soon after Ballast's moves
	Passed     Outcome = "passed"     // it ended without any, or long after them
	Restored   Outcome = "restored"   // the bundle was taken back, and its clients reconnected
	Unresolved Outcome = "unresolved" // they had not when the move ended
	Unobserved Outcome = "unobserved" // nobody saw its end, so End is when it was last seen
)

// Incident is one version of an incident. Each is complete, and replaces the earlier ones with its ID. Times are Unix
// ms. Its slices are never changed in place.
type Incident struct {
	ID     string `json:"id"`
	Kind   Kind   `json:"kind"`
	Broker string `json:"broker,omitempty"` // "" = the whole cluster
	// Affected are the other brokers that it has overloaded or delayed. Beyond 100, it lacks some that have left.
	Affected []string `json:"affected,omitempty"`
	// OnlyOverloaded are those of Affected whose clients did not wait.
	OnlyOverloaded []string `json:"onlyOverloaded,omitempty"`
	Suffix         string   `json:"suffix,omitempty"` // common to the brokers' IDs, and left out of sentences
	// Namespace is the one that lags, in an incident of kind Application.
	Namespace string `json:"namespace,omitempty"`

	Cause    Cause              `json:"cause"`
	Evidence loadstate.Evidence `json:"evidence,omitempty"`
	Detail   string             `json:"detail,omitempty"` // what was observed, in a sentence
	Shared   bool               `json:"shared,omitempty"` // the cause is not one broker's
	DryRun   bool               `json:"dryRun,omitempty"` // its observer could not act; such incidents are never stored
	// Culprit is whose traffic Broker carried when it was overloaded or delayed; nil = that is unknown.
	Culprit *culprit.Finding `json:"culprit,omitempty"`

	Start int64 `json:"start"`
	Seen  int64 `json:"seen"` // when it was last observed to last
	// Waiting means that clients were waiting then, and Served is when they were first seen not to.
	Waiting bool    `json:"waiting,omitempty"`
	Served  int64   `json:"served,omitempty"`
	End     int64   `json:"end,omitempty"`
	Outcome Outcome `json:"outcome"`
	Closed  bool    `json:"closed,omitempty"` // it is final; until then, a relapse continues it

	PeakUtilization float64 `json:"peakUtilization,omitempty"` // fraction
	PeakWait        int64   `json:"peakWaitMillis,omitempty"`
	Limit           float64 `json:"limit,omitempty"` // the overload threshold, as a fraction

	Moved     int    `json:"moved,omitempty"`    // bundles
	Split     int    `json:"split,omitempty"`    // bundles and segments
	Failed    int    `json:"failed,omitempty"`   // moves and splits
	MovedAt   int64  `json:"movedAt,omitempty"`  // when a bundle last moved
	Response  string `json:"response,omitempty"` // the latest verdict on what Ballast does, or why it holds still
	Moves     []Move `json:"moves,omitempty"`    // the first ones
	Verdicts  []Note `json:"verdicts,omitempty"` // the first of each kind
	Series    Series `json:"series,omitzero"`
	Failovers int    `json:"failovers,omitempty"` // elections before it was closed

	// Stuck has the first topics of an incident of that kind, each as it was first found.
	Stuck    []loadstate.StuckTopic `json:"stuck,omitempty"`
	Unloaded int                    `json:"unloaded,omitempty"` // single topics

	// Arrived counts the bundles that Ballast moved to its brokers from others, and Arrivals has the first ones.
	Arrived  int    `json:"arrived,omitempty"`
	Arrivals []Move `json:"arrivals,omitempty"`

	// AlsoLost are the brokers that were lost together with Broker. They are in Affected too.
	AlsoLost []string `json:"alsoLost,omitempty"`
	AllLost  bool     `json:"allLost,omitempty"` // no broker was left
	// Clients is how many producers and consumers the lost brokers had, and Missing how many of them the last count did
	// not find on the new owners. Both are 0 if nothing was counted.
	Clients int `json:"clients,omitempty"`
	Missing int `json:"missing,omitempty"`

	MergedInto string `json:"mergedInto,omitempty"` // the ID of the incident that this one turned out to be part of
}

// Move is a move or split that was attempted during an incident.
type Move struct {
	Start       int64       `json:"start"`
	End         int64       `json:"end"`
	Action      plan.Action `json:"action"`
	Bundle      string      `json:"bundle"`
	Topic       string      `json:"topic,omitempty"` // only this topic of the bundle was unloaded
	Source      string      `json:"source,omitempty"`
	Destination string      `json:"destination,omitempty"`
	Owner       string      `json:"owner,omitempty"` // at the end
	Topics      int64       `json:"topics"`
	Done        bool        `json:"done"`
	Canary      bool        `json:"canary,omitempty"`
}

// Note is a verdict as the status showed it at the time.
type Note struct {
	At   int64  `json:"at"`
	Code string `json:"code"` // its reason code, and the stage of the relief if it has one
	Text string `json:"text"`
}

// NewID names an incident after the Unix ms when it was recognized. Others of that second get "-2" and so on appended.
func NewID(at int64) string { return time.UnixMilli(at).UTC().Format("inc-20060102-150405") }

var idPattern = regexp.MustCompile(`^inc-\d{8}-\d{6}(-\d+)?$`)

// IsID reports whether a text has the form of an incident's ID.
func IsID(text string) bool { return idPattern.MatchString(text) }

// Concerns reports whether a broker is the incident's own, or affected by it.
func (x *Incident) Concerns(broker string) bool {
	return x.Broker == broker || slices.Contains(x.Affected, broker)
}

// LostBrokers returns the brokers that were lost in the incident.
func (x *Incident) LostBrokers() []string {
	if x.Kind != Lost {
		return nil
	}
	return append([]string{x.Broker}, x.AlsoLost...)
}

// MostReconnected reports whether so few of some clients are missing that they may have ended by themselves.
func MostReconnected(clients, missing int) bool { return missing <= clients/10 }

// MissesClients reports whether the last count lacked more than a few of the lost brokers' clients.
func (x *Incident) MissesClients() bool { return !MostReconnected(x.Clients, x.Missing) }

// Until returns its end, or when it was last seen if it has none.
func (x *Incident) Until() int64 {
	if x.End != 0 {
		return x.End
	}
	return x.Seen
}
