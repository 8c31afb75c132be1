//go:build integration

package integration

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// Ballast's metrics.
const (
	waitMetric        = "ballast_broker_client_wait_seconds"
	limitMetric       = "ballast_broker_observed_limit_bits_per_second"
	overloadedMetric  = "ballast_overloaded_brokers"
	recommendedMetric = "ballast_recommended_brokers"
)

// blameMetrics are above 0 while Ballast has a limit for a broker, or an alert about brokers is pending.
var blameMetrics = []string{waitMetric, limitMetric, overloadedMetric, "ballast_avoided", "ballast_outage"}

const (
	lateReaction = 10 * time.Second // Ballast is watched for so long after a disturbance, at least
	scheduleOne  = 20               // in so many messages
	limitedShare = 0.72             // of its traffic that a rate limit allows an application
)

// fault is a passing fault of a bookie or a broker.
type fault struct {
	name   string
	broker int // or -1
	length time.Duration
	start  func(*testing.T) (undo func())
}

func (r *applicationRig) faults() []fault {
	const starved = 1 // not the broker of Ballast's admin URL
	return []fault{
		{"slow-bookie", -1, 40 * time.Second, func(t *testing.T) func() { return r.c.SlowOneBookie(t, 4*time.Second) }},
		{"cpu-hiccup", starved, 20 * time.Second, func(t *testing.T) func() {
			return r.c.Brokers()[starved].Quota(t, 0.02)
		}},
	}
}

// survive requires that a fault causes no split and no limit.
func (r *applicationRig) survive(t *testing.T, f fault) {
	r.rest(t)
	begun, longest := time.Now(), time.Duration(0)
	seen := sightings{}
	r.series.phase = faultPhase
	r.series.observe = func() {
		longest = max(longest, slices.Max(r.series.waits))
		seen.note(r.series.metrics, limitMetric)
	}
	undo := f.start(t)
	r.watch(t, disturbanceLength(t, f.length))
	undo()
	r.series.phase, r.lastFault = afterPhase, time.Now()
	r.watch(t, lateReaction)
	r.catchUp(t)
	harness.Require(t, "longest wait of clients, s", seconds(longest), "at least 1", longest >= traffic.Late)
	seen.requireNone(t)
	r.requireNoSplit(t, begun)
}

// nothingRemains requires that the faults have left no limit or delay, ten minutes after the last one at the latest.
func (r *applicationRig) nothingRemains(t *testing.T) {
	if r.lastFault.IsZero() {
		r.stuck = false
		t.Skip("select slow-bookie or cpu-hiccup too")
	}
	for {
		r.step(t)
		seen := sightings{}
		seen.note(r.series.metrics, blameMetrics...)
		if len(seen) == 0 || time.Since(r.lastFault) >= 10*time.Minute {
			harness.Figure(t, "time since the last fault, s", seconds(time.Since(r.lastFault)))
			seen.requireNone(t)
			return
		}
	}
}

// applicationDelay is something that an application does to its own messages.
type applicationDelay struct {
	name   string
	app    string
	length time.Duration
	// start returns the function that ends the delay. That limits the catch-up traffic, which could fill a link.
	start func(t *testing.T, a *application, length time.Duration) (end func())
}

func (r *applicationRig) applicationDelays() []applicationDelay {
	const usual = 50 * time.Second
	return []applicationDelay{
		{"scheduled", jobsApp, usual, r.scheduleMessages},
		{"dispatch-limit", jobsApp, usual, r.limitRate("dispatchRate", dispatchPolicy)},
		{"publish-limit", jobsApp, usual, r.limitRate("publishRate", publishPolicy)},
		{"commits", paymentsApp, 70 * time.Second, r.commitRarely},
		{"slow-consumer", jobsApp, usual, r.consumeSlowly},
		{"cold-read", jobsApp, usual, r.readColdData},
		{"key-shared", sessionsApp, usual, r.stallConsumer},
	}
}

// leaveAlone requires that Ballast blames no broker for an application's delay.
func (r *applicationRig) leaveAlone(t *testing.T, q applicationDelay) {
	r.rest(t)
	begun, length := time.Now(), disturbanceLength(t, q.length)
	recommended, _ := r.series.metrics.value(recommendedMetric, "")
	seen, longest, held := sightings{}, time.Duration(0), 0
	r.series.phase = faultPhase
	r.series.observe = func() {
		longest = max(longest, longestWait(r.of(q.app), r.series.affected))
		held = max(held, sumOver(r.of(q.app), func(p *partition) int { return p.Held }))
		seen.note(r.series.metrics, blameMetrics...)
		if count, _ := r.series.metrics.value(recommendedMetric, ""); count != recommended {
			seen[fmt.Sprintf("%s, which was %v,", recommendedMetric, recommended)] = count
		}
	}
	end := q.start(t, r.app(q.app), length)
	r.watch(t, length-5*time.Second)
	r.requireOpenGate(t)
	r.watch(t, length-time.Since(begun))
	r.series.phase = afterPhase
	ended := time.Now()
	end()
	r.watch(t, lateReaction-time.Since(ended))

	harness.Figure(t, "longest wait of the application, s", seconds(longest))
	harness.Figure(t, "most messages held on purpose", held)
	if longest < traffic.Late && held == 0 {
		t.Error("no message was late or held, so the scenario measures nothing")
	}
	seen.requireNone(t)
	for _, d := range r.requireNoSplit(t, begun) {
		if outcome.ClassOf(d.Why) == outcome.Urgent {
			t.Errorf("%s left %s because of delay or overload: %s", d.Bundle, d.Source, d.Why.Text)
		}
	}
}

