// Package sizing recommends a broker count. It is pure.
package sizing

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// The reasons for a count.
var (
	Fits = plan.Code{ID: "SIZE_FITS",
		Template: "{brokers} brokers are the fewest that stay under {target}% utilization with one of them lost"}
	LargeBundle = plan.Code{ID: "SIZE_LARGE_BUNDLE",
		Template: "{bundle} alone exceeds {target}% of a broker and should be split; " +
			"{brokers} brokers carry the load with one lost"}
	Unreachable = plan.Code{ID: "SIZE_UNREACHABLE",
		Template: "no broker count reaches {target}% utilization, because of isolation policies or load that does not " +
			"move with bundles; more than {brokers} brokers would not help"}
	Holding = plan.Code{ID: "SIZE_HOLDING",
		Template: "{needed} brokers would do now; the recommendation stays at {brokers} " +
			"until load has been clearly lower for {minutes} minutes"}
	HighMemory = plan.Code{ID: "SIZE_HIGH_MEMORY",
		Template: "memory is at {usage}% on {broker}, which traffic does not predict, so no scale-in is recommended"}
)

const (
	minBrokers   = 2 // one to serve, one to lose
	maxBrokers   = 10_000
	searchFactor = 4 // times the count that perfectly divisible traffic would need

	interval      = 30 * time.Second // between evaluations
	surge         = 1.1              // times the traffic of the last evaluation, which does not wait
	scaleInDelay  = 15 * time.Minute
	scaleInMargin = 0.95 // of the target, which a smaller cluster must stay under
)

// Recommendation is a broker count and the reason for it.
type Recommendation struct {
	Brokers int         `json:"brokers"`
	Current int         `json:"current"` // registered now
	Target  float64     `json:"target"`  // utilization, a fraction
	Why     plan.Reason `json:"why"`

	// Memory is set if a broker's memory is above the target. Why ends with its text.
	Memory plan.Reason `json:"memory,omitzero"`
	// Unexplained says how much usage is assumed to move with the bundles, if that is enough to matter.
	Unexplained plan.Reason `json:"unexplained,omitzero"`
}

func (r *Recommendation) because(why plan.Reason) {
	if r.Why = why; !r.Memory.IsZero() {
		r.Why.Text += "; " + r.Memory.Text
	}
}

// Needed returns the fewest brokers whose utilization stays under target, a fraction, with one of them lost. It assumes
// that brokers leave and join like the pods of a StatefulSet, at the highest ordinal. It returns false if a broker's
// load or a policy is unknown.
func Needed(snap *balance.Snapshot, target float64) (Recommendation, bool) {
	return NeededFor(snap, 1, target)
}

// NeededFor is Needed for a positive multiple of the client traffic.
func NeededFor(snap *balance.Snapshot, factor, target float64) (Recommendation, bool) {
	if !reporting(snap) {
		return Recommendation{}, false
	}
	p, ok := newPacking(snap, factor, target)
	if !ok {
		return Recommendation{}, false
	}
	r := Recommendation{Current: len(snap.Brokers), Target: target, Unexplained: p.model.Caveat()}
	low, high, code := max(minBrokers, min(p.largestGroup, r.Current)), len(p.brokers), Fits
	fullest := slices.MaxFunc(p.machines[:r.Current], func(a, b loadmodel.Machine) int {
		return cmp.Compare(a.Memory(), b.Memory())
	})
	if fullest.Memory() > target {
		low = max(low, r.Current)
		r.Memory = HighMemory.Because(plan.N("usage", math.Round(100*fullest.Memory())),
			plan.S("broker", snap.Brokers[fullest.Like].ID))
	}
	unavoidable := p.overflow(high)
	if unavoidable > 0 {
		low, code = max(low, r.Current), Unreachable
	}
	r.Brokers = low + sort.Search(high-low, func(n int) bool { return p.overflow(low+n) <= unavoidable })
	numbers := []plan.Number{plan.N("brokers", r.Brokers), plan.N("target", math.Round(100*target))}
	if p.oversized != "" && unavoidable == 0 {
		code, numbers = LargeBundle, append(numbers, plan.S("bundle", p.oversized))
	}
	r.because(code.Because(numbers...))
	return r, true
}

func reporting(snap *balance.Snapshot) bool {
	return snap != nil && len(snap.Brokers) > 0 && !slices.ContainsFunc(snap.Brokers, func(b balance.Broker) bool {
		_, ok := b.Resources()
		return !ok
	})
}

// Recommender adds hysteresis to Needed: the count rises at once, and falls only to what was enough, with a margin,
// throughout the last 15 minutes. The zero value starts from the current count, so a restart never causes a scale-in.
type Recommender struct {
	last   Recommendation
	at     int64             // Unix ms of the last evaluation
	total  loadmodel.Traffic // of all brokers then
	recent []evaluation
}

type evaluation struct {
	at      int64
	brokers int // needed with the scale-in margin
}

// Next returns the recommendation for a snapshot, which may be nil, and false if data is missing.
func (r *Recommender) Next(snap *balance.Snapshot, target float64) (Recommendation, bool) {
	if !reporting(snap) {
		return Recommendation{}, false
	}
	age, total := time.Duration(snap.Now-r.at)*time.Millisecond, loadmodel.Traffic{}
	for i := range snap.Brokers {
		t, _ := loadmodel.Reported(&snap.Brokers[i])
		total = total.Plus(t)
	}
	if age >= 0 && age < interval && r.last.Current == len(snap.Brokers) && r.last.Target == target &&
		total.Bytes() <= surge*r.total.Bytes() && total.Messages <= surge*r.total.Messages {
		return r.last, true
	}
	now, ok := Needed(snap, target)
	if !ok {
		return now, false
	}
	if r.recent == nil || age < 0 || age > scaleInDelay/2 { // too little of the last 15 minutes was observed
		r.last.Brokers, r.recent = now.Current, []evaluation{{snap.Now, now.Current}}
	}
	withMargin, _ := Needed(snap, scaleInMargin*target)
	r.recent = append(slices.DeleteFunc(r.recent, func(e evaluation) bool {
		return snap.Now-e.at >= scaleInDelay.Milliseconds()
	}), evaluation{snap.Now, withMargin.Brokers})
	peak := slices.MaxFunc(r.recent, func(a, b evaluation) int { return a.brokers - b.brokers }).brokers
	if held := min(r.last.Brokers, peak); held > now.Brokers {
		now.because(Holding.Because(plan.N("needed", now.Brokers), plan.N("brokers", held),
			plan.N("minutes", scaleInDelay.Minutes())))
		now.Brokers = held
	}
	r.last, r.at, r.total = now, snap.Now, total
	return now, true
}
