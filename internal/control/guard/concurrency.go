package guard

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Slower: fewer moves at once than the limit allows.
var Slower = plan.Code{ID: "GUARD_FEWER_AT_ONCE",
	Template: "concurrency is reduced to {width} of {limit} because {why}"}

// Pace is how many moves may be in flight together. It grows by one for every move that ends well, and from the first
// one on that does not for every full round of them; then it halves. TCP begins slowly and avoids congestion likewise.
type Pace struct {
	Width        float64 `json:"width,omitempty"`     // moves at once; 0 = 1, the beginning
	Strikes      int     `json:"strikes,omitempty"`   // bad ends in a row at a width of 1
	BackOffUntil int64   `json:"heldUntil,omitempty"` // Unix ms until which nothing moves
	Why          string  `json:"why,omitempty"`       // the last bad end
	At           int64   `json:"at,omitempty"`        // and when, Unix ms
	Slow         int     `json:"slow,omitempty"`      // slow moves in a row at a width of 1
	SlowUntil    int64   `json:"slowUntil,omitempty"` // Unix ms until which nothing moves for balance alone
}

const (
	patience     = 3       // strikes from which nothing moves for a while
	firstBackOff = 60_000  // ms
	maxBackOff   = 480_000 // ms
	shown        = 600_000 // ms for which people are told of a slower pace
)

// AtOnce is how many moves may be in flight together; 0 = one, and the pace is not watched.
func (p Pace) AtOnce(lim Limits) int {
	if lim.MovesAtOnce <= 0 {
		return 0
	}
	return int(min(max(p.Width, 1), float64(lim.MovesAtOnce)))
}

// good takes in a move that ended well.
func (p Pace) good(lim Limits) Pace {
	w, more := math.Max(p.Width, 1), 1.0
	if p.At > 0 {
		more = 1 / w
	}
	p.Width, p.Strikes, p.Slow = math.Min(w+more, math.Max(1, float64(lim.MovesAtOnce))), 0, 0
	return p
}

// Takes is how long (ms) so many moves take of which each takes as long and ends well.
func (p Pace) Takes(moves int, each int64, lim Limits) (ms int64) {
	for ; moves > 0; ms += each {
		atOnce := max(1, p.AtOnce(lim))
		for range min(moves, atOnce) {
			p = p.good(lim)
		}
		moves -= atOnce
	}
	return ms
}

// bad takes in that something that began at a time did not end well. At a width of 1 there is nothing to halve: after
// the third time in a row nothing moves for a minute, then for two, up to eight. What had begun before the
// last bad end ran beside it: it says nothing new, and is no further step.
func (p Pace) bad(why string, begun, now int64) Pace {
	switch {
	case p.Width > 1:
		p.Strikes = 0
	case begun < p.At:
		return p
	default:
		if p.Strikes++; p.Strikes >= patience {
			p.BackOffUntil = now + min(longer(firstBackOff, p.Strikes-patience), maxBackOff)
		}
	}
	p.Width, p.Why, p.At = math.Max(1, p.Width/2), why, now
	return p
}

// slow takes in a move that succeeded slowly. It is like bad, but its backoff applies only to moves for balance.
func (p Pace) slow(why string, begun, now int64) Pace {
	q := Pace{Width: p.Width, At: p.At, Why: p.Why, Strikes: p.Slow, BackOffUntil: p.SlowUntil}.bad(why, begun, now)
	p.Width, p.At, p.Why, p.Slow, p.SlowUntil, p.Strikes = q.Width, q.At, q.Why, q.Strikes, q.BackOffUntil, 0
	return p
}

// DefersBalancing is why nothing moves for balance alone at a time (Unix ms) after slow moves; else the zero Reason.
func DefersBalancing(st State, now int64) plan.Reason {
	if now >= st.Pace.SlowUntil {
		return plan.Reason{}
	}
	return BackingOff.Because(plan.S("until", moment(st.Pace.SlowUntil)),
		plan.S("why", st.Pace.Why+"; drains and the relief of overload continue"))
}

// BacksOff is why nothing moves at a time (Unix ms) after moves that ended badly; the zero Reason if it may.
func BacksOff(st State, now int64, lim Limits) plan.Reason {
	until := st.Pace.BackOffUntil
	if st.Pace.At > 0 {
		until = min(until, st.Pace.At+maxBackOff) // earlier releases stored up to a day
	}
	if lim.MovesAtOnce <= 0 || now >= until {
		return plan.Reason{}
	}
	return BackingOff.Because(plan.S("until", moment(until)), plan.S("why", st.Pace.Why))
}

