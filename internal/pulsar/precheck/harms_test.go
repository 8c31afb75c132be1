package precheck

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// obliging moves everything and sees an empty cluster.
type obliging struct {
	leader.Mover
	cluster.Viewer
}

func (obliging) Run(_ context.Context, d plan.Decision) engine.Outcome {
	return engine.Outcome{Decision: d, Result: engine.Done}
}

func (obliging) Look(context.Context, time.Time) (*cluster.Look, error) {
	return &cluster.Look{Snapshot: &balance.Snapshot{}}, nil
}

const (
	bundle = "t/n/0x00000000_0xffffffff"
	topic  = "persistent://t/n/a"

	elsewhere = "redirect"
	// unready is given once, with the status 500, as Pulsar 4.2 does while the topic policies' bundle moves.
	unready = `{"reason": "Topic creation encountered an exception by initialize topic policies service."}`
	// cleared is another such answer, which it gives while it unloads other bundles of the namespace.
	cleared   = `{"reason": "Topic policies cache initialization for namespace t/n was aborted"}`
	rivals    = `{"publishers": [{"accessMode": "Exclusive"}], "waitingPublishers": 1}`
	exclusive = `{"publishers": [{"accessMode": "Exclusive"}]}`
	holes     = `{"subscriptions": {"s": {"durable": true, "nonContiguousDeletedMessagesRanges": 501}}}`
	pair      = `{"subscriptions": {"s": {"type": "Shared", "consumers": [{}, {}]}}}`
	goReader  = `{"subscriptions": {"r": {"durable": false, "msgBacklog": 1,
		"consumers": [{"clientVersion": "Pulsar Go v0.21.0"}]}}}`
)

// broker lists one topic, and answers by the end of a request's path. The answer "" is a refusal.
type broker struct {
	*Cluster
	id string

	mu      sync.Mutex
	answers map[string]string
	asked   []string
}

func newBroker(t *testing.T, answers map[string]string) *broker {
	b := &broker{answers: map[string]string{
		"/broker-stats/topics": `{"t/n": {"0x00000000_0xffffffff": {"persistent": {"` + topic + `": {}}}}}`,
		"/runtime":             `{"managedLedgerMaxUnackedRangesToPersist": "500"}`,
	}}
	for end, answer := range answers {
		b.answers[end] = answer
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.asked = append(b.asked, r.URL.Path)
		for end, answer := range b.answers {
			if strings.HasSuffix(r.URL.Path, end) {
				if answer == unready || answer == cleared {
					b.answers[end] = map[string]string{unready: "{}", cleared: "null"}[answer]
					w.WriteHeader(http.StatusInternalServerError)
				} else if answer == "" {
					w.WriteHeader(http.StatusConflict)
				} else if answer == elsewhere {
					http.Redirect(w, r, "http://127.0.0.1:1"+r.URL.Path, http.StatusTemporaryRedirect)
					return
				}
				_, _ = io.WriteString(w, answer)
				return
			}
		}
		w.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(w, `{"reason": "not found"}`)
	}))
	t.Cleanup(server.Close)
	client, err := admin.New(webclient.Options{URLs: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	b.Cluster, b.id = &Cluster{Admin: client}, server.Listener.Addr().String()
	return b
}

func (b *broker) answer(end, answer string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.answers[end] = answer
}

func (b *broker) requests(end string) (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, path := range b.asked {
		if strings.HasSuffix(path, end) {
			n++
		}
	}
	return n
}

func (b *broker) service(mode engine.Mode) (*leader.Service, *checks) {
	s := &leader.Service{Mover: obliging{}, Viewer: obliging{}}
	k := b.newChecks(b.Admin, cluster.SystemClock{}, engine.Options{Mode: mode, Strategy: "Modular/Hindsight"}, false)
	k.install(s)
	return s, k
}

func (b *broker) move(kind plan.Kind, waivers ...plan.Waiver) plan.Decision {
	urgency := map[plan.Kind]plan.Urgency{plan.Relief: plan.Urgent, plan.Evacuation: plan.Delayed}[kind]
	return plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: b.id,
		Intent: plan.Intent{Kind: kind, Urgency: urgency, Waivers: waivers}}
}

// refusal returns the code for which a move was skipped, or "".
func refusal(out engine.Outcome) string {
	code, _, _ := strings.Cut(out.Why, ":")
	return code
}

