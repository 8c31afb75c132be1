package policy

import "github.com/ballast-lb/ballast/balance/plan"

// The reasons of policies.
var (
	Frozen        = plan.Code{ID: "POLICY_FROZEN", Template: "the policies of {namespace} are not known: {why}"}
	BrokenPattern = plan.Code{ID: "POLICY_PATTERN_NOT_TRANSLATED",
		Template: "isolation policy {policy} cannot be evaluated: {why}"}
	NotListed = plan.Code{ID: "POLICY_NOT_LISTED",
		Template: "isolation policy {policy} names {broker} neither as primary nor as secondary"}
	ServedByNobody = plan.Code{ID: "POLICY_ALLOWS_NO_BROKER",
		Template: "isolation policy {policy} allows none of {brokers} registered brokers ({patterns}): " +
			"{namespaces} cannot be served, every lookup of their topics fails; {hint}"}
	secondaryWaits = plan.Code{ID: "POLICY_SECONDARY_WAITS",
		Template: "{broker} is secondary in isolation policy {policy}, " +
			"whose {primaries} available primaries meet min_limit {limit}"}
	notShared = plan.Code{ID: "POLICY_NOT_SHARED",
		Template: "{broker} is a primary of an isolation policy and {namespace} has none"}
	kindNotServed = plan.Code{ID: "TOPIC_KIND_NOT_SERVED", Template: "{broker} does not serve {kind} topics"}
	hostless      = plan.Code{ID: "BROKER_WITHOUT_HOST", Template: "broker id {broker} is not host:port"}
	notRegistered = plan.Code{ID: "BROKER_NOT_REGISTERED", Template: "{broker} is not registered"}
	NoOtherBroker = plan.Code{ID: "POLICY_NO_OTHER_BROKER",
		Template: "no broker other than {broker} may take {namespace}"}
	DomainHasMore = plan.Code{ID: "ANTI_AFFINITY_DOMAIN",
		Template: "failure domain {domain} of {broker} has {count} of the anti-affinity group; the minimum is {least}"}
	BrokerHasMore = plan.Code{ID: "ANTI_AFFINITY_BROKER",
		Template: "{broker} has {count} of the anti-affinity group; the minimum is {least}"}
	SystemNamespace = plan.Code{ID: "NAMESPACE_SYSTEM", Template: "{namespace} is the system namespace"}
	BrokerNamespace = plan.Code{ID: "NAMESPACE_OF_A_BROKER",
		Template: "{namespace} is the heartbeat or SLA namespace of a broker and belongs to it"}
	DeletedNamespace = plan.Code{ID: "NAMESPACE_DELETED",
		Template: "{namespace} was deleted: the bundle has no topics, and can no longer be moved"}
	ExcludedFromMove = plan.Code{ID: "NAMESPACE_EXCLUDED",
		Template: "{namespace} is in loadBalancerSheddingExcludedNamespaces"}
)

func frozen(namespace, why string) plan.Reason {
	return Frozen.Because(plan.S("namespace", namespace), plan.S("why", why))
}