// EndBackOff ends that, and forgets what led to it.
func EndBackOff(st State) State {
	st.Pace.BackOffUntil, st.Pace.Strikes, st.Pace.SlowUntil, st.Pace.Slow = 0, 0, 0, 0
	return st
}

// pace is the pace after an outcome.
func (o *Outcome) pace(p Pace, lim Limits) Pace {
	switch {
	case !o.Moved:
		return p.bad("the move of "+o.Decision.Bundle+" failed", o.At-o.Millis, o.At)
	case lim.SlowMove > 0 && o.Millis > lim.SlowMove:
		return p.slow(fmt.Sprintf("the move of %s took %d ms, more than %d", o.Decision.Bundle, o.Millis, lim.SlowMove),
			o.At-o.Millis, o.At)
	case o.Absent && !o.Decision.Is(plan.Drain):
		// It is no strike: clients can also leave by themselves, and a backoff would stop drains and relief.
		p.Width, p.Why, p.At = math.Max(1, p.Width/2), "clients of "+o.Decision.Bundle+" did not reconnect", o.At
		return p
	}
	return p.good(lim)
}

// Harm is the client impact that brokers report in their metrics.
type Harm = cluster.Harm

// Clients is the client impact on one broker.
type Clients = cluster.Clients

const (
	harmWindow = 5 * 60_000 // ms after a move during which it may be what hurts
	harmFactor = 2.0        // how many times the usual counts as hurt
	harmWeight = 0.2        // of a new reading in what is usual
)

func (st *State) suspect(id string, now int64) bool {
	moved := st.lastMove(id)
	return moved > 0 && now-moved < harmWindow
}

// lastMove is when a broker took part in a move last, Unix ms; 0 = never.
func (st *State) lastMove(id string) int64 {
	swings := st.Swings[id]
	if len(swings) == 0 {
		return 0
	}
	return swings[len(swings)-1].At
}

// suffer slows down when clients of brokers that took part in a move of the last minutes see more than the limit, and
// more than twice what they see when nothing moves. One reading slows once, however many brokers it is about; and what
// was slowed down for is not counted again in the next readings, which are over minutes, until something has moved
// since.
func (st *State) suffer(h *Harm, lim Limits) {
	if h == nil {
		return
	}
	usual := maps.Clone(st.Clients)
	if usual == nil {
		usual = map[string]Clients{}
	}
	why := ""
	for _, c := range h.Brokers {
		if c.Broker == "" {
			continue
		}
		u, known := usual[c.Broker]
		if !c.Baseline && st.suspect(c.Broker, h.At) {
			if w := clientImpact(c, u, lim); w != "" && why == "" && st.lastMove(c.Broker) > st.Pace.At {
				why = w
			}
			continue
		}
		if !known {
			u = Clients{Latency: -1, Reconnects: -1}
		}
		usual[c.Broker] = Clients{Latency: blend(u.Latency, c.Latency), Reconnects: blend(u.Reconnects, c.Reconnects)}
	}
	st.Clients = usual
	if why != "" && lim.MovesAtOnce > 0 {
		st.Pace = st.Pace.bad(why, h.At, h.At)
	}
}

// withoutDelayed leaves out the readings of brokers that are delayed, or took part in the relief of a delay. Their
// clients waited before any move, and slowing down would keep them waiting.
func withoutDelayed(h *Harm, snap *balance.Snapshot) *Harm {
	if h == nil || snap.History == nil {
		return h
	}
	return &Harm{At: h.At, Brokers: slices.DeleteFunc(slices.Clone(h.Brokers), func(c Clients) bool {
		d := snap.History.Brokers[c.Broker].Delay
		return d.Relief != loadstate.ReliefNone || snap.Now-max(d.ShedAt, d.ReceivedAt) < harmWindow
	})}
}

// clientImpact describes how a reading exceeds the limits, "" if it does not.
func clientImpact(c, usual Clients, lim Limits) string {
	if limit := max(lim.MaxLatency, harmFactor*usual.Latency); lim.MaxLatency > 0 && measured(c.Latency) &&
		c.Latency > limit {
		return fmt.Sprintf("publish latency of %s rose to %.0f ms, more than %.0f", c.Broker, c.Latency, limit)
	}
	if limit := max(lim.MaxReconnects, harmFactor*usual.Reconnects); lim.MaxReconnects > 0 && measured(c.Reconnects) &&
		c.Reconnects > limit {
		return fmt.Sprintf("clients open %.1f connections a second to %s, more than %.1f", c.Reconnects, c.Broker, limit)
	}
	return ""
}

// blend is what is usual after one reading more.
func blend(usual, reading float64) float64 {
	switch {
	case !measured(reading):
		return usual
	case !measured(usual):
		return reading
	}
	return usual + harmWeight*(reading-usual)
}
