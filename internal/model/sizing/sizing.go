// Package sizing recommends a broker count. It is pure.
package sizing

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// The reasons for a count.
var (
	Fits = plan.Code{ID: "SIZE_FITS",
		Template: "{brokers} brokers are the fewest that stay under {target}% utilization with one of them lost"}
	FitsZone = plan.Code{ID: "SIZE_FITS_ZONE_LOSS",
		Template: "{brokers} brokers are the fewest that stay under {target}% utilization with any one zone lost"}
	ZoneUncovered = plan.Code{ID: "SIZE_ZONE_LOSS_NOT_COVERED",
		Template: "that count does not cover the loss of a zone: without zone {zone}, {effect}; {remedy}"}
	ZonesUnknown = plan.Code{ID: "SIZE_ZONES_UNKNOWN",
		Template: "ballastSurviveZoneLoss is set, but {why}, so no scale-in is recommended"}
	LargeBundle = plan.Code{ID: "SIZE_LARGE_BUNDLE",
		Template: "{bundle} alone exceeds {target}% of a broker and should be split, or else its hot topic or segment; " +
			"{brokers} brokers carry the load with one lost"}
	Unreachable = plan.Code{ID: "SIZE_UNREACHABLE",
		Template: "no broker count reaches {target}% utilization, because of isolation policies or load that does not " +
			"move with bundles; more than {brokers} brokers would not help"}
	Pinned = plan.Code{ID: "SIZE_PINNED",
		Template: "{broker} exceeds {target}% utilization at any count, because its bundles are pinned to protect " +
			"commits; more than {brokers} brokers help only after manual moves"}
	Holding = plan.Code{ID: "SIZE_HOLDING",
		Template: "{needed} brokers would do now; the recommendation stays at {brokers} " +
			"until load has been clearly lower for {minutes} minutes"}
	Watching = plan.Code{ID: "SIZE_WATCHING",
		Template: "the present load would need {needed} brokers; the recommendation stays at {brokers} " +
			"until that has lasted for {minutes} minutes"}
	HighMemory = plan.Code{ID: "SIZE_HIGH_MEMORY",
		Template: "memory is at {usage}% on {broker}, which traffic does not predict, so no scale-in is recommended"}
)

const (
	minBrokers   = 2 // one to serve, one to lose
	maxBrokers   = 10_000
	searchFactor = 4 // times the count that perfectly divisible traffic would need

	interval      = 30 * time.Second // between evaluations
	surge         = 1.1              // times the traffic of the last evaluation, which does not wait
	scaleOutDelay = 3 * time.Minute  // outlasts a start-up, and the reports that average it
	scaleInDelay  = 15 * time.Minute
	scaleInMargin = 0.95 // of the target, which a smaller cluster must stay under
)

// Recommendation is a broker count and the reason for it.
type Recommendation struct {
	Brokers int         `json:"brokers"`
	Current int         `json:"current"` // registered now
	Target  float64     `json:"target"`  // utilization, a fraction
	Why     plan.Reason `json:"why"`

	Oversized string `json:"-"` // the bundle of LargeBundle
	// Memory is set if a broker's memory is above the target. Why ends with its text.
	Memory plan.Reason `json:"memory,omitzero"`
	// Zone is set if the cluster has zones and the count does not cover the loss of one, or if the goal asks for that and
	// zones are missing. Why ends with its text.
	Zone plan.Reason `json:"zone,omitzero"`
	// Unexplained says how much usage is assumed to move with the bundles, if that is enough to matter.
	Unexplained plan.Reason `json:"unexplained,omitzero"`
}

func (r *Recommendation) because(why plan.Reason) {
	r.Why = why
	for _, note := range []plan.Reason{r.Memory, r.Zone} {
		if !note.IsZero() {
			r.Why.Text += "; " + note.Text
		}
	}
}

// Goal is what a recommended count must achieve.
type Goal struct {
	Target float64 // utilization that no broker exceeds with one broker lost, a fraction; 0 = recommend nothing
	Zones  bool    // the same holds with any one zone lost
	// CPUUnknown means that a broker reports its node's cores as its capacity, so that every count can be too low.
	CPUUnknown bool
}

// Withholds reports whether a recommendation must not be given. One that is too low is still right to add brokers.
func (g Goal) Withholds(r Recommendation) bool { return g.CPUUnknown && r.Brokers <= r.Current }

// GoalOf returns the goal that the settings give.
func GoalOf(own *settings.Ballast) Goal {
	return Goal{Target: own.BallastTargetUtilization / 100, Zones: own.BallastSurviveZoneLoss}
}

