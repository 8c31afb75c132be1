package dashboard

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/topics/event"
)

// snapshot is a cluster of two brokers, of which the first has 30 of 40 MB/s in three bundles.
func snapshot() *balance.Snapshot {
	s := &balance.Snapshot{
		Settings: settings.Defaults(),
		Brokers: []balance.Broker{
			{ID: "b-0.pulsar:8080", Load: &event.BrokerLoadData{MsgThroughputIn: 12e6, MsgThroughputOut: 18e6}},
			{ID: "b-1.pulsar:8080", Load: &event.BrokerLoadData{MsgThroughputIn: 4e6, MsgThroughputOut: 6e6}},
		},
	}
	for i, owner := range []int{0, 0, 0, 1} {
		s.Bundles = append(
			s.Bundles,
			balance.Bundle{Name: "t/n/" + string(rune('a'+i)), Owner: s.Brokers[owner].ID, Known: true,
				Stats: event.NamespaceBundleStats{MsgThroughputIn: 4e6, MsgThroughputOut: 6e6, Topics: 2}},
		)
	}
	return s.Index()
}

func move() plan.Decision {
	return plan.Decision{
		Action:      plan.Transfer,
		Bundle:      "t/n/a",
		Source:      "b-0.pulsar:8080",
		Destination: "b-1.pulsar:8080",
		Throughput:  10e6,
		Topics:      2,
	}
}

func TestVerdicts(t *testing.T) {
	moving := engine.Cycle{
		Mode:     engine.Govern,
		Snapshot: snapshot(),
		Verdict:  guard.Verdict{Run: []plan.Decision{move()}},
	}
	moved := moving
	moved.Outcomes = []engine.Outcome{{Decision: move(), Result: engine.Done, Owner: "b-1.pulsar:8080", Millis: 210}}
	silent := snapshot()
	silent.Brokers[1].Stale = plan.Reason{Code: "X", Text: "b-1.pulsar:8080 does not answer, it may be dead"}
	advised := moving
	advised.Mode = engine.Advise
	for _, c := range []struct {
		name  string
		cycle engine.Cycle
		ended bool
		state string
		want  string
		ratio float64
	}{
		{"moves begin", moving, false, "moving", "Imbalanced: b-0 is at 1.50x its fair share now.", 1.5},
		{"moves ended", moved, true, "even", "Balanced: the most loaded broker is at 1.00x its fair share.", 1},
		{"advice", advised, true, "uneven", "Imbalanced: b-0 is at 1.50x its fair share now.", 1.5},
		{"paused", engine.Cycle{Mode: engine.Govern, Snapshot: snapshot(), Pause: &engine.Pause{Reason: "a test"}}, true,
			"paused", "Paused: a test.", 1.5},
		{"a silent broker", engine.Cycle{Mode: engine.Govern, Snapshot: silent}, true,
			"silent", "b-1 does not answer, it may be dead. It owns 1 bundle.", 1},
		{"a plan waits", engine.Cycle{Mode: engine.Govern, Snapshot: snapshot(),
			Review: &engine.Review{ID: "1-1", Decisions: []plan.Decision{move()}}}, true,
			"review", "Imbalanced: b-0 is at 1.50x its fair share now.", 1.5},
		{"frozen", engine.Cycle{Frozen: []plan.Reason{{Code: "X", Text: "nobody was heard"}}}, true, "frozen",
			"Cannot plan: nobody was heard.", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := NewHub(About{Mode: engine.Govern, Instance: "anna"})
			if h.update(&c.cycle, c.ended, "anna"); h.now.State != c.state || h.now.Verdict != c.want ||
				h.now.MaxMean != c.ratio {
				t.Errorf(
					"%s, %q, %v; want %s, %q, %v",
					h.now.State,
					h.now.Verdict,
					h.now.MaxMean,
					c.state,
					c.want,
					c.ratio,
				)
			}
		})
	}
}

func TestEqualCyclesAreFolded(t *testing.T) {
	h := NewHub(About{})
	quiet := plan.Code{ID: "NOTHING", Template: "nothing to do"}.Because()
	for at := range int64(5) {
		h.Ended(&engine.Cycle{N: at + 1, At: 1000 * at, Plan: plan.Plan{Outcome: quiet}})
	}
	now, _ := h.Latest()
	if len(now.Entries) != 1 || now.Entries[0].Times != 5 || now.Entries[0].From != 0 || now.Entries[0].To != 4000 {
		t.Errorf("five equal cycles are %+v", now.Entries)
	}
}

