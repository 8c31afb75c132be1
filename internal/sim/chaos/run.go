package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/internal/status/incidentlog"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// Result is what a schedule has shown.
type Result struct {
	Violations []Violation // the first of each check, in the order of the checks
	Figures    Figures
	Story      string
}

// Play runs a schedule with and without Ballast, and judges it. progress is called once per simulated second. An error
// means that the simulation itself has failed.
func Play(t *testing.T, s Schedule, brokers Command, progress func()) (Result, error) {
	played, err := traceOf(t, s, brokers, progress)
	if err != nil {
		return Result{}, err
	}
	violations := judge(played)
	return Result{Violations: violations, Figures: played.figures(), Story: tell(played, violations)}, nil
}

func traceOf(t *testing.T, s Schedule, brokers Command, progress func()) (_ *trace, err error) {
	r := &run{schedule: s, brokers: brokers, progress: progress, trace: &trace{Schedule: s},
		inFlight: map[string]request{}, begun: map[string]time.Duration{}}
	synctest.Test(t, func(t *testing.T) { err = r.play(t.Context()) })
	if err != nil {
		return nil, err
	}
	for n := range controlRuns {
		control, err := playControl(r.trace, n)
		if err != nil {
			return nil, fmt.Errorf("control run: %w", err)
		}
		r.trace.controls = append(r.trace.controls, control.waiting())
	}
	return r.trace, nil
}

// run is a schedule that is being played with Ballast.
type run struct {
	schedule Schedule
	brokers  Command
	progress func()

	world      *world // for use within cluster.With only
	cluster    *simulate.Embedded
	wire       http.Handler
	conditions atomic.Pointer[conditions] // as of the last tick
	epochs     epochs
	operator   *network
	instances  []*instance

	mu       sync.Mutex
	trace    *trace
	inFlight map[string]request       // the moves that an engine has begun, by instance and bundle
	begun    map[string]time.Duration // when each bundle's last move began, under whichever leader
}

// play runs within a bubble.
func (r *run) play(ctx context.Context) (err error) {
	if r.world, err = newWorld(r.schedule, r.schedule.config()); err != nil {
		return err
	}
	r.cluster, err = simulate.NewEmbedded(ctx, r.world.cluster, simulate.EmbeddedOptions{LogTick: time.Second})
	if err != nil {
		return fmt.Errorf("start the simulated cluster: %w", err)
	}
	r.wire, r.operator = wire.Handler(r.cluster), newNetwork(r, "operator")
	r.instances = []*instance{{run: r, name: "ballast-0"}, {run: r, name: "ballast-1"}}
	before, err := r.cluster.RuntimeConfig(ctx)
	if err != nil {
		return fmt.Errorf("read the cluster's settings: %w", err)
	}
	time.Sleep(warmUp)
	if err := r.tick(); err != nil {
		return err
	}

	ticking, stopTicking := context.WithCancel(ctx)
	ticked := make(chan error, 1)
	go func() { ticked <- r.keepTime(ticking) }()
	r.govern(ctx)
	stopTicking()

	err = errors.Join(<-ticked, r.readLeftovers(ctx, before), r.cluster.Close(), r.world.err)
	r.trace.film, r.trace.moves, r.trace.scalable = r.world.film, r.world.cluster.Moves(), r.world.cluster.Scalables()
	return err
}

// govern starts the instances, plays the events that act on them, and stops them at the end of the schedule.
func (r *run) govern(ctx context.Context) {
	playing, end := context.WithTimeout(ctx, r.schedule.Duration)
	defer end()
	var events sync.WaitGroup
	for i, in := range r.instances {
		events.Go(func() {
			time.Sleep(time.Duration(i) * time.Second)
			in.start()
		})
	}
	for _, e := range r.schedule.Events {
		if play := kindOf(e).play; play != nil {
			events.Go(func() {
				if sleep(playing, e.At+tick/2) == nil { // between two ticks, so that the order is certain
					play(r, playing, e)
				}
			})
		}
	}
	events.Go(func() { r.askWhenDelayed(playing) })
	<-playing.Done()
	events.Wait()
	synctest.Wait()
	for _, in := range r.instances {
		r.trace.remembered = append(r.trace.remembered, in.remembers(r.world.departed)...)
	}
	last := r.leader() // or the standby would take over, and begin a plan after the end
	for _, in := range r.instances {
		if in != last {
			in.stop()
		}
	}
	last.stop()
}

