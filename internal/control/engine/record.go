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
	KindLeader  Kind = "leader"  // a process becomes the leader, or stops being it
	KindPlan    Kind = "plan"    // what one cycle planned, or why it planned nothing
	KindIntent  Kind = "intent"  // a decision is about to be executed
	KindOutcome Kind = "outcome" // how a decision ended
	KindPause   Kind = "pause"   // a pause begins or ends
	KindReview  Kind = "review"  // a plan was approved, discarded or withdrawn
	KindCommand Kind = "command" // an operator's command, and the answer
	KindClients Kind = "clients" // changes among the clients that had not reconnected after a move

	KindIncident Kind = "incident" // a version of an incident; not written by the engine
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
	Seq      int64  `json:"seq,omitempty"`   // numbers the records of one writer, from 1
	Cycle    int64  `json:"cycle,omitempty"` // the numbering continues across leaders
	Mode     Mode   `json:"mode,omitempty"`

	Leader *Leadership `json:"leader,omitempty"`

	// Unchanged marks a heartbeat: a cycle that repeats an earlier one, with counts in place of lists.
	Unchanged bool `json:"unchanged,omitempty"`

	Missing       []string       `json:"missing,omitempty"` // registered brokers that have not reported
	Frozen        []plan.Reason  `json:"frozen,omitempty"`  // why nothing could be decided
	Blind         []plan.Reason  `json:"blind,omitempty"`   // why the load data cannot be trusted
	Plan          *plan.Plan     `json:"plan,omitempty"`
	DecisionsMore int            `json:"decisionsMore,omitempty"` // how many decisions the plan has beyond those listed
	Verdict       *guard.Verdict `json:"verdict,omitempty"`       // which decisions the guard allowed
	RefusedMore   int            `json:"refusedMore,omitempty"`   // how many were refused beyond those listed
	SlowedMore    int            `json:"slowedMore,omitempty"`    // entries of Verdict.Slowed beyond those listed
	Drains        []Drained      `json:"drains,omitempty"`        // the progress of the active drains
	Harm          *guard.Harm    `json:"harm,omitempty"`          // client impact, from the brokers' metrics
	LeftOut       []plan.LeftOut `json:"leftOut,omitempty"`       // bundles and brokers that were passed over, with reasons
	LeftOutMore   int            `json:"leftOutMore,omitempty"`   // how many more there were
	Reports       []Report       `json:"reports,omitempty"`       // of a heartbeat; a checkpoint has them in its State

	Decision *plan.Decision `json:"decision,omitempty"` // of an intent
	// Limit is how long after At an intent's request can still be sent, in ms.
	Limit   int64    `json:"limit,omitempty"`
	Of      string   `json:"of,omitempty"` // key of an outcome's intent; "" = the decision was never started
	Outcome *Outcome `json:"outcome,omitempty"`

	Pause   *Pause   `json:"pause,omitempty"`
	Review  *Review  `json:"review,omitempty"`
	Command *Command `json:"command,omitempty"`
	Answer  *Answer  `json:"answer,omitempty"`

	Clients Absences `json:"clients,omitempty"` // those that changed

	Incident *incident.Incident `json:"incident,omitempty"`

	// State makes the record a checkpoint: it is the leader's state after this record.
	State *State `json:"state,omitempty"`
}

// Leadership records the start or the end of a process's term as leader.
type Leadership struct {
	What   string `json:"what"`             // leads, steps-down, stops
	Why    string `json:"why,omitempty"`    // why it ends
	After  int64  `json:"after,omitempty"`  // epoch of the previous leader
	Memory string `json:"memory,omitempty"` // why the strategy's stored state could not be restored
}

// The values of Leadership.What.
const (
	Leads     = "leads"
	StepsDown = "steps-down"
	Stops     = "stops"
)

// Pause stops all automatic moves. Drains and manual operations still run.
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
	Done      Result = "done"      // the intended owner was seen
	Elsewhere Result = "elsewhere" // another broker owns the bundle now
	Refused   Result = "refused"   // the cluster refused; nothing changed
	Failed    Result = "failed"    // the request failed
	TimedOut  Result = "timed-out" // no owner was seen in time
	Skipped   Result = "skipped"   // not attempted: the cluster has changed, or the move was revoked
	Unknown   Result = "unknown"   // an earlier leader's request had no effect, and cannot have one any more
)

