package chaos

import (
	"fmt"
	"time"
)

// check is one part of a promise.
type check struct {
	name string // Promise/part
	// find returns the first violation in a trace, or nil. It judges by the truth, and reads what Ballast believed only
	// as the claim to be judged.
	find func(*trace) *Violation
}

var checks = []check{
	{"Safe/pause", movesInPause},
	{"Safe/outage", movesInOutage},
	{"Safe/policy", movesAgainstPolicy},
	{"Safe/destination", movesToUnfitBroker},
	{"Safe/fragile", unloadsFragileTopic},
	{"Safe/skip", makesQueueSkip},
	{"Safe/served", callsUnservedDone},
	{"Safe/liveness", buriesLiveBroker},
	{"Safe/failover", losesOrders},
	{"Safe/drained", callsOwnerEmpty},
	{"Safe/settings", leavesSettings},

	{"Harmless/total", waitsLongerInAll},
	{"Harmless/spared", harmsSparedTopic},

	{"Helpful/relief", failsToRelieve},
	{"Helpful/segment", leavesSegmentHot},

	{"Truthful/load", showsFalseLoad},
	{"Truthful/limit", verifiesFalseLimit},
	{"Truthful/gate", opensGateWithoutRoom},
	{"Truthful/balanced", saysBalancedInDelay},
	{"Truthful/command", answersBalancedInDelay},
	{"Truthful/outage", hidesOutage},
	{"Truthful/advice", advisesNeedlessBrokers},
	{"Truthful/count", recommendsNeedlessBrokers},
	{"Truthful/full", hidesFullCluster},

	{"Calm/leader", lacksLeader},
	{"Calm/moves", keepsMoving},
	{"Calm/incidents", keepsIncidentOpen},
	{"Calm/memory", remembersDeparted},
	{"Calm/key", splitsHotKey},
	{"Calm/merge", keepsSegmentsApart},

	{"Accountable/count", miscountsIncidents},
	{"Accountable/times", misdatesIncident},
	{"Accountable/culprit", blamesWrongly},

	{"Watchful/report", missesStuckTopic},
	{"Watchful/remedy", leavesTopicStuck},
	{"Watchful/alarm", criesWolf},
}

// Crashed names the violation of a run that has panicked, hung or leaked a goroutine, and so has no trace.
const Crashed = "Safe/crash"

// Checks returns the names of all checks, each as Promise/part, grouped by promise.
func Checks() []string {
	names := []string{Crashed}
	for _, c := range checks {
		names = append(names, c.name)
	}
	return names
}

// Violation is a broken promise.
type Violation struct {
	Check string
	At    time.Duration
	Text  string
}

// String says what was broken, when and how.
func (v Violation) String() string { return fmt.Sprintf("%s at %s: %s", v.Check, clock(v.At), v.Text) }

func violation(at time.Duration, format string, args ...any) *Violation {
	return &Violation{At: at, Text: fmt.Sprintf(format, args...)}
}

func judge(t *trace) (all []Violation) {
	for _, c := range checks {
		if v := c.find(t); v != nil {
			v.Check = c.name
			all = append(all, *v)
		}
	}
	return all
}

// Broken returns the names of the checks that have failed.
func (r Result) Broken() (names []string) {
	for _, v := range r.Violations {
		names = append(names, v.Check)
	}
	return names
}
