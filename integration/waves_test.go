//go:build integration

package integration

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	defaults "github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	conn "github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/topics"
)

const (
	waveMoves    = 200
	waveBundles  = 8
	waveFullLink = 4                // every fourth wave leaves a full link, so the three brokers take turns at that
	waveOverload = 1.3              // what a full link is offered, as a fraction of its rate
	waveFilling  = 4 * time.Second  // how long it is full before the wave
	wavePatience = 90 * time.Second // for clients after a wave; they retry at least once a minute
)

// 200 moves that leave their brokers in waves, as a relief's do, strand no Go or Java consumer and lose no message.
// The test chooses the moves, and the leader's mover and lock carry them out. No balancer runs.
func TestWavesStrandNoConsumer(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Modular, harness.Extensible} {
		t.Run(manager.String(), func(t *testing.T) {
			r := startWaveRig(t, manager)
			begun := time.Now()
			for ok := true; ok && r.moved < waveMoves; {
				if r.waves >= 2*waveMoves/waveBundles {
					t.Errorf("%d waves moved only %d bundles, want %d", r.waves, r.moved, waveMoves)
					break
				}
				ok = r.wave(t)
			}
			harness.Figure(t, "moves", r.moved)
			harness.Figure(t, "waves", r.waves)
			harness.Figure(t, "waves from a full link", r.waves/waveFullLink)
			harness.Figure(t, "time of all waves, s", seconds(time.Since(begun)))
			harness.Figure(t, "results", fmt.Sprint(r.results))
			harness.Figure(t, "repeated unloads", r.repeated)
			harness.Figure(t, "moves that reported absent clients", r.absent)
			harness.Figure(t, "longest pause, calm link, ms", r.pauses[false].Milliseconds())
			harness.Figure(t, "longest pause, full link, ms", r.pauses[true].Milliseconds())
			report := r.base.load.Stop(t)
			t.Log(report)
			harness.Figure(t, "messages lost", report.Sum().Lost())
			harness.Figure(t, "messages undelivered", report.Sum().Undelivered)
			if err := report.Err(); err != nil {
				t.Error(err)
			}
		})
	}
}

// waveRig is a linkRig whose bundles the test moves.
type waveRig struct {
	*linkRig
	service  *leader.Service // never runs: only its mover and lock are used
	lastWave map[string]int  // by bundle

	waves, moved, repeated, absent int
	results                        map[engine.Result]int
	pauses                         map[bool]time.Duration // the longest, by whether the source's link was full
}

func startWaveRig(t *testing.T, manager harness.Manager) *waveRig {
	t.Helper()
	s, dir := linkCase{manager, "true", "none"}, surgeDir(t)
	o := s.options()
	o.Conf["statsUpdateInitialDelayInSecs"] = "15"
	o.Conf["statsUpdateFrequencyInSecs"] = "15" // the mover learns of topics from the statistics
	o.Conf["loadBalancerAutoBundleSplitEnabled"] = "false"
	c := pool.Fresh(t, o)
	c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
	r := &waveRig{lastWave: map[string]int{}, results: map[engine.Result]int{}, pauses: map[bool]time.Duration{},
		linkRig: &linkRig{linkCase: s, dir: dir, base: &surgeRig{c: c, calmRate: calmLevel * linkBits / linkCost}}}
	r.startClients(t, dir)
	t.Logf("%s: clients are connected", time.Now().Format(time.TimeOnly))
	r.startMover(t)
	for i, b := range c.Brokers() {
		r.links, r.bits = append(r.links, b.Link(t)), append(r.bits, 0)
		r.limit(t, i, linkBits, harness.DeepQueue)
	}
	r.startTimeLog(t, dir)
	r.begin("start")
	r.watch(t, 3*time.Second)
	r.catchUp(t, 3*time.Second)
	r.base.load.TakeStalls()
	return r
}

// startMover returns when the brokers' statistics list every topic's clients, so that the first moves are verified too.
func (r *waveRig) startMover(t *testing.T) {
	t.Helper()
	c := r.base.c
	given := conn.Given(map[string]string{"webServiceUrl": c.AdminURL(), "serviceUrl": c.ServiceURL()}, "test")
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	var on *conn.Cluster
	harness.Eventually(t, time.Minute, "Ballast connects", func(context.Context) (err error) {
		on, err = conn.To(t.Context(), conn.Options{Logger: logger, Layers: []defaults.Layer{given}})
		return err
	})
	t.Cleanup(on.Close)
	harness.Eventually(t, time.Minute, "the lock's topic exists", func(ctx context.Context) error {
		return on.Admin.CreateTopic(ctx, topics.Leader)
	})
	harness.Eventually(t, 2*time.Minute, "Ballast follows the cluster", func(context.Context) error {
		views, stop, err := on.Follow(t.Context(), conn.Following{Estimate: true})
		if err == nil {
			t.Cleanup(stop)
			r.service = on.Service(views, on.Obeying(engine.Govern))
		}
		return err
	})
	t.Cleanup(func() { _ = r.service.Lock.Release() }) // the cluster ends with the test
	harness.Eventually(t, 2*time.Minute, "the statistics list the clients", func(ctx context.Context) error {
		clients := map[string]int{}
		for _, b := range c.Brokers() {
			live, err := on.Admin.LiveTopics(ctx, b.ID, 0)
			if err != nil {
				return err
			}
			for _, topic := range live {
				clients[topic.Topic] += topic.Total()
			}
		}
		for _, topic := range r.base.layout {
			if clients[topic.Name] < 2 {
				return fmt.Errorf("%s has %d", topic.Name, clients[topic.Name])
			}
		}
		return nil
	})
}

