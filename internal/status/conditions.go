package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Severity says how soon a condition needs an operator.
type Severity string

// The severities.
const (
	Info     Severity = "info"     // nothing needs to be done
	Warning  Severity = "warning"  // an operator should look
	Critical Severity = "critical" // clients are affected, or nothing protects them
)

// Kind identifies a condition. docs/monitoring.md lists the kinds.
type Kind string

// The kinds of conditions.
const (
	KindUnbalanced  Kind = "nobody-balances"
	KindOutage      Kind = "outage"
	KindRestart     Kind = "needs-restart"
	KindClusterFull Kind = "cluster-full"
	KindDelayed     Kind = "delayed"
	KindStuck       Kind = "stuck"
	KindOverloaded  Kind = "overloaded"
	KindAvoided     Kind = "avoided"
	KindNoLeader    Kind = "no-leader"
	KindMissing     Kind = "missing"
	KindFrozen      Kind = "frozen"
	KindPaused      Kind = "paused"
	KindSilent      Kind = "not-reporting"
	KindBalance     Kind = "balance"
	KindReview      Kind = "review"
	KindApplication Kind = "application"
	KindAbsent      Kind = "absent-clients"
	KindMisplaced   Kind = "misplaced"
	KindFailing     Kind = "moves-failing"
	KindCredential  Kind = "credential"
	KindNoCycle     Kind = "no-cycle"
	KindUnobserved  Kind = "unobserved"
	KindNoLog       Kind = "log-unreadable"
	KindBlind       Kind = "blind"
	KindSaturated   Kind = "saturated"
	KindZoneLoss    Kind = "zone-loss"
	KindFinding     Kind = "finding"
	KindDraining    Kind = "draining"
	KindProtected   Kind = "protected"
	KindBlocked     Kind = "blocked"
)

// Condition is something that holds in a cluster now. The verdict, ballast status, the webhook and the metrics all
// render the same list of them, which has each kind at most once.
type Condition struct {
	Kind     Kind      `json:"kind"`
	Severity Severity  `json:"severity" enum:"info,warning,critical"`
	Text     string    `json:"text"`
	Next     string    `json:"next,omitempty"`     // what happens next, or what to do
	Command  string    `json:"command,omitempty"`  // that ends the condition, or tells more
	Subjects []Subject `json:"subjects,omitempty"` // none if it concerns the whole cluster
}

// Subject is a broker, topic, namespace, plan or credential that a condition holds for.
type Subject struct {
	Name string `json:"name"`           // a broker's is its ID; "" = all brokers that share a delay
	Code string `json:"code,omitempty"` // of the reason
	Text string `json:"text"`
	// Unhandled is set if Ballast cannot end the condition, and says what an operator can do.
	Unhandled string `json:"unhandled,omitempty"`
	Culprit   string `json:"culprit,omitempty"` // whose traffic has grown
	Advice    string `json:"advice,omitempty"`  // what to do about that traffic, if no move can help
}

// blaming adds a finding, which can be nil.
func (s Subject) blaming(f *culprit.Finding) Subject {
	if s.Culprit = blame(f); s.Culprit != "" && f.Advice != nil {
		s.Advice = f.Advice.Sentences()
	}
	return s
}

const (
	notableImbalance = 1.5 // share from which an imbalance is a warning
	notableFailures  = 5   // failed moves in 15 minutes that are none yet
)

// NobodyBalances is the first thing that every command says about a cluster in that state.
var NobodyBalances = Condition{Kind: KindUnbalanced, Severity: Critical, Command: "ballast release",
	Text: "Nobody balances this cluster: Pulsar's shedding is disabled, and no Ballast leads.",
	Next: "Start ballast run --mode govern, or restore Pulsar's shedding."}

// Advice returns what happens next, and the command to run.
func (c *Condition) Advice() string {
	if c.Command == "" || strings.Contains(c.Next, c.Command) {
		return c.Next
	}
	return strings.TrimSpace(c.Next + " Run `" + c.Command + "`.")
}

// Condition returns the condition of a kind, or nil if it does not hold.
func (n *Now) Condition(kind Kind) *Condition {
	if i := slices.IndexFunc(n.Conditions, func(c Condition) bool { return c.Kind == kind }); i >= 0 {
		return &n.Conditions[i]
	}
	return nil
}

