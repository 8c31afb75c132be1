// Package status describes the state of a cluster. The CLI, the dashboard and the alerts all display what it computes.
package status

import (
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/expiry"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Now is the current status of a cluster, as served at /api/v1/now. Times are Unix ms and durations are ms.
type Now struct {
	Cluster     string `json:"cluster"`
	LoadManager string `json:"loadManager,omitempty"` // short name
	Pulsar      string `json:"pulsar,omitempty"`      // version
	Mode        string `json:"mode"`                  // observe, advise or govern

	// State is waiting, outage, frozen, paused, review, silent, blind, moving, uneven, overloaded, watching, tolerated
	// or even.
	State   string   `json:"state"`
	Balance Balance  `json:"balance,omitempty"`
	Verdict string   `json:"verdict"`
	Detail  string   `json:"detail,omitempty"` // what happens next
	Also    []string `json:"also,omitempty"`   // see Summary
	Why     []string `json:"why,omitempty"`
	Blind   string   `json:"blind,omitempty"`  // why the load data cannot be trusted
	Silent  string   `json:"silent,omitempty"` // names the brokers that are not reporting

	// Balancer says who sheds load. It is unknown to a governing instance while none leads.
	Balancer   string      `json:"balancer,omitempty" enum:"ballast,pulsar,nobody,unknown"`
	Severity   Severity    `json:"severity,omitempty"`  // the highest of Conditions
	Conditions []Condition `json:"conditions"`          // see Assessed; the most urgent first
	Incidents  []Incident  `json:"incidents,omitempty"` // that have not ended, the latest first

	Overloaded []Overload  `json:"overloaded,omitempty"` // brokers above the overload threshold, the most utilized first
	Delayed    []Delayed   `json:"delayed,omitempty"`    // brokers whose clients are waiting, the longest wait first
	Missing    []Departure `json:"missing,omitempty"`    // brokers that left recently and are expected back

	At       int64  `json:"at"`                 // last known cycle; 0 before the first
	Observed int64  `json:"observed,omitempty"` // last load observation; on a standby it can be later than At
	Cycle    int64  `json:"cycle"`
	Interval int64  `json:"interval,omitempty"` // between cycles
	Sent     int64  `json:"sent"`               // by the server's clock
	Instance string `json:"instance,omitempty"` // this instance
	Leader   string `json:"leader,omitempty"`   // the leading instance, if known

	MaxMean float64   `json:"maxMean"`          // largest load relative to fair share; 0 if idle or unknown
	Suffix  string    `json:"suffix,omitempty"` // common suffix of broker IDs, removed from names
	Count   int       `json:"count"`            // number of brokers
	Brokers []Broker  `json:"brokers"`          // most loaded first; truncated on large clusters
	Others  []float64 `json:"others,omitempty"` // bytes/s of the brokers that are not listed
	Limit   float64   `json:"limit,omitempty"`  // overload threshold, as a fraction
	Full    []string  `json:"full,omitempty"`   // brokers above 90% utilization
	Room    *Room     `json:"room,omitempty"`

	All []Broker `json:"-"` // every broker, named by ID

	Recommended *Recommended `json:"recommended,omitempty"`
	Exposure

	Plan      []Group   `json:"plan,omitempty"`     // moves that are planned or in flight
	Sources   []Source  `json:"sources,omitempty"`  // their totals by source, which are exact when Plan is shortened
	Splits    []Split   `json:"splits,omitempty"`   // splits that are planned or in flight
	Warnings  []Finding `json:"warnings,omitempty"` // what they cost their clients beyond a reconnect
	Blocked   int       `json:"blocked,omitempty"`  // planned moves that a pause or a safety rule keeps from starting
	Takes     int64     `json:"takes,omitempty"`    // their estimated duration
	Pause     *Pause    `json:"pause,omitempty"`
	Review    string    `json:"review,omitempty"`    // ID of the plan that is awaiting approval
	Entries   []Entry   `json:"entries,omitempty"`   // recent decisions, newest first
	Moved     Moved     `json:"moved"`               // in the last 24 hours
	Failed    int       `json:"failed,omitempty"`    // failed moves in the last 15 minutes
	Findings  []Finding `json:"findings,omitempty"`  // problems that only an operator can fix
	Unwatched bool      `json:"unwatched,omitempty"` // built-in shedding is disabled and no Ballast is balancing

	Absent engine.Absences `json:"absent,omitempty"` // clients that have not reconnected after a move
	// Avoided are the brokers and namespaces that moves avoid because an earlier move harmed their clients.
	Avoided []Finding `json:"avoided,omitempty"`
	// Unreleased are the failing brokers that must be restarted, because they do not release their bundles.
	Unreleased []Finding `json:"unreleased,omitempty"`
	// Stuck are the first topics that make no progress although their clients are ready.
	Stuck []StuckTopic `json:"stuck,omitempty"`

	// Reassignment says whether this instance would handle a broker's crash. It is set only with --take-over.
	Reassignment *cluster.Reassignment `json:"reassignment,omitempty"`
	// Credentials are this instance's tokens and certificates that expire.
	Credentials []expiry.Status `json:"credentials,omitempty"`

	Build   string   `json:"build,omitempty"`   // of the dashboard, which reloads when this changes
	Connect string   `json:"connect,omitempty"` // CLI flags that reach this cluster
	Stage   []string `json:"stage,omitempty"`   // faults that can be injected into a simulated cluster

	ReadOnly bool `json:"readOnly,omitempty"` // the user who asked may change nothing

	// Expected is how many brokers there were lately. A command sets it, because it has seen none leave.
	Expected int `json:"-"`

	// LogError is why a command could not read the decision log, or "".
	LogError string `json:"-"`

	said     map[Kind]statement // by Update
	standing []Condition
	fallback bool // the leader has left the cluster to Pulsar's shedder
}

// Incident names an open incident.
type Incident struct {
	ID    string `json:"id"`
	Start int64  `json:"start"` // Unix ms
	Title string `json:"title"`
}

// Still returns how long an instance can go without a cycle before it is presumed dead.
func Still(interval time.Duration) time.Duration { return 5*time.Minute + 2*interval }

// Broker is the load of one broker.
type Broker struct {
	Name    string  `json:"name"`
	Zone    string  `json:"zone,omitempty"`
	Load    float64 `json:"load"`  // client bytes/s, in and out
	After   float64 `json:"after"` // Load after the pending moves
	Bundles int     `json:"bundles"`
	Usage   float64 `json:"usage,omitempty"`   // utilization as a fraction; 0 if unknown
	Share   float64 `json:"share,omitempty"`   // load relative to fair share; 0 if draining or unknown
	Trouble string  `json:"trouble,omitempty"` // why its load data is stale

	// Source says where Usage comes from: process, report or prediction. MeasuredAt is the Unix ms of that CPU reading,
	// or else of the load report.
	Source     string `json:"source,omitempty"`
	MeasuredAt int64  `json:"measuredAt,omitempty"`

	// Predicted is the utilization now, as a fraction. It is set only if Usage predates moves that change it noticeably.
	Predicted float64 `json:"predicted,omitempty"`

	UsageAfter float64 `json:"usageAfter,omitempty"` // predicted, with the completed and pending moves
	Overloaded bool    `json:"overloaded,omitempty"` // above the overload threshold
	Draining   bool    `json:"draining,omitempty"`   // it has an active drain

	Delay         *loadreport.Delay         `json:"delay,omitempty"` // nil without a recent probe
	ObservedLimit *loadreport.ObservedLimit `json:"observedLimit,omitempty"`

	Known    bool    `json:"-"` // it has a load report
	Measured bool    `json:"-"` // its utilization is known
	Messages float64 `json:"-"` // client messages/s, in and out
	Carried  float64 `json:"-"` // the most bit/s that its link is known to have carried; 0 = unknown
}

// serving reports whether the broker's utilization is current and it is meant to carry load.
func (b *Broker) serving() bool { return b.Measured && b.Trouble == "" && !b.Draining }

// Departure is a broker that is no longer registered.
type Departure struct {
	Broker  string `json:"broker"`            // ID
	Since   int64  `json:"since"`             // Unix ms
	Drained bool   `json:"drained,omitempty"` // it was drained first, as for a restart
}

// Room is the headroom of a perfectly balanced cluster before brokers are overloaded.
type Room struct {
	Fail int     `json:"fail"` // number of broker failures it tolerates
	Grow float64 `json:"grow"` // multiple of the current traffic it can carry
}

// Recommended is the recommended broker count.
type Recommended struct {
	Brokers int    `json:"brokers"`
	Needed  int    `json:"needed,omitempty"` // for the current load, if that is fewer: a scale-in is recommended with a delay
	Reason  string `json:"reason"`
	Brief   string `json:"brief,omitempty"` // Reason in a few words
}

// Split is a planned bundle split.
type Split struct {
	Bundle string `json:"bundle"`
	Broker string `json:"broker"`
	Why    string `json:"why"`
}

// Moved is what was moved in a time.
type Moved struct {
	Bundles int   `json:"bundles"`
	Topics  int   `json:"topics"`
	Slowest int64 `json:"slowest,omitempty"` // ms
}

// Add counts an outcome, if it has brought a bundle to another broker.
func (m *Moved) Add(o *engine.Outcome) {
	if o.Moved() && o.Decision.Action != plan.Split {
		m.Bundles, m.Topics, m.Slowest = m.Bundles+1, m.Topics+int(o.Decision.Topics), max(m.Slowest, o.Millis)
	}
}

func (m Moved) String() string {
	return fmt.Sprintf("%s moved with %s, the slowest in %.1fs", units.Count(m.Bundles, "bundle"),
		units.Count(m.Topics, "topic"), float64(m.Slowest)/1000)
}

// Finding is something that a balancer cannot mend.
type Finding struct {
	Code  string `json:"code"`
	About string `json:"about,omitempty"`
	Text  string `json:"text"`
	Brief string `json:"brief,omitempty"` // a shorter Text, if there is one
	More  int    `json:"more,omitempty"`  // how many others there are of this kind
}

// Pause is a time in which nothing is moved.
type Pause struct {
	Reason string `json:"reason"`
	By     string `json:"by,omitempty"`
	Until  int64  `json:"until,omitempty"` // Unix ms; 0 = until somebody resumes
}

// Group is all moves of a plan from one broker to another.
type Group struct {
	From    string  `json:"from,omitempty"` // "" = all others together, of a long plan
	To      string  `json:"to,omitempty"`   // "" = the cluster chooses
	Bundles int     `json:"bundles"`
	Topics  int64   `json:"topics"`
	Load    float64 `json:"load"`          // bytes/s that move
	Why     string  `json:"why,omitempty"` // where all have the same reason
}

// Source is what one broker sheds in a plan.
type Source struct {
	From    string  `json:"from,omitempty"` // "" = all brokers that are not listed
	Bundles int     `json:"bundles"`
	Topics  int64   `json:"topics"`
	Load    float64 `json:"load"` // bytes/s
}

// Entry is what came of one cycle, or of several in a row with the same outcome.
type Entry struct {
	Kind  string  `json:"kind,omitempty"` // of a record that is no cycle: leader, pause, command, review, broker
	From  int64   `json:"from"`           // Unix ms of the first
	To    int64   `json:"to"`             // Unix ms of the last
	Times int     `json:"times"`
	Cycle int64   `json:"cycle"` // the last
	Text  string  `json:"text"`
	Held  string  `json:"held,omitempty"` // what was held back, and why
	Moves []Group `json:"moves,omitempty"`

	Code string `json:"-"` // entries with the same one are folded
}
