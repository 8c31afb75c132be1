package brokerwatch

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

const (
	// period is the least time between two steps on a calm broker: a little under the default cycle interval.
	period = 4 * time.Second
	// checkPeriod is the least time between two checks of a broker's data path.
	checkPeriod = 900 * time.Millisecond
	// An observation waits stepWait for readings, and sampleWait for those that a move needs. Others arrive later.
	stepWait, sampleWait = time.Second, 2 * time.Second
	// leastPeers is how many other brokers are checked beside one whose clients wait, to see whether they share the delay.
	leastPeers = 4
)

// round decides what is due on each broker in one observation.
type round struct {
	*Watcher
	snap      *balance.Snapshot
	now       time.Time
	checked   map[string]bool // the brokers whose data path is checked
	peerProbe float64         // ms
	estimates func() map[string]estimate
	troubled  func() map[string]trouble
	sampled   []string // Watcher.inRelief before this round
	together  bool     // one of those is due
}

// advance starts a step on every broker that is due. If those raise a suspicion, its sample begins at once.
func (p *Watcher) advance(ctx context.Context, snap *balance.Snapshot) {
	previous := p.previous
	r := round{Watcher: p, snap: snap, now: p.o.Now(), checked: p.toCheck(snap), peerProbe: p.usualProbe(),
		estimates: sync.OnceValue(func() map[string]estimate { return estimatesOf(previous) })}
	p.lineage.observe(snap, r.now, time.Duration(loadmodel.SettlingTime(snap.Settings))*time.Millisecond)
	r.troubled = sync.OnceValue(r.troubles)
	r.chooseForRelief()
	r.run(ctx)
	p.judgeDelays(ctx, snap)
	if r.chooseForRelief(); !slices.Equal(r.sampled, p.inRelief) {
		r.run(ctx)
	}
}

// measuresRates is false in the first observation, because a surge is judged against the load model's estimates.
func (r *round) measuresRates() bool { return r.o.Counters != nil && r.previous != nil }

func (r *round) chooseForRelief() {
	if !r.measuresRates() {
		return
	}
	r.sampled, r.inRelief = r.inRelief, brokersInRelief(r.snap, r.previous, r.inRelief, r.estimates)
	r.together = slices.ContainsFunc(r.sampled, func(id string) bool {
		w := r.watches[id]
		return w != nil && slices.Contains(r.inRelief, id) && w.steps.State().Running == nil &&
			w.sampling != nil && r.now.Sub(w.ratesDueAt) >= period
	})
}

// run starts the steps, and waits for those that are likely to end in time.
func (r *round) run(ctx context.Context) {
	var prompt, needed []fetch.Done
	for i := range r.snap.Brokers {
		b := &r.snap.Brokers[i]
		if r.watches[b.ID] == nil {
			r.watches[b.ID] = r.newWatch(b)
		}
		w := r.watches[b.ID]
		last := w.steps.State()
		if last.Running != nil {
			continue
		}
		in, due := r.prepare(w, b)
		if !due {
			continue
		}
		awaited := in.rates && !in.lacksCPU && (w.sampling != nil || in.settling)
		done := w.steps.Refresh(&r.reads, r.now, 0, func(ctx context.Context) (struct{}, error) {
			w.step(ctx, in)
			return struct{}{}, nil
		})
		if awaited && last.Took <= period {
			needed = append(needed, done)
		} else if in.probes && last.Took <= stepWait {
			prompt = append(prompt, done)
		}
	}
	if !r.o.Inline {
		began := time.Now()
		fetch.Wait(ctx, stepWait, prompt...)
		fetch.Wait(ctx, sampleWait-time.Since(began), needed...)
	}
}

// prepare returns the input of an idle watch's next step, if one is due.
func (r *round) prepare(w *watch, b *balance.Broker) (in input, due bool) {
	inRelief := slices.Contains(r.inRelief, b.ID)
	probes := r.o.Probes != nil && r.now.Sub(w.probeDueAt) >= r.probePause(w, b)
	rates := r.measuresRates() && (b.Stale.IsZero() || inRelief) && r.now.Sub(w.ratesDueAt) >= r.ratesPause(w, inRelief)
	if !probes && !rates {
		return in, false
	}
	in = inputOf(r.snap, b)
	w.followBundles(r.snap, b, in)
	if probes {
		w.probeDueAt = r.now
	}
	if rates {
		w.ratesDueAt, w.wasInRelief = r.now, inRelief
	}
	in.probes, in.check, in.peers = probes, r.checked[b.ID], r.peerProbe
	in.topicPause = pauseFor(len(r.snap.Brokers), topicsPerMinute)
	in.sampled, in.relieved = sampledRates(r.previous, b.ID), r.relieved()
	in.rates, in.inRelief, in.trouble = rates, inRelief, r.troubled()[b.ID]
	in.rotates = r.signalPause(signals+rotation, ratesPerMinute) <= period
	in.settling = r.now.Sub(w.movedAt).Milliseconds() < loadmodel.ReportDelay
	if estimates := r.estimates; r.measuresRates() {
		in.estimate = func() estimate { return estimates()[w.id] }
	}
	return in, true
}

// probePause is the least time between two probes of a broker.
func (r *round) probePause(w *watch, b *balance.Broker) time.Duration {
	failing := r.previous != nil && delay.Failing(r.previous, w.id)
	recovering := b.Delay.Stall >= delay.LongStall && !b.Delay.Stalled // its evacuation may have to end
	if r.checked[w.id] && (!failing || recovering) {
		requests := 1 + max(maxFollowed, w.checkRequests)
		return max(checkPeriod, pauseFor(len(r.checked)*requests, checksPerMinute))
	}
	return max(period, pauseFor(len(r.snap.Brokers), probesPerMinute))
}

// ratesPause is the least time between two readings of a broker's rates.
func (r *round) ratesPause(w *watch, inRelief bool) time.Duration {
	switch {
	case inRelief && w.sampling == nil && !w.wasInRelief:
		return 0
	case inRelief && r.together: // a relief needs the samples of its source and its destinations at once
		return period / 2
	case !inRelief && w.sampling == nil:
		return max(period, r.signalPause(signals, r.budget.forSignals(r.now)))
	}
	return period
}

// signalPause is the time between two steps with so many reads on every broker. Cycles can come a second early.
func (r *round) signalPause(reads, perMinute int) time.Duration {
	return pauseFor(reads*len(r.snap.Brokers), perMinute) - time.Second
}

// relieved returns the bundles of recent reliefs, as in loadstate.History.
func (p *Watcher) relieved() map[string]int64 {
	if p.previous == nil || p.previous.History == nil {
		return nil
	}
	return p.previous.History.Relieved
}

// toCheck returns the brokers whose data path is checked: the suspected ones, those of a relief that is being verified,
// and twice as many others as have clients waiting. A delay of the whole cluster therefore reaches all brokers within a
// few rounds.
func (p *Watcher) toCheck(snap *balance.Snapshot) map[string]bool {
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
		if e.State != loadstate.EpisodeVerifying {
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
func (p *Watcher) usualProbe() float64 {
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
