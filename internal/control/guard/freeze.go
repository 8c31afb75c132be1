package guard

import (
	"cmp"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
)

// Reasons that block moves in the whole cluster.
var (
	ManySilent = plan.Code{ID: "GUARD_MANY_SILENT",
		Template: "{silent} of {brokers} brokers are not reporting, including {broker}; the limit is {limit}"}
	BackingOff = plan.Code{ID: "GUARD_BACKING_OFF", Template: "nothing moves until {until}: {why}"}
	Paused     = plan.Code{ID: "GUARD_PAUSED", Template: "paused since {since} until {until}: {reason}"}
	Closed     = plan.Code{ID: "GUARD_OUTSIDE_WINDOWS",
		Template: "outside the maintenance windows; the next one opens {opens}"}
)

// Pause is an operator's pause.
type Pause struct {
	Reason string `json:"reason,omitempty"`
	By     string `json:"by,omitempty"`
	Since  int64  `json:"since"`           // Unix ms
	Until  int64  `json:"until,omitempty"` // Unix ms; 0 = until it is resumed
}

// Stop returns the state with a pause. Until it ends, only drains and manual operations are allowed.
func Stop(st State, p Pause) State {
	st.Paused = &p
	return st
}

// paused returns the pause in force at now (Unix ms), or nil.
func (st *State) paused(now int64) *Pause {
	if p := st.Paused; p != nil && (p.Until == 0 || now < p.Until) {
		return p
	}
	return nil
}

// freeze returns the reasons that apply to the whole cluster, each zero if there is none. frozen blocks every
// decision. stopped blocks all but drains and manual operations.
func (c *check) freeze() (frozen, stopped plan.Reason) {
	frozen = c.manySilent()
	if none(frozen) {
		frozen = BacksOff(c.st, c.snap.Now, c.lim)
	}
	if p := c.st.paused(c.snap.Now); p != nil {
		until := "it is resumed"
		if p.Until > 0 {
			until = moment(p.Until)
		}
		return frozen, Paused.Because(plan.S("since", moment(p.Since)), plan.S("until", until),
			plan.S("reason", cmp.Or(p.Reason, "no reason was given")))
	}
	now := time.UnixMilli(c.snap.Now)
	if c.lim.Windows.Open(now) {
		return frozen, plan.Reason{}
	}
	opens := "never"
	if at, ok := c.lim.Windows.Next(now); ok {
		opens = moment(at.UnixMilli())
	}
	return frozen, Closed.Because(plan.S("opens", opens))
}

// manySilent freezes the cluster if many brokers stop reporting together. The fault is then more likely in Ballast's
// view of the cluster than in the brokers.
func (c *check) manySilent() plan.Reason {
	if !(c.lim.SilentFraction > 0) {
		return plan.Reason{}
	}
	silent, first := 0, ""
	for i := range c.snap.Brokers {
		b := &c.snap.Brokers[i]
		none := b.Load == nil && b.Local == nil && b.Report == nil
		if none || c.lim.LoadDataTTL > 0 && c.snap.Now-b.LoadHeard > c.lim.LoadDataTTL {
			if silent++; silent == 1 {
				first = b.ID
			}
		}
	}
	limit := c.lim.SilentFraction * float64(len(c.snap.Brokers))
	if silent < 2 || float64(silent) <= limit {
		return plan.Reason{}
	}
	return ManySilent.Because(plan.N("silent", silent), plan.N("brokers", len(c.snap.Brokers)), plan.S("broker", first),
		plan.N("limit", limit))
}

// stop enforces a pause and the maintenance windows.
func (c *check) stop(d *plan.Decision) (plan.Reason, bool) {
	return c.stopped, !none(c.stopped) && !d.Ordered()
}

func moment(unixMillis int64) string { return time.UnixMilli(unixMillis).UTC().Format(time.RFC3339) }