// wave moves bundles off the next broker, and reports whether all clients caught up afterwards.
func (r *waveRig) wave(t *testing.T) bool {
	t.Helper()
	source := r.waves % len(r.links)
	r.waves++
	r.begin(fmt.Sprint("wave ", r.waves))
	harness.Eventually(t, time.Minute, "the lock is held", func(ctx context.Context) error {
		if r.service.Lock.Held() == nil {
			return nil
		}
		_ = r.service.Lock.Release() // a full link can cost the lock
		return r.service.Lock.Acquire(ctx, false)
	})
	isFull := r.waves%waveFullLink == 0
	if isFull {
		r.limit(t, source, linkBits*calmLevel/waveOverload, harness.DeepQueue)
		r.watch(t, waveFilling)
	}
	begun := time.Now()
	outcomes := r.moveTogether(t, r.choose(source))
	took := time.Since(begun)
	if isFull {
		r.limit(t, source, linkBits, harness.DeepQueue)
	}
	r.tally(t, outcomes)
	caughtUp := r.awaitClients(t)
	r.offer(-1, 0)
	pause := slices.Max(slices.Collect(maps.Values(r.base.load.TakeStalls())))
	r.pauses[isFull] = max(r.pauses[isFull], pause)
	t.Logf("%s wave %d: %d moves took %ss, full link %v, pause %ss; %d moved so far", begun.Format(time.TimeOnly),
		r.waves, len(outcomes), seconds(took), isFull, seconds(pause), r.moved)
	return caughtUp
}

// choose sends the bundles that have been on a broker longest to the two others in turn.
func (r *waveRig) choose(source int) (decisions []plan.Decision) {
	placed, brokers := r.bundles(), r.base.c.Brokers()
	bundles := slices.DeleteFunc(slices.Sorted(maps.Keys(placed)),
		func(bundle string) bool { return placed[bundle].Broker != source })
	slices.SortStableFunc(bundles, func(a, b string) int { return r.lastWave[a] - r.lastWave[b] })
	for i, bundle := range bundles[:min(len(bundles), waveBundles)] {
		r.lastWave[bundle] = r.waves
		decisions = append(decisions, plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: brokers[source].ID,
			Destination: brokers[(source+1+i%2)%len(brokers)].ID, Topics: 2, MsgRate: 2 * placed[bundle].Rate / linkCost,
			Why: outcome.RelievesDelay.Because(plan.N("clientWait", 30_000))}) // as the engine sets it for a relief
	}
	return decisions
}

// moveTogether runs the moves as one wave, as the leader does, and keeps measuring until all have ended.
func (r *waveRig) moveTogether(t *testing.T, decisions []plan.Decision) []engine.Outcome {
	var wave cluster.Wave
	outcomes, runs := make([]engine.Outcome, len(decisions)), make([]func(), len(decisions))
	for i, d := range decisions {
		enter, leave := wave.Join()
		runs[i] = func() {
			defer leave()
			outcomes[i] = r.service.Mover.Run(enter(t.Context()), d)
		}
	}
	var moves sync.WaitGroup
	for _, run := range runs {
		moves.Go(run)
	}
	running, ended := context.WithCancel(t.Context())
	go func() {
		defer ended()
		moves.Wait()
	}()
	for running.Err() == nil {
		r.step(t)
	}
	return outcomes
}

func (r *waveRig) tally(t *testing.T, outcomes []engine.Outcome) {
	for _, out := range outcomes {
		r.results[out.Result]++
		r.repeated += max(out.Attempts-1, 0)
		r.absent += min(len(out.Absent), 1)
		if out.Moved() {
			r.moved++
		}
		if out.Result != engine.Done || out.Attempts > 1 || len(out.Absent) > 0 {
			t.Logf("%s: %s after %d unloads and %dms: %s", out.Decision.Bundle, out.Result, out.Attempts, out.Millis,
				out.Why)
		}
	}
}

// awaitClients waits until no topic is late. The next wave must not begin earlier, because moving a bundle again can
// bring its stranded consumer back.
func (r *waveRig) awaitClients(t *testing.T) bool {
	t.Helper()
	for deadline := time.Now().Add(wavePatience); time.Now().Before(deadline); {
		r.step(t)
		if len(r.waiting) == 0 {
			return true
		}
	}
	t.Errorf("%v after wave %d, clients still wait on %v", wavePatience, r.waves, r.waiting)
	return false
}
