package sampler

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/delay"
)

// A broker whose probes are slow is sampled whatever its utilization says, within limits of its own.
const (
	// maxDelayed is how many such brokers are sampled at once. If more are slow, the cause is rarely their traffic.
	maxDelayed = 5
	// A broker that has used this allowance is read only every delayedPause.
	delayedAllowance, delayedPerMinute = 1500, 100
	delayedPause                       = 20 * time.Second
)

// noRelief are the verdicts on a delay that lead to no move.
var noRelief = []load.Relief{load.ReliefOff, load.ReliefShared, load.ReliefUnknown, load.ReliefFollows}

// mayNeedRelief leaves out a confirmed delay of the storage, which reaches many brokers and would take all the slots.
func mayNeedRelief(d balance.Delay) bool {
	return d.Suspected() && !(d.Confirmed() && d.Cause == load.CauseStorage)
}

// delayedBrokers returns the brokers to sample because of their delay. Those of the previous round come first. Once
// messages wait on one of them, its likeliest destinations follow, because their statistics can be a minute old too.
func delayedBrokers(snap, judged *balance.Snapshot, previous []string,
	estimates func() map[string]estimate) []string {
	suspected := func(id string) bool {
		i, k := snap.BrokerIndex(id), judged.BrokerIndex(id)
		return i >= 0 && (mayNeedRelief(snap.Brokers[i].Delay) || k >= 0 && mayNeedRelief(judged.Brokers[k].Delay))
	}
	var ids []string
	for _, id := range slices.Concat(previous, snap.BrokerIDs()) {
		if len(ids) < maxDelayed && suspected(id) && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	mayShed := func(id string) bool {
		if k := judged.BrokerIndex(id); k >= 0 && slices.Contains(noRelief, delay.ReliefOf(judged, k)) {
			return false
		}
		return snap.Brokers[snap.BrokerIndex(id)].Delay.Wait >= delay.Noticeable
	}
	if !slices.ContainsFunc(ids, mayShed) {
		return ids
	}
	all := estimates()
	peers := slices.SortedStableFunc(slices.Values(snap.BrokerIDs()), func(a, b string) int {
		return cmp.Compare(all[a].fullness, all[b].fullness)
	})
	for _, id := range peers {
		if len(ids) < maxDelayed && all[id].fullness > 0 && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// followDelay is the step on a delayed broker. It returns false if the broker has no topics to read.
func (w *watch) followDelay(ctx context.Context, in input) bool {
	w.delayed.refill(w.at, delayedPerMinute)
	switch {
	case w.episode == nil && len(w.chosen) == 0 && w.at.Sub(w.listed) < retry/4:
		return false
	case w.episode == nil:
		w.begin(ctx, in)
	case w.delayed.spent >= delayedAllowance && w.at.Sub(w.calmAt) < delayedPause:
		return true
	default:
		w.sample(ctx, in)
	}
	w.delayed.spent = min(w.delayed.spent+float64(readCost(w.chosen...)), 1.1*delayedAllowance)
	return true
}

// keepUp makes the large requests that a delayed broker's window did not wait for. The list is renewed if it was old
// when the episode began, or if the broker's statistics have risen since.
func (w *watch) keepUp(ctx context.Context, in input) {
	w.lowest = min(w.lowest, in.reported)
	if w.episode.began.Sub(w.listed) >= in.interval || in.reported > rise*w.lowest && w.at.Sub(w.listed) >= retry/4 {
		w.list(ctx, in)
		w.count(ctx, in, w.unread())
	}
	if w.at.Sub(w.cpu.at) >= cpuEvery {
		ctx, cancel := context.WithTimeout(ctx, period)
		defer cancel()
		w.readCPU(ctx, in)
	}
}
