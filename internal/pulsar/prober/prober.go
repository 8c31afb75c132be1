// Package prober measures whether brokers keep their clients waiting. It times a trivial request to each broker every
// few seconds, checks the data path of those that look delayed, and publishes the readings. Package delay judges them.
package prober

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/pulsar/writethrough"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics"
)

const (
	// period is the least time between two probes of a calm broker: a little under the default cycle interval.
	period = 4 * time.Second
	// checkPeriod is the least time between two checks of a broker's data path.
	checkPeriod = 900 * time.Millisecond

	// The most requests a minute to the whole cluster. A larger one is read less often.
	probesPerMinute = 1250
	topicsPerMinute = 300
	checksPerMinute = 3000

	// stepWait is how long an observation waits for readings. Later ones count in the next.
	stepWait = time.Second

	// leastPeers is how many other brokers are checked beside one whose clients wait, to see whether they share the delay.
	leastPeers = 4
)

// Options configure a Prober.
type Options struct {
	Cluster cluster.Probed
	Log     topics.Log // nil = the readings stay in this process
	// Create makes the topic; nil = it needs no creation.
	Create func(ctx context.Context, topic string) error
	Now    func() time.Time
	Inline bool // Observe does everything itself, as simulated time requires
	// Once is for a command that observes once: Observe waits for a whole check of the brokers that look delayed.
	Once   bool
	Logger *slog.Logger
}

// Prober sets the brokers' Delay in snapshots. A nil Prober sets none. It is for one goroutine at a time.
type Prober struct {
	o       Options
	feed    *writethrough.Feed[load.DelayReadings]
	reads   fetch.Group
	brokers fetch.Map[*watch]
	heard   map[string]delay.Heard
	known   catalog

	previous *balance.Snapshot // the last one observed, which has gained its traffic samples since

	hinted   []string  // see Suspect
	measured time.Time // when a Once prober last ran
}

// New returns a prober. It must be closed.
func New(o Options) *Prober {
	return &Prober{o: o, feed: newFeed(o), reads: fetch.Group{Inline: o.Inline}}
}

// Close cancels the requests in flight and waits for them.
func (p *Prober) Close() {
	if p != nil {
		p.reads.Close()
		p.feed.Close()
	}
}

// Observe probes the brokers that are due if this process leads, and judges the latest readings.
func (p *Prober) Observe(ctx context.Context, snap *balance.Snapshot, leads bool) {
	switch {
	case p == nil:
	case p.o.Once:
		p.measureOnce(ctx, snap)
		delay.Judge(snap, p.heard, 0)
	default:
		p.read(ctx, snap)
		if leads {
			p.round(ctx, snap)
		} else {
			p.brokers.Clear()
		}
		delay.Judge(snap, p.heard, delay.Hold)
		p.previous = snap
	}
}

func (p *Prober) read(ctx context.Context, snap *balance.Snapshot) {
	p.heard = map[string]delay.Heard{}
	p.feed.Read(ctx, snap, func(b *balance.Broker, r *load.DelayReadings, at int64) {
		p.heard[b.ID] = delay.Heard{Readings: r, At: at}
	})
}

