// Package leader makes one of several processes act, and runs its engine: the lock and its lease, the decision log, the
// take-over of the cluster's own balancer, and the loop that brings the engine its events and does what it says.
//
// An election needs to have read the topic of commands. An instance that has never read the decision log cannot know
// of a pause, so it neither moves Ballast's topics nor falls back to Pulsar's shedder when no instance can lead.
package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics"
)

// Service runs an engine in one of the modes: it waits for the lock, takes the built-in shedder over and gives it back.
type Service struct {
	Engine  engine.Options
	Cluster cluster.Cluster
	Viewer  cluster.Viewer
	Clock   cluster.Clock
	Logger  *slog.Logger
	Metrics *Metrics            // nil = none
	Planned func(*engine.Cycle) // called with every cycle when its plan is on record; may be nil
	Ended   func(*engine.Cycle) // called with every cycle whose decisions have all ended; may be nil

	// Unwatched is told with every look, but in govern, whether the built-in shedder
	// is off while no Ballast acts; may be nil.
	Unwatched func(bool)

	// Stepped is called after every engine step, before its effects are executed; may be nil. It runs on the engine's
	// goroutine, so it can read the engine but must not block. Every election starts a new engine.
	Stepped func(e *engine.Engine, now time.Time, event engine.Event, out engine.Effects)
	// Incidents is called likewise, and returns records that are stored after those of the step; may be nil.
	Incidents func(e *engine.Engine, now time.Time, event engine.Event, out engine.Effects) []engine.Record

	// What follows is for govern.
	Mover     Mover
	Log       topics.Log
	Lock      *Lock
	TakeOvers *TakeOvers // nil = the cluster's settings are none of its business: an operator's command leads for a moment
	TakeOver  bool
	Retention engine.Retention // of the decision log; the zero value keeps everything
	// between two tries to get the lock; 0 = stand in line for it, which asks nothing of the cluster
	Pause time.Duration
	Leave time.Duration // limit of each step of leaving: taking the lock, restoring the settings, and Leaving
	// Leaving is called when the run ends and no other process acts yet, once the settings are back; nil = nothing is left
	// to do.
	Leaving func(ctx context.Context) error

	// Owned is called once per drain for a function that lists the broker's bundles; nil = Cluster.Owned on Extensible
	// clusters, else the snapshot.
	Owned func(broker string) holdings
	// Adopt is given the previous leader's load model, which may be nil, before the first observation; may be nil.
	Adopt func(*loadstate.History)
	// ForgetLimit removes a broker's observed limit from further observations; may be nil.
	ForgetLimit func(broker string)
	// Compatible checks the formats of further topics after an election, before anything is changed; may be nil. A
	// *cluster.NewerFormatError ends the run.
	Compatible func(ctx context.Context) error
	// OutageAt checks the brokers, and returns when an outage of storage or metadata was last seen, in Unix ms. It is
	// called from another goroutine. nil = shedding is not handed back while nobody leads.
	OutageAt func(ctx context.Context) int64
	// Expiring names a credential that is about to expire, or returns "". Without it shedding could not be restored, so
	// it causes a fallback. It is called from several goroutines, and may be nil.
	Expiring func(now time.Time) string
	// Rescue takes the leader's topics from a failing broker, without the lock, and to no avoided one if it can.
	// It is called from another goroutine. nil = they stay.
	Rescue func(ctx context.Context, avoided []string) []engine.Outcome
	// Liveness names the dead brokers, whose bundles are reassigned with TakeOver; nil = they are left to Pulsar.
	Liveness cluster.Liveness
	// WatchLiveness feeds Liveness until its context ends; may be nil.
	WatchLiveness func(context.Context)
	// Reassigns is told by WatchLiveness whether a crash would be handled, and each change of that; may be nil.
	Reassigns func(cluster.Reassignment)
	// WhileLeading runs beside each term of this process, until its context ends; may be nil.
	WhileLeading func(context.Context)

	mailbox  mailbox
	follower *follower
	journal  *journal
	keeper   *keeper        // nil = this process does not govern
	last     *engine.Engine // that led last
	owes     bool           // there may be a take-over to put back when leaving
	made     bool           // the topics exist
	idle     bool           // it stands by, and has said so
	alone    time.Time      // since when the built-in shedder is off and no Ballast acts; zero = somebody balances
	worked   bool           // set once this process has led or stood by: later failures are retried
}

// Mover carries decisions out. Package mover has it.
type Mover interface {
	Run(ctx context.Context, d plan.Decision) engine.Outcome
	// Follow looks what comes of what an earlier leader may have asked for between two times.
	Follow(ctx context.Context, d plan.Decision, begun, until time.Time) engine.Outcome
	// Recount returns which of the clients are still absent.
	Recount(ctx context.Context, clients []engine.Absent) []engine.Absent
}

const (
	// standbyPause is how often a process that stands in line reads what the leader did.
	standbyPause = 500 * time.Millisecond
	// unfitPauses is how many pauses between two tries a process waits that could not lead any more, so that another one
	// gets its turn.
	unfitPauses = 10
	// unwatchedFor is how long nobody may balance before that is an alarm: a process that leaves puts the settings back by
	// then.
	unwatchedFor = 10 * time.Second
)