// scheduleMessages holds some messages until shortly after the disturbance.
func (r *applicationRig) scheduleMessages(t *testing.T, a *application, length time.Duration) (end func()) {
	r.clients.do(t, "schedule", a.name, scheduleOne, time.Now().Add(length+10*time.Second).UnixMilli())
	return func() {
		r.clients.do(t, "schedule", a.name, 0, 0)
		r.catchUp(t)
	}
}

func dispatchPolicy(rate int) map[string]int {
	return map[string]int{"dispatchThrottlingRateInMsg": rate, "dispatchThrottlingRateInByte": -1,
		"ratePeriodInSecond": 1}
}

func publishPolicy(rate int) map[string]int {
	return map[string]int{"publishThrottlingRateInMsg": rate, "publishThrottlingRateInByte": -1}
}

// limitRate sets a namespace policy that limits the messages per second of each partition.
func (r *applicationRig) limitRate(name string,
	policy func(rate int) map[string]int) func(*testing.T, *application, time.Duration) func() {
	return func(t *testing.T, a *application, _ time.Duration) func() {
		rate := r.of(a.name)[0].rate
		a.setPolicy(t, r.c, name, policy(int(limitedShare*rate)))
		return func() {
			a.setPolicy(t, r.c, name, policy(int(3*rate)))
			r.catchUp(t)
			a.removePolicy(t, r.c, name)
		}
	}
}

func (r *applicationRig) commitRarely(t *testing.T, a *application, _ time.Duration) (end func()) {
	r.clients.do(t, "commit", a.name, (30 * time.Second).Milliseconds())
	return func() {
		r.clients.do(t, "commit", a.name, 0)
		r.catchUp(t)
	}
}

// pace limits each consumer of an application to a multiple of its share of the traffic. 0 removes the limit.
func (r *applicationRig) pace(t *testing.T, a *application, multiple float64) {
	share := r.of(a.name)[0].rate * float64(len(a.Partitions)) / float64(a.consumers)
	r.clients.do(t, "pace", a.name, multiple*share)
}

// catchUpGently lets an application's consumers read their backlog with at most a fifth of a link.
func (r *applicationRig) catchUpGently(t *testing.T, a *application) {
	r.pace(t, a, 6)
	r.clients.do(t, "stall", a.name, false)
	r.catchUp(t)
	r.pace(t, a, 0)
}

func (r *applicationRig) consumeSlowly(t *testing.T, a *application, _ time.Duration) (end func()) {
	undo := r.c.Delay(t, harness.Path{To: r.c.Brokers()[a.homes[0]], Port: 8080}, 300*time.Millisecond)
	r.pace(t, a, 0.3)
	return func() {
		undo()
		r.catchUpGently(t, a)
	}
}

// readColdData rewinds the subscription by ten minutes, or to its start. It then skips what it had read before.
func (r *applicationRig) readColdData(t *testing.T, a *application, _ time.Duration) (end func()) {
	read := time.Now().Add(-5 * time.Second)
	r.pace(t, a, 0.8)
	a.rewind(t, r.c, read.Add(-10*time.Minute))
	return func() {
		a.rewind(t, r.c, read)
		r.catchUpGently(t, a)
	}
}

func (r *applicationRig) stallConsumer(t *testing.T, a *application, _ time.Duration) (end func()) {
	r.clients.do(t, "stall", a.name, true)
	return func() { r.catchUpGently(t, a) }
}

// sightings has the highest value of each metric that was above 0.
type sightings map[string]float64

func (s sightings) note(metrics exposition, names ...string) {
	for _, name := range names {
		if value, _ := metrics.value(name, ""); value > s[name] {
			s[name] = value
		}
	}
}

func (s sightings) requireNone(t *testing.T) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(s)) {
		t.Errorf("%s reached %v", name, s[name])
	}
}

func (r *applicationRig) requireOpenGate(t *testing.T) {
	t.Helper()
	gate := start(t, r.c, "restart-gate", "--brokers", fmt.Sprint(len(r.links)))
	r.await(t, "restart-gate has answered", func() bool {
		select {
		case <-gate.done:
			return true
		default:
			return false
		}
	})
	if code := gate.wait(t); code != 0 {
		stdout, stderr := gate.text()
		t.Errorf("restart-gate exited with code %d: %s%s", code, stdout, stderr)
	}
}

// requireNoSplit fails if Ballast has begun a split. It returns the moves that it has begun.
func (r *applicationRig) requireNoSplit(t *testing.T, since time.Time) (moves []plan.Decision) {
	t.Helper()
	for _, d := range r.intents(t, since) {
		if d.Action == plan.Split {
			t.Errorf("%s was split: %s", d.Bundle, d.Why.Text)
		} else {
			moves = append(moves, d)
		}
	}
	return moves
}

// intents returns the moves and splits that Ballast has begun, and reports their reasons.
func (r *applicationRig) intents(t *testing.T, since time.Time) (all []plan.Decision) {
	t.Helper()
	reasons := map[string]int{}
	for _, record := range decisions(t, r.c, since) {
		if record.Kind == engine.KindIntent {
			all = append(all, *record.Decision)
			reasons[record.Decision.Why.Code]++
		}
	}
	harness.Figure(t, "actions by reason", strings.TrimPrefix(fmt.Sprint(reasons), "map"))
	return all
}
