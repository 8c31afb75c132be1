package guard

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
)

// Movement that cancels out.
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
	maxHistory   = 16     // moves that are remembered of a bundle, and rounds of a broker
	maxTrails    = 10_000 // bundles that are remembered
	minRestShare = 20     // a slowed rest is at least this part of the window
)

// Hop is one move of a bundle.
type Hop struct {
	At   int64  `json:"at"` // Unix ms
	From string `json:"from"`
	To   string `json:"to"`
}

// Swing is what one round brought to a broker (above 0) or took from it.
type Swing struct {
	Round int64   `json:"round"` // Unix ms of the round's look
	At    int64   `json:"at"`    // Unix ms of its last move
	Net   float64 `json:"net"`   // bytes/s
}

// Rest is a time during which one bundle or broker is left alone.
type Rest struct {
	Since int64 `json:"since"` // Unix ms
	Until int64 `json:"until"` // Unix ms
	Level int   `json:"level"` // how many rests in a row: each is twice as long as the one before
	Turns int   `json:"turns"` // what it is for
}

// slowFrom is how many turns slow a bundle or a broker down.
func (l Limits) slowFrom() int { return max(1, l.OscillationTurns/2) }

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

// bundleTurns is why a bundle that was flapping stays, and until when (Unix ms).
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

// slowRest is how long something with so many turns rests: twice as long with each. It stays below the window, so that
// the turn after it belongs to those before.
func (l Limits) slowRest(coolDown int64, turns int) int64 {
	rest := longer(max(coolDown, l.OscillationWindow/minRestShare), turns-l.slowFrom()+1)
	return min(rest, max(coolDown, l.OscillationWindow*3/4))
}

// returns is how often a bundle came to where it had been.
func returns(trail []Hop) int {
	n := 0
	for i := range trail {
		if slices.ContainsFunc(trail[:i], func(h Hop) bool { return h.From == trail[i].To }) {
			n++
		}
	}
	return n
}

// reversals is how often a broker turned from taking to giving or back. Trends are discounted: where less than half of
// the movement cancels out there is none.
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

// follow adds a move to what is remembered of its bundle and brokers, and lets rest what turned too often.
func (st *State) follow(d plan.Decision, to string, now int64, lim Limits) {
	if d.Source == to || !lim.watchesTurns() && lim.MovesAtOnce <= 0 {
		return
	}
	amount := 1.0 // a move without figures counts, too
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

// swing adds what a move brought to a broker, or took from it.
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
	// The round that goes on may still cancel out.
	st.rest(id, reversals(swings), now, lim)
}

// rest leaves a bundle or a broker that turned too often alone for the window, and for twice as long as last time if
// that was not long ago.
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

// memory is for how long after its end a rest makes the next one longer: for as long again, and for as long as the
// turns for the next one may take.
func (r Rest) memory(lim Limits) int64 {
	return r.Until - r.Since + min(lim.OscillationWindow, maxPause)*int64(lim.OscillationTurns)
}

// forgetTurns drops what no rule will ask for.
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