// Outcome is how one decision ended.
type Outcome struct {
	Decision  plan.Decision `json:"decision"`
	Result    Result        `json:"result"`
	Owner     string        `json:"owner,omitempty"` // the owner seen at the end
	Parts     []Part        `json:"parts,omitempty"` // of a split: what the bundle became, in range order
	Millis    int64         `json:"millis"`          // from the request to the end
	Attempts  int           `json:"attempts"`        // requests that were sent
	Why       string        `json:"why,omitempty"`
	Inherited bool          `json:"inherited,omitempty"` // an earlier leader started the move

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

// Moved reports whether the bundle has left its source, for any broker, or was split. It is false for a decision about
// a single topic.
func (o Outcome) Moved() bool {
	return (o.Result == Done || o.Result == Elsewhere) && o.Decision.Topic == ""
}

// Part is one of the bundles that result from a split.
type Part struct {
	Bundle string `json:"bundle"`
	Owner  string `json:"owner,omitempty"` // broker id; "" = it had no owner yet
}

// Key returns the record's message key. It must be unique, because brokers compact the topics of pulsar/system and
// keep only the newest record per key. A leader's keys contain its epoch. Other writers use their name and the time
// instead, because a name can recur after a restart.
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

// missing returns the name of a required field that the record lacks, or "". Unknown kinds are left to the reader.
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

// topicSource is a prefix for the stored Source of a decision about a single topic, wherever a leader could execute
// that from the log. A release that does not know Decision.Topic would unload the whole bundle. With the prefix, it
// finds that the source is not the owner, and skips the decision.
const topicSource = "topic@"

// EncodeRecord returns a record as the decision log stores it. DecodeRecord reverses it.
func EncodeRecord(r Record) ([]byte, error) {
	return json.Marshal(r.withTopicSources(func(source string) string { return topicSource + source }))
}

func storedSource(source string) string { return strings.TrimPrefix(source, topicSource) }

// withTopicSources returns a copy of the record with change applied to the Source of each decision about a single
// topic that has not ended.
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

// Size limits of a record. Brokers refuse messages above 5 MiB, and every process reads the whole log when it starts.
// Most lists can be truncated, but not the allowed decisions, which the next leader must continue. These limits
// therefore also bound what one cycle executes.
const (
	maxLeftOut   = 1000      // entries of LeftOut, and of Verdict.Slowed
	maxDecisions = 1000      // planned, refused and allowed decisions, each
	maxDecided   = 512 << 10 // bytes of each of those three lists
	maxListed    = 64 << 10  // bytes of LeftOut, and of Verdict.Slowed
	maxMemory    = 512 << 10 // bytes of the strategy's state
	maxGuard     = 1 << 20   // bytes of the guard's state
	maxCommand   = 512 << 10 // bytes of an operator's command, which its answer repeats
)

// CycleFull defers a decision that does not fit into its cycle's record.
var CycleFull = plan.Code{ID: "CYCLE_FULL",
	Template: "deferred to the next cycle: a cycle executes at most {limit} decisions or {bytes} bytes of them"}

// fit refuses the allowed decisions that do not fit into a record, from the end of the list.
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

// sized returns the size of a value in a record, in bytes of JSON including a separator; 0 if it cannot be encoded.
func sized(v any) int {
	b, err := json.Marshal(v)
	if err != nil {
		return 0 // the record itself cannot be written either, and says why
	}
	return len(b) + 1
}

// bounded returns the record with its lists truncated to their limits, and with the counts of the omitted entries.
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

// cut returns the longest prefix of a list within the limits on entries and bytes, and how many entries it omits.
func cut[T any](list []T, most, bytes int) ([]T, int) {
	size := 0
	for i := range list {
		if size += sized(list[i]); i >= most || size > bytes {
			return list[:i], len(list) - i
		}
	}
	return list, 0
}
