package dashboard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/history"
	"github.com/ballast-lb/ballast/topics/event"
)

// kept is an engine with a topic for the load history.
type kept struct {
	Engine
	topic []history.Kept
	read  chan struct{}
}

func (k *kept) Log(ctx context.Context, _ func(engine.Record)) error { <-ctx.Done(); return ctx.Err() }

func (k *kept) History(ctx context.Context, take func(string, []byte) error, _ <-chan []history.Kept) error {
	for _, x := range k.topic {
		if err := take(x.Key, x.Payload); err != nil {
			return err
		}
	}
	close(k.read)
	<-ctx.Done()
	return ctx.Err()
}

// What the leader writes down every process shows, also after a restart. It is
// less than 1 MB a measure for 1,000 brokers.
func TestThePastIsKept(t *testing.T) {
	snap := &balance.Snapshot{Settings: settings.Defaults()}
	for i := range 1000 {
		d := event.NewBrokerLoadData()
		d.MaxResourceUsage, d.MsgThroughputIn, d.MsgRateIn = float64(i%97)/100, 1e6*float64(i), 1e3*float64(i%89)
		d.CPU = event.ResourceUsage{Usage: float64(i % 97), Limit: 100}
		snap.Brokers = append(snap.Brokers, balance.Broker{ID: fmt.Sprintf("pulsar-broker-%d:8080", i), Load: &d})
	}
	leader, now := NewHub(About{}), time.Now().Truncate(time.Minute)
	for i := range 3 {
		leader.Ended(
			&engine.Cycle{
				N:        int64(i),
				At:       now.Add(time.Duration(i) * time.Minute).UnixMilli(),
				Mode:     engine.Govern,
				Snapshot: snap.Index(),
			},
		)
	}
	other := &kept{read: make(chan struct{})}
	for range 3 {
		other.topic = append(other.topic, <-leader.past.writes...)
	}
	for _, k := range other.topic {
		if size := len(k.Payload) * 886 / 3; k.Key != "brokers" && size > 1e6 {
			t.Errorf("%d bytes a measure", size)
		}
	}
	h := NewHub(About{})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- h.Run(ctx, other) }()
	<-other.read
	if d := h.loads("usage", "", 0, 0); len(d.From) != 2 || len(d.Rows) != 1000 || d.Values[d.Cells[2*50]] != 0.5 {
		t.Errorf("another process knows %d columns of %d brokers", len(d.From), len(d.Rows))
	}
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

// Which bundles made a broker hot is known for an hour, and publish latency for as long as its load.
func TestWhatABrokerCarriedThen(t *testing.T) {
	h, begin := NewHub(About{}), time.Now().Add(-10*time.Minute).Truncate(time.Minute)
	for i, traffic := range []float64{9e6, 1e6, 1e6} {
		snap := snapshot()
		snap.Bundles[2].Stats.MsgThroughputOut = traffic
		h.Ended(&engine.Cycle{N: int64(i + 1), At: begin.Add(time.Duration(i) * time.Minute).UnixMilli(), Snapshot: snap,
			Harm: &guard.Harm{Brokers: []guard.Clients{{Broker: "b-0.pulsar:8080", Latency: 4 * traffic / 1e6}}}})
	}
	for minute, want := range map[int]string{0: "t/n/c", 1: "t/n/a", 2: "t/n/a", -60: "t/n/a"} {
		d, err := h.carried("b-0.pulsar:8080", begin.Add(time.Duration(minute)*time.Minute).UnixMilli(), 1)
		if err != nil || len(d.Bundles) != 1 || d.Bundles[0].Bundle != want {
			t.Errorf("minute %d: %+v, %v; want %s", minute, d, err, want)
		}
	}
	of := h.loads("usage", "b-0.pulsar:8080", 0, 0)
	at := slices.Index(of.Rows, "t/n/c")
	if at < 0 || of.Measure != "throughput" || len(of.From) != 3 || slices.Contains(of.Rows, "t/n/d") {
		t.Fatalf("its bundles over time are %+v", of.Grid)
	}
	if was := of.Values[of.Cells[3*at]]; was < 12.5e6 || was > 13.5e6 {
		t.Errorf("t/n/c had %v bytes/s", was)
	}
	g := h.loads("latency", "", 0, 0)
	if was := g.Values[g.Cells[0]]; was < 34e3 || was > 38e3 || g.Cells[len(g.From)] != 255 {
		t.Errorf("latency was %v µs", was)
	}
}

