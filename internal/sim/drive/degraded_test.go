package drive_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// The faults of the schedule that also runs on real brokers, besides crash. All but starved are cluster-wide.
const (
	readOnlyBookies faultKind = "read-only-bookies" // health checks fail, and no topic loads
	frozenBookies   faultKind = "frozen-bookies"    // also, nothing can be written to a topic
	frozenMetadata  faultKind = "frozen-metadata"   // like readOnlyBookies, and unloads hang
	starved         faultKind = "starved"           // another process takes stolenCPU, and the admin API is slow
	slowLoads       faultKind = "slow-loads"        // the topics of slowNamespace take loadTime
	leaderKill      faultKind = "leader-kill"       // the leader writes nothing more, and the next one reads the log

	everywhere    = "all brokers"
	stolenCPU     = 0.4
	slowNamespace = "shop/orders"
	loadTime      = 45 * time.Second
)

var outages = []faultKind{readOnlyBookies, frozenBookies, frozenMetadata}

// TestInvariantsWhenDegraded is TestInvariants with one more fault, and a surge or a drain during it.
func TestInvariantsWhenDegraded(t *testing.T) {
	rounds, seed := 1, uint64(0)
	if os.Getenv("BALLAST_FULL") != "" {
		rounds = 30
	}
	for range rounds {
		for _, kind := range append(slices.Clone(outages), starved, slowLoads, crash, leaderKill) {
			for _, manager := range []simulate.Kind{simulate.Extensible, simulate.Modular} {
				for _, during := range []string{"surge", "drain"} {
					seed++
					t.Run(fmt.Sprint("seed=", seed, ",", kind, ",", during), func(t *testing.T) {
						w := newWorld(seed)
						w.kind = manager
						w.degrade(rand.New(rand.NewPCG(seed, 2)), kind, during == "drain")
						runAudit(t, w)
					})
				}
			}
		}
	}
}

// degrade adds a fault to a world, and a drain or the world's surge shortly after it has begun.
func (w *world) degrade(rnd *rand.Rand, kind faultKind, drained bool) {
	seconds := func(low, high int) time.Duration { return time.Duration(low+rnd.IntN(high-low)) * time.Second }
	ids := slices.Sorted(maps.Keys(w.cores))
	f := fault{kind: kind, broker: everywhere, from: seconds(60, 180)}
	f.to = f.from + seconds(90, 180)
	at := f.from + seconds(0, 20)
	switch kind {
	case frozenBookies:
		w.change(f.from, func(c *simulate.Cluster) error { c.Silence(topics.ServiceUnitState, f.to-f.from); return nil })
	case frozenMetadata:
		for at, hang := range map[time.Duration]float64{f.from: 1, f.to: 0} {
			w.change(at, func(c *simulate.Cluster) error { c.SetAdminFaults(simulate.AdminFaults{Hang: hang}); return nil })
		}
	case starved:
		f.broker, f.to = ids[rnd.IntN(len(ids))], 2*worldDuration
		w.change(f.from, func(c *simulate.Cluster) error {
			c.SetBackgrounds([]simulate.Broker{{ID: f.broker,
				Background: simulate.Background{CPU: 100 * stolenCPU * w.cores[f.broker]}}})
			return nil
		})
	case slowLoads:
		f.to = 2 * worldDuration
	case crash:
		f.broker = ids[rnd.IntN(len(ids))]
		for _, other := range w.faults {
			if other.kind == crash || other.kind == flapping { // one crash at a time
				f.broker, f.from = other.broker, other.to
				at = f.from + seconds(0, 20)
			}
		}
	case leaderKill: // here the surge or the drain comes first, so that the kill interrupts its moves
		f.from = at + seconds(1, 20)
		f.to = untilAWrite
	default:
	}
	if w.addFault(f); drained {
		args := engine.DrainArgs{Broker: ids[rnd.IntN(len(ids))]}
		w.send(at, engine.CommandDrain, args)
		w.send(at+5*time.Minute, engine.CommandUndrain, args)
		return
	}
	w.surgeAt, w.surge, w.scenario.Changes[0].After = at, max(w.surge, 2), at
}

// Contact shows that a starved broker answers slowly.
func (w *world) Contact(broker string) cluster.Contact {
	contact := w.Embedded.Contact(broker)
	if w.has(broker, 0, starved) {
		contact.Delay = 6 * time.Second
	}
	return contact
}

// load holds a request about a bundle's topic until that is loaded, or fails it during an outage.
func (w *world) load(ctx context.Context, bundle string) error {
	var arrived time.Duration
	err := w.With(ctx, func(c *simulate.Cluster) {
		for _, m := range c.Moves() {
			if m.Bundle == bundle {
				arrived = since(m.At)
			}
		}
	})
	switch age := w.now() - arrived; {
	case w.has(everywhere, age, outages...):
		return errors.New("cannot create a ledger")
	case w.has(everywhere, age, slowLoads) && event.NamespaceOf(bundle) == slowNamespace && age < loadTime:
		return w.clock.Sleep(ctx, loadTime-age)
	}
	return err
}

// attach makes the leader's writes fail during faults, and has it observe the cluster meanwhile, as a standby does.
func (w *world) attach(s *leader.Service) {
	w.clock, s.Log = s.Clock, faultyLog{s.Log, w}
	s.Lock = leader.NewLock(s.Log, topics.Leader, s.Engine.Instance, 5*time.Second, w.Now)
	s.Clock = standbyClock{s.Clock, w, s.Viewer}
}

