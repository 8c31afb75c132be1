package brokerwatch

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// sweepsAtOnce is how many brokers are listed at the same time, which bounds the memory and CPU of decoding.
	sweepsAtOnce = 6
	// delayedGap is that of a broker that makes its clients wait, which explains any topic's standstill.
	delayedGap = "the broker is delayed"
	// sweepLife is how long a sweep stays in the table view, and SweepBeat how often an unchanged one is published.
	sweepLife, SweepBeat = 3 * time.Minute, time.Minute
)

// sweeps is what the sweepers of all brokers share. It is safe for concurrent use.
type sweeps struct {
	listing chan struct{} // has an element for each list in flight

	mu     sync.Mutex
	memory stuck.Memory
}

// sweeper looks for stuck topics on one run of a broker. It runs beside the watch's steps, because the statistics of a
// topic that does not load take seconds to time out. Only its current run uses it, or the round between two runs.
type sweeper struct {
	*shared
	id        string
	allowance *account // of the watch

	// Only the round uses these.
	runs    fetch.Value[struct{}]
	held    map[string]int64 // as in stuck.List; never changed in place
	stuckAt int64            // as in stuck.List

	renewal     renewal
	retryAt     time.Time // no list before then
	topics      int       // in the last list
	sifted      int64     // when a list last was; 0 = none was
	renewed     int64     // as in that stuck.List
	unheld      []string  // its bundles that the broker was not known to own
	covered     int64     // what loadstate.Sweep.Checked becomes once that list's suspects are settled
	connections stuck.Connections
	confirmation
	listGap   string
	published loadstate.Sweep
}

// sweep starts the sweeps and confirmations that are due, and waits for none.
func (p *Watcher) sweep(snap *balance.Snapshot) {
	now := p.o.Now()
	var idle []*sweeper
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		s := p.sweepers[b.ID]
		if s == nil {
			s = p.newSweeper(b, &p.watches[b.ID].allowance)
			s.retryAt = now.Add(sweepPeriod * time.Duration(i) / time.Duration(len(snap.Brokers))) // they take turns
			p.sweepers[b.ID] = s
		}
		if b.Stale.IsZero() {
			s.followBundles(snap, b, now)
		}
		if s.runs.State().Running == nil {
			idle = append(idle, s)
		}
	}
	// If the budget does not suffice for all, the broker that has waited longest goes first.
	slices.SortStableFunc(idle, func(a, b *sweeper) int { return a.renewal.by.Compare(b.renewal.by) })
	for _, s := range idle {
		in := s.prepare(snap, p.watches[s.id], now)
		if in.lists || in.reads || now.UnixMilli()-s.published.At >= SweepBeat.Milliseconds() {
			s.runs.Refresh(&p.reads, now, 0, func(ctx context.Context) (struct{}, error) {
				s.run(cluster.WithClass(ctx, cluster.ClassBackground), in)
				s.publish(ctx)
				return struct{}{}, nil
			})
		}
	}
}

// prepare returns what is due on an idle sweeper, and pays for its list.
func (s *sweeper) prepare(snap *balance.Snapshot, w *watch, now time.Time) sweepInput {
	b := &snap.Brokers[snap.BrokerIndex(s.id)]
	if slices.ContainsFunc(s.published.Stuck, func(t loadstate.StuckTopic) bool {
		return t.Kind == loadstate.StuckWrites
	}) {
		s.stuckAt = now.UnixMilli()
	}
	in := sweepInput{list: stuck.List{Interval: loadmodel.Interval(snap.Settings), Held: s.held, StuckAt: s.stuckAt}}
	if b.Delay.Confirmed() && b.Delay.Cause.OfBroker() {
		s.listGap = delayedGap
		return in
	}
	mayLeak := now.UnixMilli()-max(s.stuckAt, w.shedAt.UnixMilli()) <= leakLife.Milliseconds()
	for _, t := range b.Waits {
		if t.Hold == loadstate.HoldPublishLimit && mayLeak && !b.Delay.Confirmed() {
			s.suspectPause(t.Topic, t.Bundle)
		}
	}
	in.reads = len(s.cases)+len(s.queue) > 0 && !now.Before(s.readDue)
	if now.Before(s.renewal.next) && !s.skipped(s.held) || now.Before(s.retryAt) {
		return in
	}
	if why := w.spared(now, inputOf(snap, b)); why != "" {
		s.listGap = why
	} else {
		in.lists = s.budget.admitList(s.allowance, now, s.topics, !now.Before(s.renewal.by))
	}
	return in
}

