package engine_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

const wholeSegment, halfSegment = "segment://t/n/clicks/0000-ffff-0", "segment://t/n/clicks/0000-7fff-1"

// hotSegment is a topic with 190 MB/s on the first of three brokers, which 200 MB/s fill.
type hotSegment struct {
	cores       []float64
	others      float64 // MB/s on each other broker
	contributor culprit.Contributor
}

func newHotSegment() *hotSegment {
	return &hotSegment{cores: []float64{8, 8, 8}, others: 10, contributor: culprit.Contributor{Namespace: "t/n",
		Topic: "topic://t/n/clicks", During: 190e6, BytesIn: 95e6, BytesOut: 95e6, MessagesIn: 95e3, PartitionsHere: 1,
		Segment: wholeSegment, SegmentShare: 1}}
}

func (h *hotSegment) observed(at time.Time) engine.Looked {
	brokers := loadtest.New(h.cores...).Add("t/n", 0, 190, 1).Add("t/o", 1, h.others+5, 1).Add("t/o", 2, h.others, 1)
	brokers.Now, brokers.Bundles[0].Name = at.UnixMilli(), "t/n/0x00000000_0xffffffff"
	snap := brokers.Snapshot()
	culprit.Attach(snap, map[string]*culprit.Attribution{loadtest.ID(0): {Pattern: culprit.PatternConcentrated,
		Measure: culprit.MeasureBytes, During: 190e6, Contributors: []culprit.Contributor{h.contributor}}})
	return engine.Looked{Began: at, Look: &cluster.Look{Snapshot: snap}, Segments: culprit.HotSegments(snap),
		Config: map[string]string{"loadBalancerSheddingEnabled": "false"}}
}

func TestSegmentIsSplitOnlyIfNoMoveCanHelp(t *testing.T) {
	for name, change := range map[string]func(*hotSegment, *engine.Options){
		"":                       func(*hotSegment, *engine.Options) {},
		"splits are off":         func(_ *hotSegment, o *engine.Options) { o.Split = engine.SplitOff },
		"its segments can part":  func(h *hotSegment, _ *engine.Options) { h.contributor.SegmentShare = 0.5 },
		"a backlog is read":      func(h *hotSegment, _ *engine.Options) { h.contributor.Reads = true },
		"a larger broker exists": func(h *hotSegment, _ *engine.Options) { h.cores[2] = 32 },
		"no broker has headroom": func(h *hotSegment, _ *engine.Options) { h.others = 150 },
	} {
		h, o := newHotSegment(), engine.Options{Mode: engine.Advise, Manager: stuckStrategy{}, Split: engine.SplitBalance}
		change(h, &o)
		cy, _ := engine.Preview(o, h.observed(t0), engine.State{})
		switch run := cy.Verdict.Run; {
		case name != "" && len(run) > 0:
			t.Errorf("%s: runs %+v", name, run)
		case name == "" && (len(run) != 1 || !run[0].SplitsSegment() || run[0].Topic != wholeSegment ||
			!slices.Equal(run[0].Receivers, []string{loadtest.ID(2), loadtest.ID(1)})):
			t.Errorf("runs %+v, want the split with the idler receiver first", run)
		}
	}
}

func TestSplitThatDidNotHelpIsNotRepeated(t *testing.T) {
	h, now := newHotSegment(), t0
	e := engine.New(engine.Options{Mode: engine.Govern, Manager: stuckStrategy{}, Split: engine.SplitBalance})
	var splits int
	var advice []string
	for range 60 {
		out := e.Step(now, h.observed(now))
		for _, m := range out.Begin {
			e.Step(now, engine.Ended{Key: m.Key, Outcome: engine.Outcome{Decision: m.Decision, Result: engine.Done}})
			splits, h.contributor.Segment = splits+1, halfSegment // one key has all the traffic
		}
		for _, cy := range out.Planned {
			advice = codes(cy.Plan.Advice)
		}
		now = now.Add(time.Minute)
	}
	if splits != 1 || !slices.Contains(advice, "SEGMENT_SPLIT_DID_NOT_HELP") {
		t.Errorf("%d splits, and then the advice %v", splits, advice)
	}
}
