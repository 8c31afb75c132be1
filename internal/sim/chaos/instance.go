package chaos

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/topics"
)

const (
	// restartPause is how long a supervisor waits before it restarts a process that has exited by itself.
	restartPause = 5 * time.Second
	// leaveTimeout is that of "ballast run".
	leaveTimeout = 30 * time.Second
)

// Log receives what the instances log. It is for debugging one schedule, and is set before Play.
var Log slog.Handler = slog.DiscardHandler

// instance is a supervised "ballast run --mode govern --take-over".
type instance struct {
	run  *run
	name string

	mu      sync.Mutex
	process *process // the latest; nil before the first
	cancel  context.CancelFunc
	ended   sync.WaitGroup // of all its processes, including killed ones that are still unwinding
}

// process is one start of an instance. It shares nothing with the earlier ones.
type process struct {
	*network
	sizer status.Sizer

	// These are nil until it has connected, and guarded by instance.mu.
	cluster *connect.Cluster
	views   source.View
	service *leader.Service
}

// start runs the instance until it is stopped or killed.
func (in *instance) start() {
	ctx, cancel := context.WithCancel(context.Background())
	in.mu.Lock()
	defer in.mu.Unlock()
	in.cancel = cancel
	in.ended.Go(func() {
		for ctx.Err() == nil {
			p := &process{network: newNetwork(in.run, in.name)}
			in.mu.Lock()
			in.process = p
			in.mu.Unlock()
			err := in.govern(ctx, p)
			if !p.isKilled() && !errors.Is(err, context.Canceled) {
				in.run.note("%s exits: %v", in.name, err)
			}
			p.kill()
			_ = sleep(ctx, restartPause) // it ends with ctx
		}
	})
}

// stop is SIGTERM, and returns when the instance has exited.
func (in *instance) stop() {
	in.mu.Lock()
	cancel := in.cancel
	in.mu.Unlock()
	cancel()
	in.ended.Wait()
}

// kill is SIGKILL. A goroutine cannot be killed, so the process loses its network and is then told to stop.
func (in *instance) kill() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.process.kill()
	in.cancel()
}

// current returns the process that is running, and its service if it has one yet. Both can be nil.
func (in *instance) current() (*process, *leader.Service) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if p := in.process; p != nil && !p.isKilled() {
		return p, p.service
	}
	return nil, nil
}

func (in *instance) leads() (leads bool) {
	if _, service := in.current(); service != nil {
		_, leads = service.State()
	}
	return leads
}

// options connects a process to the cluster through its network.
func (n *network) options() connect.Options {
	given := map[string]string{"serviceUrl": "simulated://" + serviceAddress}
	return connect.Options{
		Logger:   slog.New(Log).With("instance", n.name),
		Layers:   []settings.Layer{connect.Given(given, "the simulation")},
		Embedded: func(string) (http.RoundTripper, topics.Log) { return n, eventLog{n} }}
}

// govern assembles and runs a process as cmd/ballast does, without its dashboard and metrics.
func (in *instance) govern(ctx context.Context, p *process) error {
	c, err := connect.To(ctx, p.options())
	if err != nil {
		return err
	}
	defer c.Close()
	c.Instance = in.name
	views, unfollow, err := c.Follow(ctx, connect.Following{Publish: true, Keep: true, Estimate: true, Continuous: true})
	if err != nil {
		return err
	}
	defer unfollow()
	options, _, err := c.Engine(engine.Govern)
	if err != nil {
		return err
	}
	options.Seed = in.run.schedule.Seed
	s := c.Service(views, options)
	s.TakeOvers, s.TakeOver = c.TakeOvers(leader.Locked(c.Admin, s.Lock)), true
	s.Retention, s.Leave = engine.DefaultRetention, leaveTimeout
	if reports, ok := views.(*source.Reported); ok {
		s.Leaving = reports.Leave
	}
	s.Stepped = p.observer(s.Stepped, sizing.GoalOf(c.Settings.Ballast))
	in.mu.Lock()
	p.cluster, p.views, p.service = c, views, s
	in.mu.Unlock()

	h := newHub(in.run, c, s)
	stop := connect.Background(ctx, h.countClients, h.watchAsStandby())
	err = s.Run(ctx)
	return errors.Join(err, stop())
}

