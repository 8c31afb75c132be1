package hindsight

import (
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/topics/event"
)

// What only an operator can mend.
var (
	// notBelieved: figures are no numbers, or far from all that were measured before.
	notBelieved = plan.Code{ID: "FIGURES_NOT_BELIEVED",
		Template: "the newest figures of {bundles} bundles, {bundle} among them, are no rates or far from all before: " +
			"the older ones count until the next ones say the same"}
	// otherWork: a broker's CPU is used by something else.
	otherWork = plan.Code{ID: "HOST_HAS_OTHER_WORK",
		Template: "{broker} uses {cpu} % of its CPU for other things than traffic, so it gets fewer bundles than others: " +
			"see what else runs on its host"}
	// oneTopic: a single topic has more than a broker's part.
	oneTopic = plan.Code{ID: "TOPIC_ABOVE_A_PART",
		Template: "its one topic takes {load} % of a broker's fair share, so that no move makes the cluster even: more " +
			"partitions would"}
	// policyKeepsUneven: an isolation policy leaves its brokers with more than the others have.
	policyKeepsUneven = plan.Code{ID: "POLICY_KEEPS_UNEVEN",
		Template: "the isolation policy {policy} keeps {bundles} bundles on {brokers} of {all} brokers, and they carry " +
			"{load} % of an even part: it needs {missing} more of them"}
	// oneBundle: a bundle has more than a broker's part.
	oneBundle = plan.Code{ID: "BUNDLE_ABOVE_A_PART",
		Template: "its {topics} topics take {load} % of a broker's fair share, so that no move makes the cluster even: a " +
			"split would"}
)

// advise tells what no move mends: once, for as long as it holds.
func (st *State) advise(a *ledger, snap *balance.Snapshot, tolerance float64) (fresh []plan.LeftOut) {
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
	for _, x := range advise.Saturated(snap) {
		tell("", "", "", &advise.ClusterSaturated, x.Why.Numbers...)
	}
	for i, broker := range a.brokers {
		if a.beside[i] > 0 {
			tell(broker, "", broker, &otherWork, plan.S("broker", broker),
				plan.N("cpu", percent(a.scale.beside[i]/a.scale.capacity[i][cpu])))
		}
	}
	for _, c := range a.confined() {
		missing := math.Ceil(float64(c.brokers) * (c.load - 1))
		tell(c.policy, "", "", &policyKeepsUneven, plan.S("policy", c.policy), plan.N("bundles", c.bundles),
			plan.N("brokers", c.brokers), plan.N("all", len(a.brokers)), plan.N("load", percent(c.load)),
			plan.N("missing", missing))
	}
	course := make([]float64, a.width())
	for i, at := range a.owner {
		if at < 0 || a.excess[at] <= tolerance || len(told) == mostAdvice {
			continue
		}
		a.bundle(int32(i), int(a.kin.group[at]), course)
		alone, topics := a.average(int(at), course), a.topics[i]
		if alone <= 1+tolerance {
			continue
		}
		code := &oneBundle
		if topics <= 1 {
			code = &oneTopic
		}
		tell(a.names[i], a.names[i], snap.Brokers[at].ID, code, plan.N("topics", topics), plan.N("load", percent(alone)))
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

// tight is from which load on that is worth saying.
const tight = 1.25

func (a *ledger) confined() (out []confined) {
	if a.kin.groups < 2 {
		return nil
	}
	n, r, last := a.kin.groups, a.use[0], len(a.minutes)-1
	traffic, capacity, brokers := make([]float64, n), make([]float64, n), make([]int, n)
	sum, has := 0.0, 0.0
	for g := range traffic {
		traffic[g] = a.total[g][last*figures+bytesIn] + a.total[g][last*figures+bytesOut]
		sum += traffic[g]
	}
	for i, g := range a.kin.group {
		capacity[g] += a.scale.capacity[i][r]
		has += a.scale.capacity[i][r]
		brokers[g]++
	}
	bundles := make([]int, len(a.kin.classes))
	for _, c := range a.kin.of {
		if c >= 0 {
			bundles[c]++
		}
	}
	for c, class := range a.kin.classes {
		first := slices.Index(class.allowed, true)
		if class.policy == "" || first < 0 {
			continue
		}
		g := a.kin.group[first]
		if load := traffic[g] / max(sum, 1) * has / capacity[g]; load > tight && bundles[c] > 0 && sum > leastThroughput {
			out = append(out, confined{class.policy, bundles[c], brokers[g], load})
		}
	}
	return out
}

// mostAdvice is how many pieces of advice are remembered.
const mostAdvice = 20
