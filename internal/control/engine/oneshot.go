package engine

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/topics/event"
)

// PauseStands says that an operator paused all moves.
var PauseStands = plan.Code{ID: "PAUSE_STANDS",
	Template: "moves are paused since {since} by {by}, until {until}: {reason}"}

// atWork is how old the last plan of a leader is at most; with an older one it counts as gone.
const atWork = 3 * Heartbeat

// Orders is the state of a process that knows only what operators ordered and what holds at a time (Unix ms), the
// faults, and what the strategy and the load model of a running leader remember. What a pause would block is
// planned all the same.
func (s *State) Orders(now int64) State {
	out := State{Drains: s.Drains, Expected: s.Expected, Faults: s.Faults, Costs: s.Costs.Current(now),
		Guard: guard.State{Draining: s.guard().Draining, Back: s.Guard.Back, More: s.Guard.More, Lost: s.Guard.Lost}}
	out.Arrivals, out.Namespaces, out.Absent = s.Arrivals, s.Namespaces, s.Absent
	if now-s.Planned < atWork.Milliseconds() {
		out.Strategy, out.Memory, out.TooLarge, out.Moved = s.Strategy, s.Memory, s.TooLarge, s.Moved
		out.Model, out.Outage, out.Sweeps = s.Model, s.Outage, s.Sweeps
		out.leadersVainMoves = s.vainMoves(now)
	}
	if now-s.Planned < reportsLife.Milliseconds() {
		out.Reports, out.resting = s.Reports, s.resting
	}
	if p := s.Pause; p != nil && (p.Until == 0 || now < p.Until) {
		out.Pause = p
	}
	return out
}

// Resting returns the plan of the newest cycle record if it moves nothing, else nil. Only a reader of the log knows it.
func (s *State) Resting() *plan.Plan { return s.resting }

// Standing are the orders in force: the pause, and each broker that is drained.
func (s *State) Standing() (out []plan.LeftOut) {
	if p := s.Pause; p != nil {
		until := "ballast resume"
		if p.Until > 0 {
			until = clockTime(p.Until)
		}
		out = append(out, plan.LeftOut{Why: PauseStands.Because(plan.S("since", clockTime(p.At)),
			plan.S("by", cmp.Or(p.By, "an operator")), plan.S("until", until), plan.S("reason", p.Reason))})
	}
	for _, id := range slices.Sorted(maps.Keys(s.Drains)) {
		out = append(out, s.Drains[id].Stands(id))
	}
	return out
}

// Stands describes the drain of a broker.
func (o DrainOrder) Stands(broker string) plan.LeftOut {
	return plan.LeftOut{Broker: broker, Why: DrainStands.Because(plan.S("broker", broker),
		plan.S("since", clockTime(o.Since)), plan.S("by", cmp.Or(o.By, "an operator")),
		plan.S("reason", cmp.Or(o.Reason, "no reason given")))}
}

const (
	// maxReports bounds the reports in a record, to about 40 kB. Commands estimate the load of any further brokers.
	maxReports = 100
	// reportsLife is how long after the leader's last record its reports are used: one heartbeat may be a little late.
	reportsLife = Heartbeat * 3 / 2
)

// Report is the load of an Extensible broker as the leader knows it. Such a broker can publish as rarely as every 15
// minutes, on a topic without history, so a command that has just started would have to scrape its metrics instead.
type Report struct {
	Broker    string `json:"broker"`
	Heard     int64  `json:"heard"`               // Unix ms by the leader's clock
	Estimated bool   `json:"estimated,omitempty"` // by the leader, from the broker's metrics

	Usage   [5]float32 `json:"usage"`   // indexed by event.Resource
	Limit   [5]float64 `json:"limit"`   // exact, because the load model restarts its averages when a limit changes
	Traffic [4]float32 `json:"traffic"` // bytes/s in and out, messages/s in and out
	// Summary has the broker's own maxResourceUsage, weightedMaxEMA and msgThroughputEMA.
	Summary [3]float32 `json:"summary"`
	Bundles int64      `json:"bundles"`
	Topics  int64      `json:"topics"`
}

