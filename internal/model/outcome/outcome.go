// Package outcome declares the reasons of a strategy that steer the engine, the guard or a verdict, each with a class.
package outcome

import "github.com/ballast-lb/ballast/balance/plan"

// Hindsight is the name of Ballast's own strategy.
const Hindsight = "Hindsight"

// JudgesGain reports whether the named shedding strategy weighs the gain of its moves itself and damps its own
// reversals, so that the guard need not.
func JudgesGain(strategy string) bool { return strategy == Hindsight }

// Class is what a reason means to those who do not know the strategy.
type Class uint8

// The classes. The zero value has no consequences.
const (
	Balanced  Class = iota + 1
	Tolerated       // there is an imbalance, but no move is worth its cost
	Blocked         // an imbalance is worth fixing and no move helps, so a split may
	Urgent          // a broker is overloaded, or about to be
)

// The reasons. Loads are percentages of a broker's fair share.
var (
	Even = plan.Code{ID: "EVEN",
		Template: "balanced: {broker} is the most loaded of {brokers} brokers at {load:x} its fair share " +
			"(mean over {period:ms}), and up to {limit:x} is tolerated"}
	MayBeNoise = plan.Code{ID: "MAY_BE_CHANCE",
		Template: "no move is worth its cost yet: {broker} is at {load:x} its fair share (mean over {period:ms}), " +
			"which may be temporary; it is rebalanced if that stays above {limit:x} for {wait:ms}"}
	AmpleHeadroom = plan.Code{ID: "AMPLE_HEADROOM",
		Template: "no broker is near overload: {broker} is at {load:x} its fair share (mean over {period:ms}) but " +
			"{utilization}% utilization, and only a large, lasting imbalance is worth disconnecting clients"}
	NoMoveHelps = plan.Code{ID: "NO_MOVE_HELPS",
		Template: "{broker} is at {load:x} its fair share (mean over {period:ms}), but no allowed move would " +
			"improve that"}
	Overloaded = plan.Code{ID: "STAYS_OVERLOADED",
		Template: "{broker} is at {utilization}% utilization, and no allowed move would relieve it by enough"}
	Unconfirmed = plan.Code{ID: "OVERLOAD_UNCONFIRMED",
		Template: "{broker} reports {utilization}% utilization, more than its bundles explain; Ballast acts in " +
			"{wait:ms} if its next reports agree"}
	PreventsOverload = plan.Code{ID: "PREVENTS_OVERLOAD",
		Template: "{source} is heading for {utilization}% utilization, near or above the limit of {limit}%; " +
			"{destination} has more headroom"}
	RelievesDelay = plan.Code{ID: "RELIEVES_DELAY",
		Template: "the clients of {source} wait {wait:ms} and ask for {utilization}% of what it can serve; " +
			"{destination} has more headroom"}
	Evacuates = plan.Code{ID: "EVACUATES_BROKER", Template: "{source} is failing: {why}"}
	Reassigns = plan.Code{ID: "REASSIGNS_ORPHAN", Template: "{source} is dead: {why}"}
	Rescues   = plan.Code{ID: "RESCUES_CLIENTS",
		Template: "clients cannot reach {source}, and those of this bundle have not connected there"}
	Dead = plan.Code{ID: "BROKER_DEAD",
		Template: "{broker} is dead: it accepts no connections and has disconnected from Pulsar's leader; {action}"}
)

var classes = map[string]Class{Even.ID: Balanced, MayBeNoise.ID: Tolerated, AmpleHeadroom.ID: Tolerated,
	NoMoveHelps.ID: Blocked, Overloaded.ID: Urgent, Unconfirmed.ID: Urgent, PreventsOverload.ID: Urgent,
	RelievesDelay.ID: Urgent, Evacuates.ID: Urgent, Reassigns.ID: Urgent, Rescues.ID: Urgent}

// ClassOf returns the class of a reason, or 0.
func ClassOf(why plan.Reason) Class { return classes[why.Code] }
