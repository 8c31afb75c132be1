package hindsight

import (
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// Advice on what only an operator can fix.
var (
	notBelieved = plan.Code{ID: "FIGURES_NOT_BELIEVED",
		Template: "the latest load data of {bundles} bundles, including {bundle}, is invalid or contradictory: " +
			"older data is used until a report is plausible"}
	unexplainedUsage = plan.Code{ID: "USAGE_OUTSIDE_BUNDLES",
		Template: "{broker} is at {utilization}% utilization, far more than its bundles explain, so it gets less traffic: " +
			"check for offloading, protocol handlers or other work on its host"}
	oneTopic = plan.Code{ID: "TOPIC_ABOVE_A_PART",
		Template: "its one topic takes {load}% of a broker's fair share, which no move can fix: add partitions, " +
			"or split its segment if it is scalable"}
	policyKeepsUneven = plan.Code{ID: "POLICY_KEEPS_UNEVEN",
		Template: "the isolation policy {policy} keeps {bundles} bundles on {brokers} of {all} brokers, at {load}% of the " +
			"cluster's mean load: add {missing} more to the policy"}
	oneBundle = plan.Code{ID: "BUNDLE_ABOVE_A_PART",
		Template: "its {topics} topics take {load}% of a broker's fair share, which no move can fix: it needs a split, " +
			"unless ballast topics shows that one topic or partition carries most of that"}
)

// advise tells what no move mends: once, for as long as it holds.
func (st *State) advise(a *projection, snap *balance.Snapshot, tolerance float64) (fresh []plan.LeftOut) {
	var told []string
	tell := func(about, bundle, broker string, code *plan.Code, numbers ...plan.Number) {
		key := strings.TrimSpace(code.ID + " " + about)
		if !slices.Contains(st.Told, key) {
			fresh = append(fresh, plan.LeftOut{Bundle: bundle, Broker: broker, Why: code.Because(numbers...)})
		}
		told = append(told, key)
	}
	// What brokers and Ballast write to the system's own topics comes and goes, and nobody can mend it.
	odd := slices.DeleteFunc(slices.Clone(a.odd), func(i int32) bool { return event.IsSystem(a.names[i]) })
	if len(odd) > 0 {
		tell("", "", "", &notBelieved, plan.N("bundles", len(odd)), plan.S("bundle", a.names[odd[0]]))
	}
	if slices.Max(a.fair)+a.overhead > a.scale.Threshold-riskMargin/2 { // the check reads every bundle
		for _, x := range advise.Saturated(snap) {
			tell("", "", "", &advise.ClusterSaturated, x.Why.Numbers...)
		}
	}
	for i, broker := range a.brokers {
		if a.burdened[i] {
			tell(broker, "", broker, &unexplainedUsage, plan.S("broker", broker),
				plan.N("utilization", percent(a.utilization(i, a.latest().broker(i)))))
		}
		if code, numbers := a.explainCPU(snap, i); code != nil {
			tell(broker, "", broker, code, numbers...)
		}
	}
	for _, c := range a.confined() {
		missing := math.Ceil(float64(c.brokers) * (c.load - 1))
		tell(c.policy, "", "", &policyKeepsUneven, plan.S("policy", c.policy), plan.N("bundles", c.bundles),
			plan.N("brokers", c.brokers), plan.N("all", len(a.brokers)), plan.N("load", percent(c.load)),
			plan.N("missing", missing))
	}
	series := make([]float64, a.width())
	owners := a.owner
	if slices.Max(a.excess) <= tolerance {
		owners = nil // no bundle can be too large
	}
	for i, at := range owners {
		if at < 0 || a.excess[at] <= tolerance || len(told) == maxListed {
			continue
		}
		if a.scale.LoadAt(int(at), a.traffic(a.latest().cost, int32(i))) < a.fair[a.pools.group[at]]/2 {
			continue
		}
		a.bundle(int32(i), int(a.pools.group[at]), series)
		alone, topics := a.average(int(at), series), a.topics[i]
		for _, other := range a.pools.members[a.pools.group[at]] { // a larger broker may have room for it
			if class := a.pools.of[i]; alone > 1+tolerance && class >= 0 && a.pools.classes[class].allowed[other] {
				alone = min(alone, a.average(other, series))
			}
		}
		if alone <= 1+tolerance {
			continue
		}
		code := &oneBundle
		if topics <= 1 {
			code = &oneTopic
		}
		tell(a.names[i], a.names[i], snap.Brokers[at].ID, code, plan.N("topics", topics),
			plan.N("load", a.percentOfFair(int(at), alone)))
	}
	st.Told = told
	return fresh
}

// confined is brokers that a policy keeps for some bundles, and that carry more than the others.
type confined struct {
	policy           string
	bundles, brokers int
	load             float64 // as a part of what they would carry if all served everything
}

func (a *projection) confined() (out []confined) {
	if a.pools.groups < 2 {
		return nil
	}
	var total loadmodel.Traffic
	for _, t := range a.total {
		total = total.Plus(t)
	}
	if total.Idle() {
		return nil
	}
	overall := a.scale.Level(slices.Concat(a.sharing...), total)
	bundles := make([]int, len(a.pools.classes))
	for _, c := range a.pools.of {
		if c >= 0 {
			bundles[c]++
		}
	}
	for c, class := range a.pools.classes {
		first := slices.Index(class.allowed, true)
		if class.policy == "" || first < 0 {
			continue
		}
		g := a.pools.group[first]
		if load := exact(a.fair[g] / overall); load > advise.Even && bundles[c] > 0 {
			out = append(out, confined{class.policy, bundles[c], len(a.pools.members[g]), load})
		}
	}
	return out
}
