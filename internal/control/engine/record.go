package engine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/topics"
)

// Kind is what a record of the decision log is about.
type Kind string

// The kinds of records.
const (
	KindLeader  Kind = "leader"  // a process leads from now on, or does no longer
	KindPlan    Kind = "plan"    // what one cycle planned, or why it planned nothing
	KindIntent  Kind = "intent"  // what is about to be done
	KindOutcome Kind = "outcome" // what came of it
	KindPause   Kind = "pause"   // nothing is done from now on, or something again
	KindReview  Kind = "review"  // what became of a plan that waited for an operator
	KindCommand Kind = "command" // what an operator asked for, and the answer
	KindClients Kind = "clients" // what became of clients that had not reconnected after a move

	KindIncident Kind = "incident" // a version of an incident; it is written beside the engine
	KindSeen     Kind = "seen"     // moves that Ballast has not made, in LeftOut; likewise
)

// Kinds are the kinds of records in the order of the documentation.
var Kinds = []Kind{KindLeader, KindPlan, KindIntent, KindOutcome, KindPause, KindReview, KindCommand, KindClients,
	KindIncident, KindSeen}

// RecordVersion is the version of the record schema. Raising it stops earlier releases from leading, so
// fields that they can ignore are added without that.
const RecordVersion = 2

// Record is one event of the decision log: JSON on topics.Decisions, each under a key of its own.
// docs/reference/decision-log.md describes it field by field.
type Record struct {
	Version  int    `json:"version"`
	Kind     Kind   `json:"kind"`
	At       int64  `json:"at"`              // Unix ms by the writer's clock
	Instance string `json:"instance"`        // the writer
	Epoch    int64  `json:"epoch,omitempty"` // grows with every leader; 0 = written by a process that does not lead
	Seq      int64  `json:"seq,omitempty"`   // counts the records of one writer from 1
	Cycle    int64  `json:"cycle,omitempty"` // counts on from leader to leader
	Mode     Mode   `json:"mode,omitempty"`

	Leader *Leadership `json:"leader,omitempty"`

	// Unchanged marks a heartbeat: a cycle that repeats an earlier one, with counts in place of lists.
	Unchanged bool `json:"unchanged,omitempty"`

	Missing       []string       `json:"missing,omitempty"` // registered brokers that were not heard
	Frozen        []plan.Reason  `json:"frozen,omitempty"`  // why nothing could be decided
	Blind         []plan.Reason  `json:"blind,omitempty"`   // why the load data cannot be trusted
	Plan          *plan.Plan     `json:"plan,omitempty"`
	DecisionsMore int            `json:"decisionsMore,omitempty"` // how many decisions the plan has beyond those listed
	Verdict       *guard.Verdict `json:"verdict,omitempty"`       // what of the plan may run
	RefusedMore   int            `json:"refusedMore,omitempty"`   // how many were refused beyond those listed
	SlowedMore    int            `json:"slowedMore,omitempty"`    // how much is slowed or rests beyond what is listed
	Drains        []Drained      `json:"drains,omitempty"`        // how far the standing drains are
	Harm          *guard.Harm    `json:"harm,omitempty"`          // what clients see of the brokers
	LeftOut       []plan.LeftOut `json:"leftOut,omitempty"`       // what was looked at and passed over
	LeftOutMore   int            `json:"leftOutMore,omitempty"`   // how many more there were
	Reports       []Report       `json:"reports,omitempty"`       // of a heartbeat; a checkpoint has them in its State

	Decision *plan.Decision `json:"decision,omitempty"` // of an intent
	// ms from At after which the request of an intent is not sent any more
	Limit   int64    `json:"limit,omitempty"`
	Of      string   `json:"of,omitempty"` // key of the intent that an outcome answers
	Outcome *Outcome `json:"outcome,omitempty"`

	Pause   *Pause   `json:"pause,omitempty"`
	Review  *Review  `json:"review,omitempty"`
	Command *Command `json:"command,omitempty"`
	Answer  *Answer  `json:"answer,omitempty"`

	Clients Absences `json:"clients,omitempty"` // those that changed

	Incident *incident.Incident `json:"incident,omitempty"`

	State *State `json:"state,omitempty"` // what the leader knows after this record; a next one goes on from there
}

