package scoreboard

import (
	"context"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/modular"
)

// Overloaded is the utilization above which a broker counts as overloaded: Pulsar's default threshold.
const Overloaded = 0.85

// Run balances one scenario with the strategy and measures the result. Fewest is not filled in.
func (s Strategy) Run(ctx context.Context, x scenario.Scenario) (Score, error) {
	set := settings.Defaults()
	if x.Config.Settings != nil {
		*set = *x.Config.Settings
	}
	if s.tune != nil {
		s.tune(set)
	}
	x.Config.Settings = set
	run := s.runBuiltIn
	if s.Own {
		run = s.runBallast
	}
	score, err := run(ctx, x)
	if err != nil {
		return Score{}, fmt.Errorf("strategy %s: %w", s.Name, err)
	}
	score.Scenario, score.Strategy, score.Own = x.Name, s.Name, s.Own
	return score, nil
}

// runBuiltIn lets the cluster's own load manager balance.
func (s Strategy) runBuiltIn(ctx context.Context, x scenario.Scenario) (Score, error) {
	m, kind, err := s.manager(x.Config.Settings)
	if err != nil {
		return Score{}, err
	}
	x.Config.Kind = kind
	r, err := x.Start(m)
	if err != nil {
		return Score{}, err
	}
	for left := x.Settle + x.Duration; left > 0; left -= time.Minute {
		if err := ctx.Err(); err != nil {
			return Score{}, err
		}
		r.Cluster.Run(min(left, time.Minute))
		r.Cluster.Take() // nothing reads the events, so they must not accumulate
	}
	var took time.Duration
	for _, cycle := range r.Cluster.Cycles() {
		took += cycle.Took
	}
	return scoreOf(r, r.Scoreboard(), took), r.Err()
}

// runBallast lets Ballast balance through its source, engine and guard.
func (s Strategy) runBallast(ctx context.Context, x scenario.Scenario) (Score, error) {
	cycles, acting, timer := 0, []int64(nil), &timedManager{watch: x.Config.Stopwatch}
	shipped := drive.Shipped{Layers: s.layers, Ended: func(cy *engine.Cycle) {
		if cycles++; len(cy.Outcomes) > 0 {
			acting = append(acting, cy.At)
		}
	}}
	if s.Manager == modular.Name {
		shipped.Kind = simulate.Modular
	}
	if timer.watch != nil {
		shipped.Instrument = func(o *engine.Options) { timer.Manager, o.Manager = o.Manager, timer }
	}
	r, err := shipped.Run(ctx, x)
	if err != nil {
		return Score{}, err
	}
	return scoreOf(r, r.ScoreboardOf(cycles, acting), timer.took), nil
}

// timedManager adds up the real time that a manager takes to plan.
type timedManager struct {
	balance.Manager
	watch func() time.Duration
	took  time.Duration
}

func (m *timedManager) Shed(snap *balance.Snapshot, st balance.State, rnd balance.Rand,
	trace *plan.Trace) (plan.Plan, balance.State) {
	began := m.watch()
	defer func() { m.took += m.watch() - began }()
	return m.Manager.Shed(snap, st, rnd, trace)
}

// scoreOf measures a finished run. planning is the real time that all its plans took.
func scoreOf(r *scenario.Run, board scenario.Scoreboard, planning time.Duration) Score {
	s := Score{Topics: float64(board.Topics), Moves: float64(board.Moves), Again: float64(board.Repeats),
		Futile: float64(board.Futile), Cycles: float64(board.Acting),
		PlanTime: 1000 * planning.Seconds() / float64(max(board.Cycles, 1))}
	if hours := r.Scenario.Duration.Hours(); hours > 0 {
		s.TopicsPerDay = s.Topics * 24 / hours
	}
	s.integrate(r.Samples)
	return s
}

// integrate computes the measures of load over time.
func (s *Score) integrate(samples []simulate.Sample) {
	final := 0
	for i, x := range samples {
		s.Accumulate(x, float64(samples[min(i+1, len(samples)-1)].At-x.At)/1000)
		if samples[len(samples)-1].At-x.At < (10 * time.Minute).Milliseconds() {
			s.End, final = s.End+x.Over, final+1
		}
	}
	s.End /= float64(max(final, 1))
}

// Accumulate adds a sample that held for so many seconds to Peak, Excess and the minutes of overload.
func (s *Score) Accumulate(x simulate.Sample, seconds float64) {
	s.Peak = max(s.Peak, x.Peak)
	s.Excess += float64((x.Over - 1) * seconds)
	if x.Peak > Overloaded {
		s.Overload += seconds / 60
	}
	if x.Peak > 1 {
		s.Saturated += seconds / 60
	}
	if x.Peak/max(x.Over, 1) > Overloaded {
		s.Unavoidable += seconds / 60
	}
}
