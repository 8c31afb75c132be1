package replay

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/modular"
)

// warmUp lets the simulated brokers measure the traffic of the first sample before balancing starts.
const warmUp = 3 * time.Minute

// maxMoveTime keeps simulated requests, which vary by half, from timing out.
const maxMoveTime = 20 * time.Second

// simulation plays one segment as a scoreboard scenario. Its Progress takes the seconds compared so far.
type simulation struct {
	Options
	*segment
	evidence
	index   int
	frames  frames
	next    func() (frame, error)
	meter   *meter
	anchors *anchors

	frame      frame
	cluster    *simulate.Cluster
	placement  simulate.Placement
	background map[string]float64
	tallied    int // moves of the simulated cluster
}

func (s *simulation) run(ctx context.Context) (err error) {
	s.frames.lead, s.frames.demands.settings, s.next = s.phases.lead(s.frames.step), s.settings, s.frames.next
	fine := s.frames.step == fineStep
	if fine {
		s.frames.early = s.frames.lead // the first period began before the segment
		s.next = (&refiner{source: s.frames.next, at: s.from - int64(s.frames.early)*fineStep.Milliseconds(),
			period: int(s.phases.stats.period / fineStep), sampled: s.sampled}).next
		if len(s.sampled) == 0 { // samples show when traffic really changed
			s.next = (&aligner{source: s.next, period: int(s.phases.stats.period / fineStep)}).next
		}
	}
	history, err := s.frames.history()
	if err != nil {
		return err
	}
	for range s.frames.early + 1 {
		if s.frame, err = s.next(); err != nil {
			return err
		}
	}
	layers := s.layers()
	config, err := s.config(layers)
	if err != nil {
		return err
	}
	s.placement.Config, s.background = config, s.model.backgroundCPU()
	s.model.costs.charge(history.demands)
	s.anchors = newAnchors(s, config)
	s.meter.begin(s.index, s.anchors, history)
	if s.Strategy.Own {
		if s.Strategy = scoreboard.Ballast(layers...); fine && s.polled { // at a coarse step, polling adds no delay
			s.Strategy.Manager = modular.Name
		}
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	start := scenario.Change{After: -warmUp, Do: func(c *simulate.Cluster) error {
		s.cluster = c
		c.SetBackgrounds(s.specs(s.frame.brokers))
		c.Feed(history.demands)
		c.Every(warmUp, s.frames.step, func() bool {
			if err := s.advance(); err != nil {
				fail(err)
			}
			return ctx.Err() == nil
		})
		return nil
	}}
	_, err = s.Strategy.Run(ctx, scenario.Scenario{Name: "replay", Config: config, Settle: warmUp, Duration: s.length(),
		Every: warmUp + s.length(), Changes: []scenario.Change{start}})
	if err = cmp.Or(context.Cause(ctx), err); err == nil {
		s.tallyRecordedMoves(s.to)
		s.tallySimulatedMoves()
		s.meter.c.Simulated.BundlesSplit += s.cluster.Splits()
		s.meter.measure(s.to, s.anchors)
	}
	return err
}

// layers returns Ballast's recorded settings below the caller's. The simulated Ballast always acts, without review.
func (s *simulation) layers() []settings.Layer {
	own := map[string]string{}
	for _, x := range s.file.Settings {
		if key, _ := settings.Lookup(x.Key); key.Own() {
			own[x.Key] = x.Value
		}
	}
	if s.frames.step == coarseStep {
		own["ballastCycleInterval"] = coarseStep.String()
	}
	recorded := connect.Given(own, "the recording")
	recorded.Origin = settings.OriginCluster
	acting := connect.Given(map[string]string{"ballastMode": "govern", "ballastReview": "false"}, "replay")
	return slices.Concat([]settings.Layer{recorded}, s.Layers, []settings.Layer{acting})
}

func (s *simulation) config(overrides []settings.Layer) (simulate.Config, error) {
	layers := s.file.Layers()
	for i := range layers {
		layers[i].Origin = settings.OriginCluster
	}
	l, err := settings.Resolve(s.file.PulsarVersion, append(layers, overrides...)...)
	if err != nil {
		return simulate.Config{}, err
	}
	s.meter.c.Protection = advise.ProtectionOf(l.Ballast.BallastProtectTransactions)
	set := l.Settings
	set.LoadBalancerEnabled, set.LoadBalancerSheddingEnabled = true, !s.Strategy.Own
	set.LoadBalancerOverrideBrokerNicSpeedGbps = 0 // the recorded limits include it
	set.LoadManagerServiceUnitStateTableViewClassName = settings.Defaults().LoadManagerServiceUnitStateTableViewClassName
	ids, policies := s.frame.brokers, s.policies.Set()
	if s.Brokers > 0 {
		ids, policies = resize(ids, policies, s.Brokers)
	}
	timing, cost := simulate.DefaultTiming, s.model.cost()
	timing.Admin = min(max(s.moveTime-timing.Close-timing.Load, timing.Admin), maxMoveTime)
	if s.frames.step == fineStep {
		cost.BacklogShows, cost.CPUNoise = true, s.model.noise.deviation()
	}
	return simulate.Config{Version: s.file.PulsarVersion, Seed: 1, Start: s.from - warmUp.Milliseconds(), Settings: set,
		Brokers: s.specs(ids), Cost: cost, Timing: timing, Policies: policies, System: -1}, nil
}

func (s *simulation) specs(ids []string) []simulate.Broker {
	specs := make([]simulate.Broker, len(ids))
	for i, id := range ids {
		specs[i] = s.model.broker(id)
		if s.anchors != nil {
			specs[i].Background = s.anchors.background(id)
		}
		specs[i].StatsPhase, specs[i].HostPhase = s.phases.of(id, s.frames.step)
	}
	return specs
}

// advance applies the current frame, measures both placements and reads the next frame.
func (s *simulation) advance() (err error) {
	now := s.cluster.Now()
	if now >= s.to {
		return nil
	}
	s.meter.measure(now-s.anchors.lag(), s.anchors)
	brokers, demands := s.specs(s.frame.brokers), s.frame.demands
	s.model.costs.charge(demands)
	m := s.anchors.add(now, s.frame)
	s.tallySimulatedMoves()
	measure := simulate.Usage
	if !s.model.measured() {
		measure = simulate.Throughput
	}
	seconds, idle := min(s.frames.step.Seconds(), float64(s.to-now)/1000), s.frame.idle()
	add := func(t *tally, x simulate.Sample) {
		if idle {
			x.MaxMean, x.Over = 1, 1
		}
		t.add(s.index, time.UnixMilli(now).UTC(), x, seconds)
	}
	var recorded sync.WaitGroup // the two sides share only what they read
	recorded.Go(func() {
		add(&s.meter.recorded, s.placement.SampleBalance(brokers, demands, measure, s.background))
		s.tallyRecordedMoves(now + fineStep.Milliseconds() - 1) // those that the frame shows
		s.frame, err = s.next()
	})
	if s.Brokers == 0 {
		s.cluster.SetRegistry(brokers)
	}
	s.cluster.SetBackgrounds(brokers)
	s.cluster.Feed(demands)
	sample := func() {
		add(&s.meter.simulated, s.cluster.SampleBalance(measure, s.background))
		m.simulated = s.cluster.Demands()
	}
	if s.frames.step == coarseStep { // a cycle starts now, and moves that take seconds must not cost a whole step
		s.cluster.After(time.Duration(seconds/2*float64(time.Second)), sample)
	} else {
		sample()
	}
	recorded.Wait()
	s.Progress(s.meter.recorded.seconds)
	return err
}

// idle reports whether there is too little traffic to speak of an imbalance.
func (f frame) idle() bool {
	var t simulate.Traffic
	for i := range f.demands {
		t = t.Plus(f.demands[i].Traffic)
	}
	return loadmodel.Traffic{BytesIn: t.BytesIn, BytesOut: t.BytesOut, Messages: t.MsgIn + t.MsgOut}.Idle()
}

func (s *simulation) tallyRecordedMoves(until int64) {
	for ; len(s.moves) > 0 && s.moves[0].at <= until; s.moves = s.moves[1:] {
		s.meter.recorded.addMove(s.moves[0].topics)
	}
}

func (s *simulation) tallySimulatedMoves() {
	for _, m := range s.cluster.Moves()[s.tallied:] {
		if s.tallied++; m.Cause == simulate.Shed || m.Cause == simulate.Asked {
			s.meter.simulated.addMove(m.Topics)
		}
	}
}
