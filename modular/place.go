package modular

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// noCandidates is the reason for no broker: there is nothing to choose from.
var noCandidates = plan.Code{ID: "NO_USABLE_CANDIDATE", Template: "none of {candidates} candidates can be chosen"}

// overloadedCandidate: the candidate is above the overload threshold.
var overloadedCandidate = plan.Code{ID: "CANDIDATE_OVERLOADED",
	Template: "usage {usage:%} > overload threshold {threshold:%}"}

// draw picks one of the best brokers, the first where there is no randomness, -1 from none.
func draw(best []int, rnd balance.Rand) int {
	switch {
	case len(best) == 0:
		return -1
	case len(best) == 1 || rnd == nil:
		return best[0]
	}
	return best[rnd.IntN(len(best))]
}

// only is a set of one broker.
func (st *State) only(broker int) []int {
	st.scratch.best = append(st.scratch.best[:0], broker)
	return st.scratch.best
}

// candidate is the index of a broker id if it is a candidate, else -1.
func candidate(snap *balance.Snapshot, candidates []int, id string) int {
	if i := snap.BrokerIndex(id); i >= 0 && slices.Contains(candidates, i) {
		return i
	}
	return -1
}

// overloadThreshold is loadBalancerBrokerOverloadedThresholdPercentage as a fraction.
func overloadThreshold(snap *balance.Snapshot) float64 {
	return float64(snap.Settings.LoadBalancerBrokerOverloadedThresholdPercentage) / 100
}

// overloadTest says which brokers are above the overload threshold. It is the comparison of the weighted maximum usage
// with the threshold, turned around so that it ends at the first resource that is above: usage/100 > threshold exactly
// where usage > limit.
type overloadTest struct {
	weights load.Weights
	limit   float64 // percent
}

func newOverloadTest(snap *balance.Snapshot) overloadTest {
	threshold := overloadThreshold(snap)
	limit := threshold * 100
	for limit/100 > threshold {
		limit = math.Nextafter(limit, math.Inf(-1))
	}
	for next := math.Nextafter(limit, math.Inf(1)); next/100 <= threshold; next = math.Nextafter(limit, math.Inf(1)) {
		limit = next
	}
	return overloadTest{weights: load.WeightsOf(snap.Settings), limit: limit}
}

// above says whether a broker is above the threshold.
func (t *overloadTest) above(d *event.LocalBrokerData) bool {
	return float64(d.CPU.PercentUsage())*t.weights.CPU > t.limit ||
		float64(d.DirectMemory.PercentUsage())*t.weights.DirectMemory > t.limit ||
		float64(d.BandwidthIn.PercentUsage())*t.weights.BandwidthIn > t.limit ||
		float64(d.BandwidthOut.PercentUsage())*t.weights.BandwidthOut > t.limit
}

// unseen is the history of a bundle that nothing is known of.
var unseen = load.NewBundleData(load.ShortSamples, load.LongSamples, load.DefaultStats())

// dataOf is the history of a bundle: the snapshot's, else the state's, else that of a bundle that was never seen. It
// must not be written.
func dataOf(snap *balance.Snapshot, st *State, bundle string) *event.BundleData {
	i := snap.BundleIndex(bundle)
	if i >= 0 && snap.Bundles[i].Data != nil {
		return snap.Bundles[i].Data
	}
	if d := st.History.Get(i, bundle); d != nil {
		return d
	}
	return &unseen
}
