package advise

import "github.com/ballast-lb/ballast/balance/plan"

// CommitsCanBeLost describes a fault of Pulsar 4.2.4. Except with the Extensible load manager, a lookup in a bundle
// that is being unloaded fails with a metadata error. TransactionBufferHandlerImpl takes that for a deleted topic and
// reports the commit as done. The topic's next owner then aborts the transaction.
var CommitsCanBeLost = plan.Code{ID: "COMMITS_CAN_BE_LOST",
	Template: "a transaction that commits while one of its topics is being unloaded can lose its messages there: " +
		"with this load manager, Pulsar takes the failed lookup for a deleted topic"}

// LosesCommits reports whether CommitsCanBeLost applies, given the brokers' transactionCoordinatorEnabled.
func LosesCommits(transactions string, extensible bool) bool {
	return transactions == "true" && !extensible
}
