package hindsight

import (
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// Name is the strategy's name, in the settings and in plans.
const Name = outcome.Hindsight

// Rules are what an operator can set. Everything else is a constant beside its rule: results hardly depend on them.
type Rules struct {
	// fraction: nothing moves until a broker is this far above its fair share, or half as far for the first rebalance
	// after a start or a change of brokers
	Tolerance float64
	Memory    time.Duration // after this time what a bundle cost counts half
	Quiet     time.Duration // how long only the badly overloaded are relieved after brokers came or went
	Spread    Spread        // of namespaces and partitioned topics
}

// RulesOf are those that the settings give.
func RulesOf(own *settings.Ballast) Rules {
	return Rules{Tolerance: own.BallastBalanceTolerance / 100, Memory: own.BallastBalanceMemory,
		Quiet: own.BallastBalanceQuiet, Spread: spreads[own.BallastSpread]}
}

// DefaultRules are those of settings that say nothing else.
func DefaultRules() Rules { return RulesOf(settings.DefaultBallast()) }

// Shedders is the strategy as what load managers shed by. Pulsar has no such class.
func Shedders(managers []string) []balance.Entry[balance.NewShedder] {
	return []balance.Entry[balance.NewShedder]{{
		Name: Name, Managers: managers,
		Doc: "Ballast's own: prevents overload and fixes lasting imbalance while moving as few topics as possible.",
		New: func(*settings.Settings) balance.Shedder { return &Strategy{DefaultRules()} },
	}}
}

// Placers is the strategy as what load managers place by.
func Placers(managers []string) []balance.Entry[balance.NewPlacer] {
	return []balance.Entry[balance.NewPlacer]{{
		Name: Name, Managers: managers,
		Doc: "Ballast's own: places on the broker that will be the least loaded with the bundle.",
		New: func(*settings.Settings) balance.Placer { return &Strategy{DefaultRules()} },
	}}
}

// The constants of the rules.
const (
	goal       = 0.01 // of its part: where a broker that is relieved should end above it at most
	idle       = 0.5  // of its part: a broker with less is filled
	filled     = 0.9  // of its part: how far
	worth      = 0.3  // an exchange spares at least this part of the excess
	passedOn   = 0.7  // a broker that is given a bundle ends with less than this part of the excess that is relieved
	dust       = 1e-5 // of what its broker carries: a bundle with less is not worth a move
	receivers  = 8    // of the least loaded brokers that are looked at for a bundle
	swapExcess = 0.03 // of its part: an excess that is worth an exchange
)