// A page gets the present document at once, and every newer one.
func TestEvents(t *testing.T) {
	hub := NewHub(About{})
	server := httptest.NewServer(Handler(hub, Options{Engine: &leader{}}))
	defer server.Close()
	r, err := http.Get(server.URL + "/api/v1/events")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	lines := bufio.NewReader(r.Body)
	next := func() (string, error) {
		for {
			line, err := lines.ReadString('\n')
			if err != nil || strings.HasPrefix(line, "data: ") {
				return line, err
			}
		}
	}
	if first, err := next(); err != nil || !strings.Contains(first, "Waiting for load data") {
		t.Fatalf("%s, %v", first, err)
	}
	hub.Ended(&engine.Cycle{N: 1, Snapshot: snapshot()})
	if second, err := next(); err != nil || !strings.Contains(second, "Imbalanced: b-0") {
		t.Fatalf("%s, %v", second, err)
	}
}

// With 1,000 brokers an update stays small.
func TestSizeOfAnUpdate(t *testing.T) {
	snap := &balance.Snapshot{Settings: settings.Defaults()}
	for i := range 1000 {
		id := fmt.Sprintf("pulsar-broker-%d.pulsar-broker.pulsar.svc.cluster.local:8080", i)
		snap.Brokers = append(snap.Brokers, balance.Broker{ID: id})
		for k := range 10 {
			snap.Bundles = append(
				snap.Bundles,
				balance.Bundle{Name: fmt.Sprintf("t/n/%d-%d", i, k), Owner: id, Known: true,
					Stats: event.NamespaceBundleStats{MsgThroughputIn: 12345678.9 * float64(i%17), Topics: 2}},
			)
		}
	}
	var moves []plan.Decision
	for i := range 200 {
		moves = append(moves, plan.Decision{Source: snap.Brokers[i%20].ID, Destination: snap.Brokers[500+i].ID,
			Throughput: 12345678.9, Topics: 2, Why: hindsight.Relieves.Because(plan.N("load", i))})
	}
	h := NewHub(About{Mode: engine.Govern})
	h.Planned(&engine.Cycle{N: 1, Mode: engine.Govern, Snapshot: snap.Index(), Verdict: guard.Verdict{Run: moves}})
	now, _ := h.Latest()
	document, err := json.Marshal(now)
	if err != nil || len(document) > 20_000 {
		t.Errorf("%d bytes, %v", len(document), err)
	}
	planned := 0
	for _, g := range now.Plan {
		planned += g.Bundles
	}
	if planned != len(moves) {
		t.Errorf("the plan shows %d of %d moves", planned, len(moves))
	}
}

// A decision shows every broker that was compared, with its figures.
func TestBrokersThatWereCompared(t *testing.T) {
	d := move()
	d.Why = hindsight.Relieves.Because(plan.S("source", d.Source), plan.S("destination", d.Destination),
		plan.N("load", 180),
		plan.N("other", 20), plan.N("after", 130), plan.N("otherAfter", 70))
	next := move()
	next.Why = hindsight.Relieves.Because(plan.S("source", d.Source), plan.S("destination", d.Destination),
		plan.N("load", 130),
		plan.N("other", 70), plan.N("after", 101), plan.N("otherAfter", 99))
	left := []plan.LeftOut{{Broker: "b-2", Why: hindsight.TakesNone.Because(plan.S("broker", "b-2"), plan.N("load", 95))}}
	refused := next
	refused.Bundle, refused.Destination = "t/n/held", "b-2"
	got := weighed([]plan.Decision{d, next, refused}, map[string]plan.Reason{refused.Bundle: {}}, left)
	want := []Weighed{{d.Source, 180, 101, 2, 0}, {"b-2", 70, 70, 0, 0}, {d.Destination, 20, 99, 0, 2}}
	if !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
	if other := weighed([]plan.Decision{move()}, nil, left); len(other) > 0 {
		t.Errorf("a strategy that compares something else: %+v", other)
	}
}

