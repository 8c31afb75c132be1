package guard

import (
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// orphanCooldown is how long, in ms, a dead broker's bundle stays on its new owner. Its clients have just been
// interrupted, and its statistics include their catch-up.
const orphanCooldown = 300_000

// Reassigns reports whether a decision gives a dead broker's bundle a new owner.
func Reassigns(d plan.Decision) bool { return d.Why.Code == outcome.Reassigns.ID }

// orphanRests returns why a reassigned bundle stays, and until when (Unix ms). Clients that are waiting again outrank
// the cooldown, and so does an overload that outlasts the catch-up.
func (c *check) orphanRests(d *plan.Decision) (why plan.Reason, until int64) {
	at, reassigned := c.st.Reassigned[d.Bundle]
	age, limit := c.snap.Now-at, min(orphanCooldown, c.lim.BundleCoolDown)
	if !reassigned || age >= limit || mustLeave(*d) || d.Why.Code == outcome.RelievesDelay.ID ||
		age >= c.shortestCooldown() && c.relievesOverload(d) {
		return plan.Reason{}, 0
	}
	return CoolDown.Because(plan.N("age", age), plan.N("limit", limit)), at + limit
}

// noteReassigned starts the cooldown of a reassigned bundle, and forgets those that have ended. A drain ends them all,
// because they were placed for a set of brokers that an operator is changing.
func (st *State) noteReassigned(o Outcome) {
	if ForADrain(o.Decision) {
		st.Reassigned = nil
	} else if len(st.Reassigned) > 0 {
		st.Reassigned = fresh(st.Reassigned, o.At-orphanCooldown)
	}
	if o.Moved && Reassigns(o.Decision) {
		st.Reassigned = with(st.Reassigned, o.Decision.Bundle, o.At)
	}
}
