package delay

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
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

// Stalled reports whether the threads that serve a broker's clients keep being late.
func Stalled(r *load.DelayReadings) bool { return stall(r) >= LongStall }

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
func stall(r *load.DelayReadings) float64 {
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