// stepHook is leader.Service.Stepped.
type stepHook = func(*engine.Engine, time.Time, engine.Event, engine.Effects)

// observer returns a hook that records the steps of the process's engines, and passes them on to next, if any.
func (p *process) observer(next stepHook, goal sizing.Goal) stepHook {
	return func(e *engine.Engine, at time.Time, event engine.Event, out engine.Effects) {
		if next != nil {
			next(e, at, event, out)
		}
		if !p.isKilled() && now() <= p.run.schedule.Duration {
			p.run.record(func(t *trace) { p.recordStep(t, e, event, out, goal) })
		}
	}
}

func (p *process) recordStep(t *trace, e *engine.Engine, event engine.Event, out engine.Effects, goal sizing.Goal) {
	switch x := event.(type) {
	case engine.Elected:
		state := e.State()
		t.elections = append(t.elections,
			election{now(), p.name, state.Pause != nil, slices.Sorted(maps.Keys(state.Drains))})
		maps.DeleteFunc(p.run.inFlight, func(_ string, r request) bool { return r.instance == p.name })
	case engine.Ended:
		o := x.Outcome
		delete(p.run.inFlight, p.name+" "+o.Decision.Bundle)
		if o.Result == engine.Done && o.Owner != "" {
			t.done = append(t.done, request{at: now(), begun: p.run.begun[o.Decision.Bundle], bundle: o.Decision.Bundle,
				destination: o.Owner})
		}
	}
	for _, m := range out.Begin {
		p.run.inFlight[p.name+" "+m.Decision.Bundle] = request{instance: p.name, begun: now(), why: m.Decision.Why,
			splits: m.Decision.SplitsSegment(), bundle: m.Decision.Bundle}
		if m.Until.IsZero() {
			p.run.begun[m.Decision.Bundle] = now()
		}
	}
	for _, planned := range out.Planned {
		if planned.Snapshot == nil {
			continue
		}
		cy := cycle{Cycle: new(*planned), at: now()} // the engine goes on to add outcomes to its own
		load := status.LoadOf(cy.Cycle)
		cy.loads = slices.Clone(load.Brokers)
		cy.shown.Instance, cy.shown.Leader = p.name, p.name
		cy.shown.Update(cy.Cycle, load)
		cy.recommended = p.sizer.Next(load, goal)
		t.cycles = append(t.cycles, cy)
	}
}

// tick lets the brokers notice lost connections. Every second, it also records whom the instance takes for dead.
func (in *instance) tick(second bool) {
	p, service := in.current()
	if p != nil {
		p.dropPublishers()
	}
	if !second || service == nil || service.Liveness == nil {
		return
	}
	for _, broker := range service.Liveness.Dead() {
		in.run.record(func(t *trace) { t.deaths = append(t.deaths, death{now(), in.name, broker}) })
	}
}

// leader returns the instance that leads, or the first if none does.
func (r *run) leader() *instance {
	return r.instances[max(0, slices.IndexFunc(r.instances, (*instance).leads))]
}

// These functions play the events that act on the instances.

func (r *run) stopLeader(ctx context.Context, e Event) {
	in := r.leader()
	in.stop()
	restartAfter(ctx, e.end()-now(), in)
}

func (r *run) killLeader(ctx context.Context, e Event) {
	in := r.leader()
	in.kill()
	restartAfter(ctx, e.For, in)
}

func (r *run) killBoth(ctx context.Context, e Event) {
	for _, in := range r.instances {
		in.kill()
	}
	restartAfter(ctx, e.For, r.instances...)
}

func restartAfter(ctx context.Context, d time.Duration, instances ...*instance) {
	for _, in := range instances {
		if sleep(ctx, d) == nil {
			in.start()
		}
		d = time.Second
	}
}

// cutLeader cuts the leader off from the event's broker, or from all if it has none.
func (r *run) cutLeader(ctx context.Context, e Event) {
	p, _ := r.leader().current()
	if p == nil {
		return
	}
	if e.Broker == 0 {
		p.cutOff(everyBroker)
	} else {
		p.cutOff(r.conditions.Load().ids[e.Broker-1])
	}
	_ = sleep(ctx, e.For) // it ends with ctx
	p.cutOff("")
}
