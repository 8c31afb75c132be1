package alerts

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/topics"
)

// assessed is a status as the hub serves it. Conditions that only a cycle can bring about are given in it.
func assessed(now status.Now, at time.Time) status.Now {
	given := now.Conditions
	now = now.Assessed(at)
	now.Conditions = append(now.Conditions, given...)
	return now
}

func messages(m Memory, now status.Now, at time.Time) ([]string, time.Duration) {
	return m.Messages(new(assessed(now, at)), at)
}

var paused = []status.Condition{{Kind: status.KindPaused, Severity: status.Warning, Text: "Paused: lunch.",
	Command: "ballast resume"}}

func TestMetrics(t *testing.T) {
	now := status.Now{Mode: "govern", State: "waiting"}
	c := NewCollector(func() (status.Now, <-chan struct{}) { return assessed(now, time.Unix(5, 0)), nil }, "prod")
	registry := prometheus.NewRegistry()
	registry.MustRegister(c)
	expect := func(want string) {
		t.Helper()
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		for _, f := range families {
			if _, err := expfmt.MetricFamilyToText(&text, f); err != nil {
				t.Fatal(err)
			}
		}
		var got []string
		for line := range strings.Lines(text.String()) {
			if !strings.HasPrefix(line, "#") && !strings.HasPrefix(line, "ballast_condition") {
				got = append(got, strings.NewReplacer(`{cluster="prod"}`, "", `cluster="prod",`, "", "ballast_", "", "\n",
					"").Replace(line))
			}
		}
		if all := strings.Join(got, ", "); all != want {
			t.Errorf("got  %s\nwant %s", all, want)
		}
	}
	const missing = `broker_missing{broker="",cluster="prod"} 0, `
	expect(missing + `leader 0, mode{mode="govern"} 1, outage 0`)
	now = status.Now{Mode: "govern", Instance: "a", Leader: "a", Interval: 5000, State: "review", At: 5000,
		MaxMean: 1.5, Review: "7", Findings: []status.Finding{{Code: "X", More: 1}},
		Absent: stranded}
	expect(`absent_clients{subscription="audit",topic="t"} 2, avoided{code="",subject=""} 0, ` +
		`blind 0, ` + missing + `broker_needs_restart{broker="",cluster="prod"} 0, ` +
		`cycle_interval_seconds 5, findings{code="X"} 1, frozen 0, imbalance_ratio 1.5, imbalanced 0, ` +
		`last_cycle_timestamp_seconds 5, leader 1, mode{mode="govern"} 1, nobody_balances 0, outage 0, paused 0, ` +
		`review_waiting 1, stuck_topic{broker="",kind="",topic=""} 0`)
	now.Leader = "b"
	expect(missing + `leader 0, mode{mode="govern"} 1, outage 0`)
	now.Conditions = []status.Condition{{Kind: status.KindOutage}}
	expect(missing + `leader 0, mode{mode="govern"} 1, outage 1`)
	now = status.Now{Mode: "advise", State: "frozen", At: 5000, Conditions: paused, Unwatched: true}
	expect(`absent_clients{subscription="",topic=""} 0, avoided{code="",subject=""} 0, ` +
		`blind 0, ` + missing + `broker_needs_restart{broker="",cluster="prod"} 0, ` +
		`cycle_interval_seconds 0, frozen 1, imbalanced 0, ` +
		`last_cycle_timestamp_seconds 5, leader 0, mode{mode="advise"} 1, nobody_balances 1, outage 0, paused 1, ` +
		`review_waiting 0, stuck_topic{broker="",kind="",topic=""} 0`)
}

var stranded = engine.Absences{{Absent: engine.Absent{Topic: "t", Subscription: "audit", Before: 3, Now: 1}}}

func TestAbsentClientsAreNamed(t *testing.T) {
	m, begin := Memory{}, time.Unix(1e9, 0)
	now := status.Now{At: begin.UnixMilli(), Absent: stranded}
	texts, again := messages(m, now, begin)
	if texts != nil || again > 30*time.Second {
		t.Fatalf("%q at once, the next check in %v", texts, again)
	}
	if texts, _ = messages(m, now, begin.Add(again)); len(texts) != 1 ||
		!strings.Contains(texts[0], `2 of 3 consumers of subscription "audit" on t`) {
		t.Errorf("%q", texts)
	}
}

