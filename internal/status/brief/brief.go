// Package brief has the short form of the reasons that appear in verdicts, tiles and log lines: the state and what
// happens next, in about twenty words at most. The full form is a reason's own text.
package brief

import (
	"regexp"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
)

// templates are filled with the numbers of a reason, by its code. A code that is not listed is short enough.
var templates = map[string]string{
	// The outcomes of cycles
	"AMPLE_HEADROOM":         "{broker} is at {load:x} its fair share, but only at {utilization}% utilization",
	"BROKERS_CANNOT_RECEIVE": "{broker} is at {load:x} its fair share, but the less loaded brokers cannot receive",
	"CLUSTER_SATURATED":      "the cluster is full, at {average:%} on average; add {missing} brokers",
	"EVEN":                   "balanced: the most loaded broker is at {load:x} its fair share",
	"EVENS_OUT":              "{broker} goes from {load:x} to {after:x} its fair share",
	"MAY_BE_CHANCE":          "{broker} is at {load:x} its fair share, and is rebalanced if that lasts {wait:ms}",
	"OUTAGE_CATCH_UP":        "balancing waits until clients have caught up after the outage",
	"QUIET":                  "a broker joined or left, so balancing waits {quiet}s for further restarts",

	// Faults
	"ALL_BROKERS_UNHEALTHY":    "all {count} brokers fail their health check",
	"MOST_BROKERS_UNHEALTHY":   "{count} of {brokers} brokers fail their health check",
	"BROKER_UNREACHABLE":       "clients cannot reach {broker}, so it receives no bundles",
	"TOPIC_MISSING_AFTER_MOVE": "a move deleted the non-persistent topic {topic}",
	"MOVE_DELETES_TOPIC":       "a move would delete the non-persistent topic {topic}",
	"CLIENTS_DO_NOT_RECONNECT": "clients of {namespace} did not reconnect, so rebalancing avoids its bundles",
	"DELAY_FOLLOWS_BUNDLE":     "the clients of {broker} wait {wait:ms} wherever their bundles go, so nothing moves",
	"DELAY_SHARED":             "the clients of {broker} wait {wait:ms}, and moves would not help",
	"NAMESPACE_CANNOT_LOAD":    "the topics of {namespace} cannot be loaded, so its bundles stay in place",

	// Findings
	"CPU_BEYOND_TRAFFIC":    "{cpu}% of its CPU is beyond what its traffic explains, so it gets less traffic",
	"CPU_STAYS_ON_BROKER":   "{cpu}% of its CPU does not move with bundles, so it gets less traffic",
	"CPU_UNLIKE_TRAFFIC":    "it reports {times} times less CPU per byte than its peers; check its limit",
	"FEW_BUNDLES":           "{bundles} bundles cannot fill {brokers} brokers evenly; split to at least {needed}",
	"NETWORK_BELOW_TRAFFIC": "its {resource} is less than its messages; check which interface it measures",
	"POLICY_KEEPS_UNEVEN":   "the isolation policy {policy} keeps the load imbalanced; add {missing} brokers to it",
	"USAGE_OUTSIDE_BUNDLES": "its {utilization}% utilization is more than its bundles explain, so it gets less traffic",

	// The remedies of overloads
	"OVERLOAD_AWAITS_REVIEW":    "to relieve it, run ballast approve {id}",
	"OVERLOAD_BLOCKED":          "a safety rule blocks its relief ({code})",
	"OVERLOAD_CLUSTER_FULL":     "the cluster is full: {fix}",
	"OVERLOAD_DRY_RUN":          "Ballast would {action}, but this is a dry run",
	"OVERLOAD_LEFT_TO_LEADER":   "run ballast log to see what the leader is doing",
	"OVERLOAD_MEASURING":        "Ballast is measuring the effect of its moves",
	"OVERLOAD_MEMORY":           "moves do not free {resource}, so check its caches and limits",
	"OVERLOAD_MOVING":           "Ballast is moving {bundles} off it",
	"OVERLOAD_NOT_FROM_BUNDLES": "bundles are not the cause: check what else runs on its host",
	"OVERLOAD_NO_DATA":          "Ballast lacks the data to plan, so run ballast doctor",
	"OVERLOAD_NO_LEADER":        "nothing can move while no Ballast instance is the leader",
	"OVERLOAD_NO_MOVE":          "no move off it is planned",
	"OVERLOAD_PINNED":           "Ballast keeps {bundles} on it to protect {what}",
	"OVERLOAD_POOL_FULL":        "its isolation policy needs more brokers",

	// The recommended broker count
	"SIZE_FITS":           "under {target}% utilization with one lost",
	"SIZE_FITS_ZONE_LOSS": "under {target}% utilization with one zone lost",
	"SIZE_HIGH_MEMORY":    "no scale-in while memory is at {usage}% on {broker}",
	"SIZE_WATCHING":       "keep {brokers} until the higher load has lasted for {minutes} minutes",
	"SIZE_HOLDING":        "keep {brokers} until load has been lower for {minutes} minutes",
	"SIZE_LARGE_BUNDLE":   "one bundle alone exceeds {target}% of a broker",
	"SIZE_PINNED":         "pinned bundles keep {broker} above {target}%",
	"SIZE_UNREACHABLE":    "no broker count reaches {target}% utilization",
}

var placeholder = regexp.MustCompile(`\{(\w+)`)

// Of returns a reason with its short text. One that lacks a number for that, as in an old record, stays as it is.
func Of(why plan.Reason) plan.Reason {
	template, ok := templates[why.Code]
	if !ok {
		return why
	}
	for _, m := range placeholder.FindAllStringSubmatch(template, -1) {
		if !slices.ContainsFunc(why.Numbers, func(n plan.Number) bool { return n.Name == m[1] }) {
			return why
		}
	}
	return plan.Code{ID: why.Code, Template: template}.Because(why.Numbers...)
}
