package engine_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

const wholeSegment, halfSegment = "segment://t/n/clicks/0000-ffff-0", "segment://t/n/clicks/0000-7fff-1"

// hotSegment is a topic with 190 MB/s on the first of three brokers, which 200 MB/s fill.
type hotSegment struct {
	cores   []float64
	own     float64 // MB/s of its bundle in the model
	others  float64 // MB/s on each other broker
	waits   bool
	segment cluster.BusySegment
}

func newHotSegment() *hotSegment {
	return &hotSegment{cores: []float64{8, 8, 8}, own: 190, others: 10,
		segment: cluster.BusySegment{Name: wholeSegment, Rates: segmentRates(190)}}
}

func segmentRates(megabytes float64) cluster.Rates {
	return cluster.Rates{megabytes * 5e5, megabytes * 5e5, megabytes * 1e3}
}

func (h *hotSegment) observed(at time.Time) engine.Looked {
	brokers := loadtest.New(h.cores...).Add("t/n", 0, h.own, 1).Add("t/o", 1, h.others+5, 1).Add("t/o", 2, h.others, 1)
	brokers.Now, brokers.Bundles[0].Name = at.UnixMilli(), "t/n/0x00000000_0xffffffff"
	snap := brokers.Snapshot()
	if h.waits {
		snap.Brokers[0].Delay = balance.Delay{State: balance.DelayWaiting, Cause: loadstate.CauseLink, Wait: 2000}
	}
	look := &cluster.Look{Snapshot: snap, Segments: map[string]cluster.BusySegment{loadtest.ID(0): h.segment}}
	return engine.Looked{Began: at, Look: look, Config: map[string]string{"loadBalancerSheddingEnabled": "false"}}
}

// What a segment is served understates its demand while its clients wait, and overstates it while they catch up.
func TestSegmentWhoseClientsWaitIsJudgedByItsDemand(t *testing.T) {
	for name, c := range map[string]struct {
		served, demand float64
		splits         int
	}{"it shares a full link": {160, 160, 1}, "a move makes room": {130, 130, 0}, "it catches up": {190, 90, 0}} {
		h := newHotSegment()
		h.own, h.segment.Rates, h.waits = c.demand, segmentRates(c.served), true
		o := engine.Options{Mode: engine.Advise, Manager: stuckStrategy{}, Split: engine.SplitBalance}
		if cy, _ := engine.Preview(o, h.observed(t0), engine.State{}); len(cy.Verdict.Run) != c.splits {
			t.Errorf("%s: runs %+v, want %d splits", name, cy.Verdict.Run, c.splits)
		}
	}
}

// The queues that a broker shows can get shorter while those of its paused producers grow.
func TestSegmentUnderBackPressureIsSplit(t *testing.T) {
	for paused, splits := range map[bool]int{true: 1, false: 0} {
		h := newHotSegment()
		h.own, h.segment.Rates = 160, segmentRates(160)
		looked := h.observed(t0)
		source := &looked.Look.Snapshot.Brokers[0]
		source.Delay = balance.Delay{State: balance.DelayCatchingUp, Cause: loadstate.CauseLink,
			Evidence: loadstate.EvidenceQueue, Wait: 500}
		source.Waits = []loadstate.TopicWait{{Topic: wholeSegment, Write: 500, Paused: paused}}
		o := engine.Options{Mode: engine.Advise, Manager: stuckStrategy{}, Split: engine.SplitBalance}
		if cy, _ := engine.Preview(o, looked, engine.State{}); len(cy.Verdict.Run) != splits {
			t.Errorf("paused %v: runs %+v, want %d splits", paused, cy.Verdict.Run, splits)
		}
	}
}

func TestHalvesRestLikeMovedBundles(t *testing.T) {
	h := newHotSegment()
	e := engine.New(engine.Options{Mode: engine.Govern, Manager: stuckStrategy{}, Split: engine.SplitBalance,
		Limits: guard.Limits{BundleCoolDown: 600_000}})
	half := h.observed(t0).Look.Snapshot.Bundles[1]
	split := e.Step(t0, h.observed(t0)).Begin[0]
	e.Step(t0, engine.Ended{Key: split.Key, Outcome: engine.Outcome{Decision: split.Decision, Result: engine.Done,
		Parts: []engine.Part{{Bundle: half.Name, Owner: half.Owner}}}})
	if at := e.State().Guard.Moved[half.Name]; at != t0.UnixMilli() {
		t.Errorf("the cooldown of %s began at %d, want the time of the split", half.Name, at)
	}
}

func TestSegmentThatHasJustArrivedIsNotSplitForItsCatchUp(t *testing.T) {
	for until, splits := range map[int64]int{t0.UnixMilli(): 1, t0.UnixMilli() + 20_000: 0} {
		h := newHotSegment()
		h.own, h.waits = 130, true
		looked := h.observed(t0)
		looked.Look.Snapshot = loadmodel.Reconciled(looked.Look.Snapshot)
		brokers := looked.Look.Snapshot.History.Brokers
		source := brokers[loadtest.ID(0)]
		source.CatchUp.Until = until
		brokers[loadtest.ID(0)] = source
		o := engine.Options{Mode: engine.Advise, Manager: stuckStrategy{}, Split: engine.SplitBalance}
		if cy, _ := engine.Preview(o, looked, engine.State{}); len(cy.Verdict.Run) != splits {
			t.Errorf("runs %+v, want %d splits", cy.Verdict.Run, splits)
		}
	}
}

