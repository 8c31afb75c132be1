package guard

import (
	"fmt"
	"math"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/util/schedule"
)

// Figure is the load metric that a move has to improve.
type Figure string

// The load metrics.
const (
	NoFigure   Figure = ""           // the rule is off
	Usage      Figure = "usage"      // of a broker's busiest resource, as a fraction
	Throughput Figure = "throughput" // bytes/s in + out
	MsgRate    Figure = "msgRate"    // msg/s in + out
	Traffic    Figure = "traffic"    // messages or bytes, whichever falls
)

// inUnits returns the metric's name for the text of a reason.
func (f Figure) inUnits() string {
	switch f {
	case Throughput:
		return "throughput in bytes/s"
	case MsgRate:
		return "messages/s"
	}
	return string(f)
}

// Limits are the budgets, cooldowns and thresholds. A limit of 0 disables its rule, so the zero value leaves only the
// rules that always apply, such as those on policies, registration, ownership and missing load data.
type Limits struct {
	// Budgets of a cycle. Its first decision can exceed TopicsPerCycle and ThroughputPerCycle.
	BundlesPerCycle    int     // decisions allowed per cycle
	BundlesPerSource   int     // of these, from one broker
	BundlesPerTarget   int     // of these, to one broker
	TopicsPerCycle     int64   // topics that move with them
	ThroughputPerCycle float64 // bytes/s in + out that move with them
	TopicsPerSecond    float64 // rate limit: a bundle of n topics delays the next by n / TopicsPerSecond seconds

	// Cooldowns, in ms.
	BundleCoolDown  int64 // after a bundle has moved
	BrokerCoolDown  int64 // after a broker has shed or received a bundle
	FailureCoolDown int64 // the longest cooldown of a bundle after failed moves

	// Missing load data.
	LoadDataTTL    int64   // ms after its receipt at which load data is stale
	SilentFraction float64 // nothing moves if more than this fraction of the brokers, and at least two, do not report

	// GainBy is the metric by which a move must lower the load of the busier of its two brokers.
	GainBy Figure

	// Brokers that have just joined.
	NewBrokerTime  int64   // ms during which a broker counts as new
	NewBrokerShare float64 // the most that it receives per cycle, as a fraction of all bundles and of all topics

	// DrainPoints is how far a broker can exceed an equal share during a drain, as a fraction of all topics.
	DrainPoints float64
	NoRemedies  bool // stuck topics are only reported
	NoSpread    bool // a drain does not spread namespaces and partitioned topics

	// Flapping.
	OscillationWindow int64 // ms without a move after which the count of reversals restarts
	OscillationTurns  int   // reversals that start a hold; half as many lengthen the cooldown
	// StrategyDamps is set for a strategy that weighs each move against its cost: only bundles can then be flapping.
	StrategyDamps bool

	// Concurrency.
	MovesAtOnce  int // most moves in flight together; see Pace
	ReliefAtOnce int // the same while a delayed broker is relieved; 0 = its moves run like any others
	// EvacuateAtOnce is how many bundles can leave failing brokers at once, in addition to the other moves. Moving many
	// of them together takes no longer than moving one.
	EvacuateAtOnce int
	SlowMove       int64   // ms: a move that takes longer counts as slow
	MaxLatency     float64 // ms: a broker's 99th percentile of publish latency above this is client impact
	MaxReconnects  float64 // new connections/s to a broker above this are client impact

	// Windows say when moves are allowed.
	Windows schedule.Windows
}

// maxPause caps waits at a day, in ms. A longer one amounts to a standstill, and a far longer one overflows.
const maxPause = 24 * 60 * 60 * 1000

// Pause is how long (ms) to wait after starting a decision so that topics move no faster than the budget allows.
func (l Limits) Pause(d plan.Decision) int64 {
	if !(l.TopicsPerSecond > 0) || d.Topics <= 0 {
		return 0
	}
	return int64(min(float64(d.Topics)*1000/l.TopicsPerSecond, maxPause))
}

