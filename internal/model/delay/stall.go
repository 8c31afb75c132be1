package delay

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A broker that is starved of CPU answers too few requests to show its queues, and most of them are in its sockets. Its
// client port tells it from a broker whose admin API alone is slow.

const (
	// LongStall is the time, in ms, from which the threads that serve clients count as stalled. A message needs them
	// several times. A process that only reaches its CPU quota waits for one period of 100ms at most.
	LongStall = 250
	// BriefStall is the same for a broker that is only beginning to starve.
	BriefStall = LongStall / 4.0
	// The median of so many stalls counts, so that a lost packet or a pause of the JVM does not.
	leastStalls, mostStalls = 3, 5
)

// missedProbe is the duration, in ms, of a probe that was not answered in time.
const missedProbe = float64(cluster.ProbeTimeout / time.Millisecond)

// Stalled reports whether the threads that serve a broker's clients keep being late, on its client port or else on its
// data path.
func Stalled(r *loadstate.DelayReadings) bool { return stall(r) >= LongStall || unanswered(r) }

// unanswered reports whether a broker keeps missing the deadline of its probes while nearly all its traffic waits. It
// stands in for a client port that cannot be probed. A prompt answer there would show that the broker's threads run.
func unanswered(r *loadstate.DelayReadings) bool {
	return r.Missed >= leastStalls && len(r.RoundTrips) == 0 && nearlyAllWaits(r, checked(r))
}

// excuseMissedProbes forgets the missed deadlines in some brokers' readings if most have them, which suggests a fault
// on Ballast's side, or if writes also wait on a broker that answers. Entries can be nil.
func excuseMissedProbes(all []*loadstate.DelayReadings) {
	probed := slices.DeleteFunc(slices.Clone(all), func(r *loadstate.DelayReadings) bool { return r == nil })
	missing := slices.DeleteFunc(slices.Clone(probed), func(r *loadstate.DelayReadings) bool { return r.Missed == 0 })
	storage := slices.ContainsFunc(probed, func(r *loadstate.DelayReadings) bool {
		return r.Missed == 0 && slices.ContainsFunc(r.Topics, writeWaits)
	})
	if 2*len(missing) <= len(probed) && !storage {
		return
	}
	for _, r := range missing {
		r.Missed = 0
	}
}

// stillStalled reports whether a stalled broker's latest probe was late too. Otherwise it had a pause, which is over.
func stillStalled(r *loadstate.DelayReadings) bool {
	return unanswered(r) || r.Stalls[len(r.Stalls)-1] >= LongStall
}

// LacksCPU reports whether a broker is stalled, or its first probes suggest that it will be.
func LacksCPU(d balance.Delay) bool { return d.Stalled || d.Stall >= BriefStall }

// spareTime is how long, in ms, a broker still counts as failing after it was last judged so. It answers faster as its
// bundles leave, but still needs all its time for the rest.
const spareTime = 60_000

// Failing reports whether a broker is being evacuated, or was just now. Every request to it delays its unloads.
func Failing(snap *balance.Snapshot, id string) bool {
	if snap.History == nil {
		return false
	}
	at := snap.History.Brokers[id].Delay.FailingAt
	return at != 0 && snap.Now-at < spareTime
}

// stall returns the lower median of the stalls, or 0 if there are too few.
func stall(r *loadstate.DelayReadings) float64 {
	if len(r.Stalls) < leastStalls {
		return 0
	}
	return lowerMedian(r.Stalls)
}

func lowerMedian(stalls []float64) float64 {
	if len(stalls) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(stalls))[(len(stalls)-1)/2]
}
