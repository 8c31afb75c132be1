package dashboard

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/history"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/status"
)

// past is the load history that this process knows. Who leads writes it down for all.
type past struct {
	mu     sync.Mutex
	load   history.History
	writes chan []history.Kept

	heaviest []heaviest        // by minute, the oldest first
	latest   *balance.Snapshot // of the present minute
	seen     int64             // Unix ms of latest
}

// heaviest are the bundles with most traffic of the whole cluster at one time, the heaviest first.
type heaviest struct {
	at      int64 // Unix ms
	bundles []Carried
}

// Carried is what a broker carried of one bundle.
type Carried struct {
	Bundle     string  `json:"bundle"`
	Throughput float64 `json:"throughput"` // bytes/s

	owner string
}

const (
	keptMinutes = 60   // of bundles; the load of brokers is kept for weeks
	keptBundles = 1500 // of a minute
)

// see takes in what a cycle saw, once.
func (p *past) see(cy *engine.Cycle) {
	p.mu.Lock()
	if cy.Snapshot == nil || cy.Snapshot == p.latest && cy.At == p.seen {
		p.mu.Unlock()
		return
	}
	changed := p.load.Add(cy.At, loadsOf(cy))
	if p.latest != nil && p.seen/60_000 != cy.At/60_000 {
		p.heaviest = append(p.heaviest, heaviest{p.seen, carriedBy(p.latest, "", keptBundles)})
		p.heaviest = p.heaviest[max(0, len(p.heaviest)-keptMinutes):]
	}
	p.latest, p.seen = cy.Snapshot, cy.At
	p.mu.Unlock()
	if len(changed) == 0 || cy.Mode != engine.Govern {
		return
	}
	for i := range changed {
		changed[i] = changed[i].Packed()
	}
	select {
	case p.writes <- changed:
	default: // the topic has not taken the last minutes: these are lost to others
	}
}

// carriedBy are the heaviest bundles of a broker, or of all.
func carriedBy(snap *balance.Snapshot, broker string, most int) []Carried {
	order := bundleOrder(snap, wanted{Broker: broker, Sort: "throughput"})
	out := []Carried{}
	for _, i := range order[:min(len(order), most)] {
		b := &snap.Bundles[i]
		if t := b.Stats.MsgThroughputIn + b.Stats.MsgThroughputOut; b.Known && t > 0 {
			out = append(out, Carried{b.Name, math.Round(t), b.Owner})
		}
	}
	return out
}

// carriedDocument is what a broker carried most of at a time.
type carriedDocument struct {
	At      int64     `json:"at"` // Unix ms; the present if the bundles of that time are not known
	Bundles []Carried `json:"bundles"`
}

// carried are the heaviest bundles of a broker in the minute of a time (Unix ms).
func (h *Hub) carried(broker string, at int64, most int) (carriedDocument, error) {
	h.past.mu.Lock()
	kept := h.past.heaviest
	h.past.mu.Unlock()
	for _, then := range kept {
		if then.at/60_000 == at/60_000 {
			of := slices.DeleteFunc(slices.Clone(then.bundles), func(b Carried) bool { return b.owner != broker })
			return carriedDocument{then.at, of[:min(len(of), most)]}, nil
		}
	}
	cy := h.Last()
	if cy == nil {
		return carriedDocument{}, errNothing
	}
	return carriedDocument{cy.At, carriedBy(cy.Snapshot, broker, most)}, nil
}

func loadsOf(cy *engine.Cycle) []history.Load {
	snap, latency := cy.Snapshot, map[string]float64{}
	if cy.Harm != nil {
		for _, c := range cy.Harm.Brokers {
			latency[c.Broker] = 1000 * c.Latency
		}
	}
	out := make([]history.Load, len(snap.Brokers))
	for i, b := range status.LoadOf(&engine.Cycle{Snapshot: snap}).Brokers {
		out[i] = history.Load{Broker: snap.Brokers[i].ID, Usage: -1, Throughput: b.Load, Messages: -1, Latency: -1}
		if µs, known := latency[snap.Brokers[i].ID]; known {
			out[i].Latency = µs
		}
		if b.Known {
			out[i].Messages = b.Messages
		}
		if b.Measured {
			out[i].Usage = math.Round(100*b.Usage) / 100 // as shown elsewhere; a cell would be rounded twice
		}
		if b.Trouble != "" {
			out[i].Throughput = -1
		}
	}
	return out
}

