package status

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/evidence"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

// Balance classifies how load is distributed.
type Balance string

// Imbalanced, Overloaded and Unknown can require an operator's attention.
const (
	Unknown    Balance = "unknown"  // load data is missing, cannot be trusted, or is distorted by a shared delay
	Idle       Balance = "idle"     // there is almost no client traffic
	Watching   Balance = "watching" // nothing is known to be wrong, but it is too early to say so
	Balanced   Balance = "balanced"
	Tolerated  Balance = "tolerated" // the strategy accepts the imbalance
	Imbalanced Balance = "imbalanced"
	Overloaded Balance = "overloaded" // a broker is overloaded although the load is not imbalanced
)

const (
	imbalancedFrom = 1.25 // share from which a cluster is imbalanced even if nothing is planned
	noticeableFrom = 1.02 // share from which it is imbalanced if the strategy plans to act
	visibleFrom    = 1.1  // share from which a balanced verdict explains itself
	roomFrom       = 0.3  // difference in utilization from which a peer could relieve an overloaded broker
)

// tolerances explains the strategy outcomes that accept an imbalance, by reason code.
var tolerances = map[string]string{
	"AMPLE_HEADROOM": "headroom is ample",
	"MAY_BE_CHANCE":  "Ballast rebalances only if that lasts",
	"EVEN":           "it is within tolerance over time",
}

// Load is the load model's view of one cycle. Every display takes its numbers and its verdict from here.
type Load struct {
	Balance   Balance
	Imbalance float64  // largest load relative to fair share; 0 if the cluster is idle
	Busiest   string   // ID of the broker with that share
	Brokers   []Broker // in snapshot order, named by ID
	Silent    string   // names the brokers that are not reporting; empty if all are
	Blind     string   // why the load data cannot be trusted; empty if it can

	// Led says that a Ballast leader is balancing the cluster. LoadOf assumes so only for a cycle in govern mode.
	Led bool

	cycle      *engine.Cycle
	pending    []plan.Decision
	snap       *balance.Snapshot
	model      *loadmodel.Model
	names      brokername.Names
	tolerance  string
	overloaded []int              // see findOverloaded
	fullness   func() plan.Reason // clusterFullness, computed once
}

// LoadOf evaluates a cycle. Completed moves are already applied; pending ones determine the brokers' After values.
// Without a snapshot the balance is Unknown. inFlight are unfinished moves that earlier cycles may have started.
func LoadOf(cy *engine.Cycle, inFlight ...plan.Decision) *Load {
	l := &Load{Balance: Unknown, Led: cy.Mode == engine.Govern, cycle: cy, snap: cy.Snapshot, pending: Pending(cy)}
	for _, d := range inFlight {
		if !slices.ContainsFunc(cy.Verdict.Run, func(own plan.Decision) bool { return own.Bundle == d.Bundle }) {
			l.pending = append(slices.Clip(l.pending), d)
		}
	}
	if l.snap == nil {
		l.snap = new(balance.Snapshot).Index()
	}
	l.names = brokername.Of(l.snap.BrokerIDs())
	l.model = loadmodel.Of(l.snap).Apply(completed(cy))
	for _, d := range cy.Drains {
		l.model.Exclude(d.Broker)
	}
	for i := range l.snap.Brokers {
		if b := &l.snap.Brokers[i]; !b.Stale.IsZero() {
			l.model.Exclude(b.ID)
		}
	}
	l.Brokers = l.brokers()
	l.Silent, l.Blind = l.silence(), l.blindness(cy)
	if imbalance, broker := l.model.Imbalance(); broker >= 0 {
		l.Imbalance, l.Busiest = imbalance, l.snap.Brokers[broker].ID
		for _, b := range l.Brokers { // of equally loaded brokers, name the one that lists show first
			if math.Abs(b.Share-imbalance) < 1e-6 && brokername.Natural(b.Name, l.Busiest) < 0 {
				l.Busiest = b.Name
			}
		}
	}
	l.tolerance, l.overloaded = tolerances[cy.Plan.Outcome.Code], l.findOverloaded()
	l.fullness = sync.OnceValue(l.clusterFullness)
	l.Balance = l.classify(cy)
	return l
}

