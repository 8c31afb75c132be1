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

// Figure is what a move has to make more even.
type Figure string

// The figures.
const (
	NoFigure   Figure = ""           // the rule is off
	Usage      Figure = "usage"      // of a broker's busiest resource, as a fraction
	Throughput Figure = "throughput" // bytes/s in + out
	MsgRate    Figure = "msgRate"    // msg/s in + out
	Traffic    Figure = "traffic"    // messages or bytes, whichever falls
)

// inUnits is the figure as reasons name it.
func (f Figure) inUnits() string {
	switch f {
	case Throughput:
		return "throughput in bytes/s"
	case MsgRate:
		return "messages/s"
	}
	return string(f)
}

// Limits are the budgets, cool-downs and thresholds. A limit of 0 is no limit, so the zero value leaves the rules that
// always hold: policies, the registry, who owns what, load data that is there.
type Limits struct {
	// Budgets of a cycle. A bundle that alone is above TopicsPerCycle or ThroughputPerCycle may go as the first of a
	// cycle.
	BundlesPerCycle    int     // decisions let through per cycle
	BundlesPerSource   int     // of these, from one broker
	BundlesPerTarget   int     // of these, to one broker
	TopicsPerCycle     int64   // topics that move with them
	ThroughputPerCycle float64 // bytes/s in + out that move with them
	TopicsPerSecond    float64 // pace: a bundle of n topics takes n / TopicsPerSecond seconds

	// Cool-downs, ms.
	BundleCoolDown  int64 // during which a moved bundle is left alone
	BrokerCoolDown  int64 // during which a broker that gave or took a bundle does neither
	FailureCoolDown int64 // during which a bundle whose move failed is left alone

	// Freezes.
	LoadDataTTL    int64   // ms after which load data that was heard is too old to act on
	SilentFraction float64 // when more than this part of the brokers, and at least two, are silent, nothing moves

	// Moves must be worth it.
	GainBy Figure // the figure of which the higher of two brokers must fall

	// Brokers that are new.
	NewBrokerTime  int64   // ms during which a broker is new
	NewBrokerShare float64 // part of all bundles, and of all topics, that it receives at most in a cycle, from 0 to 1

	// Topics while a broker is drained.
	DrainPoints float64 // how much of all topics a broker may have beyond an even part, a fraction
	NoRemedies  bool    // stuck topics are only reported
	NoSpread    bool    // a drain does not spread namespaces and partitioned topics

	// Movement that cancels out.
	OscillationWindow int64 // ms: turns that are no further apart than this belong together
	OscillationTurns  int   // turns after which something rests for the window; from half of them on it is slowed
	// StrategyDamps is set for a strategy that weighs each move against its cost: only bundles can then be flapping.
	StrategyDamps bool

	// How many moves at once.
	MovesAtOnce  int // most moves in flight together
	ReliefAtOnce int // the same while a delayed broker is relieved; 0 = its moves run like any others
	// EvacuateAtOnce is how many bundles leave failing brokers at once, in addition. Each takes as long as all of them.
	EvacuateAtOnce int
	SlowMove       int64   // ms: a move that takes longer counts as slow
	MaxLatency     float64 // ms: clients of a broker whose 99th percentile of publish latency is above are hurt
	MaxReconnects  float64 // connections/s opened to a broker from which its clients count as hurt

	// Windows say when moves are allowed.
	Windows schedule.Windows
}

// maxPause (ms) is a day: beyond it a pace is as good as standing still, and far beyond it durations overflow.
const maxPause = 24 * 60 * 60 * 1000

// Pause is how long (ms) to wait after starting a decision so that topics move no faster than the budget allows.
func (l Limits) Pause(d plan.Decision) int64 {
	if !(l.TopicsPerSecond > 0) || d.Topics <= 0 {
		return 0
	}
	return int64(min(float64(d.Topics)*1000/l.TopicsPerSecond, maxPause))
}

// longer is a rest of base ms, doubled times times, at most a day.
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

// FromSettings are the limits that the settings give. planLife is how old a plan may become while it is carried out, 0
// = any age: what would not be started in it at the pace of ballastMaxTopicsPerSecond is left to a later plan. locate
// finds a time zone, as time.LoadLocation does; an error names the maintenance window of which it does not.
// shedder is the short name of the shedding strategy in use.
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

// topicsWithin is how many topics move at a pace within a time, at least 1; 0 for no limit.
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
