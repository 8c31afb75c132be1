package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/jsonfloat"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// History is what Ballast keeps on the log of bundles and brokers; all is empty where nobody keeps it.
type History struct {
	Orders  engine.State // of operators, in force
	Lately  int          // brokers that were there at one time lately
	Bundles map[string]event.BundleData
	Brokers map[string]event.TimeAverageBrokerData
}

// ReadHistory reads the averages that are kept on topics, and the orders and load model in the decision log.
func ReadHistory(ctx context.Context, log topics.Log) (History, error) {
	return readHistory(ctx, log, false)
}

// ReadBrokerHistory also reads from the load history how many brokers there were lately.
func ReadBrokerHistory(ctx context.Context, log topics.Log) (History, error) {
	return readHistory(ctx, log, true)
}

// readHistory reads the topics concurrently. Beside an error, it returns what the others hold.
func readHistory(ctx context.Context, log topics.Log, lately bool) (History, error) {
	var h History
	var g errgroup.Group
	g.Go(func() (err error) {
		h.Bundles, err = readKept[event.BundleData](ctx, log, topics.BundleData)
		return err
	})
	g.Go(func() (err error) {
		h.Brokers, err = readKept[event.TimeAverageBrokerData](ctx, log, topics.BrokerAverages)
		return err
	})
	g.Go(func() (err error) {
		if h.Orders, err = Orders(ctx, log); err == nil && lately {
			h.Lately, err = wanted(ctx, log, h.Orders)
		}
		return err
	})
	err := g.Wait()
	return h, err
}

// readKept reads a compacted topic to its end: the latest value of each key. A topic that does not exist holds nothing.
func readKept[T any, P interface {
	*T
	json.Unmarshaler
}](ctx context.Context, log topics.Log, topic string) (map[string]T, error) {
	sub, err := log.Subscribe(ctx, topic, topics.SubscribeOptions{From: topics.Earliest, Compacted: true, Existing: true})
	if errors.Is(err, topics.ErrNoTopic) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", topic, err)
	}
	defer sub.Close()
	out := map[string]T{}
	err = topics.Drain(ctx, sub, func(m topics.Message) error {
		if m.Tombstone() {
			delete(out, m.Key)
			return nil
		}
		v, err := event.Decode[T, P](m.Payload)
		if err != nil {
			return fmt.Errorf("message %v: %w", m.ID, err)
		}
		out[m.Key] = v
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", topic, err)
	}
	return out, nil
}

// BrokerRows are the brokers. What one carries is what the bundles do that it has now: its own statistics are of before
// the last moves for up to a minute.
func (p *Load) BrokerRows(h History) []loadreport.Broker {
	out := make([]loadreport.Broker, 0, len(p.Brokers))
	carried := map[string]*loadreport.Rates{}
	for _, r := range p.BundleRows(History{Orders: h.Orders}) {
		if r.Now != nil {
			carried[r.Owner] = r.Now.Plus(carried[r.Owner])
		}
	}
	for i := range p.Brokers {
		b := &p.Brokers[i]
		row := b.row(p.at.UnixMilli())
		if b.statsRead {
			row.Now = new(loadreport.Rates).Plus(carried[b.ID])
		}
		row.Leads = b.ID == p.Leader
		_, row.Drained = h.Orders.Drains[b.ID]
		if avg, ok := h.Brokers[b.ID]; ok {
			row.Short, row.Long = loadreport.AveragesOf(&avg)
		}
		out = append(out, row)
	}
	return out
}

// row is a broker with what its report or its load data say.
func (b *BrokerLoad) row(now int64) loadreport.Broker {
	row := loadreport.Broker{ID: b.ID, Version: b.Version, Manager: b.Runs().String(), Error: b.Error}
	if b.statsRead {
		var topics, producers, consumers int64
		for i := range b.stats {
			topics += b.stats[i].Stats.Topics
			producers += int64(b.stats[i].Stats.ProducerCount)
			consumers += int64(b.stats[i].Stats.ConsumerCount)
		}
		bundles := int64(len(b.stats))
		row.Bundles, row.Topics, row.Producers, row.Consumers = &bundles, &topics, &producers, &consumers
	}
	switch {
	case b.Local != nil:
		d := b.Local
		row.Usage, row.Age = loadreport.UsageOf(d.CPU, d.Memory, d.DirectMemory, d.BandwidthIn, d.BandwidthOut),
			since(now, d.LastUpdate)
	case b.Simple != nil:
		if u := b.Simple.SystemResourceUsage; u != nil {
			row.Usage = loadreport.UsageOf(u.CPU, u.Memory, u.DirectMemory, u.BandwidthIn, u.BandwidthOut)
		}
		row.Age = since(now, b.Simple.Timestamp)
	case b.Load != nil:
		d := b.Load.Load
		row.Usage = loadreport.UsageOf(d.CPU, d.Memory, d.DirectMemory, d.BandwidthIn, d.BandwidthOut)
		row.Age, row.Estimated = since(now, b.Load.LoadHeard), b.Load.Estimated
		if !b.Load.Estimated {
			load, throughput := jsonfloat.Float(d.WeightedMaxEMA), jsonfloat.Float(d.MsgThroughputEMA)
			row.LoadEMA, row.ThroughputEMA = &load, &throughput
		}
	}
	return row
}