// The log says when a bundle moved last, why it stays for now, and how long further moves take.
func TestWhatTheLogSaysOfMoves(t *testing.T) {
	lim := guard.Limits{BundleCoolDown: 600_000, TopicsPerSecond: 1, MovesAtOnce: 2}
	h, snap := NewHub(About{Limits: lim}), snapshot()
	plans := []plan.Decision{move(), move(), move()}
	if ms := h.takes(plans); ms != 6000 {
		t.Errorf("at one topic a second 6 topics take %d ms", ms)
	}
	quick := NewHub(About{Limits: guard.Limits{TopicsPerSecond: 500, MovesAtOnce: 4}})
	if ms := quick.takes(slices.Repeat(plans, 5)); ms != 15_000 {
		t.Errorf("15 moves from one broker, which gives one at a time, take %d ms", ms)
	}
	apart := slices.Repeat(plans, 5)
	for i := range apart {
		apart[i].Source, apart[i].Destination = fmt.Sprint("from ", i), fmt.Sprint("to ", i)
	}
	if ms := quick.takes(apart); ms != 5000 {
		t.Errorf("15 moves between others, first one at a time and then up to 4, take %d ms", ms)
	}
	now := int64(1_700_000_000_000)
	state := &engine.State{Guard: guard.State{Moved: map[string]int64{"t/n/a": now - 60_000}, Pace: guard.Pace{Width: 2}}}
	outcome := engine.Outcome{Decision: move(), Result: engine.Done, Owner: "b-1.pulsar:8080", Millis: 5000}
	failed := outcome
	failed.Result = engine.Failed
	h.log.add(engine.Record{Kind: engine.KindOutcome, At: now - 60_000, Outcome: &outcome})
	h.log.add(engine.Record{Kind: engine.KindOutcome, At: now - 1000, Outcome: &failed})
	h.log.add(engine.Record{Kind: engine.KindPlan, At: now, State: state})
	if ms := h.takes(apart[:3]); ms != 10_000 {
		t.Errorf("3 moves of 5 s, two at once, take %d ms", ms)
	}
	snap.Now = now
	of := h.listed(snap, []int32{0, 1})
	// Its owner carries three times as much as the other: the guard lets it go soon.
	if a := of[0]; a.Moved != now-60_000 || a.From != "b-0.pulsar:8080" || a.Held != now+60_000 ||
		a.Why != "the bundle moved 1m ago; its cooldown is 2m" {
		t.Errorf("of the bundle that moved: %+v", a)
	}
	if b := of[1]; b.Moved != 0 || b.Held != 0 {
		t.Errorf("of one that did not: %+v", b)
	}
}

// guarded are policies of every kind for the brokers of snapshot.
func guarded() *policy.Set {
	return policy.New(
		[]policy.Isolation{{Name: "p", Namespaces: []string{"t/n"}, Primary: []string{"b-0.*"}, Secondary: []string{"b-1.*"},
			AutoFailover: policy.AutoFailover{MinLimit: 1}}},
		map[string]string{"t/n": "Db"},
		[]policy.Domain{{Name: "east", Brokers: []string{"b-0.pulsar:8080"}},
			{Name: "west", Brokers: []string{"b-1.pulsar:8080"}}},
		nil,
	)
}

func TestPoliciesInWords(t *testing.T) {
	snap := snapshot()
	for i := range snap.Bundles {
		snap.Bundles[i].Namespace = "t/n"
	}
	if free := bound(snap, "b-0.pulsar:8080"); len(free) > 0 {
		t.Errorf("without policies: %q", free)
	}
	snap.Policies = guarded()
	for broker, want := range map[string][]string{
		"b-0.pulsar:8080": {
			"Isolation policy p: it is a primary broker of t/n.",
			"As a primary broker, it receives no namespaces that lack an isolation policy.",
			"Its failure domain is east.",
			"Anti-affinity group db: it owns 3 bundles of the group.",
		},
		"b-1.pulsar:8080": {
			"Isolation policy p: it is a secondary broker of t/n, used while fewer than 1 primary broker is available.",
			"Its failure domain is west.",
			"Anti-affinity group db: it owns 1 bundle of the group.",
		},
	} {
		if got := bound(snap, broker); !slices.Equal(got, want) {
			t.Errorf("%s: %q", broker, got)
		}
	}
}
