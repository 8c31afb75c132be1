package scoreboard

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
)

// Score is how a strategy did in a scenario: means over the seeds.
type Score struct {
	Scenario string `json:"scenario"`
	Strategy string `json:"strategy"`
	Own      bool   `json:"own"` // Ballast's own strategy, not one of Pulsar's
	// the highest load over the least reachable, in the last ten minutes; 1 = nobody could do better
	End float64 `json:"end"`
	// integral over time of what the highest load was above the least reachable, seconds
	Excess   float64 `json:"excess"`
	Topics   float64 `json:"topics"`   // moved by choice
	Fewest   float64 `json:"fewest"`   // lower bound of the topics that had to move
	Again    float64 `json:"again"`    // moves of bundles that had been moved before
	Futile   float64 `json:"futile"`   // moves that ended where they began
	Cycles   float64 `json:"cycles"`   // that moved something
	PlanTime float64 `json:"planTime"` // real time for a plan, milliseconds

	Overload     float64 `json:"overload"`     // minutes with a broker above 85% utilization
	Peak         float64 `json:"peak"`         // highest utilization of any broker, a fraction
	Moves        float64 `json:"moves"`        // bundles moved by choice
	TopicsPerDay float64 `json:"topicsPerDay"` // Topics, scaled to 24 hours

	Saturated float64 `json:"saturated"` // minutes with a broker's demand above 100% of its capacity
	// Unavoidable is the part of Overload in which the best possible placement is above 85% too, in minutes.
	Unavoidable float64 `json:"unavoidable"`
	BySeed      []Seed  `json:"bySeed,omitempty"` // the runs behind the means, from seed 1
}

// Seed is the result of one run, in the units of Score.
type Seed struct {
	Overload  float64 `json:"overload"`
	Saturated float64 `json:"saturated"`
	Topics    float64 `json:"topics"`
}

// Options say what runs.
type Options struct {
	Scenarios  []Scenario
	Strategies []Strategy
	Seeds      int                  // each scenario runs with the seeds 1 to Seeds
	Workers    int                  // runs at a time
	Stopwatch  func() time.Duration // real time; nil = plans are not timed
	Done       func(runs, of int)   // called after each run, one call at a time; nil = nobody asks

	StatsInterval time.Duration // the brokers' statsUpdateFrequencyInSecs, in whole seconds; 0 = each scenario's own
}

// needed is the level, over the least reachable, that the lower bound of topics is for.
const needed = 1.05

// Run lets every strategy balance every scenario, and returns the scores in that order: scenarios first, then
// strategies.
func Run(ctx context.Context, o Options) ([]Score, error) {
	scores := make([]Score, len(o.Scenarios)*len(o.Strategies))
	fewest := make([]float64, len(o.Scenarios)*o.Seeds)
	single := make([]Score, len(scores)*o.Seeds)
	runs, done := 0, 0
	for _, s := range o.Scenarios {
		runs += s.seeds(o) * (1 + len(o.Strategies))
	}
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(o.Workers, 1))
	start := func(do func() error) {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := do(); err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			if done++; o.Done != nil {
				o.Done(done, runs)
			}
			return nil
		})
	}
	for i, scenario := range o.Scenarios {
		for seed := range scenario.seeds(o) {
			start(func() (err error) {
				fewest[i*o.Seeds+seed], err = scenario.fewest(uint64(seed) + 1)
				return err
			})
			for k, strategy := range o.Strategies {
				start(func() (err error) {
					x := scenario.build(uint64(seed) + 1)
					x.Config.Stopwatch = o.Stopwatch
					if o.StatsInterval > 0 {
						set := *cmp.Or(x.Config.Settings, settings.Defaults())
						set.StatsUpdateFrequencyInSecs, x.Config.Settings = int64(o.StatsInterval/time.Second), &set
					}
					single[(i*len(o.Strategies)+k)*o.Seeds+seed], err = strategy.Run(ctx, x)
					return err
				})
			}
		}
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for i := range scores {
		s := &scores[i]
		scenario, strategy := o.Scenarios[i/len(o.Strategies)], o.Strategies[i%len(o.Strategies)]
		*s = Score{Scenario: scenario.Name, Strategy: strategy.Name, Own: strategy.Own}
		seeds := scenario.seeds(o)
		for seed := range seeds {
			one := single[i*o.Seeds+seed]
			one.Fewest = fewest[i/len(o.Strategies)*o.Seeds+seed]
			s.add(one, 1/float64(seeds))
			s.BySeed = append(s.BySeed, Seed{Overload: one.Overload, Saturated: one.Saturated, Topics: one.Topics})
		}
	}
	return scores, nil
}

// seeds is with how many seeds the scenario runs.
func (s Scenario) seeds(o Options) int {
	if s.once {
		return min(o.Seeds, 1)
	}
	return o.Seeds
}

// add adds a part of another score.
func (s *Score) add(o Score, part float64) {
	for _, f := range []struct {
		to   *float64
		from float64
	}{
		{&s.End, o.End}, {&s.Excess, o.Excess}, {&s.Topics, o.Topics}, {&s.Fewest, o.Fewest}, {&s.Again, o.Again},
		{&s.Futile, o.Futile}, {&s.Cycles, o.Cycles}, {&s.PlanTime, o.PlanTime},
		{&s.Overload, o.Overload}, {&s.Peak, o.Peak}, {&s.Moves, o.Moves}, {&s.TopicsPerDay, o.TopicsPerDay},
		{&s.Saturated, o.Saturated}, {&s.Unavoidable, o.Unavoidable},
	} {
		*f.to += float64(f.from * part)
	}
}

// fewest is the lower bound of the topics to move, from what becomes of the cluster when nobody balances it.
func (s Scenario) fewest(seed uint64) (float64, error) {
	x := s.make(seed)
	x.Every = x.Duration // only the final state counts
	r, err := x.Run(nil)
	if err != nil {
		return 0, err
	}
	return r.Cluster.FewestTopics(r.Scenario.Measure, needed), nil
}

// build makes the scenario's cluster, on which every move costs its destination CPU.
func (s Scenario) build(seed uint64) scenario.Scenario {
	x := s.make(seed)
	x.Name = s.Name
	x.Config.Cost.MoveCPUPerTopic, x.Config.Cost.MoveBacklog = 20*time.Millisecond, time.Second
	return x
}