// Leadership says that a process begins to lead, or ends.
type Leadership struct {
	What   string `json:"what"`             // leads, steps-down, stops
	Why    string `json:"why,omitempty"`    // why it ends
	After  int64  `json:"after,omitempty"`  // epoch of the leader before
	Memory string `json:"memory,omitempty"` // why the strategy begins without what it remembered
}

// The ways of a leadership.
const (
	Leads     = "leads"
	StepsDown = "steps-down"
	Stops     = "stops"
)

// Pause is a time in which nothing is done.
type Pause struct {
	On     bool   `json:"on"` // false: it ends
	Reason string `json:"reason"`
	By     string `json:"by,omitempty"`
	At     int64  `json:"at"`              // Unix ms when it began
	Until  int64  `json:"until,omitempty"` // Unix ms when it ends by itself; 0 = it is ended by an operator
}

// Result is how an action ended.
type Result string

// The results of an action.
const (
	Done      Result = "done"      // the wanted owner was seen
	Elsewhere Result = "elsewhere" // another broker owns the bundle now
	Refused   Result = "refused"   // the cluster refused; nothing changed
	Failed    Result = "failed"    // the request failed
	TimedOut  Result = "timed-out" // no owner was seen in time
	Skipped   Result = "skipped"   // not tried: the cluster changed since the plan, or somebody stopped it
	Unknown   Result = "unknown"   // an earlier leader's request had no effect, and cannot have one any more
)

// Outcome is what came of one decision.
type Outcome struct {
	Decision  plan.Decision `json:"decision"`
	Result    Result        `json:"result"`
	Owner     string        `json:"owner,omitempty"` // the owner seen at the end
	Parts     []Part        `json:"parts,omitempty"` // of a split: what the bundle became, in range order
	Millis    int64         `json:"millis"`          // from the request to the end
	Attempts  int           `json:"attempts"`        // requests that were sent
	Why       string        `json:"why,omitempty"`
	Inherited bool          `json:"inherited,omitempty"` // found by the leader after the one that acted

	// Costs are what the checks before the move found, in this bundle or in others. They enter State.Costs.
	Costs []balance.MoveCost `json:"costs,omitempty"`

	Absent   []Absent `json:"absent,omitempty"`   // clients that had not reconnected at the end
	Unserved bool     `json:"unserved,omitempty"` // the owner did not serve the bundle's topics at the end
	Faulty   string   `json:"faulty,omitempty"`   // the broker that received the bundle and did not serve it

	Arrived     int  `json:"arrived,omitempty"`     // expected clients that connected to the destination
	Unreachable bool `json:"unreachable,omitempty"` // Faulty loaded the topics, but their clients could not reach it
	Unloadable  bool `json:"unloadable,omitempty"`  // a healthy source could not load the topics either
	// Unverified means that the check of the Absent clients was cut short, so they say nothing about the cause.
	Unverified bool `json:"unverified,omitempty"`
	// Stalled means that the transfer was still in flight, or handed back with its topics closed.
	Stalled bool `json:"stalled,omitempty"`

	// Loads has an entry for each broker that loaded the bundle or was loading it, in order. It is empty if no topic had
	// clients.
	Loads []Load `json:"loads,omitempty"`
	// UnservedMillis is the time from the unload request until the topics were served, or the mover gave up.
	UnservedMillis int64 `json:"unservedMillis,omitempty"`
}

// Moved says whether the bundle is no longer where it was, wherever it is now.
func (o Outcome) Moved() bool {
	return (o.Result == Done || o.Result == Elsewhere) && o.Decision.Topic == ""
}

