package brokerwatch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A broker whose probes are slow is sampled whatever its utilization says, within limits of its own.
const (
	// maxInRelief is how many such brokers are sampled at once. If more are slow, the cause is rarely their traffic.
	maxInRelief = 5
	// A broker that has used this allowance is read only every reliefPause.
	reliefAllowance, reliefPerMinute = 1500, 100
	reliefPause                      = 20 * time.Second
)

// noRelief are the verdicts on a delay that lead to no move.
var noRelief = []loadstate.Relief{loadstate.ReliefOff, loadstate.ReliefShared, loadstate.ReliefUnknown,
	loadstate.ReliefFollows}

// mayNeedRelief leaves out a confirmed delay of the storage, which reaches many brokers and would take all the slots.
func mayNeedRelief(d balance.Delay) bool {
	return d.Suspected() && !(d.Confirmed() && d.Cause == loadstate.CauseStorage)
}

// brokersInRelief returns the brokers to sample because of their delay. Those of the previous round come first. Once
// messages wait on one of them, its likeliest destinations follow, because their statistics can be a minute old too.
// The last are those whose clients have caught up, and whose demand can now be measured.
func brokersInRelief(snap, judged *balance.Snapshot, previous []string,
	estimates func() map[string]estimate) []string {
	suspected := func(id string) bool {
		i, k := snap.BrokerIndex(id), judged.BrokerIndex(id)
		return i >= 0 && (mayNeedRelief(snap.Brokers[i].Delay) || k >= 0 && mayNeedRelief(judged.Brokers[k].Delay))
	}
	var ids []string
	for _, id := range slices.Concat(previous, snap.BrokerIDs()) {
		if len(ids) < maxInRelief && suspected(id) && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	mayShed := func(id string) bool {
		if k := judged.BrokerIndex(id); k >= 0 && slices.Contains(noRelief, delay.ReliefOf(judged, k)) {
			return false
		}
		return snap.Brokers[snap.BrokerIndex(id)].Delay.Wait >= delay.Noticeable
	}
	add := func(id string) {
		if len(ids) < maxInRelief && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	if slices.ContainsFunc(ids, mayShed) {
		all := estimates()
		for _, id := range slices.SortedStableFunc(slices.Values(snap.BrokerIDs()), func(a, b string) int {
			return cmp.Compare(all[a].fullness, all[b].fullness)
		}) {
			if all[id].fullness > 0 {
				add(id)
			}
		}
	}
	for i, id := range judged.BrokerIDs() {
		if loadmodel.NeedsSample(judged, i) && snap.BrokerIndex(id) >= 0 {
			add(id)
		}
	}
	return ids
}

// sampleForRelief samples a broker whatever its utilization.
func (w *watch) sampleForRelief(ctx context.Context, in input) {
	w.reliefReads.refill(w.ratesAt, reliefPerMinute)
	switch {
	case w.sampling == nil:
		w.beginSampling(ctx, in)
	case w.reliefReads.spent >= reliefAllowance && w.ratesAt.Sub(w.calmAt) < reliefPause:
		return
	default:
		w.sample(ctx, in)
	}
	w.reliefReads.spent = min(w.reliefReads.spent+float64(readCost(w.chosen...)), 1.1*reliefAllowance)
}

// renewInRelief makes the large requests that the window of a relief did not wait for. The list is renewed if it was
// old when sampling began, or if the broker's statistics have risen since.
func (w *watch) renewInRelief(ctx context.Context, in input) {
	old := w.sampling.began.Sub(w.listed) >= in.interval
	risen := in.reported > rise*w.lowest && w.ratesAt.Sub(w.listed) >= urgentRelist
	if old || risen {
		w.list(ctx, in)
		w.readRates(ctx, in, w.unread())
	}
	if w.ratesAt.Sub(w.cpu.at) >= cpuEvery {
		w.readCPU(ctx, in, 0)
	}
}
