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

// Slower reports that concurrency is below its limit.
var Slower = plan.Code{ID: "GUARD_FEWER_AT_ONCE",
	Template: "concurrency is reduced to {width} of {limit} because {why}"}

// Pace is the adaptive limit on concurrent moves. It works like TCP congestion control: Width starts at 1 and grows by
// one with each successful move (slow start). A setback halves it: a failed or slow move, absent clients, or client
// impact. After the first setback it grows by about one for every Width successful moves. At a width of 1, repeated
// setbacks start a backoff.
type Pace struct {
	Width        float64 `json:"width,omitempty"`     // concurrent moves; 0 = 1, the initial value
	Strikes      int     `json:"strikes,omitempty"`   // consecutive failures or client impacts at a width of 1
	BackOffUntil int64   `json:"heldUntil,omitempty"` // Unix ms until which nothing moves
	Why          string  `json:"why,omitempty"`       // the last setback
	At           int64   `json:"at,omitempty"`        // its time in Unix ms; 0 = none yet, so slow start applies
	Slow         int     `json:"slow,omitempty"`      // consecutive slow moves at a width of 1
	SlowUntil    int64   `json:"slowUntil,omitempty"` // Unix ms until which balancing moves are deferred
}

const (
	patience     = 3       // strikes that start a backoff
	firstBackOff = 60_000  // ms
	maxBackOff   = 480_000 // ms
	shown        = 600_000 // ms after a setback during which Verdict.Slowed reports it
)

// AtOnce returns how many moves can be in flight together, or 0 if Limits.MovesAtOnce is not set. The engine then
// allows one.
func (p Pace) AtOnce(lim Limits) int {
	if lim.MovesAtOnce <= 0 {
		return 0
	}
	return int(min(max(p.Width, 1), float64(lim.MovesAtOnce)))
}

// good returns the pace after a successful move.
func (p Pace) good(lim Limits) Pace {
	w, more := math.Max(p.Width, 1), 1.0
	if p.At > 0 {
		more = 1 / w
	}
	p.Width, p.Strikes, p.Slow = math.Min(w+more, math.Max(1, float64(lim.MovesAtOnce))), 0, 0
	return p
}

// Takes estimates the total time in ms of a number of moves, if all succeed and each takes the given ms.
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

// bad returns the pace after a setback of something that ran from begun to now (Unix ms). It halves the width. A width
// of 1 cannot be halved, so the setback is a strike instead: the third in a row stops all moves for a minute, and each
// further one doubles that, up to eight minutes. A move that began before the previous setback ran concurrently with
// it and is no new evidence, so it is no strike.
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

// slow returns the pace after a move that succeeded slowly. It is like bad, but its backoff defers only balancing
// moves.
func (p Pace) slow(why string, begun, now int64) Pace {
	q := Pace{Width: p.Width, At: p.At, Why: p.Why, Strikes: p.Slow, BackOffUntil: p.SlowUntil}.bad(why, begun, now)
	p.Width, p.At, p.Why, p.Slow, p.SlowUntil, p.Strikes = q.Width, q.At, q.Why, q.Strikes, q.BackOffUntil, 0
	return p
}

// DefersBalancing returns why slow moves defer balancing at now (Unix ms), or the zero reason.
func DefersBalancing(st State, now int64) plan.Reason {
	if now >= st.Pace.SlowUntil {
		return plan.Reason{}
	}
	return BackingOff.Because(plan.S("until", moment(st.Pace.SlowUntil)),
		plan.S("why", st.Pace.Why+"; drains and the relief of overload continue"))
}

// BacksOff returns why a backoff stops all moves at now (Unix ms), or the zero reason.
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

// EndBackOff ends both kinds of backoff and clears their strikes. Concurrency stays reduced.
func EndBackOff(st State) State {
	st.Pace.BackOffUntil, st.Pace.Strikes, st.Pace.SlowUntil, st.Pace.Slow = 0, 0, 0, 0
	return st
}

// pace returns the pace after an outcome.
func (o *Outcome) pace(p Pace, lim Limits) Pace {
	switch {
	case !o.Moved:
		return p.bad("the move of "+o.Decision.Bundle+" failed", o.At-o.Millis, o.At)
	case lim.SlowMove > 0 && o.Millis > lim.SlowMove:
		return p.slow(fmt.Sprintf("the move of %s took %d ms, more than %d", o.Decision.Bundle, o.Millis, lim.SlowMove),
			o.At-o.Millis, o.At)
	case o.Absent && !o.Decision.Is(plan.Drain):
		// Absent clients only halve the width: they may have left by themselves, and a backoff would stop drains and relief.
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
	harmWindow = 5 * 60_000 // ms after a move during which client impact is attributed to it
	harmFactor = 2.0        // multiple of the baseline above which a reading counts as impact
	harmWeight = 0.2        // weight of a new reading in the baseline's moving average
)

// suspect reports whether a broker took part in a move recently enough for that to explain client impact.
func (st *State) suspect(id string, now int64) bool {
	moved := st.lastMove(id)
	return moved > 0 && now-moved < harmWindow
}

// lastMove returns when a broker last took part in a move that Swings records, in Unix ms; 0 = none.
func (st *State) lastMove(id string) int64 {
	swings := st.Swings[id]
	if len(swings) == 0 {
		return 0
	}
	return swings[len(swings)-1].At
}

// suffer reduces concurrency if moves have a client impact: a broker that recently took part in one reports more than
// the configured limit, and more than harmFactor times its baseline. The readings of other brokers update their
// baselines.
//
// One set of readings is at most one setback, however many brokers it concerns. Readings cover minutes and would
// repeat the same impact, so a broker counts only if it has taken part in a move since the last setback.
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

// blend returns a baseline's exponential moving average after one more reading.
func blend(usual, reading float64) float64 {
	switch {
	case !measured(reading):
		return usual
	case !measured(usual):
		return reading
	}
	return usual + harmWeight*(reading-usual)
}
