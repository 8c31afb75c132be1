package replay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/recording"
)

// Recorder records the steps of a process's engines, and a sample for each observation.
type Recorder struct {
	Writer  *recording.Writer
	Secrets []string // masked wherever they appear, such as in an error message from a proxy

	engine *engine.Engine
	inputs inputStream

	mu        sync.Mutex
	moving    bool  // the engine leads and has moves queued or in flight
	sampledAt int64 // Unix ms of the latest sample
	filled    bool  // that sample is from SampleMoves
}

// Stepped is the hook of leader.Service. It must see every step of an engine, from the first. Failures go to the
// Writer.
func (r *Recorder) Stepped(e *engine.Engine, now time.Time, event engine.Event, out engine.Effects) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, left := event.(engine.Left)
	r.moving = !left && len(e.State().Queue)+len(e.State().Begun) > 0
	if e != r.engine {
		r.engine, r.inputs = e, inputStream{}
		r.writeEngine(now, "", nil)
	}
	r.Writer.WriteStep(now, func() (recording.Step, error) {
		name, input, inputErr := r.inputs.encode(event)
		decided, err := encodeDecisions(out)
		return recording.Step{Event: name, Input: r.mask(input), Decisions: r.mask(decided)}, errors.Join(inputErr, err)
	})
	if snap := snapshotOf(event); snap != nil && (!r.filled || snap.Now > r.sampledAt) {
		r.Writer.WriteSample(recording.SampleOf(snap))
		r.sampledAt, r.filled = snap.Now, false
	} else if snap != nil {
		r.filled = false // a slow observation was overtaken; an older sample would read as a step of the clock
	}
	if r.Writer.NeedsEngine() {
		checkpoint, err := codec.Dump(e)
		r.writeEngine(now, checkpoint, err)
	}
}

// SampleMoves keeps the samples at most an interval apart while moves run, when the engine does not observe the
// cluster. It returns when ctx ends. A failed observation leaves a gap; the engine reports the cause.
func (r *Recorder) SampleMoves(ctx context.Context, viewer cluster.Viewer, interval time.Duration) {
	const checks = 10 // per interval
	due := func(now time.Time) bool {
		return r.moving && now.Sub(time.UnixMilli(r.sampledAt)) > interval-interval/checks
	}
	for ticks := time.Tick(interval / checks); ; {
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
		now := time.Now()
		r.mu.Lock()
		wanted := due(now)
		r.mu.Unlock()
		if !wanted {
			continue
		}
		look, err := viewer.Look(ctx, now)
		r.mu.Lock()
		if due(now) { // the engine has not observed meanwhile
			if r.sampledAt, r.filled = now.UnixMilli(), true; err == nil {
				r.Writer.AppendSample(recording.SampleOf(look.Snapshot))
				r.sampledAt = max(r.sampledAt, look.Snapshot.Now)
			}
		}
		r.mu.Unlock()
	}
}

func (r *Recorder) writeEngine(now time.Time, checkpoint string, checkpointErr error) {
	r.inputs.previous = observation{}
	options, err := codec.Diff(nil, new(r.engine.Options()))
	if err = errors.Join(err, checkpointErr); err != nil {
		r.Writer.Fail(fmt.Errorf("record the engine: %w", err))
		return
	}
	r.Writer.WriteEngine(now, recording.Engine{Options: options, Checkpoint: r.mask(checkpoint)})
}

var (
	urlCredentials = regexp.MustCompile(`://[^/@\s"\\]+@`)
	// Tokens from a file or an OAuth2 issuer rotate, so they are recognized by their form.
	bearerToken = regexp.MustCompile(`Bearer [\w.~+/=-]{12,}`)
	jwt         = regexp.MustCompile(`eyJ[\w-]+\.[\w-]+\.[\w-]+`)
)

// mask removes credentials from JSON text.
func (r *Recorder) mask(text string) string {
	const shortest = 12 // a shorter secret could match a name or a number
	for _, secret := range r.Secrets {
		if quoted, _ := json.Marshal(secret); len(secret) >= shortest {
			text = strings.ReplaceAll(text, string(quoted[1:len(quoted)-1]), "***")
		}
	}
	text = jwt.ReplaceAllString(bearerToken.ReplaceAllString(text, "Bearer ***"), "***")
	return urlCredentials.ReplaceAllString(text, "://***@")
}

// decisions is what a step decided.
type decisions struct {
	Cycles  []plan.Reason   `json:"cycles,omitempty"`  // the outcome of each; an idle cycle stores no record
	Records []engine.Record `json:"records,omitempty"` // as in the decision log, without the engine's state
	Begin   []string        `json:"begin,omitempty"`   // keys of intents
	Stop    []string        `json:"stop,omitempty"`
	Fail    string          `json:"fail,omitempty"`
}

func encodeDecisions(out engine.Effects) (string, error) {
	var d decisions
	for _, cycle := range out.Planned {
		d.Cycles = append(d.Cycles, cycle.Plan.Outcome)
	}
	for _, record := range out.Store {
		record.State, record.Reports = nil, nil
		d.Records = append(d.Records, record)
	}
	for _, move := range out.Begin {
		d.Begin = append(d.Begin, move.Key)
	}
	for _, halt := range out.Stop {
		d.Stop = append(d.Stop, halt.Key)
	}
	if out.Fail != nil {
		d.Fail = out.Fail.Error()
	}
	text, err := json.Marshal(d)
	return string(text), err
}

// Watch records a sample of the cluster at each interval until ctx ends, and returns their number. A failed observation
// is logged and leaves a gap.
func Watch(ctx context.Context, viewer cluster.Viewer, w *recording.Writer, interval time.Duration,
	logger *slog.Logger) (samples int) {
	failing := false
	for ticks := time.Tick(interval); ctx.Err() == nil; {
		look, err := viewer.Look(ctx, time.Now())
		if err == nil {
			w.WriteSample(recording.SampleOf(look.Snapshot))
			samples++
		} else if !failing && ctx.Err() == nil {
			logger.Warn("cannot observe the cluster; retrying", "error", err)
		}
		failing = err != nil
		select {
		case <-ticks:
		case <-ctx.Done():
		}
	}
	return samples
}