// other is an engine of a process that stands by: another one writes the log.
type other struct {
	kept
	records []engine.Record
	told    chan struct{}
}

func (o *other) Log(ctx context.Context, take func(engine.Record)) error {
	for _, r := range o.records {
		take(r)
	}
	close(o.told)
	<-ctx.Done()
	return ctx.Err()
}

func (o *other) Look(context.Context) (*balance.Snapshot, error) { return snapshot(), nil }

// A process that stands by shows what the leader does, from the log and from its own look at the cluster.
func TestStandby(t *testing.T) {
	at := time.Now().UnixMilli()
	p := plan.Plan{Strategy: "S", Decisions: []plan.Decision{move()}}
	record := func(kind engine.Kind, cycle int64) engine.Record {
		return engine.Record{
			Version:  engine.RecordVersion,
			Kind:     kind,
			At:       at,
			Instance: "anna",
			Epoch:    3,
			Cycle:    cycle,
			Mode:     engine.Govern,
		}
	}
	leads, planned, came, paused := record(
		engine.KindLeader,
		0,
	), record(
		engine.KindPlan,
		8,
	), record(
		engine.KindOutcome,
		8,
	), record(
		engine.KindPause,
		8,
	)
	leads.Leader = &engine.Leadership{What: engine.Leads}
	planned.Plan, planned.Verdict = &p, &guard.Verdict{Run: p.Decisions}
	came.Outcome = &engine.Outcome{Decision: move(), Result: engine.Done, Owner: "b-1.pulsar:8080", Millis: 120}
	paused.Pause = &engine.Pause{On: true, Reason: "lunch"}
	e := &other{
		kept:    kept{read: make(chan struct{})},
		records: []engine.Record{leads, planned, came, paused},
		told:    make(chan struct{}),
	}
	h := NewHub(About{Mode: engine.Govern, Instance: "ben"})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- h.Run(ctx, e) }()
	<-e.told
	for {
		now, changed := h.Latest()
		if now.Moved.Bundles == 1 && now.Pause != nil {
			if now.Leader != "anna" || now.Cycle != 8 || len(now.Brokers) != 2 || len(now.Entries) != 3 ||
				now.Entries[1].Text != "1 bundle moved with 2 topics, the slowest in 0.1s" {
				t.Errorf("%+v", now)
			}
			break
		}
		<-changed
	}
	if marks := h.loads("usage", "", 0, 0).Marks; len(marks) != 4 {
		t.Errorf("the map shows %+v", marks)
	}
	of := h.loads("usage", "b-1.pulsar:8080", 0, 0).Marks
	if i := slices.IndexFunc(of, func(m Mark) bool { return m.Row != "" }); len(of) != 3 || of[i].Row != move().Bundle ||
		of[i].What != "took" {
		t.Errorf("the map of one broker shows %+v", of)
	}
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

// A leader that was killed does not say so: after a while nobody leads any more.
func TestADeadLeaderLeadsNoMore(t *testing.T) {
	for age, want := range map[time.Duration]string{time.Minute: "anna", time.Hour: ""} {
		h := NewHub(About{Mode: engine.Advise, Instance: "ben"})
		at := time.Now().Add(-age).UnixMilli()
		h.log.add(engine.Record{Kind: engine.KindLeader, At: at, Instance: "anna",
			Leader: &engine.Leadership{What: engine.Leads}})
		h.Ended(&engine.Cycle{N: 1, At: time.Now().UnixMilli(), Mode: engine.Advise, Snapshot: snapshot()})
		if now, _ := h.Latest(); now.Leader != want {
			t.Errorf("%q leads %v after its last record, want %q", now.Leader, age, want)
		}
	}
}

// The engine writes what came of a cycle into it while the pages show it.
func TestTheEngineGoesOn(t *testing.T) {
	h := NewHub(About{Mode: engine.Govern})
	cy := &engine.Cycle{N: 1, Mode: engine.Govern, Snapshot: snapshot(),
		Verdict: guard.Verdict{Run: []plan.Decision{move()}}}
	h.Planned(cy)
	read := make(chan struct{})
	go func() {
		defer close(read)
		for range 100 {
			h.log.add(engine.Record{Kind: engine.KindPause, Pause: &engine.Pause{On: true}})
			h.heard()
		}
	}()
	for range 100 {
		cy.Outcomes = append(cy.Outcomes, engine.Outcome{Decision: move(), Result: engine.Done})
	}
	<-read
	h.Ended(cy)
}