// fields returns the figures of load data in the order of a Report's.
func fields(d *event.BrokerLoadData) (resources [5]*event.ResourceUsage, traffic [4]*float64, summary [3]*float64) {
	return [...]*event.ResourceUsage{event.CPU: &d.CPU, event.Memory: &d.Memory, event.DirectMemory: &d.DirectMemory,
			event.BandwidthIn: &d.BandwidthIn, event.BandwidthOut: &d.BandwidthOut},
		[...]*float64{&d.MsgThroughputIn, &d.MsgThroughputOut, &d.MsgRateIn, &d.MsgRateOut},
		[...]*float64{&d.MaxResourceUsage, &d.WeightedMaxEMA, &d.MsgThroughputEMA}
}

// Load returns the report as its broker published it, to seven digits.
func (r *Report) Load() event.BrokerLoadData {
	d := event.BrokerLoadData{BundleCount: r.Bundles, Topics: r.Topics, UpdatedAt: r.Heard, ReportedAt: r.Heard}
	resources, traffic, summary := fields(&d)
	for i, u := range resources {
		*u = event.ResourceUsage{Usage: float64(r.Usage[i]), Limit: r.Limit[i]}
	}
	for i, x := range traffic {
		*x = float64(r.Traffic[i])
	}
	for i, x := range summary {
		*x = float64(r.Summary[i])
	}
	return d
}

// reportsOf returns the usable reports of a snapshot, which may be nil. Other brokers than Extensible ones answer a
// request for their report, so theirs are left out.
func reportsOf(snap *balance.Snapshot) (reports []Report) {
	for i := 0; snap != nil && i < len(snap.Brokers) && len(reports) < maxReports; i++ {
		b := &snap.Brokers[i]
		if b.Load == nil || b.Local != nil || b.Report != nil || !b.Stale.IsZero() {
			continue
		}
		r := Report{Broker: b.ID, Heard: b.LoadHeard, Estimated: b.Estimated, Bundles: b.Load.BundleCount,
			Topics: b.Load.Topics}
		resources, traffic, summary := fields(b.Load)
		for i, u := range resources {
			r.Usage[i], r.Limit[i] = float32(u.Usage), u.Limit
		}
		for i, x := range traffic {
			r.Traffic[i] = float32(*x)
		}
		for i, x := range summary {
			r.Summary[i] = float32(*x)
		}
		if finite(r.Limit[:]) && finite(slices.Concat(r.Usage[:], r.Traffic[:], r.Summary[:])) { // JSON has no others
			reports = append(reports, r)
		}
	}
	return reports
}

func finite[T float32 | float64](values []T) bool {
	return !slices.ContainsFunc(values, func(x T) bool { return math.IsNaN(float64(x)) || math.IsInf(float64(x), 0) })
}

// HitsAsked is for how many cycles the condition of a strategy must have held before it acts, at most.
func HitsAsked(s *settings.Settings) int {
	return int(max(s.LoadBalancerSheddingConditionHitCountThreshold+1, s.LoadBalancerAvgShedderHitCountLowThreshold,
		s.LoadBalancerAvgShedderHitCountHighThreshold, 1))
}

// Preview shows in a single cycle what would be planned if the state of the cluster lasted: it plans on one look until
// there is a plan, since strategies act only when their condition has held for a number of cycles. It says how many
// that took. Orders are what operators ordered.
func Preview(o Options, x Looked, orders State) (*Cycle, int) {
	e, most := New(o), HitsAsked(x.Look.Snapshot.Settings)
	orders.Seed = e.state.Seed
	e.state, e.local.Preview, e.local.Splits.Immediate = orders, true, true
	e.recall()
	for hits := 1; ; hits++ {
		e.due = time.Time{}
		cy := e.Step(x.Began, x).Planned[0]
		if len(cy.Plan.Decisions) > 0 || hits >= most || len(cy.Frozen) > 0 || x.Err != nil {
			cy.TopicsWanted = e.TopicsWanted()
			return cy, hits
		}
	}
}
