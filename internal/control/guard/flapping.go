package guard

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
)

// Flapping: a bundle keeps returning to brokers that it has left, or a broker alternates between shedding and
// receiving. A few such reversals lengthen the cooldown, and Limits.OscillationTurns of them start a hold.
var (
	Flapping = plan.Code{ID: "GUARD_BUNDLE_GOES_TO_AND_FRO",
		Template: "the bundle is flapping (returns: {turns}) and moved {age:ms} ago; its cooldown is {limit:ms}"}
	UpAndDown = plan.Code{ID: "GUARD_BROKER_UP_AND_DOWN",
		Template: "{broker} is flapping (reversals: {turns}, the last {age:ms} ago); its cooldown is {limit:ms}"}
	TurnedBundle = plan.Code{ID: "GUARD_BUNDLE_HELD",
		Template: "the bundle is flapping (returns: {turns}) and is held until {until} (hold {level} in a row)"}
	TurnedBroker = plan.Code{ID: "GUARD_BROKER_HELD",
		Template: "{broker} is flapping (reversals: {turns}) and is held until {until} (hold {level} in a row)"}
)

const (
	maxHistory   = 16     // moves remembered per bundle, and cycles per broker
	maxTrails    = 10_000 // bundles whose moves are remembered
	minRestShare = 20     // a lengthened cooldown is computed from at least 1/20 of the oscillation window
)

// Hop is one move of a bundle.
type Hop struct {
	At   int64  `json:"at"` // Unix ms
	From string `json:"from"`
	To   string `json:"to"`
}

// Swing is the net throughput that a broker received (positive) or shed (negative) in one cycle.
type Swing struct {
	Round int64   `json:"round"` // State.Round of that cycle
	At    int64   `json:"at"`    // Unix ms of its last move
	Net   float64 `json:"net"`   // bytes/s
}

// Rest is a hold on a flapping bundle or broker.
type Rest struct {
	Since int64 `json:"since"` // Unix ms
	Until int64 `json:"until"` // Unix ms
	Level int   `json:"level"` // consecutive holds; each is twice as long as the one before, up to a day
	Turns int   `json:"turns"` // the reversals that caused it
}

// slowFrom returns the number of reversals from which a cooldown is lengthened.
func (l Limits) slowFrom() int { return max(1, l.OscillationTurns/2) }

// watchesTurns reports whether flapping detection is enabled.
func (l Limits) watchesTurns() bool { return l.OscillationWindow > 0 && l.OscillationTurns > 0 }

// bundleFlapping lengthens the cooldown of a bundle that keeps returning.
func (c *check) bundleFlapping(d *plan.Decision) (plan.Reason, bool) {
	if !c.lim.watchesTurns() || d.Ordered() || d.Action == plan.Split {
		return pass()
	}
	why, _ := c.bundleTurns(d.Bundle)
	return why, !none(why) && !c.urgent(d)
}

// brokerFlapping blocks a broker that keeps alternating between shedding and receiving.
func (c *check) brokerFlapping(d *plan.Decision) (plan.Reason, bool) {
	if !c.lim.watchesTurns() || d.Ordered() || d.Action == plan.Split {
		return pass()
	}
	for _, id := range [...]string{d.Source, d.Destination} {
		if why := c.brokerTurns(id); !none(why) {
			return why, !c.urgent(d)
		}
	}
	return pass()
}

// bundleTurns returns why a flapping bundle is blocked and until when (Unix ms), or the zero reason.
func (c *check) bundleTurns(bundle string) (why plan.Reason, until int64) {
	if h, ok := c.st.Rests[bundle]; ok && c.snap.Now < h.Until {
		return TurnedBundle.Because(plan.N("turns", h.Turns), plan.S("until", moment(h.Until)),
			plan.N("level", h.Level)), h.Until
	}
	trail := c.st.Trails[bundle]
	n := returns(trail)
	if n < c.lim.slowFrom() {
		return plan.Reason{}, 0
	}
	limit := c.lim.slowRest(c.lim.BundleCoolDown, n)
	last := trail[len(trail)-1].At
	if age := c.snap.Now - last; age < limit && age < c.lim.OscillationWindow {
		return Flapping.Because(plan.N("turns", n), plan.N("age", age), plan.N("limit", limit)),
			last + min(limit, c.lim.OscillationWindow)
	}
	return plan.Reason{}, 0
}

// brokerTurns returns why a flapping broker is blocked, or the zero reason.
func (c *check) brokerTurns(id string) plan.Reason {
	if h, ok := c.st.Rests[id]; ok && c.snap.Now < h.Until {
		return TurnedBroker.Because(plan.S("broker", id), plan.N("turns", h.Turns), plan.S("until", moment(h.Until)),
			plan.N("level", h.Level))
	}
	swings := c.st.Swings[id]
	n := reversals(swings)
	if n < c.lim.slowFrom() {
		return plan.Reason{}
	}
	limit := c.lim.slowRest(c.lim.BrokerCoolDown, n)
	if age := c.snap.Now - swings[len(swings)-1].At; age < limit && age < c.lim.OscillationWindow {
		return UpAndDown.Because(plan.S("broker", id), plan.N("turns", n), plan.N("age", age), plan.N("limit", limit))
	}
	return plan.Reason{}
}

