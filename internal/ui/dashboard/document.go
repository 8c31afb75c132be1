package dashboard

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/control/engine"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/room"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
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

	leaves int // bundles that it has less after the plan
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

	code string // entries with the same one are folded
}

const (
	maxBrokers = 80   // above it a page shows the busiest ones, and a cell for each other one
	hottest    = 10   // so many then
	maxGroups  = 30   // of a plan: an update stays small
	evenBelow  = 1.25 // max/mean below which a cluster is called even
	full       = 0.9  // of a resource: from there on a broker needs help
	idle       = 1e5  // bytes/s: where no broker has more, nobody cares who has them
)

// loads are what every broker has and would have after the plan, in bytes/s.
func loads(snap *balance.Snapshot, moves []plan.Decision) []Broker {
	out := make([]Broker, len(snap.Brokers))
	booked := make([]float64, len(snap.Brokers))
	unknown := make([]bool, len(snap.Brokers)) // the traffic of some of its bundles is not known
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if at := snap.BrokerIndex(b.Owner); at >= 0 {
			out[at].Bundles++
			unknown[at] = unknown[at] || !b.Known
			booked[at] += b.Stats.MsgThroughputIn + b.Stats.MsgThroughputOut
		}
	}
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		out[i].Name, out[i].Load = b.ID, booked[i]
		if b.Load != nil {
			out[i].Usage = b.Load.MaxResourceUsage
			if unknown[i] { // it publishes its heaviest bundles alone, and carries more than those
				out[i].Load = max(out[i].Load, b.Load.MsgThroughputIn+b.Load.MsgThroughputOut)
			}
		}
		if !b.Stale.IsZero() {
			out[i].Trouble = b.Stale.Readable()
		}
		out[i].After = out[i].Load
	}
	for _, d := range moves {
		from, to := snap.BrokerIndex(d.Source), snap.BrokerIndex(d.Destination)
		if from < 0 || to < 0 {
			continue
		}
		out[from].After = max(0, out[from].After-d.Throughput)
		out[to].After += d.Throughput
		out[from].leaves, out[to].leaves = out[from].leaves+1, out[to].leaves-1
	}
	return out
}

// groups are the moves of a plan by pair of brokers, the heaviest first.
func groups(moves []plan.Decision, names terminal.Names) []Group {
	at := map[[2]string]int{}
	var out []Group
	for _, d := range moves {
		pair := [2]string{d.Source, d.Destination}
		i, known := at[pair]
		why := names.In(d.Why.Readable())
		if !known {
			i = len(out)
			at[pair] = i
			out = append(out, Group{From: names.Short(d.Source), To: names.Short(d.Destination), Why: why})
		}
		if out[i].Why != why {
			out[i].Why = ""
		}
		out[i].Bundles++
		out[i].Topics += d.Topics
		out[i].Load += d.Throughput
	}
	slices.SortStableFunc(out, func(a, b Group) int { return cmp.Compare(b.Load, a.Load) })
	return out
}

// largest are the groups with most traffic, and what the others move together.
func largest(all []Group) []Group {
	if len(all) <= maxGroups {
		return all
	}
	out := append(slices.Clone(all[:maxGroups-1]), Group{})
	others := &out[maxGroups-1]
	for _, g := range all[maxGroups-1:] {
		others.Bundles, others.Topics, others.Load = others.Bundles+g.Bundles, others.Topics+g.Topics, others.Load+g.Load
	}
	return out
}

// entry tells what came of a cycle.
func entry(cy *engine.Cycle) Entry {
	e := Entry{
		From:  cy.At,
		To:    cy.At,
		Times: 1,
		Cycle: cy.N,
		code:  cy.Plan.Outcome.Code,
		Text:  cy.Plan.Outcome.Readable(),
	}
	switch moved, topics, slowest := arrivals(cy); {
	case len(cy.Frozen) > 0:
		e.Text, e.code = cy.Frozen[0].Readable(), cy.Frozen[0].Code
	case moved > 0:
		e.code = ""
		e.Text = fmt.Sprintf("%s moved with %s, the slowest in %s", units.Count(moved, "bundle"),
			units.Count(topics, "topic"), millis(slowest))
	case len(cy.Plan.Decisions) == 0:
	case cy.Mode != engine.Govern:
		e.code = ""
		e.Text = fmt.Sprintf("%s would move", units.Count(len(cy.Plan.Decisions), "bundle"))
	}
	if e.Text == "" {
		e.Text = "nothing to do"
	}
	if n := len(cy.Verdict.Refused); n > 0 {
		e.Held = fmt.Sprintf("%d held back: %s", n, cy.Verdict.Refused[0].Why.Readable())
	}
	return e
}