// Part is one of the bundles that a split made of another.
type Part struct {
	Bundle string `json:"bundle"`
	Owner  string `json:"owner,omitempty"` // broker id; "" = nobody had asked for it when it was looked at
}

// Key is unique: brokers compact the topics of pulsar/system, and of two records with one key only the newer one stays.
// A leader's keys are epoch and number; who does not lead has its name and the time in place of the epoch, as a name
// can come back after a restart.
func (r Record) Key() string {
	if r.Epoch > 0 {
		return fmt.Sprintf("%d/%d/%s", r.Epoch, r.Seq, r.Kind)
	}
	return fmt.Sprintf("%s/%d/%d/%s", r.Instance, r.At, r.Seq, r.Kind)
}

// DecodeRecord reads a record of the decision log.
func DecodeRecord(b []byte) (Record, error) {
	var r Record
	if err := DecodeVersioned(topics.Decisions, b, &r, &r.Version, RecordVersion); err != nil {
		return Record{}, fmt.Errorf("decision log: %w", err)
	}
	if missing := r.missing(); missing != "" {
		return Record{}, fmt.Errorf("decision log: a record of kind %q has no %s", r.Kind, missing)
	}
	return r.withTopicSources(storedSource), nil
}

// missing names what a record of its kind must have and this one has not. Kinds that are not known are left to the
// reader.
func (r *Record) missing() string {
	for _, x := range [...]struct {
		kind Kind
		has  bool
		what string
	}{
		{"", false, "kind"},
		{KindLeader, r.Leader != nil, "leader"},
		{KindPlan, r.Plan != nil, "plan"},
		{KindIntent, r.Decision != nil, "decision"},
		{KindOutcome, r.Outcome != nil, "outcome"},
		{KindPause, r.Pause != nil, "pause"},
		{KindReview, r.Review != nil, "review"},
		{KindCommand, r.Command != nil, "command"},
		{KindCommand, r.Answer != nil, "answer"},
		{KindIncident, r.Incident != nil, "incident"},
	} {
		if r.Kind == x.kind && !x.has {
			return x.what
		}
	}
	return ""
}

// IsNewer reports whether an error is about stored data that a newer release wrote. A process that finds such data must
// not lead: it could miss a pause or a drain.
func IsNewer(err error) bool { return errors.As(err, new(*cluster.NewerFormatError)) }

// DecodeVersioned decodes a JSON record of a topic into v, whose field "version" is *version. An absent version is 1.
// One above newest is a *cluster.NewerFormatError, whatever the other fields hold.
func DecodeVersioned(topic string, b []byte, v any, version *int, newest int) error {
	if err := json.Unmarshal(b, v); err != nil || *version > newest {
		return cmp.Or(cluster.CheckFormat(topic, b, newest), err)
	}
	if *version = cmp.Or(*version, 1); *version < 1 {
		return fmt.Errorf("version is %d, this program reads 1 to %d", *version, newest)
	}
	return nil
}

// topicSource precedes the source of a topic's unload wherever a leader could execute that from the log. A release that
// does not know Decision.Topic would unload the whole bundle. It now finds that the source is not the owner, and skips.
const topicSource = "topic@"

// EncodeRecord returns a record as the decision log stores it. DecodeRecord reverses it.
func EncodeRecord(r Record) ([]byte, error) {
	return json.Marshal(r.withTopicSources(func(source string) string { return topicSource + source }))
}

func storedSource(source string) string { return strings.TrimPrefix(source, topicSource) }