// longer returns base, in ms, doubled a number of times and capped at maxPause.
func longer(base int64, times int) int64 {
	for range times {
		if base >= maxPause/2 {
			return maxPause
		}
		base *= 2
	}
	return min(base, maxPause)
}

// reliefAtOnce is the default of Limits.ReliefAtOnce and Limits.EvacuateAtOnce.
const reliefAtOnce = 32

// FromSettings derives the limits from the settings. shedder is the short name of the shedding strategy in use.
//
// planLife is how long a plan stays valid while it is executed; 0 = no limit. It sets TopicsPerCycle, so that moves
// that could not start in time at ballastMaxTopicsPerSecond are left to a later plan.
//
// locate finds a time zone, as time.LoadLocation does. If it fails, the error names the maintenance window.
func FromSettings(own *settings.Ballast, pulsar *settings.Settings, shedder string, planLife time.Duration,
	locate func(string) (*time.Location, error)) (Limits, error) {
	windows, err := schedule.ParseAll(own.BallastMaintenanceWindows, locate)
	if err != nil {
		return Limits{}, fmt.Errorf("ballastMaintenanceWindows: %w", err)
	}
	return Limits{
		BundlesPerCycle: int(own.BallastMaxBundlesPerCycle), BundlesPerSource: int(own.BallastMaxBundlesPerSource),
		BundlesPerTarget: int(own.BallastMaxBundlesPerDestination), ThroughputPerCycle: own.BallastMaxThroughputPerCycle,
		TopicsPerSecond: own.BallastMaxTopicsPerSecond, TopicsPerCycle: topicsWithin(own.BallastMaxTopicsPerSecond, planLife),
		BundleCoolDown: own.BallastBundleCoolDown.Milliseconds(), BrokerCoolDown: own.BallastBrokerCoolDown.Milliseconds(),
		FailureCoolDown: own.BallastBundleCoolDown.Milliseconds(),
		LoadDataTTL:     pulsar.LoadBalancerBrokerLoadDataTTLInSeconds * 1000,
		SilentFraction:  own.BallastMaxSilentBrokersPercent / 100, GainBy: gainBy(own.BallastGainBy, shedder),
		NewBrokerTime: own.BallastNewBrokerTime.Milliseconds(), NewBrokerShare: own.BallastNewBrokerPercent / 100,
		DrainPoints:       own.BallastDrainPoints / 100,
		NoRemedies:        !own.BallastRemedyStuckTopics,
		NoSpread:          own.BallastSpread == "off",
		OscillationWindow: own.BallastOscillationWindow.Milliseconds(), OscillationTurns: int(own.BallastOscillationTurns),
		StrategyDamps: outcome.JudgesGain(shedder),
		MovesAtOnce:   int(own.BallastMaxMovesAtOnce), SlowMove: own.BallastSlowMove.Milliseconds(),
		MaxLatency:    float64(own.BallastMaxPublishLatency) / float64(time.Millisecond),
		MaxReconnects: own.BallastMaxReconnectRate,
		Windows:       windows, ReliefAtOnce: reliefAtOnce, EvacuateAtOnce: reliefAtOnce,
	}, nil
}

// topicsWithin returns how many topics can move at a rate within d: at least 1, or 0 for no limit.
func topicsWithin(perSecond float64, d time.Duration) int64 {
	if !(perSecond > 0) || d <= 0 {
		return 0
	}
	return int64(max(1, min(perSecond*d.Seconds(), math.MaxInt32)))
}

// gainBy resolves ballastGainBy for a shedding strategy, given by its short name.
func gainBy(value, shedder string) Figure {
	switch {
	case value == "off":
		return NoFigure
	case value != "strategy":
		return Figure(value)
	case outcome.JudgesGain(shedder):
		return NoFigure
	case shedder == "UniformLoadShedder":
		return Traffic
	}
	return Usage
}