// Run runs until ctx ends, whose error it then returns. What went wrong while leaving is returned instead of that: it
// is what an operator has to know.
func (s *Service) Run(ctx context.Context) error {
	if s.Engine.Mode != engine.Govern {
		return (&driver{Service: s, engine: engine.New(s.Engine)}).run(ctx, engine.Tick{})
	}
	s.follower = newFollower(s.Log, s.Clock, s.Engine.Limits, s.Logger)
	s.journal = newJournal(s.Log)
	s.Engine.Lease, s.Engine.TakeOver = s.Lock.lease(), s.TakeOver && s.TakeOvers != nil
	defer func() {
		s.warn("release the lock", s.Lock.Release())
		s.warn("close the decision log", errors.Join(s.follower.close(), s.journal.close()))
	}()
	if s.WatchLiveness != nil && s.Engine.TakeOver {
		defer cluster.Meanwhile(ctx, s.Clock, askLimit, s.WatchLiveness)()
	}
	s.keeper = &keeper{Service: s, stopping: ctx}
	defer cluster.Meanwhile(context.WithoutCancel(ctx), s.Clock, keeperStop, s.keeper.run)() // leaving needs it too
	for {
		err := s.govern(ctx)
		if engine.IsNewer(err) {
			return s.leave(ctx, fmt.Errorf("cannot lead: %w", err))
		}
		lost, unfit := errors.Is(err, ErrNotHolder), errors.Is(err, engine.ErrStepDown)
		s.worked = s.worked || lost
		if ctx.Err() != nil || !lost && !unfit {
			return s.leave(ctx, cmp.Or(ctx.Err(), err)) // a request that the stop cut short is no failure
		}
		if !errors.Is(err, topics.ErrFenced) {
			s.keeper.failed.Store(s.Clock.Now().UnixMilli())
		}
		if !s.idle || unfit {
			s.Logger.Info("standing by", "topic", topics.Leader, "why", err)
		}
		s.idle = true
		s.warn("release the lock", s.Lock.Release())
		released := s.Clock.Now()
		if s.last != nil {
			s.warn("write the decision log", s.left(ctx, engine.Left{What: engine.StepsDown, Why: err.Error()}))
		}
		s.warn("close the decision log", s.journal.close()) // the next election must not wait for this term's owner
		if err := s.standBy(ctx, unfit, released); err != nil {
			return s.leave(ctx, err)
		}
		s.awaitRescue(ctx)
	}
}

// govern leads for as long as this process holds the lock.
func (s *Service) govern(ctx context.Context) error {
	if err := s.createTopics(ctx); err != nil {
		return err
	}
	elected := engine.Elected{Seq: 1}
	err := s.follower.elect(ctx, s.Lock, func(ctx context.Context, epoch int64) (string, error) {
		elected.Epoch = epoch
		r := engine.Record{Version: engine.RecordVersion, Kind: engine.KindLeader, At: s.Clock.Now().UnixMilli(),
			Instance: s.Engine.Instance,
			Epoch:    epoch, Seq: elected.Seq, Mode: engine.Govern, Leader: &engine.Leadership{What: engine.Leads}}
		return r.Key(), s.journal.append(ctx, []engine.Record{r})
	})
	if err != nil {
		return s.later(ctx, err)
	}
	elected.Replay = s.follower.replay
	elected.Idle = min(s.Clock.Now().Sub(latest(s.follower.before, s.Lock.lastActed())), s.Lock.lease())
	s.last = engine.New(s.Engine)
	if s.Adopt != nil {
		s.Adopt(elected.Replay.State.InheritedModel(s.Clock.Now().UnixMilli()))
	}
	// The first look counts traffic for seconds: it begins while the take-over is under way, and the engine's own comes
	// after it. What fails in it fails again there.
	defer cluster.Meanwhile(ctx, s.Clock, blindTime, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, firstLookLimit)
		defer cancel()
		_, _ = s.Viewer.Look(ctx, s.Clock.Now())
	})()
	fallback := s.fallbackOf(elected.Replay.State)
	if err = s.begin(ctx, fallback); errors.Is(err, errCannotExclude) { // the driver reports that, and retries
		fallback, err = nil, s.begin(ctx, nil)
	}
	if err != nil {
		return s.later(ctx, err)
	}
	s.worked, s.idle = true, false
	s.Logger.Info("elected leader", "epoch", elected.Epoch, "cycle", elected.Replay.State.Cycle, "under way",
		len(elected.Replay.State.Begun), "to be done", len(elected.Replay.State.Queue))
	if s.WhileLeading != nil {
		defer cluster.Meanwhile(ctx, s.Clock, askLimit, s.WhileLeading)()
	}
	d := &driver{Service: s, engine: s.last, follower: s.follower, journal: s.journal,
		shedding: shedding{yielded: fallback != nil}}
	err = d.run(ctx, elected)
	if s.Engine.TakeOver && errors.Is(err, engine.ErrBuiltInShedding) {
		overridden, failed := s.TakeOvers.recordOverride(ctx)
		if errors.Is(failed, errHandedBack) {
			return stepDown(ctx, failed) // the next election takes over again
		}
		if overridden {
			err = errOverridden
		}
		return errors.Join(err, failed)
	}
	return err
}