// Assessed returns the status with the conditions that hold at a time, and the verdict that sums them up.
func (n Now) Assessed(at time.Time) Now {
	if n.said == nil && n.At == 0 {
		n.said = map[Kind]statement{KindBalance: {state: "Waiting for load data."}}
	}
	var summary []statement
	n.Conditions = []Condition{}
	// add lists a condition if it has a statement or subjects. Only statements enter the verdict.
	add := func(c Condition, s statement) {
		summary = append(summary, s)
		if len(c.Subjects) > 0 {
			c.Text = cmp.Or(c.Text, c.Subjects[0].Text+andMore(len(c.Subjects)-1))
		}
		if c.Text, c.Next = cmp.Or(s.state, c.Text), cmp.Or(s.next, c.Next); c.Text != "" {
			n.Conditions = append(n.Conditions, c)
		}
	}
	if n.LockedOut() { // the cause of every other symptom
		n.State, n.Balance = "frozen", Unknown
		add(n.credentialCondition())
	} else {
		if n.Unwatched {
			add(NobodyBalances, statement{state: NobodyBalances.Text, next: NobodyBalances.Next})
		}
		for _, c := range n.loadConditions() {
			add(c, n.said[c.Kind])
		}
		for _, c := range n.logConditions() {
			add(c, statement{state: c.Text})
		}
		add(n.credentialCondition())
		for _, c := range slices.Concat(n.sideConditions(at), n.standing) {
			add(c, statement{})
		}
	}
	s := summarize(summary...)
	n.Verdict, n.Detail, n.Also, n.Why = s.Verdict, s.Detail, s.Also, s.Why
	if r := n.Reassignment; r != nil && r.State == cluster.ReassignmentImpaired {
		n.Why = append(n.Why, "A broker's crash may be left to Pulsar: "+r.Why+".")
	}
	n.Balancer, n.Severity = n.balancer(), Info
	for _, c := range n.Conditions {
		if c.Severity != Info && n.Severity != Critical {
			n.Severity = c.Severity
		}
	}
	return n
}

func andMore(n int) string { return when(n > 0, " Likewise for %d more.", n) }

