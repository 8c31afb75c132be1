package brokerwatch

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// onceSweepLimit is how long SweepOnce takes at most. It outlasts the usual hold of a symptom.
const onceSweepLimit = 45 * time.Second

// SweepOnce lists each broker's topics once within the leader's budget, follows the suspects, and returns the result by
// broker id. It takes longer than the lists only while a symptom stands. Without earlier lists it cannot miss clients,
// so it finds only stuck subscriptions and writes. What it could not read or confirm is a gap.
func SweepOnce(ctx context.Context, source stuck.Source, snap *balance.Snapshot) map[string]loadstate.Sweep {
	ctx, cancel := context.WithTimeout(ctx, onceSweepLimit)
	defer cancel()
	p := &Watcher{shared: shared{o: Options{Topics: source, Now: time.Now}}}
	p.sweeps.listing = make(chan struct{}, sweepsAtOnce)
	var sweepers []*sweeper
	var running sync.WaitGroup
	for i := range snap.Brokers {
		b, now, topics := &snap.Brokers[i], time.Now(), 0
		s := p.newSweeper(&balance.Broker{ID: b.ID}, new(account))
		sweepers = append(sweepers, s)
		for _, k := range b.Bundles {
			topics += int(snap.Bundles[k].Stats.Topics)
		}
		switch s.followBundles(snap, b, now); {
		case !b.Stale.IsZero():
			s.listGap = "the broker is not reporting"
		case b.Delay.Confirmed() && b.Delay.Cause.OfBroker():
			s.listGap = delayedGap
		case !p.budget.admitList(s.allowance, now, topics, true):
			s.listGap = "the cluster is too large for a command to list all its topics"
		default:
			running.Go(func() { s.runOnce(ctx, loadmodel.Interval(snap.Settings)) })
		}
	}
	running.Wait()
	all := map[string]loadstate.Sweep{}
	for _, s := range sweepers {
		x := s.findings()
		if open := len(s.cases) - len(x.Stuck) + len(s.queue); open > 0 && x.Gap == "" {
			x.Gap = fmt.Sprintf("not all of its suspects could be settled (%d are left)", open)
		}
		all[s.id] = x
	}
	return all
}

// runOnce returns when every suspect of one list is cleared or confirmed, the budget is spent, or ctx ends.
func (s *sweeper) runOnce(ctx context.Context, interval int64) {
	s.listGap = "the time for its list ran out"
	s.run(ctx, sweepInput{lists: true, list: stuck.List{Interval: interval, Held: s.held}})
	// A write in flight is a symptom for one reading, so the second follows soon.
	for pause, queued := time.Second, len(s.queue)+1; ; pause = time.Until(s.readDue) {
		open := len(s.cases) > len(s.findings().Stuck)
		if !open {
			pause = 0
		}
		if !open && (len(s.queue) == 0 || len(s.queue) == queued) || (cluster.SystemClock{}).Sleep(ctx, pause) != nil {
			return
		}
		queued = len(s.queue)
		s.confirm(ctx, s.held)
	}
}