// Needed returns the fewest brokers that meet a goal with a positive multiple of the client traffic. It assumes that
// brokers leave and join like the pods of a StatefulSet, at the highest ordinal, and join the smallest zone. It returns
// false if a broker's load or a policy is unknown. A full cluster needs more brokers than it has.
func Needed(snap *balance.Snapshot, factor float64, goal Goal) (Recommendation, bool) {
	return NeededUnless(nil, snap, factor, goal)
}

// NeededUnless is Needed, but returns false soon after canceled is closed. A large factor can take minutes.
func NeededUnless(canceled <-chan struct{}, snap *balance.Snapshot, factor float64, goal Goal) (Recommendation, bool) {
	if !reporting(snap) {
		return Recommendation{}, false
	}
	p, ok := newPacking(snap, factor, goal.Target)
	if !ok {
		return Recommendation{}, false
	}
	p.canceled = canceled
	r := Recommendation{Current: len(snap.Brokers), Target: goal.Target, Unexplained: p.model.Caveat()}
	low, code := max(minBrokers, min(p.largestGroup, r.Current)), Fits
	if loadmodel.Full(snap) && factor >= 1 {
		low = max(low, min(r.Current+p.model.Shortage(-1).Missing, len(p.brokers)))
	}
	fullest := slices.MaxFunc(p.machines[:r.Current], func(a, b loadmodel.Machine) int {
		return cmp.Compare(a.Memory(), b.Memory())
	})
	if fullest.Memory() > goal.Target {
		low = max(low, r.Current)
		r.Memory = HighMemory.Because(plan.N("usage", math.Round(100*fullest.Memory())),
			plan.S("broker", snap.Brokers[fullest.Like].ID))
	}
	if r.Zone = p.missingZones(snap, goal); !r.Zone.IsZero() || p.stuck != "" || p.model.InDoubt() {
		low = max(low, r.Current)
	}
	var reached bool
	if r.Brokers, reached = p.fewest(low, r.Current, p.overflow); len(p.zones) > 1 {
		covering, covered := p.fewest(r.Brokers, r.Current, p.zoneOverflow)
		if goal.Zones {
			r.Brokers, reached, code = covering, reached && covered, FitsZone
		}
		if covered = covered && !p.strands(covering); r.Zone.IsZero() && (covering > r.Brokers || !covered) {
			if zoneless(snap) > 0 { // the setting would prevent a scale-in
				covering = max(covering, r.Current)
			}
			r.Zone = p.uncovered(r.Brokers, covering, covered)
		}
	}
	numbers := []plan.Number{plan.N("brokers", r.Brokers), plan.N("target", math.Round(100*goal.Target))}
	if p.stuck != "" {
		code, numbers = Pinned, append(numbers, plan.S("broker", p.stuck))
	} else if !reached {
		code = Unreachable
	} else if p.oversized != "" {
		code, numbers = LargeBundle, append(numbers, plan.S("bundle", p.oversized))
		r.Oversized = p.oversized
	}
	r.because(code.Because(numbers...))
	return r, !p.isCanceled()
}

// fewest returns the smallest count from low on that has no overflow. If there is none, it returns false and the count
// from the current one on beyond which more brokers would not help.
func (p *packing) fewest(low, current int, overflow func(brokers int) int) (brokers int, reached bool) {
	high := len(p.brokers)
	unavoidable := overflow(high)
	if unavoidable > 0 {
		low = max(low, current)
	}
	return low + sort.Search(high-low, func(n int) bool { return overflow(low+n) <= unavoidable }), unavoidable == 0
}

// missingZones says why a goal that covers the loss of a zone cannot be judged with certainty.
func (p *packing) missingZones(snap *balance.Snapshot, goal Goal) plan.Reason {
	switch n := zoneless(snap); {
	case goal.Zones && n > 0:
		return ZonesUnknown.Because(plan.S("why", "the zone of "+units.Count(n, "broker")+" is unknown"))
	case goal.Zones && len(p.zones) < 2:
		return ZonesUnknown.Because(plan.S("why", "all brokers are in one zone"))
	}
	return plan.Reason{}
}

// uncovered says what the worst zone loss does to n brokers, and which count would cover it.
func (p *packing) uncovered(n, covering int, covered bool) plan.Reason {
	loss := p.zoneLosses(n, p.zones)[0]
	effect := "a broker would be at " + units.Percent(loss.Utilization)
	if loss.Stuck > 0 {
		effect = units.Count(loss.Stuck, "bundle") + " would have no broker"
	}
	remedy := "no count covers it"
	if covered {
		remedy = fmt.Sprintf("ballastSurviveZoneLoss=true would recommend %d", covering)
	}
	return ZoneUncovered.Because(plan.S("zone", loss.Zone), plan.S("effect", effect), plan.S("remedy", remedy))
}

