// Package evidence decides whether enough has been seen for good news. It is pure.
//
// "Balanced" and "safe to restart" need a fresh probe of every broker, and no wait that a broker causes. Until then a
// broker has a loadstate.Doubt, and Ballast says that it is still watching. Doubts last for at most Limit, because some
// broker of a large or bursty cluster always has one. A confirmed delay is no doubt: it has a verdict of its own.
package evidence

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Durations in ms.
const (
	// Limit is the longest time for which Ballast keeps watching. By then, brokers have renewed their statistics in full.
	Limit = 120_000
	// burst is the longest wait that does not renew the Limit.
	burst = 30_000
	// A wait is doubted for aftermath times its duration, because a short one hardly distorts a minute's statistics.
	aftermath = 3
)

// Watching is the reason for withholding good news.
var Watching = plan.Code{ID: "STILL_WATCHING", Template: "Ballast is still watching {broker}, because {why}"}

var explanations = map[loadstate.Doubt]string{
	loadstate.DoubtUnchecked: "its queues have not been checked yet",
	loadstate.DoubtSuspected: "its clients may be waiting",
	loadstate.DoubtWaited:    "its clients were waiting a moment ago",
	loadstate.DoubtStuck:     "some of its topics may be stuck",
}

// Missing returns why good news has to wait, for each broker in doubt.
func Missing(snap *balance.Snapshot) (all []plan.LeftOut) {
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; b.Delay.Doubt != "" {
			why := Watching.Because(plan.S("broker", b.ID), plan.S("why", explanations[b.Delay.Doubt]))
			all = append(all, plan.LeftOut{Broker: b.ID, Why: why})
		}
	}
	return all
}

// Aftermath returns the Unix ms until which a broker is in doubt if its delay ends now, or 0 if it causes no wait.
func Aftermath(now int64, d balance.Delay, relief loadstate.Relief) int64 {
	if !d.Confirmed() || relief == loadstate.ReliefOff {
		return 0
	}
	return now + min(Limit, aftermath*(now-d.Since))
}

// Watch follows the doubts of one process. The zero value is ready.
type Watch struct {
	since    int64            // Unix ms from which every observation has had a doubt or a delay
	unprobed map[string]int64 // by broker id: Unix ms from which it has lacked a probe
}

// Observe sets the doubts in a snapshot that the load model has completed. unchecked has the brokers whose queues the
// prober has yet to read. One that goes without a probe for Limit becomes balance.Delay.Unchecked instead.
func (w *Watch) Observe(snap *balance.Snapshot, unchecked map[string]bool) {
	before, calm := w.unprobed, true
	w.unprobed = map[string]int64{}
	if w.since == 0 {
		w.since = snap.Now
	}
	for i := range snap.Brokers {
		switch b := &snap.Brokers[i]; {
		case !b.Stale.IsZero() || len(snap.Bundles) == 0: // it has another verdict, or nobody can wait
		case b.Delay.Probe == 0:
			since, known := before[b.ID]
			if !known {
				since = snap.Now
			}
			if w.unprobed[b.ID] = since; snap.Now-since < Limit {
				b.Delay.Doubt = loadstate.DoubtUnchecked
			} else {
				b.Delay.Unchecked = true
			}
		case b.Delay.Confirmed():
			if calm = false; snap.Now-b.Delay.Since > burst {
				w.since = snap.Now
			}
		default:
			doubt := doubtOf(snap, i, unchecked[b.ID])
			if calm = calm && doubt == ""; snap.Now-w.since < Limit {
				b.Delay.Doubt = doubt
			}
		}
	}
	if calm {
		w.since = 0
	}
}

// filledCPU reports whether a broker's latest reading is at its CPU limit. The mean of its readings, which decides on
// an overload, takes up to 25s to show that.
func filledCPU(snap *balance.Snapshot, b *balance.Broker) bool {
	const full = 0.95
	usage, _ := b.Resources()
	if b.CPU == nil || len(b.CPU.Windows) == 0 || snap.Now-b.CPUHeard > burst || b.Estimated || usage.CPU.Limit <= 0 {
		return false
	}
	return b.CPU.Windows[len(b.CPU.Windows)-1].CPU >= full*usage.CPU.Limit
}

// doubtOf judges a broker that has been probed, and has no confirmed delay. An application's own wait is no doubt.
func doubtOf(snap *balance.Snapshot, broker int, unchecked bool) loadstate.Doubt {
	b := &snap.Brokers[broker]
	blamed := b.Delay.Cause != loadstate.CauseNone && b.Delay.Cause != loadstate.CauseApplication
	switch {
	case unchecked:
		return loadstate.DoubtUnchecked
	case b.Delay.Suspected() && (blamed || delay.LacksCPU(b.Delay)), filledCPU(snap, b):
		return loadstate.DoubtSuspected
	case snap.Now < delay.HistoryOf(snap, broker).DoubtUntil:
		return loadstate.DoubtWaited
	case b.Sweep != nil && b.Sweep.Suspects > 0:
		return loadstate.DoubtStuck
	}
	return ""
}