func TestMessages(t *testing.T) {
	begin := time.Unix(1e9, 0)
	even := status.Now{State: "even"}
	frozen := status.Now{State: "frozen",
		Conditions: []status.Condition{{Kind: status.KindFrozen, Text: "Verdict.", Command: "ballast doctor"}}}
	silent := status.Now{State: "silent", Silent: "b-1 does not answer."}
	finding := status.Now{Findings: []status.Finding{{Code: "X", About: "t/n", Text: "has few bundles", More: 2}}}
	misplaced := status.Now{Findings: []status.Finding{{Code: "MUST_MOVE", More: 2}}}
	type step struct {
		after time.Duration
		now   status.Now
		says  string // a part of it; "" = nothing
	}
	for name, steps := range map[string][]step{
		"plans wait": {
			{0, even, ""},
			{time.Second, status.Now{Review: "7-1"},
				"approval. Review it with `ballast log --kind plan`, then run `ballast approve 7-1`."},
			{2 * time.Second, status.Now{Review: "7-1"}, ""},
			{3 * time.Second, status.Now{Review: "8-1"}, "ballast approve 8-1"},
			{4 * time.Second, even, ""},
		},
		"no data": {
			{0, frozen, ""},
			{time.Minute, even, ""}, // it was over before it was worth a word
			{2 * time.Minute, frozen, ""},
			{6 * time.Minute, frozen, ""},
			{7 * time.Minute, frozen, "Verdict. Run `ballast doctor`"},
			{8 * time.Minute, frozen, ""},
			{9 * time.Minute, even, ""},
			{14 * time.Minute, even, "can plan again"},
			{15 * time.Minute, even, ""},
		},
		"a silent broker, and then no data": {
			{0, silent, ""},
			{5 * time.Minute, silent, "b-1 does not answer."},
			{6 * time.Minute, frozen, ""},
			{10 * time.Minute, frozen, ""}, // nothing is known of the broker
			{11 * time.Minute, frozen, "ballast doctor"},
			{12 * time.Minute, silent, ""},
			{18 * time.Minute, even, "can plan again"},
			{23 * time.Minute, even, "all brokers are reporting"},
		},
		"it comes and goes": {
			{0, finding, ""},
			{10 * time.Minute, finding, "t/n: has few bundles (and 2 more of this kind)."},
			{11 * time.Minute, even, ""},
			{12 * time.Minute, finding, ""},
			{13 * time.Minute, even, ""},
			{23 * time.Minute, even, "Resolved: the finding X"},
		},
		"a full broker": {{0, status.Now{Full: []string{"b-1"}}, ""},
			{10 * time.Minute, status.Now{Full: []string{"b-1"}}, "For 10m: b-1 is above 90%"}},
		"an uneven load": {{0, status.Now{MaxMean: 2, Balance: status.Imbalanced}, ""},
			{30 * time.Minute, status.Now{MaxMean: 2, Balance: status.Imbalanced}, "2.00x its fair share"}},
		"moves that fail": {{0, status.Now{Failed: 6}, "6 moves failed"}, {time.Second, even, "no longer failing"}},
		"a long pause": {{0, status.Now{Conditions: paused}, ""},
			{24 * time.Hour, status.Now{Conditions: paused}, "lunch. Run `ballast resume`"}},
		"another leader": {{0, status.Now{Review: "1-1", Leader: "anna"}, ""}},
		"a dead leader": {{0, status.Now{Leader: "anna", At: begin.UnixMilli()}, ""},
			{6 * time.Minute, status.Now{Leader: "anna", At: begin.UnixMilli()}, "has not completed a cycle for 6m"}},
		"long cycles": {{0, status.Now{Interval: 600_000, At: begin.UnixMilli()}, ""},
			{20 * time.Minute, status.Now{Interval: 600_000, At: begin.UnixMilli()}, ""},
			{26 * time.Minute, status.Now{Interval: 600_000, At: begin.UnixMilli()},
				"has not completed a cycle for 26m"}},
		"nobody balances": {{0, status.Now{Unwatched: true}, ""}, {3 * time.Minute, status.Now{Unwatched: true},
			"`ballast release`"}},
		"nobody balances after the leader's crash": {{0, status.Now{Unwatched: true, Leader: "anna"}, ""},
			{3 * time.Minute, status.Now{Unwatched: true, Leader: "anna"}, "Nobody balances"}},
		"misplaced bundles": {{0, misplaced, ""}, {5 * time.Minute, misplaced, "the present broker of 3 bundles"}},
		"nobody leads": {{0, status.Now{Mode: "govern", At: -1}, ""},
			{3 * time.Minute, status.Now{Mode: "govern", At: -1}, "has no leader"}},
		"nothing is seen": {{0, status.Now{At: begin.UnixMilli()}, ""},
			{6 * time.Minute, status.Now{At: begin.UnixMilli()}, "has not completed a cycle for 6m"}},
		"told by a leader": {{0, status.Now{Failed: 6}, "6 moves"}, {time.Minute, status.Now{Leader: "anna"}, ""}},
	} {
		t.Run(name, func(t *testing.T) {
			m := Memory{}
			for _, x := range steps {
				now, at := x.now, begin.Add(x.after)
				switch now.Cluster = "prod"; now.At {
				case 0:
					now.At = at.UnixMilli()
				case -1:
					now.At = 0
				}
				texts, _ := messages(m, now, at)
				all := strings.Join(texts, "\n")
				if (all == "") != (x.says == "") || !strings.Contains(all, x.says) || len(texts) > 1 {
					t.Errorf("after %v it says %q, want %q", x.after, all, x.says)
				}
			}
		})
	}
}

