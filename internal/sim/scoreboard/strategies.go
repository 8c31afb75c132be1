package scoreboard

import (
	"fmt"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/balance/strategies"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/modular"
)

// Strategy is a way to balance: a load manager with its strategies and settings.
type Strategy struct {
	Name    string
	Manager string // short name
	Shedder string
	Placer  string
	Own     bool                     // Ballast's own, not one of Pulsar's
	tune    func(*settings.Settings) // nil = as shipped
	layers  []settings.Layer         // of Ballast's own settings
}

// Strategies are Pulsar's pairs, as shipped and with settings under which they act sooner, and Ballast's own strategy.
func Strategies() ([]Strategy, error) {
	pair := func(name, shedder, placer string, tune func(*settings.Settings)) Strategy {
		return Strategy{Name: name, Manager: modular.Name, Shedder: shedder, Placer: placer, tune: tune}
	}
	const longTerm, usage = "LeastLongTermMessageRate", "LeastResourceUsageWithWeight"
	out := []Strategy{
		pair("Threshold+LongTerm", "ThresholdShedder", longTerm, nil),
		pair("Threshold+Usage", "ThresholdShedder", usage, nil),
		pair("Threshold+Usage*", "ThresholdShedder", usage, tuneThreshold),
		pair("Overload+LongTerm", "OverloadShedder", longTerm, nil),
		pair("Uniform+LongTerm", "UniformLoadShedder", longTerm, nil),
		pair("Uniform+LongTerm*", "UniformLoadShedder", longTerm, tuneUniform),
		pair("Avg+Avg", "AvgShedder", "AvgShedder", nil),
		pair("Avg+Avg*", "AvgShedder", "AvgShedder", tuneAvg),
		pair("Avg+Avg"+sharpMark, "AvgShedder", "AvgShedder", sharpenAvg),
		transfer("Transfer", nil), transfer("Transfer*", tuneTransfer), transfer("Transfer"+sharpMark, sharpenTransfer),
		NoBalancer(), Ballast(),
	}
	return out, nil
}

const (
	sharpMark  = "**" // ends the name of an aggressively tuned pair
	noBalancer = "None"
	onModular  = "Hindsight/Modular"
)

// Ballast is the shipped program in govern mode. layers override its default settings.
func Ballast(layers ...settings.Layer) Strategy {
	return Strategy{Name: "Hindsight", Manager: extensible.Name, Own: true, layers: layers}
}

// BallastOnModular is Ballast on a Modular cluster, whose load reports it has to poll.
func BallastOnModular() Strategy {
	return Strategy{Name: onModular, Manager: modular.Name, Own: true}
}

// NoBalancer is a cluster that places unowned bundles and never sheds.
func NoBalancer() Strategy {
	return transfer(noBalancer, func(s *settings.Settings) { s.LoadBalancerSheddingEnabled = false })
}

func transfer(name string, tune func(*settings.Settings)) Strategy {
	return Strategy{Name: name, Manager: extensible.Name, Shedder: "TransferShedder",
		Placer: "LeastResourceUsageWithWeight", tune: tune}
}

func sharpenAvg(s *settings.Settings) {
	tuneAvg(s)
	s.LoadBalancerAvgShedderLowThreshold = 2
	s.LoadBalancerAvgShedderHitCountLowThreshold = 2
	s.LoadBalancerAvgShedderHitCountHighThreshold = 1
}

func sharpenTransfer(s *settings.Settings) {
	tuneTransfer(s)
	s.LoadBalancerBrokerLoadTargetStd = 0.015
	s.LoadBalancerMaxNumberOfBundlesInBundleLoadReport = 100_000
	s.LoadBalancerMaxNumberOfBrokerSheddingPerCycle = 10
	s.LoadBalancerSheddingBundlesWithPoliciesEnabled = true
}

func tuneThreshold(s *settings.Settings) {
	s.LoadBalancerBrokerThresholdShedderPercentage = 4
	s.LoadBalancerBundleUnloadMinThroughputThreshold = 0.1
	s.LoadBalancerHistoryResourcePercentage = 0
	s.LoadBalancerAverageResourceUsageDifferenceThresholdPercentage = 4
	quick(s)
}

func tuneUniform(s *settings.Settings) {
	s.LoadBalancerMsgRateDifferenceShedderThreshold = 10
	s.LoadBalancerMsgThroughputMultiplierDifferenceShedderThreshold = 1.1
	s.MinUnloadMessage = 10
	s.MinUnloadMessageThroughput = 10_000
	quick(s)
}

func tuneAvg(s *settings.Settings) {
	s.LoadBalancerAvgShedderLowThreshold = 3
	s.LoadBalancerAvgShedderHighThreshold = 10
	s.LoadBalancerAvgShedderHitCountLowThreshold = 3
	s.LoadBalancerAvgShedderHitCountHighThreshold = 2
	s.MaxUnloadPercentage = 0.5
	s.MinUnloadMessage = 10
	s.MinUnloadMessageThroughput = 10_000
	quick(s)
}

func tuneTransfer(s *settings.Settings) {
	s.LoadBalancerBrokerLoadTargetStd = 0.05
	s.LoadBalancerSheddingConditionHitCountThreshold = 0
	s.LoadBalanceSheddingDelayInSeconds = 120
	s.LoadBalancerHistoryResourcePercentage = 0
	quick(s)
}

// quick lets brokers report every minute, and bundles move again after ten. Without the filter by bundle counts, which
// as shipped keeps the brokers out that have many small bundles, bundles go where their strategies send them.
func quick(s *settings.Settings) {
	s.LoadBalancerDistributeBundlesEvenlyEnabled = false
	s.LoadBalancerReportUpdateMaxIntervalMinutes = 1
	s.LoadBalancerSheddingGracePeriodMinutes = 10
}

// manager makes the load manager with the settings of a scenario.
func (s Strategy) manager(set *settings.Settings) (balance.Manager, simulate.Kind, error) {
	r, err := strategies.Registry(nil)
	if err != nil {
		return nil, 0, err
	}
	m, err := r.Manager(s.Manager)
	if err != nil {
		return nil, 0, err
	}
	shedder, err := r.Shedder(s.Shedder, m.Name)
	if err != nil {
		return nil, 0, err
	}
	placer, err := r.Placer(s.Placer, m.Name)
	if err != nil {
		return nil, 0, err
	}
	out, err := m.New(balance.Parts{Settings: set, Shedder: shedder.New(set), Placer: placer.New(set)})
	if err != nil {
		return nil, 0, fmt.Errorf("strategy %s: %w", s.Name, err)
	}
	kind := simulate.Extensible
	if m.Name == modular.Name {
		kind = simulate.Modular
	}
	return out, kind, nil
}