// slowRest returns the cooldown, in ms, after a number of reversals. It doubles with each one. The increase stops
// short of the oscillation window, so that the next reversal still counts together with the earlier ones.
func (l Limits) slowRest(coolDown int64, turns int) int64 {
	rest := longer(max(coolDown, l.OscillationWindow/minRestShare), turns-l.slowFrom()+1)
	return min(rest, max(coolDown, l.OscillationWindow*3/4))
}

// returns counts the moves that took a bundle back to a broker that it had left.
func returns(trail []Hop) int {
	n := 0
	for i := range trail {
		if slices.ContainsFunc(trail[:i], func(h Hop) bool { return h.From == trail[i].To }) {
			n++
		}
	}
	return n
}

// reversals counts a broker's changes between receiving and shedding. If less than half of the moved throughput
// cancels out, the moves follow a trend and the result is 0.
func reversals(swings []Swing) int {
	n, sum, all, last := 0, 0.0, 0.0, 0.0
	for _, s := range swings {
		if s.Net == 0 {
			continue
		}
		if last != 0 && (s.Net > 0) != (last > 0) {
			n++
		}
		sum, all, last = sum+s.Net, all+math.Abs(s.Net), s.Net
	}
	if all == 0 || 1-math.Abs(sum)/all < 0.5 {
		return 0
	}
	return n
}

// follow adds a move to the histories of its bundle and brokers, and starts a hold on any of them that is flapping.
func (st *State) follow(d plan.Decision, to string, now int64, lim Limits) {
	if d.Source == to || !lim.watchesTurns() && lim.MovesAtOnce <= 0 {
		return
	}
	amount := 1.0 // a move without load data counts too
	if measured(d.Throughput) {
		amount = min(max(amount, d.Throughput), mostLoad)
	}
	st.swing(d.Source, -amount, now, lim)
	st.swing(to, amount, now, lim)
	if !lim.watchesTurns() || d.Source == "" || to == "" {
		return
	}
	trail := slices.Clone(st.Trails[d.Bundle])
	if k := len(trail); k > 0 && now-trail[k-1].At >= lim.OscillationWindow {
		trail = nil
	}
	trail = append(trail, Hop{At: now, From: d.Source, To: to})
	trail = trail[max(0, len(trail)-maxHistory):]
	st.Trails = with(st.Trails, d.Bundle, trail)
	st.rest(d.Bundle, returns(trail), now, lim)
}

// swing adds the throughput that a broker received (positive) or shed (negative) to its Swing of the current cycle.
func (st *State) swing(id string, net float64, now int64, lim Limits) {
	if id == "" {
		return
	}
	round := st.Round
	if round == 0 {
		round = now
	}
	swings := slices.Clone(st.Swings[id])
	if k := len(swings); k > 0 && (lim.StrategyDamps || now-swings[k-1].At >= max(lim.OscillationWindow, 1)) {
		swings = nil
	}
	if k := len(swings); k > 0 && swings[k-1].Round == round {
		swings[k-1].Net += net
		swings[k-1].At = now
	} else {
		swings = append(swings, Swing{Round: round, At: now, Net: net})
	}
	swings = swings[max(0, len(swings)-maxHistory):]
	st.Swings = with(st.Swings, id, swings)
	// The current cycle is included, although its later moves may still cancel this one out.
	st.rest(id, reversals(swings), now, lim)
}

// rest starts a hold on a bundle or broker with too many reversals, unless one is in force. The hold lasts one
// oscillation window, or twice as long as the previous hold if that was recent.
func (st *State) rest(subject string, turns int, now int64, lim Limits) {
	h, again := st.Rests[subject]
	if !lim.watchesTurns() || turns < lim.OscillationTurns || again && now < h.Until {
		return
	}
	level := 1
	if again && now < h.Until+h.memory(lim) {
		level = h.Level + 1
	}
	st.Rests = with(st.Rests, subject, Rest{Since: now, Until: now + longer(lim.OscillationWindow, level-1), Level: level,
		Turns: turns})
}

// memory returns how long after its end, in ms, a hold still doubles the next one: its own duration, plus the time
// that the reversals for another hold can take.
func (r Rest) memory(lim Limits) int64 {
	return r.Until - r.Since + min(lim.OscillationWindow, maxPause)*int64(lim.OscillationTurns)
}

// forgetTurns drops the expired move histories and holds, and the oldest trails beyond maxTrails.
func (st *State) forgetTurns(now int64, lim Limits) {
	st.Trails, st.Swings, st.Rests = maps.Clone(st.Trails), maps.Clone(st.Swings), maps.Clone(st.Rests)
	maps.DeleteFunc(st.Trails, func(_ string, t []Hop) bool {
		return len(t) == 0 ||
			now-t[len(t)-1].At >= lim.OscillationWindow
	})
	maps.DeleteFunc(st.Swings, func(_ string, s []Swing) bool {
		return len(s) == 0 || now-s[len(s)-1].At >= max(lim.OscillationWindow, harmWindow)
	})
	maps.DeleteFunc(st.Rests, func(_ string, r Rest) bool { return now >= r.Until+r.memory(lim) })
	if more := len(st.Trails) - maxTrails; more > 0 {
		names := slices.SortedFunc(maps.Keys(st.Trails), func(a, b string) int {
			x, y := st.Trails[a], st.Trails[b]
			return cmp.Or(cmp.Compare(x[len(x)-1].At, y[len(y)-1].At), strings.Compare(a, b))
		})
		for _, name := range names[:more] {
			delete(st.Trails, name)
		}
	}
}