// keepTime ticks until ctx ends.
func (r *run) keepTime(ctx context.Context) error {
	for sleep(ctx, tick) == nil {
		if err := r.tick(); err != nil {
			return err
		}
		r.operator.dropPublishers()
		second := now()%time.Second == 0
		for _, in := range r.instances {
			in.tick(second)
		}
		if second {
			r.progress()
		}
	}
	return nil
}

func (r *run) tick() error {
	return errors.Join(r.catchUp(),
		r.cluster.With(context.Background(), func(*simulate.Cluster) { r.conditions.Store(r.world.conditions()) }))
}

// catchUp brings the cluster's clock to that of the bubble.
func (r *run) catchUp() error {
	return r.cluster.AdvanceTo(context.Background(), time.Now())
}

// now returns the bubble's time since the start of Ballast.
func now() time.Duration { return since(time.Now()) }

// record changes the trace.
func (r *run) record(change func(*trace)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r.trace)
}

func (r *run) note(format string, args ...any) {
	r.record(func(t *trace) { t.notes = append(t.notes, note{now(), fmt.Sprintf(format, args...)}) })
}

// ownerOf returns the broker that owns a bundle, or "".
func (r *run) ownerOf(bundle string) string {
	owner, _ := r.cluster.OwnerOf(context.Background(), bundle) // a cluster without brokers has no owners
	return owner
}

// wasReleased reports whether the last request for a bundle asked its owner to release it, or found that done.
func (r *run) wasReleased(bundle string) (released bool) {
	r.record(func(t *trace) {
		for _, x := range t.requests {
			if x.bundle == bundle {
				released = x.released || x.action == unload
			}
		}
	})
	return released
}

// noteRequest records an action as it reaches the cluster.
func (r *run) noteRequest(instance string, sent time.Duration, what action, bundle, source, destination string) {
	r.record(func(t *trace) {
		x, planned := r.inFlight[instance+" "+bundle]
		x.at, x.instance, x.action, x.bundle, x.destination = now(), instance, what, bundle, destination
		if !planned {
			x.begun = t.rescueBegun(x, sent)
			for _, move := range r.inFlight {
				if move.splits && move.instance == instance && event.NamespaceOf(move.bundle) == event.NamespaceOf(bundle) {
					x.begun, x.why = move.begun, move.why
				}
			}
		}
		x.source, x.released = cmp.Or(source, x.source), source == ""
		if t.requests = append(t.requests, x); planned {
			r.inFlight[instance+" "+bundle] = x
		}
	})
}

// readLeftovers reads the settings that differ from those before Ballast, and the incidents of the decision log.
func (r *run) readLeftovers(ctx context.Context, before map[string]string) error {
	after, err := r.cluster.RuntimeConfig(ctx)
	if err != nil {
		return nil // no broker is running, because the schedule ends within an event
	}
	dynamic, err := r.cluster.DynamicConfig(ctx)
	if err != nil {
		return fmt.Errorf("read the cluster's settings: %w", err)
	}
	for _, key := range slices.Sorted(maps.Keys(after)) {
		if _, set := dynamic[key]; set || after[key] != before[key] {
			r.trace.changedSettings = append(r.trace.changedSettings, key+"="+after[key])
		}
	}
	decisions, err := r.cluster.Log().Subscribe(ctx, topics.Decisions, topics.SubscribeOptions{From: topics.Earliest})
	if err != nil {
		return fmt.Errorf("read the decision log: %w", err)
	}
	defer decisions.Close()
	var listed incidentlog.List // as "ballast incidents" reads them
	err = topics.CatchUp(ctx, decisions, func(m topics.Message) {
		if record, err := engine.DecodeRecord(m.Payload); err == nil { // else it is a tombstone
			listed.Add(&record)
		}
	})
	for _, record := range slices.Backward(listed.All()) {
		r.trace.incidents = append(r.trace.incidents, *record.Incident)
	}
	return err
}