func TestSegmentIsSplitOnlyIfNoMoveCanHelp(t *testing.T) {
	for name, change := range map[string]func(*hotSegment, *engine.Options){
		"":                       func(*hotSegment, *engine.Options) {},
		"splits are off":         func(_ *hotSegment, o *engine.Options) { o.Split = engine.SplitOff },
		"its segments can part":  func(h *hotSegment, _ *engine.Options) { h.segment.Rates = segmentRates(95) },
		"a backlog is read":      func(h *hotSegment, _ *engine.Options) { h.segment.Rates = segmentRates(10) },
		"a larger broker exists": func(h *hotSegment, _ *engine.Options) { h.cores[2] = 32 },
		"no broker has headroom": func(h *hotSegment, _ *engine.Options) { h.others = 150 },
	} {
		h, o := newHotSegment(), engine.Options{Mode: engine.Advise, Manager: stuckStrategy{}, Split: engine.SplitBalance}
		change(h, &o)
		cy, _ := engine.Preview(o, h.observed(t0), engine.State{})
		switch run := cy.Verdict.Run; {
		case slices.Contains(codes(cy.Plan.Advice), "SEGMENT_NEEDS_SPLIT") != (o.Split == engine.SplitOff):
			t.Errorf("%s: advises %v", name, cy.Plan.Advice)
		case slices.Contains(codes(cy.Plan.Advice), "SEGMENT_HALF_FITS_NOWHERE") != (name == "no broker has headroom"):
			t.Errorf("%s: advises %v", name, cy.Plan.Advice)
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
			splits, h.segment.Name = splits+1, halfSegment // one key has all the traffic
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

// relievingStrategy moves the first broker's bundle in every cycle.
type relievingStrategy struct{ stuckStrategy }

func (relievingStrategy) Shed(snap *balance.Snapshot, st balance.State, _ balance.Rand, _ *plan.Trace) (plan.Plan,
	balance.State) {
	d := plan.Decision{Action: plan.Transfer, Bundle: snap.Bundles[0].Name, Source: loadtest.ID(0),
		Destination: loadtest.ID(2), Topics: 1, Intent: plan.Intent{Kind: plan.Relief, Urgency: plan.Urgent}}
	return plan.Plan{Decisions: []plan.Decision{d}}, st
}

func TestReliefWaitsForASplitAndItsSealedSegment(t *testing.T) {
	h, now := newHotSegment(), t0
	e := engine.New(engine.Options{Mode: engine.Govern, Manager: relievingStrategy{}, Split: engine.SplitBalance})
	var firstMove time.Duration
	var splits int
	for ; firstMove == 0 && now.Sub(t0) < time.Minute; now = now.Add(5 * time.Second) {
		out := e.Step(now, h.observed(now))
		for _, cy := range out.Planned {
			if slices.ContainsFunc(cy.Plan.Decisions, func(d plan.Decision) bool { return !d.SplitsSegment() }) {
				firstMove = now.Sub(t0) + 1
			}
		}
		for _, m := range out.Begin {
			e.Step(now, engine.Ended{Key: m.Key, Outcome: engine.Outcome{Decision: m.Decision, Result: engine.Done}})
			if m.Decision.SplitsSegment() {
				splits++
			}
		}
	}
	if splits != 1 || firstMove < 30*time.Second {
		t.Errorf("%d splits, and the first move after %v; want one split, and a move after 30s", splits, firstMove)
	}
}

func TestSegmentsAreSplitOneAtATime(t *testing.T) {
	const other = "segment://t/m/views/0000-ffff-0"
	observed := func(at time.Time) engine.Looked {
		brokers := loadtest.New(8, 8, 8, 8).Add("t/n", 0, 190, 1).Add("t/m", 1, 190, 1).Add("t/o", 2, 10, 1).
			Add("t/o", 3, 10, 1)
		brokers.Now = at.UnixMilli()
		brokers.Bundles[0].Name, brokers.Bundles[1].Name = "t/n/0x00000000_0xffffffff", "t/m/0x00000000_0xffffffff"
		looked := newHotSegment().observed(at)
		looked.Look.Snapshot = brokers.Snapshot()
		looked.Look.Segments[loadtest.ID(1)] = cluster.BusySegment{Name: other, Rates: segmentRates(190)}
		return looked
	}
	e := engine.New(engine.Options{Mode: engine.Govern, Manager: stuckStrategy{}, Split: engine.SplitBalance})
	first := e.Step(t0, observed(t0)).Begin
	now := t0.Add(5 * time.Second)
	if begun := slices.Concat(first, e.Step(now, observed(now)).Begin); len(begun) != 1 {
		t.Fatalf("began %+v, want one split", begun)
	}
	e.Step(now, engine.Ended{Key: first[0].Key, Outcome: engine.Outcome{Decision: first[0].Decision, Result: engine.Done}})
	now = now.Add(5 * time.Second)
	if next := e.Step(now, observed(now)).Begin; len(next) != 1 || next[0].Decision.Topic != other {
		t.Errorf("then began %+v, want the split of %s", next, other)
	}
}
