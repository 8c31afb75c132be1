package rollout

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/util/units"
)

const (
	// ReportEvery is the time between two reports of progress, and two checks for an outage.
	ReportEvery = 10 * time.Second

	// AssumedRestart is how long an estimate allows a broker from its stop until it has registered again.
	AssumedRestart = time.Minute
	batchTime      = 30 * time.Second       // for the gates, the canary and the check of the topics
	bundleTime     = 250 * time.Millisecond // of a drain
)

// estimate sets Takes.
func (p *Plan) estimate() {
	var sum time.Duration
	for i, b := range p.Brokers {
		if sum += time.Duration(b.Bundles) * bundleTime; !p.Batched || i == 0 || b.Batch != p.Brokers[i-1].Batch {
			sum += AssumedRestart + batchTime
		}
	}
	p.Takes = sum.Milliseconds()
}

// About returns an estimate in whole minutes.
func About(d time.Duration) string {
	return "about " + units.Duration(max(time.Minute, d.Round(time.Minute)))
}

// progress is where a rollout is. Its reporter reads it.
type progress struct {
	mu            sync.Mutex
	step          string
	cause, outage plan.LeftOut
	left          int       // brokers that have not been restarted and checked
	ends          time.Time // by estimate
}

func (p *progress) set(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

// enter begins a step.
func (r *Rollout) enter(at *Stopped, step string) {
	at.Step = step
	r.set(func() { r.step, r.cause = step, plan.LeftOut{} })
}

// Waiting notes what the present step waits for. It is safe for concurrent use.
func (r *Rollout) Waiting(cause plan.LeftOut) { r.set(func() { r.cause = cause }) }

// forecast estimates the end from the brokers that are done, or at first from the plan.
func (r *Rollout) forecast(began time.Time, left int) {
	rest := time.Duration(r.Takes) * time.Millisecond
	if done := len(r.Brokers) - left; done > 0 {
		rest = r.Now().Sub(began) / time.Duration(done) * time.Duration(left)
	}
	r.set(func() { r.left, r.ends = left, r.Now().Add(rest) })
}

func (r *Rollout) report() {
	r.mu.Lock()
	defer r.mu.Unlock()
	cause, why := r.cause, ""
	if !r.outage.Why.IsZero() {
		cause = r.outage
	}
	if !cause.Why.IsZero() {
		why = " (" + cause.Why.Code + "): " + strings.TrimPrefix(cause.Broker+": "+cause.Why.Readable(), ": ")
	}
	r.Say("[%s and %s left] %s%s", units.Count(r.left, "broker"), About(r.ends.Sub(r.Now())), r.step, why)
}

// follow reports the progress until stop is called. It looks for outages itself, because the step that waits cannot:
// its reads of Ballast's topics hang, and the leader cannot write to the decision log.
func (r *Rollout) follow(ctx context.Context) (stop func()) {
	reports := Repeat(ctx, ReportEvery, func(context.Context) { r.report() })
	outages := Repeat(ctx, ReportEvery-time.Second, func(ctx context.Context) {
		if r.Outage != nil {
			why := r.Outage(ctx)
			r.set(func() { r.outage.Why = why })
		}
	})
	return func() {
		reports()
		outages()
	}
}

// Repeat calls do after each pause, until stop is called.
func Repeat(ctx context.Context, pause time.Duration, do func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var repeating sync.WaitGroup
	repeating.Go(func() {
		for (cluster.SystemClock{}).Sleep(ctx, pause) == nil {
			do(ctx)
		}
	})
	return func() {
		cancel()
		repeating.Wait()
	}
}