// A message that does not arrive is sent again, and the address is in no error.
func TestWebhook(t *testing.T) {
	got := make(chan string, 1)
	refused := false
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !refused {
			refused = true
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		var body struct{ Text string }
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil || r.Header.Get("Content-Type") != "application/json" {
			t.Errorf("%v, %v", r.Header, err)
		}
		got <- body.Text
	}))
	defer server.Close()
	w := &Webhook{URL: server.URL + "/secret", Client: server.Client(), Logger: slog.New(slog.DiscardHandler),
		Turn: func(context.Context) error { return errors.New("the cluster does not answer") }}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		done <- w.Run(ctx, func() (status.Now, <-chan struct{}) {
			return status.Now{Cluster: "prod", Review: "7-1", At: time.Now().UnixMilli()}.Assessed(time.Now()), nil
		})
	}()
	if text := <-got; !strings.HasPrefix(text, "Pulsar cluster prod: A plan is awaiting approval.") {
		t.Errorf("it says %q", text)
	}
	cancel()
	<-done
	server.Close()
	_, err := w.post(t.Context(), nil)
	if err == nil || strings.Contains(err.Error(), "secret") || slices.Contains(strings.Fields(err.Error()), server.URL) {
		t.Errorf("the error is %v", err)
	}
}

// Where nobody leads, one of several processes tells what all of them see.
func TestOneOfSeveralSpeaks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var posted atomic.Int32
		server := httptest.NewTestServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posted.Add(1) }))
		client := server.Client() // it sets the URL
		log := topics.NewMemory(topics.MemoryOptions{})
		defer log.Close()
		ctx, cancel := context.WithCancel(t.Context())
		asked, done := make(chan error), make(chan error)
		for _, name := range []string{"one", "two"} {
			lock := leader.NewLock(log, topics.Speaker, name, time.Second, time.Now)
			w := &Webhook{URL: server.URL, Client: client, Logger: slog.New(slog.DiscardHandler),
				Turn: func(ctx context.Context) error {
					err := lock.Acquire(ctx, false)
					asked <- err
					return err
				}}
			go func() {
				done <- w.Run(ctx, func() (status.Now, <-chan struct{}) {
					return status.Now{Mode: "advise", Failed: 6, At: time.Now().UnixMilli()}.Assessed(time.Now()), nil
				})
			}()
		}
		if first, second := <-asked, <-asked; (first == nil) == (second == nil) {
			t.Errorf("it is the turn of none or of both: %v, %v", first, second)
		}
		for end := time.Now().Add(10 * time.Second); posted.Load() == 0 && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		cancel()
		<-done
		<-done
		if n := posted.Load(); n != 1 {
			t.Errorf("%d messages arrived", n)
		}
	})
}