// since is the age of what was said at a time, nil if that is not known. Clocks may differ: it is never negative.
func since(now, then int64) *int64 {
	if then <= 0 {
		return nil
	}
	age := max(0, now-then)
	return &age
}

// BundleRows are the bundles: those that brokers have statistics of, and on an Extensible cluster those that are owned
// without topics in use, and those that are on their way.
func (p *Load) BundleRows(h History) []loadreport.Bundle {
	rows := map[string]*loadreport.Bundle{}
	var order []string
	row := func(name string) *loadreport.Bundle {
		if r := rows[name]; r != nil {
			return r
		}
		r := &loadreport.Bundle{Name: name, Namespace: event.NamespaceOf(name)}
		if d, ok := h.Bundles[name]; ok {
			r.Short, r.Long = loadreport.AverageOf(&d.ShortTermData), loadreport.AverageOf(&d.LongTermData)
		}
		rows[name] = r
		order = append(order, name)
		return r
	}
	for i := range p.Brokers {
		b := &p.Brokers[i]
		for _, name := range b.owned {
			row(name).Owner = b.ID
		}
		for k := range b.stats {
			s := &b.stats[k]
			r := row(s.Bundle)
			if r.Now != nil && r.Owner != b.ID {
				continue // it has just moved: its owner's figures count
			}
			r.Topics, r.Producers, r.Consumers, r.Now = &s.Stats.Topics, &s.Stats.ProducerCount, &s.Stats.ConsumerCount,
				loadreport.Of(&s.Stats)
			if r.Owner == "" {
				r.Owner = b.ID
			}
		}
	}
	for name, s := range p.states {
		if s.Owner == "" && (s.State == event.Init || s.State == event.Free || s.State == event.Deleted) {
			if r := rows[name]; r != nil {
				r.State = string(s.State)
			}
			continue
		}
		r := row(name)
		r.State, r.Owner = string(s.State), s.Owner
		if s.Known { // as plans have it
			r.Now = loadreport.Of(&s.Stats)
		}
	}
	out := make([]loadreport.Bundle, 0, len(order))
	for _, name := range order {
		h.applySurge(rows[name])
		out = append(out, *rows[name])
	}
	return out
}

// applySurge shows the traffic that the leader has sampled, while a bundle's statistics lag behind it.
func (h *History) applySurge(row *loadreport.Bundle) {
	if h.Orders.Model == nil {
		return
	}
	//lint:ignore SA1019 a 1.0.0 leader sets Covered
	if x, ok := h.Orders.Model.Surges[row.Name]; ok && !x.Covered {
		in, out, messages := x.Traffic[0], x.Traffic[1], x.Traffic[2]
		inbound := in / max(in+out, 1)
		row.Now = loadreport.Of(&event.NamespaceBundleStats{MsgThroughputIn: in, MsgThroughputOut: out,
			MsgRateIn: inbound * messages, MsgRateOut: (1 - inbound) * messages})
	}
}

// Missing says what is not known, for people.
func (p *Load) Missing(h History) []string {
	var notes []string
	for _, d := range p.Doubts() {
		notes = append(notes, d.String())
	}
	if len(h.Bundles) == 0 && len(h.Brokers) == 0 {
		notes = append(notes, "no averages are stored in "+topics.BundleData+
			" (the leader writes them), so the short- and long-term columns are blank")
	}
	return notes
}

// Doubt is something that is estimated or missing.
type Doubt struct {
	Broker string // "" = it is about the cluster
	What   string
}

// String names the broker first.
func (d Doubt) String() string {
	if d.Broker == "" {
		return d.What
	}
	return d.Broker + ": " + d.What
}

// Doubts are what is estimated or missing of the brokers' load.
func (p *Load) Doubts() (doubts []Doubt) {
	for i := range p.Brokers {
		b := &p.Brokers[i]
		switch {
		case b.Another:
			doubts = append(doubts, Doubt{b.ID, "no load data: " + b.Error})
		case b.Error != "":
			doubts = append(doubts, Doubt{b.ID, "incomplete data: " + b.Error})
		case b.Load != nil && b.Load.Estimated:
			doubts = append(doubts, Doubt{b.ID, "no load report yet, so utilization is estimated from metrics"})
		case b.Runs() == migrate.Extensible && b.Load == nil:
			doubts = append(doubts, Doubt{b.ID, "no load report yet"})
		}
	}
	for _, why := range p.Frozen {
		doubts = append(doubts, Doubt{What: why})
	}
	return doubts
}