func reporting(snap *balance.Snapshot) bool {
	return snap != nil && len(snap.Brokers) > 0 && !slices.ContainsFunc(snap.Brokers, func(b balance.Broker) bool {
		_, ok := b.Resources()
		return !ok
	})
}

// Recommender adds hysteresis to Needed. The count rises above the current one to what was needed throughout the last
// three minutes, or at once if no placement avoids an overload. It falls only to what was enough, with a margin,
// throughout the last 15 minutes. The zero value starts from the current count, so a restart never resizes a cluster.
// While the load model is in doubt, the count does not rise, and is at least the current one.
type Recommender struct {
	last   Recommendation
	goal   Goal
	at     int64             // Unix ms of the last evaluation
	total  loadmodel.Traffic // of all brokers then
	full   bool              // the cluster was full then
	recent []evaluation
}

type evaluation struct {
	at      int64
	needed  int
	brokers int // needed with the scale-in margin
}

// sustained returns the count that every evaluation has needed since scaleOutDelay before a time in Unix ms.
func (r *Recommender) sustained(now int64) int {
	least := maxBrokers
	for _, e := range slices.Backward(r.recent) {
		if least = min(least, e.needed); now-e.at >= scaleOutDelay.Milliseconds() {
			break
		}
	}
	return least
}

// hold replaces the count that is needed now by another.
func (r *Recommendation) hold(brokers int, code plan.Code, delay time.Duration) {
	needed, uncovered := r.Brokers, r.Zone.Code == ZoneUncovered.ID // that is about the needed count
	if uncovered {
		r.Zone = plan.Reason{}
	}
	r.Brokers = brokers
	r.because(code.Because(plan.N("needed", needed), plan.N("brokers", brokers), plan.N("minutes", delay.Minutes())))
	if uncovered {
		r.Why.Text += fmt.Sprintf("; %d brokers do not cover the loss of a zone", needed)
	}
}

// Next returns the recommendation for a snapshot, which may be nil, and false if data is missing.
func (r *Recommender) Next(snap *balance.Snapshot, goal Goal) (Recommendation, bool) {
	if !reporting(snap) {
		return Recommendation{}, false
	}
	age, total := time.Duration(snap.Now-r.at)*time.Millisecond, loadmodel.Traffic{}
	for i := range snap.Brokers {
		t, _ := loadmodel.Reported(&snap.Brokers[i])
		total = total.Plus(t)
	}
	same := age >= 0 && r.last.Current == len(snap.Brokers) && r.goal == goal && r.full == loadmodel.Full(snap)
	if same && age < interval && total.Bytes() <= surge*r.total.Bytes() && total.Messages <= surge*r.total.Messages {
		return r.last, true
	}
	if loadmodel.NewScale(snap).InDoubt() {
		held := r.last
		if held.Current = len(snap.Brokers); held.Brokers < held.Current {
			held.hold(held.Current, Holding, scaleInDelay)
		}
		return held, r.recent != nil && r.goal == goal
	}
	now, ok := Needed(snap, 1, goal)
	if !ok {
		return now, false
	}
	if r.recent == nil || age < 0 || age > scaleInDelay/2 { // too little of the last 15 minutes was observed
		r.last.Brokers, r.recent = now.Current, []evaluation{{snap.Now, now.Current, now.Current}}
	}
	withMargin, _ := Needed(snap, 1, Goal{Target: scaleInMargin * goal.Target, Zones: goal.Zones})
	r.recent = append(slices.DeleteFunc(r.recent, func(e evaluation) bool {
		return snap.Now-e.at >= scaleInDelay.Milliseconds()
	}), evaluation{snap.Now, now.Brokers, withMargin.Brokers})
	peak := slices.MaxFunc(r.recent, func(a, b evaluation) int { return a.brokers - b.brokers }).brokers
	least, most := min(r.last.Brokers, peak), max(r.last.Brokers, now.Current, r.sustained(snap.Now))
	switch {
	case now.Brokers < least && now.Why.Code != Pinned.ID:
		now.hold(least, Holding, scaleInDelay)
	case now.Brokers > most && loadmodel.Of(snap).Shortage(-1).Missing == 0:
		now.hold(most, Watching, scaleOutDelay)
	}
	r.last, r.goal, r.at, r.total, r.full = now, goal, snap.Now, total, loadmodel.Full(snap)
	return now, true
}
