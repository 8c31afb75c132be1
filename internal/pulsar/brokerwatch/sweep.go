package brokerwatch

import (
	"context"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// sweepPeriod is the least time between two lists of a broker's topics, a little under five default cycles.
	sweepPeriod = 24 * time.Second
	// sheddingPause is how long after losing a bundle a broker is not listed, because that would delay its next unload.
	sheddingPause = 10 * time.Second
	// The most lists and listed topics a minute in the cluster. Beyond 50 brokers or 60,000 topics, sweeps slow down.
	listsPerMinute, listedPerMinute = 125, 150_000
	// sweepsAtOnce is how many brokers are listed at the same time, which bounds the memory and CPU of decoding.
	sweepsAtOnce = 4
	// sweepLife is how long a sweep stays in the table view, and sweepBeat how often an unchanged one is published.
	sweepLife, sweepBeat = 3 * time.Minute, time.Minute
)

// sweeps is what the sweepers of all brokers share. It is safe for concurrent use.
type sweeps struct {
	mu      sync.Mutex
	memory  stuck.Memory
	cluster bucket // of confirmations
}

// sweeper looks for stuck topics on one run of a broker. It runs beside the watch's steps, because the statistics of a
// topic that does not load take seconds to time out.
type sweeper struct {
	*shared
	id string

	// Only the round uses these.
	runs             fetch.Value[struct{}]
	listing          bool             // the latest run began with a list
	listedAt, readAt time.Time        // when each was last due
	held             map[string]int64 // as in stuck.List; never changed in place
	shedAt           int64

	connections stuck.Connections
	confirmation
	listGap, readGap string
	published        load.Sweep
}

// sweep starts the sweeps and confirmations that are due, and waits for none.
func (p *Watcher) sweep(snap *balance.Snapshot) {
	now, pause, listing := p.o.Now(), sweepPause(snap), 0
	for _, s := range p.sweepers {
		if s.listing && s.runs.State().Running != nil {
			listing++
		}
	}
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		s := p.sweepers[b.ID]
		if s == nil { // the brokers take turns
			s = p.newSweeper(b, now.Add(-pause*time.Duration(i)/time.Duration(len(snap.Brokers))))
			p.sweepers[b.ID] = s
		}
		if b.Stale.IsZero() {
			s.followBundles(snap, b, now)
		}
		if s.runs.State().Running != nil {
			continue
		}
		// Inline, a list has ended when the next one begins.
		due := now.Sub(s.listedAt) >= pause && now.UnixMilli()-s.shedAt >= sheddingPause.Milliseconds()
		lists := due && (listing < max(sweepsAtOnce, len(snap.Brokers)/4) || p.o.Inline)
		reads := len(s.cases)+len(s.queue) > 0 && now.Sub(s.readAt) >= confirmPeriod
		if !lists && !reads && now.UnixMilli()-s.published.At < sweepBeat.Milliseconds() {
			continue
		}
		if s.listing = lists; lists {
			s.listedAt, listing = now, listing+1
		}
		if reads || lists && len(s.cases) == 0 {
			s.readAt, reads = now, true
		}
		in := sweepInput{lists: lists, reads: reads, delayed: b.Delay.Confirmed() && b.Delay.Cause.OfBroker(),
			list: stuck.List{Interval: loadmodel.Interval(snap.Settings), Held: s.held, ShedAt: s.shedAt}}
		s.runs.Refresh(&p.reads, now, 0, func(ctx context.Context) (struct{}, error) {
			s.run(cluster.WithClass(ctx, cluster.ClassBackground), in)
			return struct{}{}, nil
		})
	}
}

// sweepPause is the time between two lists of each broker.
func sweepPause(snap *balance.Snapshot) time.Duration {
	topics := 0
	for i := range snap.Bundles {
		topics += int(snap.Bundles[i].Stats.Topics)
	}
	return max(sweepPeriod, pauseFor(len(snap.Brokers), listsPerMinute), pauseFor(topics, listedPerMinute))
}

// newSweeper continues the findings of an earlier leader, if there are any of this run of the broker.
func (p *Watcher) newSweeper(b *balance.Broker, listedAt time.Time) *sweeper {
	s := &sweeper{shared: &p.shared, id: b.ID, listedAt: listedAt}
	s.published.At, s.cleared = p.o.Now().UnixMilli(), map[string]clearance{}
	if b.Sweep != nil && b.Sweep.At > b.StartedAt {
		for _, t := range b.Sweep.Stuck {
			s.cases = append(s.cases, stuck.Resume(t))
		}
	}
	return s
}

// followBundles notes since when the broker has owned each of its clients' bundles.
func (s *sweeper) followBundles(snap *balance.Snapshot, b *balance.Broker, now time.Time) {
	var names []string
	kept := 0
	for _, i := range b.Bundles {
		if x := &snap.Bundles[i]; x.Owner == b.ID && event.IsOrdinary(x.Name) {
			if names = append(names, x.Name); s.held[x.Name] != 0 {
				kept++
			}
		}
	}
	if kept < len(s.held) {
		s.shedAt = now.UnixMilli()
	} else if kept == len(names) && s.held != nil {
		return
	}
	held := make(map[string]int64, len(names))
	for _, name := range names {
		if held[name] = s.held[name]; held[name] == 0 {
			held[name] = now.UnixMilli()
		}
	}
	s.held = held
}

// sweepInput is what one run of a sweeper needs of the cluster.
type sweepInput struct {
	lists, reads bool       // which parts are due
	delayed      bool       // the broker itself makes its clients wait
	list         stuck.List // without its time and topics
}

func (s *sweeper) run(ctx context.Context, in sweepInput) {
	if in.delayed {
		s.listGap = "the broker is delayed"
	} else if in.lists {
		s.list(ctx, in.list)
	}
	if in.reads && !in.delayed {
		s.confirm(ctx, in.list.Held)
	}
	if ctx.Err() == nil {
		s.publish(ctx)
	}
}

// list replaces the suspects that wait for their first reading.
func (s *sweeper) list(ctx context.Context, l stuck.List) {
	var err error
	if s.listGap = ""; len(l.Held) > 0 {
		l.Topics, err = s.o.Topics.ListTopics(ctx, s.id, sweepPeriod/2)
	}
	if err != nil {
		s.listGap = err.Error()
		return
	}
	l.At = s.o.Now().UnixMilli()
	s.sweeps.mu.Lock()
	suspects := s.sweeps.memory.Sift(&l)
	s.sweeps.mu.Unlock()
	s.enqueue(append(s.connections.Sift(&l), suspects...), l.Topics)
}

// dropSweeper ends the sweeps of a broker.
func (p *Watcher) dropSweeper(broker string) {
	if s := p.sweepers[broker]; s != nil {
		s.runs.Cancel()
		delete(p.sweepers, broker)
	}
}

// readSweeps writes the latest sweeps into a snapshot's brokers, without those of an earlier run of a broker. It runs
// on a standby too, so it also expires what earlier sweeps have remembered.
func (p *Watcher) readSweeps(ctx context.Context, snap *balance.Snapshot) {
	p.sweeps.mu.Lock()
	p.sweeps.memory.Expire(p.o.Now().UnixMilli())
	p.sweeps.mu.Unlock()
	p.sweepFeed.Read(ctx, snap, func(b *balance.Broker, x *load.Sweep, heard int64) {
		if heard > b.StartedAt {
			b.Sweep = x
		}
	})
}
