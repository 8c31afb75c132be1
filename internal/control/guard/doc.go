// Package guard decides which decisions of a plan are safe to run now, and gives a reason code for each one that it
// blocks. The same rules apply whichever strategy made the plan. The guard only filters: it never changes a decision or
// chooses another destination.
//
// # One cycle
//
// The inputs are a snapshot of the cluster, the planned decisions, the isolation policies, the [Limits] from the
// settings, and the [State] that the previous cycle left. Package engine calls, in this order:
//
//  1. [Observe], once, to record the brokers that have joined or left and any client impact of recent moves.
//  2. [Check], to divide the decisions into allowed and blocked ones. It changes no state, so the engine also uses it
//     to try out alternative plans.
//  3. [Learn], as each attempted decision ends, to update the cooldowns, the concurrency and the flapping history.
//
// # Invariants
//
//   - The package is pure. It does no I/O, takes the time from its arguments, and never modifies them.
//   - Check allows at most one decision per bundle, and all moves of a group or none.
//   - Each decision is checked against the budgets and loads that the decisions allowed before it leave.
//   - An allowed decision never names a destination that is unregistered, draining or without fresh load data.
//   - A freeze (a backoff, or many brokers not reporting) blocks every decision. A pause or a closed maintenance window
//     blocks all but drains and manual operations.
//
// # Exemptions
//
// Many rules depend on a decision's purpose (plan.Intent). A balancing move only improves balance, so it can wait.
// Relief of an overloaded broker is exempt from some of the waits; see relievesOverload and urgent. A bundle that must
// leave its broker, as in a drain or an evacuation, is exempt from most rules that only protect balance; see mustLeave.
// rules.go has these predicates, and lists the rules in the order in which they apply.
package guard