// round starts a step on every broker that is due, waits for them a little, and reads what they have published.
func (p *Prober) round(ctx context.Context, snap *balance.Snapshot) {
	now, checked, usual := p.o.Now(), p.toCheck(snap), p.usualProbe()
	pause := func(requests, perMinute int) time.Duration {
		return time.Minute * time.Duration(requests) / time.Duration(perMinute)
	}
	p.brokers.Keep(snap.BrokerIDs())
	p.known.keep(snap)
	var steps []fetch.Done
	for i := range snap.Brokers {
		b, slot := &snap.Brokers[i], p.brokers.Of(snap.Brokers[i].ID)
		state := slot.State()
		w := state.Value
		if w == nil || w.startedAt != b.StartedAt {
			w = p.newWatch(b)
		}
		in := inputOf(snap, b)
		in.peers, in.check, in.sampled = usual, checked[b.ID], sampledRates(p.previous, b.ID)
		in.delayed, in.relieved = p.wasDelayed(b.ID), p.relieved()
		in.topicPause = pause(len(snap.Brokers), topicsPerMinute)
		every := max(period, pause(len(snap.Brokers), probesPerMinute))
		if failing := p.previous != nil && delay.Failing(p.previous, b.ID); in.check && !failing {
			every = max(checkPeriod, pause(len(checked)*checkCost(state.Running == nil, w), checksPerMinute))
		}
		done := slot.Refresh(&p.reads, now, every, func(ctx context.Context) (*watch, error) {
			w.step(ctx, in)
			return w, nil
		})
		if state.Took <= stepWait { // or it would slow down every observation
			steps = append(steps, done)
		}
	}
	if !p.o.Inline {
		fetch.Wait(ctx, stepWait, steps...)
	}
	p.read(ctx, snap)
}

// checkCost returns the requests that a broker's next check is likely to take. Its watch can be read only while idle.
func checkCost(idle bool, w *watch) int {
	if idle {
		return 1 + max(maxTopics, w.checkRequests)
	}
	return 1 + maxTopics
}

// wasDelayed reports whether a broker's delay was confirmed in the previous observation.
func (p *Prober) wasDelayed(id string) bool {
	return p.previous != nil && p.previous.BrokerIndex(id) >= 0 &&
		p.previous.Brokers[p.previous.BrokerIndex(id)].Delay.Confirmed()
}

// relieved returns the bundles of recent reliefs, as in load.History.
func (p *Prober) relieved() map[string]int64 {
	if p.previous == nil || p.previous.History == nil {
		return nil
	}
	return p.previous.History.Relieved
}

// newWatch continues from the readings of an earlier leader, if there are any of this run of the broker.
func (p *Prober) newWatch(b *balance.Broker) *watch {
	w := &watch{o: &p.o, feed: p.feed, known: &p.known, id: b.ID, startedAt: b.StartedAt}
	if h, ok := p.heard[b.ID]; ok && h.At > b.StartedAt {
		w.meter = delay.Resume(h, !p.o.Once)
	}
	return w
}

// toCheck returns the brokers whose data path is checked: the suspected ones, those of a relief that is being verified,
// and twice as many others as have clients waiting. A delay of the whole cluster therefore reaches all brokers within a
// few rounds.
func (p *Prober) toCheck(snap *balance.Snapshot) map[string]bool {
	checked, peers := map[string]bool{}, 0
	for id, h := range p.heard {
		if h.Readings.Since != 0 {
			checked[id] = true
		}
		if h.Readings.Since != 0 && delay.Waits(h.Readings) {
			peers = max(peers+2, leastPeers)
		}
	}
	for i := 0; p.previous != nil && i < len(p.previous.Brokers); i++ {
		e := delay.HistoryOf(p.previous, i).Episode
		if e.State != load.EpisodeVerifying {
			continue
		}
		checked[p.previous.Brokers[i].ID] = true
		for bundle, left := range p.relieved() {
			if k := snap.BundleIndex(bundle); k >= 0 && left >= e.Began && snap.Bundles[k].Owner != "" {
				checked[snap.Bundles[k].Owner] = true
			}
		}
	}
	for i := 0; i < len(snap.Brokers) && peers > 0; i++ {
		if b := &snap.Brokers[i]; !checked[b.ID] && !isIdle(b) {
			checked[b.ID] = true
			peers--
		}
	}
	return checked
}

// usualProbe returns the lower median of the brokers' latest probes in ms, or 0 if there are none.
func (p *Prober) usualProbe() float64 {
	var probes []float64
	for _, h := range p.heard {
		probes = append(probes, h.Readings.Probe)
	}
	if len(probes) == 0 {
		return 0
	}
	slices.Sort(probes)
	return probes[(len(probes)-1)/2]
}