// later makes an error one after which this process tries again, if what failed has worked before. At the first start
// an operator has to see it.
func (s *Service) later(ctx context.Context, err error) error {
	if !s.worked || errors.Is(err, engine.ErrBuiltInShedding) {
		return err
	}
	return stepDown(ctx, err)
}

func (s *Service) createTopics(ctx context.Context) error {
	if s.made {
		return nil
	}
	for _, topic := range []string{topics.Leader, topics.Takeover, topics.Decisions, topics.Commands} {
		if err := s.Cluster.CreateTopic(ctx, topic); err != nil {
			return err
		}
	}
	s.made = true
	return nil
}

// begin takes over if told to, and goes on with the take-over of a process that died; else it undoes that.
func (s *Service) begin(ctx context.Context, fallback *pins) error {
	if s.Compatible != nil {
		if err := s.Compatible(ctx); err != nil {
			return err
		}
	}
	if s.TakeOvers == nil {
		return nil
	}
	s.owes = true // also when what follows fails half-way
	if s.TakeOver {
		record, err := s.TakeOvers.apply(ctx, fallback)
		if err != nil {
			return fmt.Errorf("take over: %w", err)
		}
		s.Logger.Info("took over", "set", record.Set)
		return nil
	}
	restored, err := s.TakeOvers.Undo(ctx)
	if err != nil {
		return fmt.Errorf("undo an earlier take-over: %w", err)
	}
	s.report("an earlier take-over is undone", restored)
	config, err := s.Cluster.RuntimeConfig(ctx)
	if err != nil {
		return fmt.Errorf("read the runtime configuration: %w", err)
	}
	if engine.BuiltInShedding(config) {
		return fmt.Errorf("%w, and two balancers would undo each other's moves: "+
			"add --take-over to disable it while Ballast runs", engine.ErrBuiltInShedding)
	}
	return nil
}

// left writes down that this process leads no longer, if it did.
func (s *Service) left(ctx context.Context, how engine.Left) error {
	if s.last == nil {
		return nil
	}
	out := s.advance(s.last, how)
	s.last = nil
	limit := storeLimit
	if how.What == engine.StepsDown { // the next election waits for this, and the log's owner may be what has failed
		limit = askLimit
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	return s.journal.append(ctx, out.Store)
}

// advance runs one step of an engine.
func (s *Service) advance(e *engine.Engine, event engine.Event) engine.Effects {
	now := s.Clock.Now()
	out := e.Step(now, event)
	if s.Stepped != nil {
		s.Stepped(e, now, event, out)
	}
	if s.Incidents != nil {
		out.Store = append(out.Store, s.Incidents(e, now, event, out)...)
	}
	return out
}

// stopWhy is why a process stops.
func stopWhy(ctx context.Context, err error) string {
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		return cause.Error()
	}
	if ctx.Err() != nil || err == nil {
		return "stopped"
	}
	return err.Error()
}

// leaderless says whether an error means that this process leads no longer.
func leaderless(err error) bool {
	return errors.Is(err, ErrNotHolder) || errors.Is(err, engine.ErrStepDown)
}

// stepDown is the error of a leader that cannot use its own topics.
func stepDown(ctx context.Context, err error) error {
	if ctx.Err() != nil || leaderless(err) {
		return err
	}
	return fmt.Errorf("%w: %w", engine.ErrStepDown, err)
}

func (s *Service) warn(what string, err error) {
	if err != nil {
		s.Logger.Warn(what, "error", err)
	}
}

func (s *Service) report(what string, restored []Restored) {
	for _, r := range restored {
		s.Logger.Info(what, "restored", r.String())
	}
}

// watchBuiltIn raises the alarm when the built-in shedder is off and no Ballast acts.
func (s *Service) watchBuiltIn(ctx context.Context, config map[string]string) {
	alarm, err := Unwatched(ctx, s.Cluster, config)
	if err != nil {
		s.Logger.Warn("cannot determine whether a leader is running", "error", err)
		return
	}
	if s.Unwatched != nil {
		s.Unwatched(alarm)
	}
	switch now := s.Clock.Now(); {
	case !alarm:
		s.alone = time.Time{}
	case s.alone.IsZero():
		s.alone = now
	case now.Sub(s.alone) > unwatchedFor:
		s.Logger.Error("ALERT: built-in shedding is disabled and no Ballast process is leading; run ballast release, or " +
			"ballast run --mode govern")
	}
}

// Unwatched says whether the built-in shedder is off, by the runtime configuration, while no Ballast holds the lock:
// nobody balances the cluster.
func Unwatched(ctx context.Context, c cluster.Cluster, config map[string]string) (bool, error) {
	if config == nil || engine.BuiltInShedding(config) {
		return false, nil
	}
	n, err := c.Publishers(ctx, topics.Leader)
	return n == 0, err
}
