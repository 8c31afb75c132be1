package replay

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/recording"
)

type emptyViewer struct{ cluster.Owners }

func (emptyViewer) Look(_ context.Context, now time.Time) (*cluster.Look, error) {
	return &cluster.Look{Snapshot: &balance.Snapshot{Now: now.UnixMilli()}}, nil
}

func TestRecorderSamplesWhileMovesRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, begun := t.TempDir(), time.Now()
		r, e := &Recorder{Writer: newWriter(t, dir, 0)}, engine.New(engine.Options{})
		observe := func(age time.Duration, moving bool) {
			look, _ := emptyViewer{}.Look(t.Context(), time.Now().Add(-age))
			r.Stepped(e, time.Now(), engine.Looked{Look: look}, engine.Effects{})
			r.mu.Lock()
			defer r.mu.Unlock()
			r.moving = moving
		}
		go r.SampleMoves(t.Context(), emptyViewer{}, 5*time.Second)
		observe(0, true)
		time.Sleep(17 * time.Second)
		observe(3*time.Second, false) // it began before the latest sample
		time.Sleep(13 * time.Second)
		observe(0, true)
		r.Stepped(e, time.Now(), engine.Left{}, engine.Effects{})
		time.Sleep(time.Minute)
		check(t, r.Writer.Close())

		var got []int64
		samples := open(t, dir).Samples()
		for samples.Next() {
			got = append(got, samples.Sample().At-begun.UnixMilli())
		}
		if !slices.Equal(got, []int64{0, 5000, 10_000, 15_000, 30_000}) || len(samples.Gaps()) > 0 {
			t.Errorf("samples at %v ms, gaps %v", got, samples.Gaps())
		}
	})
}

func TestRecordedOwnersStayUntilASampleShowsTheChange(t *testing.T) {
	const before, after = time.Minute, 3 * time.Minute
	c := compare(t, synthesize(t, 4*time.Minute, func(at time.Duration) *recording.Sample {
		if at > before && at < after {
			return nil
		}
		return sampleOf(at, 2, []recording.Bundle{bundle(0, 0, 2000), bundle(1, int(at/after), 2000)})
	}), Options{})
	for _, p := range c.Recorded.Timeline {
		if moved := p.At.Sub(c.From) >= after; moved != (p.Imbalance < 1.5) || moved != (p.TopicsMoved == 5) {
			t.Errorf("after %v: %+v", p.At.Sub(c.From), p)
		}
	}
	near(t, "mean imbalance", c.Recorded.MeanImbalance, 1.75)
}
