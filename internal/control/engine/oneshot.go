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

// PauseStands reports an active pause.
var PauseStands = plan.Code{ID: "PAUSE_STANDS",
	Template: "moves are paused since {since} by {by}, until {until}: {reason}"}

// atWork is the age of its last cycle from which a leader counts as gone.
const atWork = 3 * Heartbeat

// Orders returns the part of a leader's state that a one-shot command plans with, at a time in Unix ms: the drains,
// the pause, the faults and the move costs. While the leader is running, it also has the strategy's state, the load
// model and the load reports. It has no queue and no cooldowns.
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

// Resting returns the plan of the newest cycle record if it has no decisions and the cycle was not frozen, else nil.
// Only Replay sets it.
func (s *State) Resting() *plan.Plan { return s.resting }

// Standing describes the active pause and drains.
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
	// reportsLife is how long after the leader's last record its reports are used. It allows for a late heartbeat.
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

// fields returns pointers to the metrics of load data, in the order of a Report's arrays.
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

// reportsOf returns the usable reports of a snapshot, which may be nil. It omits Modular and Simple brokers, which a
// command can ask for their report directly.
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
		if finite(r.Limit[:]) && finite(slices.Concat(r.Usage[:], r.Traffic[:], r.Summary[:])) { // JSON cannot encode NaN
			reports = append(reports, r)
		}
	}
	return reports
}

func finite[T float32 | float64](values []T) bool {
	return !slices.ContainsFunc(values, func(x T) bool { return math.IsNaN(float64(x)) || math.IsInf(float64(x), 0) })
}

// HitsAsked returns the highest number of consecutive cycles for which any strategy's condition must hold before it
// acts.
func HitsAsked(s *settings.Settings) int {
	return int(max(s.LoadBalancerSheddingConditionHitCountThreshold+1, s.LoadBalancerAvgShedderHitCountLowThreshold,
		s.LoadBalancerAvgShedderHitCountHighThreshold, 1))
}

// Preview returns what would be planned if the cluster stayed as observed, and how many cycles that took. Strategies
// act only when their condition has held for several cycles, so it repeats the observation until there is a plan, at
// most HitsAsked times. orders is the result of State.Orders. A pause in it does not keep the guard from allowing
// moves.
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
