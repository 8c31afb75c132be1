package extensible

import (
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
)

// Why a cycle of TransferShedder acted or did not act.
var (
	// planned: bundles are moved.
	planned = plan.Code{ID: "PLANNED",
		Template: "{decisions} decisions over {pairs} pairs of brokers: average load {avg:%}, std {std:%}, " +
			"{stdAfter:%} after them, target {targetStd:%}"}
	// registryUnreadable: it could not be read which brokers are registered.
	registryUnreadable = plan.Code{ID: "REGISTRY_UNREADABLE",
		Template: "the registered brokers could not be read: {error}"}
	// coolingDown: a broker's load data does not yet show the effect of its last unload.
	coolingDown = plan.Code{ID: "COOL_DOWN",
		Template: "{broker} was unloaded {elapsed:ms} before its load data, " +
			"less than {limit:ms} (loadBalanceSheddingDelayInSeconds)"}
	// loadDataOutdated: all load data is too old.
	loadDataOutdated = plan.Code{ID: "LOAD_DATA_OUTDATED",
		Template: "the load data of all {brokers} brokers is older than {limit:ms} " +
			"(loadBalancerBrokerLoadDataTTLInSeconds)"}
	// noLoadHeard: there is no load data at all.
	noLoadHeard = plan.Code{ID: "NO_LOAD_DATA", Template: "no broker has reported its load"}
	// loadDataMissing: registered brokers have not published load data.
	loadDataMissing = plan.Code{ID: "LOAD_DATA_MISSING",
		Template: "{missing} of {brokers} registered brokers have no load data, including {broker}"}
	// balanced: no condition for shedding holds.
	balanced = plan.Code{ID: "BALANCED",
		Template: "spread within target: std {std:%} <= target {targetStd:%}; " +
			"lowest load {least:%} >= {underLimit:%} and its throughput {leastThroughput} >= {throughputLimit}; " +
			"highest load {most:%} <= {overLimit:%} or within {targetStd:%} of the average {avg:%}"}
	// notYet: the condition holds, but not for long enough.
	notYet = plan.Code{ID: "HIT_COUNT",
		Template: "{condition}: hit {hits}, needs more than {limit} (loadBalancerSheddingConditionHitCountThreshold); " +
			"average load {avg:%}, std {std:%}, target {targetStd:%}, lowest {least:%}, highest {most:%}"}
	// noTopBundles: brokers that should give bundles have not said which they have.
	noTopBundles = plan.Code{ID: "NO_TOP_BUNDLES",
		Template: "{condition}, but {brokers} brokers to unload have no top bundles"}
	// nothingMovable: brokers that should give bundles have none that may move.
	nothingMovable = plan.Code{ID: "NO_BUNDLES",
		Template: "{condition}, but of {brokers} brokers to unload none has a movable bundle"}
	// noPairs: no pair of brokers was looked at.
	noPairs = plan.Code{ID: "NO_PAIRS",
		Template: "{condition}, but no pair of brokers was compared: {brokers} brokers, " +
			"at most {limit} pairs (loadBalancerMaxNumberOfBrokerSheddingPerCycle)"}
)

// Which condition for shedding holds, in a cycle and in a decision.
var (
	// stdAboveTarget: the loads differ too much.
	stdAboveTarget = plan.Code{ID: "STD_ABOVE_TARGET",
		Template: "std {std:%} > target {targetStd:%}: load {sourceLoad:%} to {destinationLoad:%}, " +
			"{moved} + {throughput} of {target} bytes/s, std {stdAfter:%} after this pair"}
	// brokerUnderloaded: the least loaded broker has next to nothing.
	brokerUnderloaded = plan.Code{ID: "BROKER_UNDERLOADED",
		Template: "{destination} is underloaded (load {destinationLoad:%}, limit {underLimit:%}; " +
			"throughput {leastThroughput}, limit {throughputLimit}): load {sourceLoad:%} to {destinationLoad:%}, " +
			"{moved} + {throughput} of {target} bytes/s, std {stdAfter:%} after this pair"}
	// brokerOverloaded: the most loaded broker has too much.
	brokerOverloaded = plan.Code{ID: "BROKER_OVERLOADED",
		Template: "{source} is overloaded (load {sourceLoad:%} > {overLimit:%} and > average {avg:%} + {targetStd:%}): " +
			"load {sourceLoad:%} to {destinationLoad:%}, {moved} + {throughput} of {target} bytes/s, " +
			"std {stdAfter:%} after this pair"}
	// swappedBack: the bundle makes room for a heavier one.
	swappedBack = plan.Code{ID: "SWAPPED_BACK",
		Template: "makes room on {source} for a bundle that exceeds the target {target} bytes/s: " +
			"{throughput} bytes/s back, std {stdAfter:%} after this pair"}
)

