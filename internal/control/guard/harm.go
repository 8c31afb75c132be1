package guard

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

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
