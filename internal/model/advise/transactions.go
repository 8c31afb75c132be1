package advise

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
)

// CommitsCanBeLost describes a fault of Pulsar 3.0 to 5.0. Except with the Extensible load manager, a coordinator's
// lookup can fail with a metadata error during an unload: on the source, in a race for the free bundle, or through a
// hint that names a departed broker. TransactionBufferHandlerImpl takes that for a deleted topic and reports the commit
// as done. The topic's next owner then aborts the transaction.
var CommitsCanBeLost = plan.Code{ID: "COMMITS_CAN_BE_LOST",
	Template: "a transaction that commits while one of its topics is being unloaded can lose its messages and " +
		"acknowledgments there: with this load manager, Pulsar takes the failed lookup for a deleted topic"}

// Why a namespace is pinned.
var (
	usesTransactions = plan.Code{ID: "PINNED_TRANSACTIONS",
		Template: "{namespace} uses transactions, and an unload can lose commits with this load manager"}
	notDeclared = plan.Code{ID: "PINNED_NOT_DECLARED",
		Template: "ballastProtectTransactions does not declare {namespace} free of transactions"}
	notChecked = plan.Code{ID: "PINNED_NOT_CHECKED",
		Template: "{namespace} could not be checked for transactions; ballast log --kind outcome shows the error"}
)

// TransactionsKey is the broker setting that enables transactions.
const TransactionsKey = "transactionCoordinatorEnabled"

// LosesCommits reports whether CommitsCanBeLost applies, given the brokers' value of TransactionsKey.
func LosesCommits(transactions string, extensible bool) bool {
	return transactions == "true" && !extensible
}

// Protection decides which namespaces are pinned: no automatic move or split unloads them. The zero value pins none.
type Protection struct {
	Detected bool     // those that use transactions, or could not be checked
	All      bool     // also every other one, except for Free
	Free     []string // tenant/namespace or tenant/*
	// NoExclusions means that transactions are enabled, and that Pulsar's shedder cannot be kept off a namespace.
	NoExclusions bool `json:",omitempty"`
	Simple       bool `json:",omitempty"` // the load manager
	// StrayHints means that a move of another bundle, or an earlier one, can have left a destination on Pulsar's leader
	// that fails a coordinator's lookup during a shutdown.
	StrayHints bool `json:",omitempty"`
}

// ProtectionOf interprets a valid value of ballastProtectTransactions.
func ProtectionOf(setting string) Protection {
	mode, list, _ := strings.Cut(setting, ":")
	return Protection{Detected: mode != "off", All: strings.HasPrefix(mode, "all"),
		Free: strings.Fields(strings.ReplaceAll(list, ",", " "))}
}

// Declared reports whether the operator has declared a namespace free of transactions.
func (p Protection) Declared(namespace string) bool {
	tenant, _, _ := strings.Cut(namespace, "/")
	return slices.Contains(p.Free, namespace) || slices.Contains(p.Free, tenant+"/*")
}

// Pins returns why a namespace is pinned, or the zero reason. Evidence of transactions overrides a declaration.
func (p Protection) Pins(costs balance.MoveCosts, namespace string) plan.Reason {
	unchecked := func(c balance.MoveCost) bool { return c.Kind == balance.CostUnchecked }
	switch name := plan.S("namespace", namespace); {
	case !p.Detected:
	case costs.Transactional(namespace):
		return usesTransactions.Because(name)
	case p.Declared(namespace):
	case p.All:
		return notDeclared.Because(name)
	case slices.ContainsFunc(costs[namespace], unchecked):
		return notChecked.Because(name)
	}
	return plan.Reason{}
}

// Among returns the pinned ones of some namespaces, in order.
func (p Protection) Among(costs balance.MoveCosts, namespaces []string) []string {
	return slices.DeleteFunc(slices.Sorted(slices.Values(namespaces)), func(namespace string) bool {
		return !policy.Unmanaged(namespace, nil).IsZero() || p.Pins(costs, namespace).IsZero()
	})
}

// PinsAny reports whether some namespace is pinned, or can be without a finding.
func (p Protection) PinsAny(costs balance.MoveCosts) bool {
	return p.All || len(p.Among(costs, slices.Collect(maps.Keys(costs)))) > 0
}

// ShutdownWithin is how long the readers of a bundle that is left to a shutdown stay protected before it.
const ShutdownWithin = 20 * time.Minute

// ExclusionsKey is the broker setting that lists the namespaces which Pulsar's shedder leaves alone.
const ExclusionsKey = "loadBalancerSheddingExcludedNamespaces"

// CanExclude reports whether a broker with a runtime configuration obeys ExclusionsKey. The Simple load manager
// ignores it.
func CanExclude(config map[string]string) bool {
	_, known := config[ExclusionsKey]
	return known && !strings.HasSuffix(config["loadManagerClassName"], ".SimpleLoadManagerImpl")
}

// RisksCommits reports whether a decision carries the warning that its bundle takes part in transactions, or may.
func RisksCommits(d plan.Decision) bool {
	return slices.ContainsFunc(d.Warnings, func(why plan.Reason) bool {
		return why.Code == CommitsCanBeLost.ID || why.Code == transactionsMove
	})
}

var transactionsMove = balance.MoveCost{Kind: balance.CostTransactions}.Reason().Code
