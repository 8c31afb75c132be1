// Package hindsight is Ballast's default strategy. It is pure: a snapshot and a State go in, a plan and the next State
// come out.
//
// It minimizes expected overload and lasting skew, plus the cost of the topics it moves; see objective.go. Traffic is
// tracked per bundle, so a move counts at once and older broker reports cannot make it overshoot.
//
// A cycle records the snapshot (history), converts traffic to load (projection), decides which skew is worth fixing
// (trigger), and plans in three stages: rebalance, prevent overload, spread topic and connection counts.
//
// One strategy serves all kinds of clusters: Manager puts it in the place of the strategies of any load manager.
package hindsight