// when returns a text if its condition holds, and "" otherwise.
func when(holds bool, format string, args ...any) string {
	if !holds {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

func subjects[T any](list []T, of func(T) Subject) (out []Subject) {
	for _, x := range list {
		out = append(out, of(x))
	}
	return out
}

func (n *Now) short(broker string) string { return brokername.Names{Suffix: n.Suffix}.Short(broker) }

// Leaderless reports whether this instance is meant to balance, and none leads.
func (n *Now) Leaderless() bool { return n.Mode == string(engine.Govern) && n.Leader == "" }

func (n *Now) balancer() string {
	switch {
	case n.Unwatched:
		return "nobody"
	case n.Leader != "" && !n.fallback:
		return "ballast"
	case n.Leaderless():
		return "unknown"
	}
	return "pulsar"
}

// loadConditions returns those that Update has a statement for, the most urgent first. Each of the first seven can be
// the cause of those after it.
func (n *Now) loadConditions() []Condition {
	balance := Condition{Kind: KindBalance, Severity: Info}
	if n.Balance == Imbalanced && n.MaxMean > notableImbalance {
		balance.Severity, balance.Command = Warning, "ballast plan"
		balance.Text = fmt.Sprintf("Imbalanced: the most loaded broker is at %.2fx its fair share.", n.MaxMean)
	} else if n.Balance == Unknown {
		balance.Severity, balance.Command = Warning, "ballast doctor"
	}
	review := Condition{Kind: KindReview, Severity: Warning, Command: "ballast approve " + n.Review}
	if n.Review != "" {
		review.Subjects = []Subject{{Name: n.Review, Text: "A plan is awaiting approval. Review it with " +
			"`ballast log --kind plan`, then run `" + review.Command + "`."}}
	}
	return []Condition{
		{Kind: KindOutage, Severity: Critical, Command: "ballast plan"},
		{Kind: KindRestart, Severity: Critical, Subjects: subjects(n.Unreleased, func(f Finding) Subject {
			return Subject{Name: f.About, Code: f.Code, Text: f.Text + "."}
		})},
		{Kind: KindClusterFull, Severity: Critical},
		{Kind: KindDelayed, Severity: Critical, Subjects: subjects(n.Delayed, func(d Delayed) Subject {
			name := when(d.Why.Code != delay.Shared.ID, "%s", d.Broker)
			return Subject{Name: name, Code: d.Why.Code, Text: d.Text}.blaming(d.Culprit)
		})},
		{Kind: KindStuck, Severity: Critical, Subjects: subjects(n.Stuck, func(t StuckTopic) Subject {
			return Subject{Name: t.Topic, Code: string(t.Kind), Text: t.Text, Unhandled: when(t.NeedsRestart, "%s", t.Text)}
		})},
		{Kind: KindOverloaded, Severity: Critical, Subjects: subjects(n.Overloaded, func(o Overload) Subject {
			return Subject{Name: o.Broker, Code: o.Remedy.Code, Text: o.Text + " " + o.Sentence(),
				Unhandled: when(!o.Handled, "%s is still overloaded. %s", n.short(o.Broker), o.Sentence())}.blaming(o.Culprit)
		})},
		{Kind: KindAvoided, Severity: Warning, Subjects: subjects(n.Avoided, func(f Finding) Subject {
			return Subject{Name: f.About, Code: f.Code, Text: "A move harmed clients: " + f.Text + "."}
		})},
		{Kind: KindNoLeader, Severity: Critical, Text: when(n.Leaderless(), noLeader), Next: checkLogs},
		{Kind: KindMissing, Severity: Warning, Subjects: subjects(n.lost(), func(d Departure) Subject {
			return Subject{Name: d.Broker, Text: n.short(d.Broker) + " is missing: it stopped without a drain. " +
				"Restart or replace it, or run `ballast expect-brokers` if it was removed on purpose."}
		})},
		{Kind: KindFrozen, Severity: Warning, Command: "ballast doctor"},
		{Kind: KindSilent, Severity: Warning, Text: n.Silent},
		{Kind: KindPaused, Severity: Warning, Command: "ballast resume"},
		balance,
		review,
		{Kind: KindApplication, Severity: Info},
	}
}

// lost returns the brokers that have left without a drain, and are still expected.
func (n *Now) lost() []Departure {
	return slices.DeleteFunc(slices.Clone(n.Missing), func(d Departure) bool { return d.Drained })
}

// logConditions returns those of the verdict that can change between two updates.
func (n *Now) logConditions() []Condition {
	absent := Condition{Kind: KindAbsent, Severity: Critical, Command: "ballast log --kind clients"}
	if clients := n.Absent.Clients(); len(clients) > 0 {
		absent.Text = "A move has cut off " + units.Count(engine.CountAbsent(clients), "client") + "."
		absent.Subjects = []Subject{{Text: "After a move, " + engine.DescribeAbsent(clients) +
			". Restart them, or run `ballast resume` if they left on purpose."}}
	}
	misplaced := 0
	for _, f := range n.Findings {
		if isMisplaced(f) {
			misplaced += 1 + f.More
		}
	}
	return []Condition{absent,
		{Kind: KindMisplaced, Severity: Warning, Command: "ballast plan --details",
			Text: when(misplaced > 0, "Isolation policies forbid the present broker of %s.", units.Count(misplaced, "bundle"))},
		{Kind: KindFailing, Severity: Warning, Command: "ballast log --kind outcome --since 15m",
			Text: when(n.Failed > notableFailures, "%d moves failed in 15m.", n.Failed)},
	}
}

func isMisplaced(f Finding) bool {
	return f.Code == advise.Misplaced.ID || f.Code == advise.MisplacedStuck.ID
}

// sideConditions returns those that the verdict leaves out: it implies them, or they are not urgent.
func (n *Now) sideConditions(at time.Time) []Condition {
	age := at.Sub(time.UnixMilli(n.At))
	still := n.At > 0 && !n.Leaderless() && age > Still(time.Duration(n.Interval)*time.Millisecond)
	unobserved := ""
	if noLook, _, _ := strings.Cut(engine.NoLook.Template, "{"); strings.Contains(n.Blind, noLook) {
		unobserved = cmp.Or(when(strings.Contains(n.Blind, string(webclient.Unauthorized)),
			"The brokers refuse Ballast's credentials, which may have expired or been revoked."),
			"Ballast cannot observe the cluster, so all brokers may be down.")
	}
	zone := Condition{Kind: KindZoneLoss, Severity: Warning, Command: "ballast whatif"}
	if z := n.ZoneLoss; z != nil && !z.Fits {
		zone.Text = fmt.Sprintf("The cluster would not survive the loss of a zone; the worst is %q.", z.Zone)
	}
	findings := slices.DeleteFunc(slices.Clone(n.Findings), func(f Finding) bool { // that have a kind of their own
		return isMisplaced(f) || harmFixes[f.Code] != "" || len(n.Delayed) > 0 && f.Code == n.Delayed[0].Why.Code
	})
	return []Condition{
		{Kind: KindNoCycle, Severity: Critical, Next: "Check its log.",
			Text: when(still, "Ballast has not completed a cycle for %s.", units.Duration(age.Truncate(time.Minute)))},
		{Kind: KindUnobserved, Severity: Critical, Text: unobserved, Command: "ballast doctor"},
		{Kind: KindNoLog, Severity: Warning, Command: "ballast doctor",
			Text: when(n.LogError != "", "Pauses, drains and incidents are unknown: %s.", n.LogError)},
		{Kind: KindBlind, Severity: Warning, Text: when(n.Blind != "", "Balance unknown: %s.", n.Blind),
			Command: "ballast doctor"},
		{Kind: KindSaturated, Severity: Warning, Command: "ballast plan",
			Subjects: subjects(n.Full, func(name string) Subject {
				return Subject{Name: name + n.Suffix, Text: name + " is above 90% utilization."}
			})},
		zone,
		{Kind: KindFinding, Severity: Info, Command: "ballast plan --details",
			Subjects: subjects(findings, func(f Finding) Subject {
				return Subject{Name: f.Code, Code: f.Code, Text: strings.TrimPrefix(f.About+": "+f.Text, ": ") +
					when(f.More > 0, " (and %d more of this kind)", f.More) + "."}
			})},
	}
}
