package brokerwatch

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
)

const (
	// onceLimit is how long a command probes at most, and onceProbeLimit how long it waits for a broker's first answer.
	onceLimit      = 4 * time.Second
	onceProbeLimit = time.Second
	// thoroughLimit replaces onceLimit with Options.Thorough, which lists and reads more brokers.
	thoroughLimit = 2 * onceLimit
	// onceGap is the time between its two readings of a topic.
	onceGap = 1500 * time.Millisecond
	// onceLife is how long its readings serve further observations, and doubtLife how long if they leave a doubt.
	onceLife, doubtLife = 15 * time.Second, 3 * time.Second
	// oncePeers is how many other brokers it checks beside those that look delayed, and thoroughPeers how many with
	// Options.Thorough.
	oncePeers, thoroughPeers = 2, 8
)

// Suspect has a broker's data path checked whatever its probe shows, as for one that a leader has found delayed. It
// affects only a watcher with Options.Once.
func (p *Watcher) Suspect(broker string) {
	if p != nil && p.o.Once {
		p.hinted = append(p.hinted, broker)
	}
}

// measureOnce probes all brokers, and checks those that are slower than their peers or were hinted at.
func (p *Watcher) measureOnce(ctx context.Context, snap *balance.Snapshot) {
	life := onceLife
	if slices.ContainsFunc(snap.Brokers, p.isUnsettled) {
		life = doubtLife
	}
	if len(snap.Bundles) == 0 || p.o.Now().Sub(p.measured) < life {
		p.readDelays(ctx, snap)
		return
	}
	limit := onceLimit
	if p.o.Thorough {
		limit = thoroughLimit
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var watches []*watch
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; b.Stale.IsZero() {
			watches = append(watches, p.newWatch(b))
		}
	}
	if len(watches) < len(snap.Brokers) && len(watches) < 2 { // the first reports have yet to arrive
		return
	}
	reported := func(w *watch) float64 { return inputOf(snap, &snap.Brokers[snap.BrokerIndex(w.id)]).reported }
	slices.SortStableFunc(watches, func(a, b *watch) int { return cmp.Compare(reported(b), reported(a)) })
	each := func(do func(*watch, input)) {
		var g sync.WaitGroup
		for _, w := range watches {
			b := &snap.Brokers[snap.BrokerIndex(w.id)]
			in := inputOf(snap, b)
			in.probes, in.check, in.peers = true, true, p.usualProbe()
			w.followBundles(snap, b, in)
			g.Go(func() { do(w, in) })
		}
		g.Wait()
		p.readDelays(ctx, snap)
	}
	each(func(w *watch, in input) {
		limited, cancel := context.WithTimeout(ctx, onceProbeLimit)
		defer cancel()
		if w.probe(limited, 0) {
			w.publishDelay(ctx)
		}
	})
	if watches = p.toCheckOnce(watches); len(watches) > 0 {
		each(func(w *watch, in input) { w.step(ctx, in) })
	}
	waits := func(w *watch) bool {
		return len(w.followed) > 0 && (p.o.Thorough || w.meter.Suspected() || slices.Contains(p.hinted, w.id))
	}
	if slices.ContainsFunc(watches, waits) && (cluster.SystemClock{}).Sleep(ctx, onceGap) == nil {
		each(func(w *watch, in input) { w.step(ctx, in) })
	}
	p.measured, p.ranOut = p.o.Now(), ctx.Err() != nil
}

// isUnsettled reports whether a broker that is reporting lacks a probe, or was suspected in the last one.
func (p *Watcher) isUnsettled(b balance.Broker) bool {
	h, ok := p.heard[b.ID]
	return b.Stale.IsZero() && (!ok || h.At < b.StartedAt || h.Readings.Since != 0 && !delay.Waits(h.Readings))
}

// markUnchecked keeps a broker that was too slow for its check from passing as one whose clients keep up.
func (p *Watcher) markUnchecked(snap *balance.Snapshot) {
	for i := 0; p.ranOut && i < len(snap.Brokers); i++ {
		b := &snap.Brokers[i]
		suspected := slices.Contains(p.hinted, b.ID) || delay.LacksCPU(b.Delay)
		b.Delay.Unchecked = suspected && !b.Delay.Confirmed() && len(b.Waits) == 0
	}
}

// toCheckOnce returns the watches of the brokers that look delayed, and of the first few peers to compare them with. If
// most brokers answer late, none stands out, so those few are suspected.
func (p *Watcher) toCheckOnce(watches []*watch) (chosen []*watch) {
	var peers []*watch
	for _, w := range watches {
		r := w.meter.Readings()
		if r.Usual = p.usualProbe(); delay.Slow(r) || slices.Contains(p.hinted, w.id) {
			chosen = append(chosen, w)
		} else if len(peers) < oncePeers || p.o.Thorough && len(peers) < thoroughPeers {
			peers = append(peers, w)
		}
	}
	if len(chosen) == 0 && p.usualProbe() >= delay.BriefStall {
		for _, w := range peers[:min(len(peers), oncePeers)] {
			p.Suspect(w.id)
		}
	} else if len(chosen) == 0 && !p.o.Thorough {
		return nil
	}
	return append(chosen, peers...)
}
