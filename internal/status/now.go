// Package status describes the state of a cluster. The CLI, the dashboard and the alerts all display what it computes.
package status

import (
	"time"
)

// Now is the document of the page Now: how even the cluster is, and what is done about it.
type Now struct {
	Cluster     string    `json:"cluster"`
	LoadManager string    `json:"loadManager,omitempty"` // short name: Simple, Modular, Extensible
	Pulsar      string    `json:"pulsar,omitempty"`      // version of the cluster
	Mode        string    `json:"mode"`                  // observe, advise, govern
	State       string    `json:"state"`                 // waiting, frozen, paused, review, silent, moving, uneven, even
	Verdict     string    `json:"verdict"`               // one sentence
	Detail      string    `json:"detail,omitempty"`      // what comes next, or who has to do something
	At          int64     `json:"at"`                    // Unix ms of the last cycle; 0 = there was none yet
	Cycle       int64     `json:"cycle"`
	MaxMean     float64   `json:"maxMean"`            // load of the busiest broker over the mean; 0 = no traffic
	Suffix      string    `json:"suffix,omitempty"`   // what all broker ids end with; it is cut from every name
	Instance    string    `json:"instance,omitempty"` // this process
	Leader      string    `json:"leader,omitempty"`   // the process that leads, maybe another one; "" = none is known
	Interval    int64     `json:"interval,omitempty"` // ms between two cycles
	Sent        int64     `json:"sent"`               // Unix ms by the server's clock
	Build       string    `json:"build,omitempty"`    // of the pages: an open one of another build loads itself anew
	Connect     string    `json:"connect,omitempty"`  // flags with which a command in a terminal reaches this cluster
	Room        *Room     `json:"room,omitempty"`
	Moved       Moved     `json:"moved"`               // in the last 24 hours
	Findings    []Finding `json:"findings,omitempty"`  // what only an operator can mend
	Count       int       `json:"count"`               // of brokers
	Brokers     []Broker  `json:"brokers"`             // busiest first; all, or the hottest of many
	Others      []float64 `json:"others,omitempty"`    // load of the brokers that are not listed, busiest first
	Pause       *Pause    `json:"pause,omitempty"`     // in force
	Review      string    `json:"review,omitempty"`    // id of the plan that waits for an operator
	Entries     []Entry   `json:"entries,omitempty"`   // what was decided, newest first
	Silent      string    `json:"silent,omitempty"`    // a sentence about brokers that do not report
	Full        []string  `json:"full,omitempty"`      // brokers that use more than nine tenths of a resource
	Failed      int       `json:"failed,omitempty"`    // moves that ended badly in the last quarter of an hour
	Unwatched   bool      `json:"unwatched,omitempty"` // the cluster's own shedding is off, and no Ballast balances
	Stage       []string  `json:"stage,omitempty"`     // what can be done to a simulated cluster
	Plan        []Group   `json:"plan,omitempty"`      // the moves that are under way or would be made, by pair of brokers
	Takes       int64     `json:"takes,omitempty"`     // ms that they take, about; 0 = not known
}

// Room is what the cluster could take if its load were even.
type Room struct {
	Fail int     `json:"fail"` // so many brokers may fail until the others are at the limit
	Grow float64 `json:"grow"` // traffic may grow by this factor
}

// Moved is what was moved in a time.
type Moved struct {
	Bundles int   `json:"bundles"`
	Topics  int   `json:"topics"`
	Slowest int64 `json:"slowest,omitempty"` // ms
}

// Finding is something that a balancer cannot mend.
type Finding struct {
	Code  string `json:"code"`
	About string `json:"about,omitempty"`
	Text  string `json:"text"`
	More  int    `json:"more,omitempty"` // how many others there are of this kind
}

// Broker is one bar.
type Broker struct {
	Name    string  `json:"name"`  // without the suffix
	Load    float64 `json:"load"`  // bytes/s, in and out
	After   float64 `json:"after"` // the same once the moves of the plan are done
	Bundles int     `json:"bundles"`
	Usage   float64 `json:"usage,omitempty"`   // of its most used resource, a fraction; 0 = unknown
	Trouble string  `json:"trouble,omitempty"` // why nothing is known of its load

	Leaves int `json:"-"` // bundles that it has less after the plan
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

// Entry is what came of one cycle, or of several in a row with the same outcome.
type Entry struct {
	Kind  string  `json:"kind,omitempty"` // of a record that is no cycle: leader, pause, command, review
	From  int64   `json:"from"`           // Unix ms of the first
	To    int64   `json:"to"`             // Unix ms of the last
	Times int     `json:"times"`
	Cycle int64   `json:"cycle"` // the last
	Text  string  `json:"text"`
	Held  string  `json:"held,omitempty"` // what was held back, and why
	Moves []Group `json:"moves,omitempty"`

	Code string `json:"-"` // entries with the same one are folded
}

// Still is after which time without a cycle a process counts as gone: one that was killed does not say so.
func Still(interval time.Duration) time.Duration { return 5*time.Minute + 2*interval }