// SetUsage replaces the utilization of a broker, by ID, with the fraction that the leader has measured.
func (l *Load) SetUsage(broker string, usage float64) {
	if i := l.snap.BrokerIndex(broker); i >= 0 && l.Brokers[i].Measured && l.Brokers[i].Trouble == "" {
		l.Brokers[i].Usage, l.Brokers[i].Overloaded = usage, usage > l.model.Threshold
		l.overloaded = l.findOverloaded()
		l.Balance = l.classify(l.cycle)
	}
}

func (l *Load) classify(cy *engine.Cycle) Balance {
	acting := len(cy.Plan.Decisions) > len(cy.Outcomes) && len(cy.Drains) == 0
	switch {
	case l.Blind != "", len(cy.Frozen) > 0, !slices.ContainsFunc(l.Brokers, func(b Broker) bool { return b.Known }):
		return Unknown
	case cy.Plan.Outcome.Code == cluster.BlindBroker.ID: // the load data may lack the busiest broker
		return Unknown
	case loadmodel.Full(l.snap):
		return Overloaded
	case l.saturated() && l.Imbalance >= imbalancedFrom:
		return Imbalanced
	case l.Overloaded() && (l.Imbalance >= imbalancedFrom || l.avoidableOverload()):
		return Imbalanced
	case l.Overloaded(), l.saturated():
		return Overloaded
	case l.Delayed(): // brokers serve less than their clients send, for a reason that is not their load
		return Unknown
	case l.unanswered() != "" && (l.Imbalance < imbalancedFrom || l.tolerance != "" || l.afterOutage()):
		return Unknown
	case l.catchingUp() >= 0, l.afterOutage():
		return Tolerated
	case l.tolerance == "" && (l.Imbalance >= imbalancedFrom || acting && l.Imbalance >= noticeableFrom):
		return Imbalanced
	case l.stopped():
		return Tolerated
	case len(evidence.Missing(l.snap)) > 0:
		return Watching
	case l.Imbalance == 0:
		return Idle
	case l.Imbalance >= imbalancedFrom:
		return Tolerated
	}
	return Balanced
}

// afterOutage reports whether balancing waits for the backlogs of an outage, which distort every share.
func (l *Load) afterOutage() bool { return l.cycle.Plan.Outcome.Code == engine.CatchingUp.ID }

// catchingUp returns a broker whose clients are working off a backlog, or -1.
func (l *Load) catchingUp() int {
	for i := range l.snap.Brokers {
		if loadmodel.CatchingUp(l.snap, i) || delay.WasStalled(l.snap, i) {
			return i
		}
	}
	return -1
}

// avoidableOverload reports whether an overloaded broker serves clients while another in its pool has room. Shares do
// not show it if the load is in no bundle's statistics, as with protocol handlers and offloading.
func (l *Load) avoidableOverload() bool {
	m := l.model
	for _, i := range l.overloaded {
		if m.Pool(i) < 0 || m.Traffic(i).Idle() {
			continue
		}
		for k, peer := range l.Brokers {
			if m.Pool(k) == m.Pool(i) && peer.Usage <= min(m.Threshold, l.Brokers[i].Usage-roomFrom) {
				return true
			}
		}
	}
	return false
}

// rounded drops the digits of a fraction that would order equal-looking brokers at random.
func rounded(x float64) float64 { return math.Round(100 * x) }