// observed returns the account in an observation some time from now.
func observed(t *testing.T, s *leader.Service, after time.Duration) balance.MoveCosts {
	now := time.Now().Add(after)
	look, err := s.Viewer.Look(t.Context(), now)
	if err != nil {
		t.Fatal(err)
	}
	return look.Snapshot.Costs.Current(now.UnixMilli())
}

func TestHarmsAreRefusedWithoutConsent(t *testing.T) {
	type answers = map[string]string
	position := func(read int) string {
		return fmt.Sprintf(`{"lastConfirmedEntry": "7:9", "cursors": {"r": {"markDeletePosition": "7:%d"}}}`, read)
	}
	loaded := func(ago time.Duration) answers {
		return answers{"/persistent/t/n": `["persistent://t/n/new"]`, "/new/stats": rivals,
			"/new/internal-info": fmt.Sprintf(`{"modificationDate": %q}`, time.Now().Add(-ago).Format(time.RFC3339))}
	}
	volatile := func(dropRate int) answers {
		return answers{"/non-persistent/" + bundle: `["non-persistent://t/n/v"]`, "/v/stats": fmt.Sprintf(
			`{"publishers": [{"msgDropRate": %d}], "subscriptions": {"s": {"consumers": [{}]}}}`, dropRate)}
	}
	for name, c := range map[string]struct {
		answers answers
		code    string
		consent plan.Waiver
	}{
		"nothing":             {answers{"/a/stats": pair}, "", ""},
		"policies that move":  {answers{"/a/stats": unready}, "", ""},
		"limits that reload":  {answers{"/a/stats": pair, "/a/maxConsumersPerSubscription": cleared}, "", ""},
		"rival producers":     {answers{"/a/stats": rivals}, "EXCLUSIVE_PRODUCER_MOVES", plan.Fencing},
		"holes":               {answers{"/a/stats": holes}, "ACK_HOLES_MOVE", plan.Redelivery},
		"stored holes":        {answers{"/a/stats": strings.Replace(holes, "501", "500", 1)}, "", ""},
		"a topic that is new": {loaded(time.Second), "EXCLUSIVE_PRODUCER_MOVES", plan.Fencing},
		"a dormant topic":     {loaded(time.Hour), "", ""},
		"non-persistent":      {volatile(0), "NON_PERSISTENT_TOPIC_MOVES", plan.MessageDrop},
		"dropping already":    {volatile(5), "", ""},
		"a Go reader that lags": {answers{"/a/stats": goReader, "/internalStats": position(8)},
			"LAGGING_READER_MOVES", plan.ReaderSkip},
		"one that keeps up": {answers{"/a/stats": goReader, "/internalStats": position(9)}, "", ""},
		"the topic's own limit": {answers{"/a/stats": pair, "/a/maxConsumersPerSubscription": "1"},
			"CLIENTS_OVER_LIMIT_MOVE", plan.Lockout},
		"the topic's own types": {answers{"/a/stats": pair, "/a/subscriptionTypesEnabled": `["Failover"]`},
			"CLIENTS_OVER_LIMIT_MOVE", plan.Lockout},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBroker(t, c.answers)
			s, _ := b.service(engine.Govern)
			for _, kind := range []plan.Kind{plan.Rebalance, plan.Relief, plan.Remedy, plan.Drain, plan.Manual} {
				if out := s.Mover.Run(t.Context(), b.move(kind)); refusal(out) != c.code {
					t.Errorf("%s: %s %q, want the refusal %q", kind, out.Result, out.Why, c.code)
				}
			}
			for _, waiver := range []plan.Waiver{c.consent, plan.Terminating} {
				if out := s.Mover.Run(t.Context(), b.move(plan.Drain, waiver)); out.Result != engine.Done {
					t.Errorf("with %q: %s", waiver, out.Why)
				}
			}
			if out := s.Mover.Run(t.Context(), b.move(plan.Drain, plan.CommitLoss)); refusal(out) != c.code {
				t.Errorf("with consent to another harm: %s %q", out.Result, out.Why)
			}
			if name == "a dormant topic" && b.requests("/new/stats") > 0 {
				t.Error("the check has loaded the topic")
			}
		})
	}
}