// Why a broker was left out or a pair of brokers ended without moves.
var (
	// outdatedLoad: its load data is too old to count.
	outdatedLoad = plan.Code{ID: "BROKER_LOAD_DATA_OUTDATED", Template: "load data is {age:ms} old, " +
		"more than {limit:ms}"}
	// noLoad: it is registered and has no load data.
	noLoad = plan.Code{ID: "BROKER_WITHOUT_LOAD_DATA", Template: "registered, but it has not reported its load"}
	// notRegistered: it has load data and is not registered; Pulsar ranks it all the same.
	notRegistered = plan.Code{ID: "LOAD_DATA_WITHOUT_BROKER", Template: "load data of a broker that is not registered"}
	// withoutTopBundles: it has not said which bundles it has, or it has none with traffic.
	withoutTopBundles = plan.Code{ID: "BROKER_WITHOUT_TOP_BUNDLES", Template: "no top bundles ({heard})"}
	// soleBundle: it has one bundle with traffic, which stays.
	soleBundle = plan.Code{ID: "SOLE_BUNDLE", Template: "{bundle} is its only top bundle and stays"}
	// pairWithoutMoves: nothing of it may move to the other broker.
	pairWithoutMoves = plan.Code{ID: "PAIR_WITHOUT_MOVES",
		Template: "none of its {bundles} top bundles can move: load {sourceLoad:%} to {destinationLoad:%}, " +
			"target {target} bytes/s"}
)

// Why a bundle was left out.
var (
	// notOwned: the ownership topic does not say that the broker owns it.
	notOwned = plan.Code{ID: "NOT_OWNED", Template: "owner is {owner}"}
	// inFlight: its ownership is changing.
	inFlight = plan.Code{ID: "IN_FLIGHT", Template: "it is {state}"}
	// namespaceExcluded: its namespace is never shed.
	namespaceExcluded = plan.Code(policy.ExcludedFromMove)
	// recentlyUnloaded: it was unloaded within the grace period.
	recentlyUnloaded = plan.Code{ID: "RECENTLY_UNLOADED",
		Template: "unloaded {age:ms} ago, within {limit:ms} (loadBalancerSheddingGracePeriodMinutes)"}
	// hasPolicy: its namespace has a policy and such bundles stay.
	hasPolicy = plan.Code{ID: "HAS_POLICY",
		Template: "{namespace} has {policy} and loadBalancerSheddingBundlesWithPoliciesEnabled is false"}
	// notTransferable: the destination may not take it.
	notTransferable = plan.Code{ID: "NOT_TRANSFERABLE",
		Template: "{destination} is not eligible ({others} other brokers are): {filter}: {why}"}
	// noOtherBroker: no broker but its owner may take it.
	noOtherBroker = plan.Code{ID: "NO_OTHER_BROKER",
		Template: "no broker other than {source} is eligible: {filter}: {why}"}
	// lastBundle: one of the top bundles has to stay.
	lastBundle = plan.Code{ID: "LAST_TOP_BUNDLE", Template: "the broker must keep one of its {bundles} top bundles"}
	// idle: it has no traffic.
	idle = plan.Code{ID: "NO_THROUGHPUT", Template: "it has no throughput"}
	// exceedsTarget: it would move more than is wanted and nothing can be swapped for it.
	exceedsTarget = plan.Code{ID: "EXCEEDS_TARGET",
		Template: "{moved} - {gained} + {throughput} > target {target} bytes/s; {swap}"}
	// swapExceeds: it would not make room as a swap.
	swapExceeds = plan.Code{ID: "SWAP_EXCEEDS",
		Template: "{throughput} bytes/s back would leave {sourceAfter} on the source and {destinationAfter} on the " +
			"destination, not both below {limit}"}
)