// roomOf is the room of a cluster, nil if too little is known.
func roomOf(snap *balance.Snapshot) *Room {
	limit, used, known := room.Of(snap).Most, 0.0, 0.0
	for i := range snap.Brokers {
		if d := snap.Brokers[i].Load; d != nil {
			used, known = used+max(d.WeightedMaxEMA, 0), known+1
		}
	}
	if !(used > 0) || math.IsInf(limit, 0) {
		return nil
	}
	return &Room{Fail: max(0, int(known-used/limit)), Grow: math.Round(100*limit*known/used) / 100}
}

const maxFindings = 3

// findingsOf are the first findings about what a cycle saw, one of each kind. What a broker that does not answer would
// need is left out: the verdict names it.
func findingsOf(cy *engine.Cycle) (out []Finding) {
	names, at := terminal.NamesOf(cy.Snapshot), map[string]int{}
	for _, a := range slices.Concat(advise.All(cy.Snapshot), cy.Plan.Advice) {
		broker := a.Broker
		if i := cy.Snapshot.BundleIndex(a.Bundle); i >= 0 {
			broker = cy.Snapshot.Bundles[i].Owner
		}
		if i := cy.Snapshot.BrokerIndex(broker); i >= 0 && !cy.Snapshot.Brokers[i].Stale.IsZero() {
			continue
		}
		if i, known := at[a.Why.Code]; known {
			out[i].More++
			continue
		}
		at[a.Why.Code] = len(out)
		out = append(out,
			Finding{Code: a.Why.Code, About: names.Short(cmp.Or(a.Bundle, a.Broker)), Text: names.In(a.Why.Readable())})
	}
	return out[:min(len(out), maxFindings)]
}

// movedSince is what was moved since a time (Unix ms).
func movedSince(records []engine.Record, at int64) (m Moved) {
	for i := len(records) - 1; i >= 0 && records[i].At >= at; i-- {
		if o := records[i].Outcome; o != nil && (o.Result == engine.Done || o.Result == engine.Elsewhere) {
			m.Bundles, m.Topics, m.Slowest = m.Bundles+1, m.Topics+int(o.Decision.Topics), max(m.Slowest, o.Millis)
		}
	}
	return m
}

// failedSince counts the moves that ended badly since a time (Unix ms).
func failedSince(records []engine.Record, at int64) (n int) {
	for i := len(records) - 1; i >= 0 && records[i].At >= at; i-- {
		if o := records[i].Outcome; o != nil &&
			slices.Contains([]engine.Result{engine.Refused, engine.Failed, engine.TimedOut}, o.Result) {
			n++
		}
	}
	return n
}

// arrivals is what was moved in a cycle.
func arrivals(cy *engine.Cycle) (moved, topics int, slowest int64) {
	for _, o := range cy.Outcomes {
		if o.Result == engine.Done || o.Result == engine.Elsewhere {
			moved, topics, slowest = moved+1, topics+int(o.Decision.Topics), max(slowest, o.Millis)
		}
	}
	return moved, topics, slowest
}

func millis(ms int64) string {
	return fmt.Sprintf("%.1f s", float64(ms)/1000)
}

// Silence names the brokers of which nothing is known, with what they have; "" = there are none.
func Silence(snap *balance.Snapshot) string { return silence(loads(snap, nil), terminal.NamesOf(snap)) }

// silence names the brokers of which nothing is known, with what they have; "" = there are none.
func silence(all []Broker, names terminal.Names) string {
	var silent []Broker
	bundles := 0
	for _, b := range all {
		if b.Trouble != "" {
			silent, bundles = append(silent, b), bundles+b.Bundles
		}
	}
	switch len(silent) {
	case 0:
		return ""
	case 1:
		b := silent[0]
		why, begins := strings.CutPrefix(b.Trouble, b.Name+" ")
		if !begins {
			why = "is not known: " + why
		}
		return fmt.Sprintf("%s %s. It has %s.", names.Short(b.Name), names.In(why), units.Count(bundles, "bundle"))
	}
	return fmt.Sprintf("%d of %d brokers do not report, %s among them. They have %s.", len(silent), len(all),
		names.Short(silent[0].Name), units.Count(bundles, "bundle"))
}