type faultyLog struct {
	topics.Log
	w *world
}

func (l faultyLog) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	p, err := l.Log.Publisher(ctx, topic, o)
	if err != nil {
		return nil, err
	}
	return faultyPublisher{p, l.w}, nil
}

// untilAWrite is the end of a kill that no write has met yet. A long move can keep the leader from writing.
const untilAWrite = 3 * worldDuration

type faultyPublisher struct {
	topics.Publisher
	w *world
}

func (p faultyPublisher) Publish(ctx context.Context, key string, payload []byte) (topics.MessageID, error) {
	for i, f := range p.w.faults {
		if now := p.w.now(); f.kind == leaderKill && f.to == untilAWrite && now >= f.from {
			p.w.faults[i].to = max(f.from+10*time.Second, now+time.Second)
		}
	}
	if p.w.has(everywhere, 0, frozenBookies, leaderKill) {
		return topics.MessageID{}, errors.New("the send timed out")
	}
	return p.Publisher.Publish(ctx, key, payload)
}

type standbyClock struct {
	cluster.Clock
	w      *world
	viewer cluster.Viewer
}

func (c standbyClock) Sleep(ctx context.Context, d time.Duration) error {
	if c.w.has(everywhere, 0, frozenBookies) {
		_, _ = c.viewer.Look(ctx, c.Now()) // only its health checks matter
	}
	return c.Clock.Sleep(ctx, d)
}

// checkFailover: a leader inherits the drains, the pause and the costs that its predecessor had stored.
func (a *audit) checkFailover(leader *engine.Engine, e engine.Event) {
	now, before := leader.State(), a.state
	if _, elected := e.(engine.Elected); elected {
		a.history = append(a.history, fmt.Sprint(a.now(), " elected"))
		if a.elections++; fmt.Sprint(now.Drains, now.Pause, now.Costs) != fmt.Sprint(before.Drains, before.Pause,
			before.Costs) {
			a.fail("the next leader has %v and %v instead of %v and %v", now.Drains, now.Pause, before.Drains, before.Pause)
		}
	}
	if !a.has(everywhere, 0, frozenBookies, leaderKill) {
		a.state = now
	}
}

// checkDegradedOutcome: nothing is unloaded into an outage or sent to a starved broker, and a bundle that only loads
// slowly is unloaded once.
func (a *audit) checkDegradedOutcome(o engine.Outcome) {
	const healthAge = 3 * time.Second
	d, took := o.Decision, time.Duration(o.Millis)*time.Millisecond
	if o.Result == engine.Skipped || o.Inherited {
		return
	}
	for _, f := range a.faults {
		if began := a.now() - took; slices.Contains(outages, f.kind) && began > f.from+healthAge && began < f.to {
			a.fail("%s was unloaded at %v, during %s", d.Bundle, began, f.kind)
		}
	}
	if a.has(d.Destination, took+time.Minute, starved) && !guard.ForADrain(d) {
		a.fail("%s was sent to the starved %s", d.Bundle, d.Destination)
	}
	if !a.has(everywhere, took, slowLoads) || event.NamespaceOf(d.Bundle) != slowNamespace {
		return
	}
	if !a.troubled(d.Source) && !a.troubled(d.Destination) && (o.Result != engine.Done || o.Attempts > 1) &&
		a.now() < worldDuration {
		a.fail("%s only loads slowly, but is %s after %d unloads", d.Bundle, o.Result, o.Attempts)
	}
	for broker := range a.fixable {
		a.fixable[broker] += took // the simulated leader does nothing else meanwhile
	}
}

// checkOutage: within ten cycles the verdict names an outage and the gate is closed. For two minutes afterwards,
// nothing moves for balance alone.
func (a *audit) checkOutage(cy *engine.Cycle) {
	if a.has(everywhere, 0, outages...) {
		a.inOutage++
		gate := drain.Gate(drain.Facts{Snapshot: cy.Snapshot, CaughtUp: true, Frozen: cy.Frozen})
		if a.inOutage >= 10 && (len(gate) == 0 || len(cy.Frozen) == 0 && !placement.IsOutage(cy.Plan.Outcome.Code)) {
			a.fail("the outage is not noticed: %v; the gate says %v", cy.Plan.Outcome, gate)
		}
		return
	}
	justEnded := func(f fault) bool {
		return slices.Contains(outages, f.kind) && a.now() >= f.to && a.now() < f.to+2*time.Minute
	}
	if !slices.ContainsFunc(a.faults, justEnded) || slices.Max(slices.Collect(maps.Values(a.utilization(a.owner)))) > 0.8 {
		return
	}
	for _, d := range cy.Verdict.Run {
		if reported, _ := cy.Snapshot.Brokers[cy.Snapshot.BrokerIndex(d.Source)].Resources(); !guard.Ordered(d) &&
			reported.CPU.Usage < 0.8*reported.CPU.Limit {
			a.fail("%s moves while clients catch up: %v", d.Bundle, d.Why)
		}
	}
}

// checkFaultsWereMet: the run has exercised the faults that it was given.
func (a *audit) checkFaultsWereMet() {
	for _, f := range a.faults {
		if (f.kind == frozenBookies || f.kind == leaderKill) && a.elections < 2 ||
			f.kind == readOnlyBookies && a.inOutage < 10 {
			a.fail("%s led to %d elections and %d cycles in an outage", f.kind, a.elections, a.inOutage)
		}
	}
}