// withTopicSources returns the record with other sources in the unloads of topics that have not ended. It changes
// nothing in place.
func (r Record) withTopicSources(change func(string) string) Record {
	one := func(d plan.Decision) plan.Decision {
		if d.Topic != "" {
			d.Source = change(d.Source)
		}
		return d
	}
	task := func(t Task) Task {
		t.Decision = one(t.Decision)
		return t
	}
	review := func(v *Review) *Review {
		if v == nil {
			return nil
		}
		out := *v
		out.Decisions = mapped(v.Decisions, one)
		return &out
	}
	if r.Review = review(r.Review); r.Decision != nil {
		r.Decision = new(one(*r.Decision))
	}
	if r.Verdict != nil {
		r.Verdict = new(*r.Verdict)
		r.Verdict.Run = mapped(r.Verdict.Run, one)
	}
	if r.State != nil {
		s := *r.State
		s.Queue, s.Begun, s.Review = mapped(s.Queue, task), mapped(s.Begun, task), review(s.Review)
		r.State = &s
	}
	return r
}

func mapped[T any](list []T, change func(T) T) []T {
	out := slices.Clone(list)
	for i := range out {
		out[i] = change(out[i])
	}
	return out
}

// Bounds of a record. Brokers refuse messages above 5 MiB, and who starts reads the whole log. What is carried out
// cannot be left out of a record, as the next leader goes on with it: so there is a limit to what one cycle carries
// out.
const (
	maxLeftOut   = 1000      // entries of a record
	maxDecisions = 1000      // decisions, and refusals, of a record; decisions that one cycle carries out
	maxDecided   = 512 << 10 // bytes of each list of these
	maxListed    = 64 << 10  // bytes of the left-out entries of a record, and of what is slowed
	maxMemory    = 512 << 10 // bytes of what a strategy remembers
	maxGuard     = 1 << 20   // bytes of what the guard remembers
	maxCommand   = 512 << 10 // bytes of an operator's command, which its answer repeats
)

// CycleFull holds a decision back that the record of a cycle has no room for.
var CycleFull = plan.Code{ID: "CYCLE_FULL",
	Template: "deferred to the next cycle: a cycle executes at most {limit} decisions or {bytes} bytes of them"}

// fit holds back what the record of a cycle has no room for.
func fit(v *guard.Verdict) {
	size := 0
	for i, d := range v.Run {
		size += sized(d)
		if i < maxDecisions && (i == 0 || size <= maxDecided) {
			continue
		}
		for d.Group != "" && i > 0 && v.Run[i-1].Group == d.Group {
			i-- // a group is not cut
		}
		why := CycleFull.Because(plan.N("limit", maxDecisions), plan.N("bytes", maxDecided))
		for _, d := range v.Run[i:] {
			v.Refused = append(v.Refused, guard.Refusal{Decision: d, Why: why})
		}
		v.Run = v.Run[:i:i]
		return
	}
}

// sized is how many bytes a value takes in a record, with what separates it from the next.
func sized(v any) int {
	b, err := json.Marshal(v)
	if err != nil {
		return 0 // the record itself cannot be written either, and says why
	}
	return len(b) + 1
}

// bounded cuts the lists of a record to what is kept, and says how much is missing.
func (r Record) bounded() Record {
	if r.Unchanged {
		return r // it has only counts
	}
	if r.Plan != nil {
		p := *r.Plan
		p.Decisions, r.DecisionsMore = cut(p.Decisions, maxDecisions, maxDecided)
		r.Plan = &p
	}
	if r.Verdict != nil {
		v := *r.Verdict
		v.Refused, r.RefusedMore = cut(v.Refused, maxDecisions, maxDecided)
		v.Slowed, r.SlowedMore = cut(v.Slowed, maxLeftOut, maxListed)
		r.Verdict = &v
	}
	r.LeftOut, r.LeftOutMore = cut(r.LeftOut, maxLeftOut, maxListed)
	return r
}

// cut is the first entries of a list, at most so many and of so many bytes, and how many more there are.
func cut[T any](list []T, most, bytes int) ([]T, int) {
	size := 0
	for i := range list {
		if size += sized(list[i]); i >= most || size > bytes {
			return list[:i], len(list) - i
		}
	}
	return list, 0
}