func TestOnlyRebalancingLeavesALoneExclusiveProducer(t *testing.T) {
	b := newBroker(t, map[string]string{"/a/stats": exclusive})
	s, _ := b.service(engine.Govern)
	for kind, moves := range map[plan.Kind]bool{plan.Rebalance: false, plan.Relief: true, plan.Drain: true} {
		if out := s.Mover.Run(t.Context(), b.move(kind)); out.Result == engine.Done != moves {
			t.Errorf("%s: %s %q", kind, out.Result, out.Why)
		}
	}
}

func TestTheSettingAcceptsAHarm(t *testing.T) {
	b := newBroker(t, map[string]string{"/a/stats": rivals})
	b.Accepted = func(string) []plan.Waiver { return []plan.Waiver{plan.Fencing} }
	s, _ := b.service(engine.Govern)
	out := s.Mover.Run(t.Context(), b.move(plan.Rebalance))
	if costs := observed(t, s, 0).Of(bundle); out.Result != engine.Done || len(costs) != 1 || !costs[0].Accepted {
		t.Errorf("%s %q, with the findings %+v", out.Result, out.Why, costs)
	}
}

func TestUnknownFactsStopOnlyMovesThatCanWait(t *testing.T) {
	b := newBroker(t, map[string]string{"/a/stats": ""})
	s, _ := b.service(engine.Govern)
	for _, kind := range []plan.Kind{plan.Rebalance, plan.Remedy, plan.Drain, plan.Manual} {
		if out := s.Mover.Run(t.Context(), b.move(kind)); refusal(out) != "MOVE_UNCHECKED" {
			t.Errorf("%s: %s %q", kind, out.Result, out.Why)
		}
	}
	for _, kind := range []plan.Kind{plan.Relief, plan.Evacuation} {
		out := s.Mover.Run(t.Context(), b.move(kind))
		saysSo := slices.ContainsFunc(out.Decision.Warnings, func(r plan.Reason) bool { return r.Code == "MOVE_UNCHECKED" })
		if out.Result != engine.Done || !saysSo {
			t.Errorf("%s: %+v", kind, out)
		}
	}
}

func TestUrgentMovesGoByTheSurvey(t *testing.T) {
	b := newBroker(t, map[string]string{"/a/stats": rivals,
		"/broker-stats/topics": `{"t/n": {"0x00000000_0xffffffff": {"persistent": {"` + topic +
			`": {"producerCount": 1}}}}}`})
	s, k := b.service(engine.Govern)
	snap := &balance.Snapshot{Brokers: []balance.Broker{{ID: b.id}},
		Bundles: []balance.Bundle{{Name: bundle, Namespace: "t/n", Owner: b.id}}}
	snap.Index().Bundles[0].Stats.ProducerCount = 1
	k.harms.clock = &ticking{}
	survey := &survey{harmFinder: k.harms, leads: func() bool { return true }, searched: map[string]time.Time{}}
	survey.searchDue(t.Context(), snap)
	survey.searchDue(t.Context(), snap)
	if n := b.requests("/a/stats"); n != 1 {
		t.Errorf("two passes read the topic %d times", n)
	}

	for _, answer := range []string{rivals, elsewhere, ""} {
		b.answer("/a/stats", answer)
		survey.recheck(t.Context(), snap)
		if out := s.Mover.Run(t.Context(), b.move(plan.Evacuation)); refusal(out) != "EXCLUSIVE_PRODUCER_MOVES" {
			t.Errorf("an evacuation after the answer %q: %s %q", answer, out.Result, out.Why)
		}
	}
	if out := s.Mover.Run(t.Context(), b.move(plan.Relief)); refusal(out) != "EXCLUSIVE_PRODUCER_MOVES" {
		t.Errorf("the relief of a silent source: %s %q", out.Result, out.Why)
	}

	b.answer("/a/stats", "{}")
	survey.recheck(t.Context(), snap)
	if costs := observed(t, s, time.Second); len(costs) > 0 {
		t.Errorf("after the producers have left: %+v", costs)
	}
}

func TestDryRunModeLearnsCostsFromRareReads(t *testing.T) {
	b := newBroker(t, map[string]string{"/broker-stats/topics": `{"t/n": {"0x00000000_0xffffffff": {"persistent": {"` +
		topic + `": {"subscriptions": {"s": {"totalNonContiguousDeletedMessagesRange": 501}}}}}}}`})
	s, _ := b.service(engine.Advise)
	cy := &engine.Cycle{Mode: engine.Advise}
	cy.Verdict.Run = []plan.Decision{b.move(plan.Rebalance)}
	for minute := range time.Duration(10) {
		s.Planned(cy)
		if costs := observed(t, s, minute*time.Minute); len(costs.Of(bundle)) != 1 || b.requests("/topics") != 1 {
			t.Fatalf("minute %d, after %d reads: %+v", minute, b.requests("/topics"), costs)
		}
	}
	if costs := observed(t, s, 2*findingLife); len(costs) > 0 {
		t.Errorf("two hours later: %+v", costs)
	}
}