// follow takes in what the topic has, and writes to it what is new, until ctx ends.
func (p *past) follow(ctx context.Context, e Engine) error {
	return e.History(ctx, func(key string, payload []byte) error {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.load.Unpack(key, payload)
	}, p.writes)
}

// Mark is something that was done to what a row of the map shows, or to all.
type Mark struct {
	At    int64  `json:"at"` // Unix ms
	Row   string `json:"row,omitempty"`
	What  string `json:"what" enum:"gave,took,leader,pause"`
	Count int    `json:"count,omitempty"` // of bundles
	Cycle int64  `json:"cycle,omitempty"`
	Text  string `json:"text,omitempty"`
}

// loadsDocument is the load history with what was done in that time.
type loadsDocument struct {
	history.Grid
	Marks   []Mark   `json:"marks"`
	Domains []string `json:"domains,omitempty"` // zone or else failure domain of each broker, where there are any
}

// loads are those of all brokers, or of the bundles that one broker had.
func (h *Hub) loads(measure, broker string, from, until int64) loadsDocument {
	if until == 0 {
		until = time.Now().Add(time.Hour).UnixMilli() // clocks differ
	}
	if broker != "" {
		of := h.past.bundlesOf(broker)
		return loadsDocument{Grid: of.Grid("throughput", from, until), Marks: marks(h.log.all(), broker, from, until)}
	}
	h.past.mu.Lock()
	g := h.past.load.Grid(measure, from, until)
	h.past.mu.Unlock()
	d := loadsDocument{Grid: g, Marks: marks(h.log.all(), "", from, until)}
	if cy := h.Last(); cy != nil {
		d.Domains = zonesOf(cy.Snapshot, g.Rows)
	}
	return d
}

// zonesOf returns the zones of some brokers, or nil for a cluster without any. A broker that has left is still in its
// failure domain.
func zonesOf(snap *balance.Snapshot, ids []string) (zones []string) {
	if len(snap.Policies.Domains())+len(placement.ZonesOf(snap.Brokers)) == 0 {
		return nil
	}
	for _, id := range ids {
		zone := snap.Policies.Domain(id)
		if i := snap.BrokerIndex(id); i >= 0 {
			zone = cmp.Or(snap.Brokers[i].Zone, zone)
		}
		zones = append(zones, zone)
	}
	return zones
}

// bundlesOf is the load history of the bundles that a broker had: all of the present, and the heaviest of each minute.
func (p *past) bundlesOf(broker string) (of history.History) {
	p.mu.Lock()
	minutes, latest, seen := p.heaviest, p.latest, p.seen
	p.mu.Unlock()
	if latest != nil {
		minutes = append(slices.Clip(minutes), heaviest{seen, carriedBy(latest, broker, keptBundles)})
	}
	for _, then := range minutes {
		var loads []history.Load
		for _, b := range then.bundles {
			if b.owner == broker {
				loads = append(loads, history.Load{Broker: b.Bundle, Throughput: b.Throughput})
			}
		}
		of.Add(then.at, loads)
	}
	return of
}

// marks are what the records of a time say that was done to the brokers, or to the bundles of one.
func marks(records []engine.Record, broker string, from, until int64) []Mark {
	out := []Mark{}
	add := func(m Mark, bundle string) {
		if broker != "" {
			if m.Row != broker {
				return
			}
			m.Row = bundle
		}
		for i := len(out) - 1; i >= 0 && out[i].Cycle == m.Cycle; i-- {
			if out[i].Row == m.Row && out[i].What == m.What {
				out[i].Count++
				return
			}
		}
		out = append(out, m)
	}
	for i := range records {
		r := &records[i]
		if r.At < from || r.At >= until {
			continue
		}
		switch {
		case moveOf(r) != nil:
			d := r.Outcome.Decision
			add(Mark{At: r.At, Row: d.Source, What: "gave", Count: 1, Cycle: r.Cycle}, d.Bundle)
			add(Mark{At: r.At, Row: r.Outcome.Owner, What: "took", Count: 1, Cycle: r.Cycle}, d.Bundle)
		case r.Leader != nil && r.Leader.What == engine.Leads:
			out = append(out, Mark{At: r.At, What: "leader", Text: r.Instance + " became leader"})
		case r.Kind == engine.KindPause && r.Pause.On: // every plan during a pause has it too
			out = append(out, Mark{At: r.At, What: "pause", Text: "paused: " + r.Pause.Reason})
		}
	}
	return out
}
