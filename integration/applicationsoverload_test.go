//go:build integration

package integration

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

const applicationSurge = 1.25 // of a link

// linkOverload makes one broker's link too slow for its traffic.
type linkOverload struct {
	name    string
	broker  int
	arrange func(t *testing.T, broker int) // places bundles before the balancer starts; nil = nothing
	prepare func(t *testing.T, broker int) // before the rest; nil = nothing
	start   func(t *testing.T, broker int) (end func())
	refill  bool // a subtest waits until Ballast has refilled the broker
}

func (r *applicationRig) overloads() []linkOverload {
	return []linkOverload{
		{name: "surge", broker: 0, start: r.surgeOf(ordersApp, clicksApp)},
		{name: "surge-scheduled", broker: 1, prepare: r.scheduleEverywhere, start: r.surgeBesideScheduled},
		{name: "surge-backpressure", broker: 2, start: r.surgeUnderBackPressure},
		{name: "surge-one-application", broker: 0, arrange: r.dedicate, start: r.surgeAlone},
		{name: "link-falls", broker: 1, start: r.slowLink, refill: true},
	}
}

// surgeOf raises the traffic that some applications have on the broker.
func (r *applicationRig) surgeOf(names ...string) func(*testing.T, int) func() {
	return func(t *testing.T, broker int) func() {
		before := make([]float64, len(r.partitions))
		for i, p := range r.partitions {
			before[i] = p.rate
		}
		r.offerSurge(t, broker, applicationSurge, names...)
		return func() {
			for i, p := range r.partitions {
				p.rate = before[i]
			}
			r.sendRates(t)
		}
	}
}

// scheduleEverywhere makes every broker hold messages of both applications with Shared subscriptions. They fall due
// at once, which makes clients late for a second, so that must not happen while a recovery is being timed.
func (r *applicationRig) scheduleEverywhere(t *testing.T, _ int) {
	until := time.Now().Add(2 * time.Minute).UnixMilli()
	r.clients.do(t, "schedule", clicksApp, scheduleOne, until)
	r.clients.do(t, "schedule", jobsApp, scheduleOne, until)
	r.watch(t, 20*time.Second)
}

func (r *applicationRig) surgeBesideScheduled(t *testing.T, broker int) (end func()) {
	endSurge := r.surgeOf(ordersApp, clicksApp)(t, broker)
	return func() {
		endSurge()
		r.clients.do(t, "schedule", clicksApp, 0, 0)
		r.clients.do(t, "schedule", jobsApp, 0, 0)
	}
}

// surgeUnderBackPressure sends the surge as small entries on one connection. A broker stops reading a connection that
// has 1,000 pending entries, and counts that in publishRateLimitedTimes.
func (r *applicationRig) surgeUnderBackPressure(t *testing.T, broker int) (end func()) {
	endSurge := r.surgeOf(telemetryApp)(t, broker)
	partitions := r.of(telemetryApp)
	topic := partitions[slices.IndexFunc(partitions, func(p *partition) bool { return p.broker == broker })].name
	ctx, cancel := context.WithCancel(t.Context())
	var reader sync.WaitGroup
	t.Cleanup(reader.Wait)
	begun, result := time.Now(), "never"
	reader.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
			var stats struct{ PublishRateLimitedTimes int }
			err := r.c.Brokers()[broker].Get(ctx, adminPathOf(topic)+"/stats?subscriptionBacklogSize=false", &stats)
			if err == nil && stats.PublishRateLimitedTimes > 0 { // a full link or a move can fail a request
				result = "after " + seconds(time.Since(begun)) + "s"
				return
			}
		}
	})
	return func() {
		endSurge()
		cancel()
		reader.Wait()
		harness.Target(t, "publishRateLimitedTimes rose", result, "during the surge", result != "never")
	}
}

// dedicate gives the broker all bundles of one application, and its other bundles to the other brokers.
func (r *applicationRig) dedicate(t *testing.T, broker int) {
	destinations, displaced := map[string]int{}, 0
	for _, p := range r.partitions {
		if _, decided := destinations[p.bundle]; decided {
			continue
		}
		switch {
		case p.app.name == ordersApp:
			destinations[p.bundle] = broker
		case p.home == broker:
			destinations[p.bundle] = (broker + 1 + displaced%2) % len(r.links)
			displaced++
		default:
			destinations[p.bundle] = p.home
		}
	}
	r.settle(t, func(p *partition) int { return destinations[p.bundle] })
}

func (r *applicationRig) surgeAlone(t *testing.T, broker int) (end func()) {
	for _, p := range r.partitions {
		if p.broker == broker && p.app.name != ordersApp {
			t.Errorf("the broker also serves %s, so the scenario does not measure a single application", p.name)
		}
	}
	return r.surgeOf(ordersApp)(t, broker)
}

func (r *applicationRig) slowLink(t *testing.T, broker int) (end func()) {
	r.limit(t, broker, applicationLink/3)
	return func() { r.limit(t, broker, applicationLink) }
}