func (l *Load) brokers() []Broker {
	m, after := l.model, l.model.Clone()
	if slices.ContainsFunc(l.pending, func(d plan.Decision) bool { return d.Is(plan.Drain) }) {
		after = m.Upper()
	}
	after.Apply(l.pending)
	out := make([]Broker, len(l.snap.Brokers))
	for i := range out {
		b := &l.snap.Brokers[i]
		out[i] = Broker{Name: b.ID, Zone: b.Zone, Known: m.Known(i), Share: m.Share(i),
			Load: math.Round(m.Traffic(i).Bytes()), After: math.Round(after.Traffic(i).Bytes()),
			Messages: m.Traffic(i).Messages, Delay: l.delayOf(i), ObservedLimit: l.observedLimit(i),
			Carried: 1000 * m.Carried(i)}
		if out[i].Measured = m.Known(i) && m.Measured; out[i].Measured {
			o := m.Observed(i)
			out[i].Usage, out[i].Source, out[i].MeasuredAt = o.Utilization, string(o.Source), o.At
			out[i].UsageAfter, out[i].Predicted = after.Utilization(i), predicted(m, i, o)
		}
		if !b.Stale.IsZero() {
			out[i].Trouble = b.Stale.Readable()
		}
		out[i].Overloaded = out[i].Measured && out[i].Trouble == "" && out[i].Usage > m.Threshold
		out[i].Draining = slices.ContainsFunc(l.cycle.Drains, func(d engine.Drained) bool { return d.Broker == b.ID })
	}
	for i := range l.snap.Bundles {
		if owner := m.Owner(i); owner >= 0 && event.IsOrdinary(l.snap.Bundles[i].Name) {
			out[owner].Bundles++
		}
	}
	return out
}

// Utilization returns the highest and the mean utilization as fractions, and how many brokers they cover. Draining
// brokers are left out: an empty one would hide how full the others are.
func (l *Load) Utilization() (highest, mean float64, brokers int) {
	for _, b := range l.Brokers {
		if b.serving() {
			highest, mean, brokers = max(highest, b.Usage), mean+b.Usage, brokers+1
		}
	}
	return highest, mean / float64(max(brokers, 1)), brokers
}

var resourceNames = map[event.Resource]string{event.CPU: "CPU", event.Memory: "heap",
	event.DirectMemory: "direct memory", event.BandwidthIn: "network in", event.BandwidthOut: "network out"}

// age is how old the measurement behind a broker's utilization was in the cycle.
func (l *Load) age(broker int) time.Duration {
	return time.Duration(max(0, l.snap.Now-l.Brokers[broker].MeasuredAt)) * time.Millisecond
}

// Origin qualifies a utilization that is not simply what the broker reported: "measured 4s ago", "predicted" or "".
func Origin(source string, age time.Duration) string {
	switch loadmodel.Source(source) {
	case loadmodel.FromProcess:
		return "measured " + age.Round(time.Second).String() + " ago"
	case loadmodel.Predicted:
		return "estimated after moves"
	}
	return ""
}

func (l *Load) blindness(cy *engine.Cycle) string {
	fallback := slices.IndexFunc(cy.Blind, func(r plan.Reason) bool {
		return r.Code == engine.FallingBack.ID || r.Code == engine.NoFallback.ID
	})
	switch {
	case fallback > 0:
		return l.names.In(cy.Blind[0].Readable()) + "; " + cy.Blind[fallback].Readable()
	case len(cy.Blind) > 1:
		return fmt.Sprintf("%s (and %d more)", l.names.In(cy.Blind[0].Readable()), len(cy.Blind)-1)
	case len(cy.Blind) == 1:
		return l.names.In(cy.Blind[0].Readable())
	case cy.Plan.Outcome.Code == engine.NoLook.ID:
		return cy.Plan.Outcome.Readable()
	}
	return ""
}

func (l *Load) silence() string {
	var silent []Broker
	bundles := 0
	for _, b := range l.Brokers {
		if b.Trouble != "" {
			silent, bundles = append(silent, b), bundles+b.Bundles
		}
	}
	if len(silent) == 0 {
		return ""
	}
	owned := units.Count(bundles, "bundle")
	if bundles == 0 { // on Modular and Simple clusters, ownership comes from the missing reports
		owned = "no known bundles"
	}
	if len(silent) > 1 {
		return fmt.Sprintf("%d of %d brokers are not reporting, including %s. They own %s.", len(silent), len(l.Brokers),
			l.names.Short(silent[0].Name), owned)
	}
	i := l.snap.BrokerIndex(silent[0].Name)
	why := l.about(i, l.snap.Brokers[i].Stale)
	if !strings.Contains(silent[0].Trouble, silent[0].Name) { // the reporter's reasons name no broker
		return fmt.Sprintf("%s has no usable load data: %s. It owns %s.", l.names.Short(silent[0].Name), why, owned)
	}
	return fmt.Sprintf("%s It owns %s.", sentence(why), owned)
}
