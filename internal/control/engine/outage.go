package engine

import (
	"cmp"
	"math"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// CatchingUp is the outcome of a cycle that only relieves overload because an outage has just ended.
var CatchingUp = plan.Code{ID: "OUTAGE_CATCH_UP",
	Template: "balancing is deferred while clients catch up after the outage that ended at {ended}; overload " +
		"is still relieved if a broker has room"}

const (
	// minCatchUp covers the clients' reconnection backoff, one period of statistics, and the time until it is replaced.
	minCatchUp = 3 * time.Minute
	// Balancing waits longer, up to maxCatchUp, while traffic exceeds its earlier level by this factor.
	catchUpFactor = 1.05
	maxCatchUp    = 30 * time.Minute
	// trafficHalfLife is how fast that level follows falling traffic, which can be the first sign of an outage.
	trafficHalfLife = 30 * time.Minute
)

// Outage is what leaders remember of the failures of storage and metadata. Times are Unix ms.
type Outage struct {
	Since      int64   `json:"since,omitempty"`      // when the current one began; 0 = there is none
	Last       int64   `json:"last,omitempty"`       // when one was last observed
	CatchingUp bool    `json:"catchingUp,omitempty"` // one has been seen, and traffic has not settled since
	Traffic    float64 `json:"traffic,omitempty"`    // recent peak of the cluster's bytes/s before it

	NIC loadmodel.NICPrices `json:"nic,omitzero"` // no longer set; older recordings hold it

	// CheckWorks means that a health check has passed at some time, so failing ones are believed without a trial.
	CheckWorks bool `json:"checkWorks,omitempty"`
	// Trial is the result of the trial move: done = the check is at fault; failed = it is not; "" = none was made.
	Trial Result `json:"trial,omitempty"`
}

// Hold is the outage that the latest observation shows.
type Hold struct {
	Why   plan.Reason `json:"why,omitzero"`    // zero = there is none
	Trial bool        `json:"trial,omitempty"` // one move may test the health check
}

// withOutage updates State.Outage and Local.Hold from an observation. It returns the observation without the failed
// health checks if a trial move has disproved them or is due.
func (e *Engine) withOutage(look *cluster.Look) *cluster.Look {
	if look == nil {
		return nil
	}
	o, snap := &e.state.Outage, look.Snapshot
	why := placement.Outage(snap)
	if look.Health.Passed {
		if o.Trial == Done {
			o.Last = snap.Now // the failures so far were no outage
		}
		o.CheckWorks, o.Trial = true, ""
	}
	if o.Trial == Done {
		o.Since, o.CatchingUp, e.local.Hold = 0, false, Hold{}
		return withoutFailedChecks(look)
	}
	o.track(look, !why.IsZero(), e.state.Planned)
	if e.local.Hold = (Hold{Why: why, Trial: e.mayTry(snap, why)}); e.local.Hold.Trial {
		return withoutFailedChecks(look)
	}
	return look
}

// track follows an outage and the catch-up after it. planned is the time of the last cycle, in Unix ms.
func (o *Outage) track(look *cluster.Look, failing bool, planned int64) {
	now, traffic := look.Snapshot.Now, 0.0
	for i := range look.Snapshot.Brokers {
		t, _ := loadmodel.Reported(&look.Snapshot.Brokers[i])
		traffic += t.Bytes()
	}
	switch seen := look.Health.OutageAt; {
	case failing:
		o.Since, o.Last, o.CatchingUp, o.Traffic = cmp.Or(o.Since, now), now, true, cmp.Or(o.Traffic, traffic)
		return
	case o.Since != 0: // an earlier leader's checkpoint can be minutes old
		o.Last = max(o.Last, planned, seen)
	case seen > o.Last: // this process was not leading then
		o.Last, o.CatchingUp = seen, true
	}
	o.Since = 0
	if len(look.Frozen) > 0 {
		return
	}
	since := time.Duration(now-o.Last) * time.Millisecond
	raised := o.Traffic > 0 && traffic > catchUpFactor*o.Traffic
	if o.CatchingUp = o.CatchingUp && (since < minCatchUp || raised && since < maxCatchUp); !o.CatchingUp {
		faded := o.Traffic * math.Exp2(-float64(max(now-planned, 0))/float64(trafficHalfLife.Milliseconds()))
		o.Traffic, o.NIC = math.Round(max(traffic, faded)), loadmodel.NICPrices{}
	}
}

// recent reports whether load reports can still cover the outage at now, in Unix ms.
func (o *Outage) recent(now int64) bool {
	return o.CatchingUp && now-o.Last < minCatchUp.Milliseconds()
}

// mayTry reports whether one move may test a health check that has never passed on this cluster. In a real outage
// its bundle stays unserved, so only an overload or a terminating pod justifies that.
func (e *Engine) mayTry(snap *balance.Snapshot, why plan.Reason) bool {
	o := &e.state.Outage
	if why.Code != placement.AllFailHealthCheck.ID || e.o.Mode != Govern || o.CheckWorks || o.Trial != "" {
		return false
	}
	m, due := loadmodel.Of(snap), e.local.Hold.Trial
	for i, id := range snap.BrokerIDs() {
		due = due || m.Overloaded(i) || e.state.Drains[id].Terminating(e.now.UnixMilli())
	}
	return due && !m.Idle()
}

func withoutFailedChecks(look *cluster.Look) *cluster.Look {
	out := *look
	out.Snapshot = placement.WithHealth(look.Snapshot, func(_ *balance.Broker, h *balance.Health) { h.CheckError = "" })
	return &out
}

// stoppedByOutage returns the outage if it stops a decision. While some brokers pass their health check, operators and
// terminating pods can still move bundles to those.
func (e *Engine) stoppedByOutage(d plan.Decision) plan.Reason {
	h := e.local.Hold
	drain := e.state.Drains[d.Source]
	rollout := d.Is(plan.Drain) && drain.Owner != "" && !drain.Terminating(e.now.UnixMilli())
	if h.Why.Code == placement.MostFailHealthCheck.ID && d.Ordered() && !rollout && d.Destination != "" ||
		h.Trial && d.Waives(plan.DespiteHealth) {
		return plan.Reason{}
	}
	return h.Why
}

// holdStill blocks the decisions that an outage stops. If a trial is due, it allows the suitable move with the least
// throughput. A suitable move has traffic, so that its new owner must load topics, and no known cost beyond a
// reconnect.
func (e *Engine) holdStill(v guard.Verdict) guard.Verdict {
	run, trial := v.Run, -1
	due := e.local.Hold.Trial && len(e.state.Queue)+len(e.state.Begun) == 0
	for i, d := range run {
		suitable := d.Action != plan.Split && d.MsgRate+d.Throughput > 0 && len(d.Warnings) == 0 && d.Group == ""
		if due && suitable && (trial < 0 || d.Throughput < run[trial].Throughput) {
			trial = i
		}
	}
	v.Run = nil
	for i, d := range run {
		if i == trial {
			d.Why.Text += "; this trial move tests whether the brokers' health check is at fault"
		}
		if i == trial || e.state.Outage.Trial == Done {
			d = d.Waiving(plan.DespiteHealth)
		}
		if why := e.stoppedByOutage(d); !why.IsZero() {
			v.Refused = append(v.Refused, guard.Refusal{Decision: d, Why: why})
		} else {
			v.Run = append(v.Run, d)
		}
	}
	return v
}

// noteTrial updates Trial from the outcome of a move that waived the health check. A trial succeeds only if topics
// were seen to load. Any such move that leaves its bundle unserved overturns an earlier success.
func (o *Outage) noteTrial(out *Outcome) {
	switch {
	case !out.Decision.Waives(plan.DespiteHealth) || o.CheckWorks:
	case out.Unserved, o.Trial == "" && (!out.Moved() || len(out.Loads) == 0):
		o.Trial = Failed
	case o.Trial == "":
		o.Trial = Done
	}
}

// planInOutage does not balance, unless a trial is due: it then plans the moves from which holdStill chooses one.
func (e *Engine) planInOutage(p *planning) {
	if e.local.Hold.Trial {
		e.rebalance(p)
		p.Plan.Advice = append(p.Plan.Advice, plan.LeftOut{Why: e.local.Hold.Why})
	}
	p.Plan.Outcome = e.local.Hold.Why
}

// planCatchUp relieves overload and nothing else: the statistics show backlogs, not lasting load.
func (e *Engine) planCatchUp(p *planning) {
	if e.rebalance(p); p.Plan.Outcome.Code == PlannedWork.ID && len(p.Drains) == 0 { // see maintenance
		p.Plan.Outcome = CatchingUp.Because(plan.S("ended", clockTime(e.state.Outage.Last)))
	}
}