func TestHolesAreComparedWithTheOwnersLimit(t *testing.T) {
	for stored, want := range map[int]int{0: 1, 500: 1, 501: 0} {
		b := newBroker(t, map[string]string{"/a/stats": holes,
			"/runtime": fmt.Sprintf(`{"managedLedgerMaxUnackedRangesToPersist": "%d"}`, stored)})
		b.Runtime = map[string]string{"managedLedgerMaxUnackedRangesToPersist": "10000"}
		if got, _ := b.Harms(t.Context(), []plan.Decision{b.move(plan.Manual)}); len(got) != want {
			t.Errorf("%d stored: %+v", stored, got)
		}
	}
}

func TestTheUnloadOfATopicWarnsOfNoOther(t *testing.T) {
	b := newBroker(t, map[string]string{"/a/stats": holes})
	d := b.move(plan.Manual)
	d.Action, d.Topic = plan.Unload, "persistent://t/n/another"
	if costs, warnings := b.Harms(t.Context(), []plan.Decision{d}); len(costs)+len(warnings) > 0 {
		t.Errorf("got %+v and %+v", costs, warnings)
	}
}

// ticking is a clock that never gives the same millisecond twice.
type ticking struct {
	cluster.SystemClock
	ticks atomic.Int64
}

func (c *ticking) Now() time.Time {
	return time.Now().Add(time.Duration(c.ticks.Add(1)) * time.Millisecond)
}

func TestAnUnreadGoReaderDoesNotStopARelief(t *testing.T) {
	b := newBroker(t, map[string]string{"/a/stats": goReader, "/internalStats": ""})
	s, _ := b.service(engine.Govern)
	for kind, want := range map[plan.Kind]string{plan.Relief: "", plan.Rebalance: "MOVE_UNCHECKED"} {
		if out := s.Mover.Run(t.Context(), b.move(kind)); refusal(out) != want {
			t.Errorf("%s: %s %q", kind, out.Result, out.Why)
		}
	}
}

func TestATopicThatDropsMessagesDoesNotStopAnEvacuation(t *testing.T) {
	const inUse = `"producerCount": 1, "publishers": [{}], "subscriptions": {"s": {"consumers": [{}]}}`
	b := newBroker(t, map[string]string{"/v/stats": `{"msgDropRate": 5, ` + inUse + `}`,
		"/broker-stats/topics": `{"t/n": {"0x00000000_0xffffffff": {"non-persistent": {"non-persistent://t/n/v": {` +
			inUse + `}}}}}`})
	s, _ := b.service(engine.Govern)
	for _, kind := range []plan.Kind{plan.Rebalance, plan.Evacuation} {
		if out := s.Mover.Run(t.Context(), b.move(kind)); out.Result != engine.Done {
			t.Errorf("%s: %s", kind, out.Why)
		}
	}
}

func TestARefusalThatEndedTheChecksStands(t *testing.T) {
	b := newBroker(t, map[string]string{"/a/stats": rivals})
	s, _ := b.service(engine.Govern)
	unserved := []balance.MoveCost{{Kind: balance.CostUnserved, Scope: "t/n"}}
	s.Mover.(*checkpoint).unserved = func() (once []balance.MoveCost) {
		once, unserved = unserved, nil
		return once
	}
	if out := s.Mover.Run(t.Context(), b.move(plan.Rebalance)); refusal(out) != "NAMESPACE_UNSERVED" {
		t.Errorf("%s %q", out.Result, out.Why)
	}
}

func TestTheSettingAcceptsAHarmOfAWholeNamespace(t *testing.T) {
	c := &Cluster{Accepted: func(namespace string) []plan.Waiver {
		return map[string][]plan.Waiver{"t/n": {plan.CommitLoss}}[namespace]
	}}
	if !c.marked(balance.MoveCost{Kind: balance.CostCommitRace, Scope: "t/n"}).Accepted {
		t.Error("it is not accepted")
	}
}