// newSweeper continues the findings of an earlier leader, if there are any of this run of the broker.
func (p *Watcher) newSweeper(b *balance.Broker, allowance *account) *sweeper {
	s := &sweeper{shared: &p.shared, id: b.ID, allowance: allowance}
	s.published.At, s.cleared, s.failed = p.o.Now().UnixMilli(), map[string]clearance{}, map[string]string{}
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
	if kept == len(s.held) && kept == len(names) && s.held != nil {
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
	list         stuck.List // without its times and topics
}

func (s *sweeper) run(ctx context.Context, in sweepInput) {
	if sifted := in.lists && s.list(ctx, in.list); in.reads || sifted {
		s.confirm(ctx, in.list.Held)
	}
}

// list reports whether it has changed the suspects that wait for their first reading.
func (s *sweeper) list(ctx context.Context, l stuck.List) (sifted bool) {
	select {
	case s.sweeps.listing <- struct{}{}:
		defer func() { <-s.sweeps.listing }()
	case <-ctx.Done():
		return false
	}
	var err error
	requested := s.o.Now()
	if s.listGap = ""; len(l.Held) > 0 {
		l.Topics, err = s.o.Topics.ListTopics(ctx, s.id, time.Second)
	}
	if err != nil {
		if s.listGap, s.retryAt = err.Error(), requested.Add(sweepPeriod); errors.Is(err, cluster.ErrNotAdmitted) {
			s.retryAt = requested.Add(period)
		}
		return false
	}
	l.At, s.topics = s.o.Now().UnixMilli(), len(l.Topics)
	interval := max(time.Duration(l.Interval)*time.Millisecond, time.Second)
	since, changed := s.renewal.note(requested, digestOf(l.Topics), interval)
	if !changed && l.At-s.sifted < l.Interval {
		return s.siftArrivals(l)
	}
	l.Renewed = since.UnixMilli()
	s.renewed, s.unheld = l.Renewed, nil
	for i := range l.Topics {
		if bundle := l.Topics[i].Bundle; l.Held[bundle] == 0 && (i == 0 || bundle != l.Topics[i-1].Bundle) {
			s.unheld = append(s.unheld, bundle)
		}
	}
	s.enqueue(append(s.connections.Sift(&l), s.sift(l)...), l.Topics)
	if s.sifted, s.covered = l.At, l.Since()-stuck.SettleMargin; len(l.Held) == 0 {
		s.covered = l.At
	}
	return true
}

func (s *sweeper) sift(l stuck.List) []stuck.Suspect {
	s.sweeps.mu.Lock()
	defer s.sweeps.mu.Unlock()
	l.Renewed = s.renewed
	return s.sweeps.memory.Sift(&l)
}

// siftArrivals adds the suspects of the bundles that were skipped in the same statistics, and reports whether there
// are any. The other bundles have been compared with earlier statistics, which cannot be repeated.
func (s *sweeper) siftArrivals(l stuck.List) bool {
	held := l.Held
	l.Held = map[string]int64{}
	s.unheld = slices.DeleteFunc(s.unheld, func(bundle string) bool {
		if held[bundle] != 0 {
			l.Held[bundle] = held[bundle]
		}
		return held[bundle] != 0
	})
	suspects := s.sift(l)
	for _, x := range suspects {
		s.queue = slices.Insert(s.queue, 0, s.claimOf(x))
	}
	return len(suspects) > 0
}

// skipped reports whether the last list had a bundle whose arrival has become known only since.
func (s *sweeper) skipped(held map[string]int64) bool {
	return slices.ContainsFunc(s.unheld, func(bundle string) bool { return held[bundle] != 0 })
}

// publish publishes the findings if they have changed, or a heartbeat is due.
func (s *sweeper) publish(ctx context.Context) {
	x, now := s.findings(), s.o.Now().UnixMilli()
	if x.Gap != "" {
		x.GapSince = cmp.Or(s.published.GapSince, now)
	}
	if ctx.Err() == nil && (!reflect.DeepEqual(x, s.published) || now-x.At >= SweepBeat.Milliseconds()) {
		x.At = now
		s.published = x
		s.sweepFeed.Publish(ctx, s.id, &x)
	}
}

// findings returns the present state of the sweep, with the time of the last one that was published.
func (s *sweeper) findings() loadstate.Sweep {
	x := loadstate.Sweep{Version: loadstate.SweepVersion, At: s.published.At, Checked: s.published.Checked,
		Gap: cmp.Or(s.listGap, s.gap())}
	for _, c := range s.cases {
		if c.Found != nil {
			x.Stuck = append(x.Stuck, *c.Found)
		} else if c.Persists() {
			x.Suspects++
		}
	}
	for i := maxEvidence; i < len(x.Stuck); i++ {
		x.Stuck[i].Stats, x.Stuck[i].InternalStats = "", ""
	}
	slices.SortFunc(x.Stuck, func(a, b loadstate.StuckTopic) int { return strings.Compare(a.Topic, b.Topic) })
	if x.Gap == "" && len(x.Stuck) == len(s.cases) {
		x.Checked = s.covered
	}
	return x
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
	p.sweepFeed.Read(ctx, snap, func(b *balance.Broker, x *loadstate.Sweep, heard int64) {
		if heard > b.StartedAt {
			b.Sweep = x
		}
	})
}