// overloadResult is how an overload went.
type overloadResult struct {
	relieved bool
	recovery time.Duration
	capacity float64 // of the link meanwhile, in bits per second

	limit         float64 // that Ballast had observed at the end; 0 = none
	shown, actual float64 // the longest wait that Ballast showed, and the clients' own at that time, in seconds
}

// overload plays an overload until every link can carry what it is offered and clients have been well for linkWell,
// or for linkSurgeCap.
func (r *applicationRig) overload(t *testing.T, o linkOverload) (result overloadResult) {
	if o.prepare != nil {
		o.prepare(t, o.broker)
	}
	r.watch(t, durationFrom(t, "BALLAST_REST", 10*time.Second))
	s, label := &r.series, `"`+r.c.Brokers()[o.broker].ID+`"`
	begun, moved, cpu := time.Now(), s.moved, harness.ReadHostCPU(t)
	s.phase = faultPhase
	end := o.start(t, o.broker)
	peak, longest := 0.0, time.Duration(0)
	for !result.relieved && time.Since(begun) < linkSurgeCap+min(r.well(begun), linkWell) {
		r.step(t)
		peak, longest = max(peak, s.sending[o.broker]), max(longest, s.waits[o.broker])
		if shown, _ := s.metrics.value(waitMetric, label); shown > result.shown {
			result.shown, result.actual = shown, s.waits[o.broker].Seconds()
		}
		result.relieved = r.well(begun) >= linkWell && slices.Max(r.offered()) < 1
	}
	result.recovery, result.capacity = s.recovery.Since(begun), r.bits[o.broker]
	result.limit, _ = s.metrics.value(limitMetric, label)
	idle := harness.ReadHostCPU(t).IdleSince(cpu)
	harness.Figure(t, "recovery, s", seconds(result.recovery))
	harness.Figure(t, "topics moved", s.moved-moved)
	harness.Figure(t, "longest wait of clients, s", seconds(longest))
	harness.Target(t, "idle CPU of the host, %", math.Round(100*idle), "at least 25", idle >= 0.25)
	if peak < overloadLevel {
		t.Errorf("the broker used only %.0f%% of its link, so the scenario measures nothing", 100*peak)
	}
	if !result.relieved {
		t.Errorf("clients did not recover in %v: the brokers are offered %s%%, and the late applications are %s",
			linkSurgeCap, percents(r.offered()), r.lateApplications())
	}
	end()
	s.phase = afterPhase
	r.catchUp(t)
	return result
}

func (r *applicationRig) underOracle(t *testing.T, o linkOverload) {
	if o.arrange != nil {
		o.arrange(t, o.broker)
	}
	r.oracle = &oracle{}
	defer func() {
		r.oracle.unloads.Wait()
		r.oracle = nil
		r.statisticsReady = time.Now().Add(linkStatistics)
	}()
	if result := r.overload(t, o); result.relieved {
		r.oracleRecovery[o.name] = result.recovery
	}
}

func (r *applicationRig) underBallast(t *testing.T, o linkOverload) {
	r.stopBallast(t)
	if o.arrange != nil {
		o.arrange(t, o.broker)
	}
	r.startBallast(t, t, o.name)
	defer r.stopBallast(t)
	begun := time.Now()
	result := r.overload(t, o)
	r.intents(t, begun)
	if baseline, found := r.oracleRecovery[o.name]; found {
		later := result.recovery - baseline
		harness.Target(t, "recovery after the oracle's, s", seconds(later), "at most 20",
			result.relieved && later <= 20*time.Second)
	}
	harness.Require(t, "observed limit, Mbit/s", fmt.Sprintf("%.1f", result.limit/1e6),
		fmt.Sprintf("within 20%% of %.1f", result.capacity/1e6), math.Abs(result.limit/result.capacity-1) <= 0.2)
	harness.Target(t, "longest wait shown, s", fmt.Sprintf("%.1f", result.shown),
		fmt.Sprintf("within a factor of two of the clients' %.1f", result.actual),
		result.shown > 0 && result.shown <= 2*result.actual && result.actual <= 2*result.shown)
	if o.refill {
		t.Run("refill", func(t *testing.T) { r.awaitRefill(t, o.broker) })
	}
}

// awaitRefill waits until a repaired broker carries most of its fair share.
func (r *applicationRig) awaitRefill(t *testing.T, broker int) {
	const share, limit = 0.8, 20 * time.Minute
	begun := time.Now()
	for r.offered()[broker] < share*calmLevel {
		if time.Since(begun) > limit {
			t.Fatalf("%v after the repair of broker %d, the brokers are at %s%%", limit, broker+1, percents(r.offered()))
		}
		r.step(t)
	}
	took := time.Since(begun)
	harness.Target(t, "until 80% of its fair share, s", seconds(took), "at most 900", took <= 15*time.Minute)
}
