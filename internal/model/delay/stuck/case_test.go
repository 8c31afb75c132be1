package stuck_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// change alters the reading at a second of a topic whose dispatcher has stopped, although nothing holds it.
type change func(second int64, r *stuck.Reading, s *stuck.Subscription)

func readingAt(second int64, change change) *stuck.Reading {
	r := &stuck.Reading{At: 1000 * second, LedgerState: "LedgerOpened", Last: stuck.Position{Ledger: 7, Entry: 99},
		Producers: []stuck.Connection{{Address: "app:1", Rate: 5}},
		Subscriptions: []stuck.Subscription{{Name: "s", Type: "Shared", Active: "a", Backlog: 50,
			Read: stuck.Position{Ledger: 7, Entry: 50}, Consumers: []stuck.Consumer{{Name: "a", Ready: true}}}}}
	change(second, r, &r.Subscriptions[0])
	return r
}

// follow reads some equal topics every 10s, and returns the first finding and the seconds that it took.
func follow(suspect stuck.Suspect, topics int, flows bool, change change) (loadstate.StuckKind, int64) {
	var cases []*stuck.Case
	for range topics {
		cases = append(cases, &stuck.Case{Suspect: suspect})
	}
	for second := int64(10); second < 600; second += 10 {
		for _, c := range cases {
			if !c.Add(readingAt(second, change)) {
				return "", 0
			}
		}
		flowedSince := int64(0)
		if flows {
			flowedSince = 1000 * (second - 10)
		}
		if stuck.Judge(cases, flowedSince); cases[0].Found != nil {
			return cases[0].Found.Kind, second - 10
		}
	}
	return "", 0
}

func lostRead(_ int64, _ *stuck.Reading, s *stuck.Subscription) { s.ExpectsRead = true }

func rollover(_ int64, r *stuck.Reading, s *stuck.Subscription) {
	s.Backlog, r.Pending, r.LedgerState = 0, 9, "ClosingLedger"
}

func TestKindsAreConfirmedInTime(t *testing.T) {
	type (
		R = stuck.Reading
		S = stuck.Subscription
	)
	all := stuck.Suspect{Strong: true, Vanished: true, LostProducers: true, Deserted: []string{"s"}, Client: "app:1"}
	for name, x := range map[string]struct {
		kind    loadstate.StuckKind
		seconds int64
		change  change
	}{
		"lost read":       {loadstate.StuckSubscription, 20, lostRead},
		"idle dispatcher": {loadstate.StuckSubscription, 70, func(int64, *R, *S) {}},
		"lost wake-up": {loadstate.StuckSubscription, 70,
			func(_ int64, _ *R, s *S) { s.ExpectsRead, s.Waiting = true, true }},
		"Failover": {loadstate.StuckSubscription, 20, func(_ int64, _ *R, s *S) {
			s.Type, s.ExpectsRead, s.Consumers = "Failover", true, append(s.Consumers, stuck.Consumer{Name: "b"})
		}},
		"Key_Shared": {loadstate.StuckSubscription, 20,
			func(_ int64, _ *R, s *S) { s.Type, s.ExpectsRead = "Key_Shared", true }},
		"one unacknowledged message": {loadstate.StuckSubscription, 70, func(_ int64, _ *R, s *S) {
			s.Outstanding, s.Holes = 20, 1
		}},
		"unacknowledged and Exclusive": {loadstate.StuckSubscription, 130, func(_ int64, _ *R, s *S) {
			s.Type, s.Outstanding = "Exclusive", 20
		}},
		"new ledger": {loadstate.StuckSubscription, 70, func(at int64, r *R, _ *S) { r.Last.Ledger += at }},
		"earlier limit and schedule": {loadstate.StuckSubscription, 70, func(_ int64, _ *R, s *S) {
			s.Throttled, s.Scheduled = 3, 5
		}},
		"Failover delay": {loadstate.StuckSubscription, 250, func(_ int64, _ *R, s *S) {
			s.Type, s.Pause = "Failover", 180_000
		}},
		"lost ledger": {loadstate.StuckUnreadable, 70,
			func(_ int64, _ *R, s *S) { s.Read.Ledger, s.Unreadable = 3, true }},
		"orphaned chunk": {loadstate.StuckReplay, 70, func(at int64, _ *R, s *S) { s.Replay, s.Reading = 2, at%20 == 0 }},
		"rollover":       {loadstate.StuckWrites, 40, rollover},
		"open ledger":    {loadstate.StuckWrites, 70, func(_ int64, r *R, s *S) { s.Backlog, r.Pending = 0, 9 }},
		"closed":         {loadstate.StuckClosed, 40, func(_ int64, r *R, _ *S) { r.LedgerState = "Closed" }},
		"fenced":         {loadstate.StuckFenced, 40, func(_ int64, r *R, _ *S) { r.Producers, r.Refused = nil, true }},
		"never loads":    {loadstate.StuckLoading, 40, func(_ int64, r *R, _ *S) { r.NotLoaded = true }},
		"paused": {loadstate.StuckConnection, 40,
			func(_ int64, r *R, _ *S) { r.Producers[0].Rate, r.Paused = 0, true }},
		"deserted": {loadstate.StuckClients, 40, func(at int64, _ *R, s *S) { s.Consumers, s.Backlog = nil, at }},
	} {
		if kind, seconds := follow(all, 1, true, x.change); kind != x.kind || seconds != x.seconds {
			t.Errorf("%s: got %q after %ds, want %q after %ds", name, kind, seconds, x.kind, x.seconds)
		}
	}
}

func TestLookAlikesAreNotStuck(t *testing.T) {
	type (
		R = stuck.Reading
		S = stuck.Subscription
	)
	for name, change := range map[string]change{
		"slow consumer":           func(at int64, _ *R, s *S) { s.Read.Entry, s.ExpectsRead = at/10, true },
		"paused consumer":         func(_ int64, _ *R, s *S) { s.Consumers[0].Ready, s.ExpectsRead = false, true },
		"absent consumer":         func(at int64, _ *R, s *S) { s.Consumers, s.Backlog = nil, at },
		"full socket":             func(at int64, _ *R, s *S) { s.Type, s.Outstanding, s.Heard = "Exclusive", 20, at/60 },
		"unacknowledged limit":    func(_ int64, _ *R, s *S) { s.Blocked = true },
		"limit on holes":          func(_ int64, _ *R, s *S) { s.Holes = 10_000 },
		"blocked key":             func(_ int64, _ *R, s *S) { s.Type, s.Replay = "Key_Shared", 2000 },
		"scheduled messages":      func(_ int64, _ *R, s *S) { s.Scheduled = 50_000 },
		"filter that reschedules": func(at int64, _ *R, s *S) { s.Filtered = at },
		"redelivery":              func(at int64, _ *R, s *S) { s.Delivered = at },
		"open transaction":        func(_ int64, r *R, s *S) { r.OpenTransactions, s.ExpectsRead = true, true },
		"rate limit":              func(at int64, _ *R, s *S) { s.Throttled = at },
		"uncounted rate limit":    func(_ int64, _ *R, s *S) { s.Throttled = -1 },
		"cold read":               func(_ int64, _ *R, s *S) { s.ExpectsRead, s.Reading = true, true },
		"read that fails once":    func(at int64, _ *R, s *S) { s.Read.Ledger, s.Delivered = 3, at/70 },
		"all dispatched":          func(_ int64, _ *R, s *S) { s.Read.Entry, s.ExpectsRead = 100, true },
		"empty new ledger": func(_ int64, r *R, s *S) {
			r.Last, s.Outstanding = stuck.Position{Ledger: 8, Entry: -1}, 50
		},
		"finished producers": func(_ int64, r *R, s *S) { r.Producers, s.Backlog = nil, 0 },
		"idle producers":     func(_ int64, r *R, s *S) { r.Producers[0].Rate, s.Backlog = 0, 0 },
		"slow storage":       func(at int64, r *R, s *S) { r.Pending, r.Stored, s.Backlog = 900, at, 0 },
		"full consumer of a key": func(_ int64, _ *R, s *S) {
			s.Type, s.Consumers = "Key_Shared", append(s.Consumers, stuck.Consumer{Name: "b"})
		},
		"inactive consumer": func(_ int64, _ *R, s *S) {
			s.Type, s.Active, s.Consumers = "Failover", "b", append(s.Consumers, stuck.Consumer{Name: "b"})
		},
		"inactive consumer of the same name": func(_ int64, _ *R, s *S) {
			s.Type, s.Consumers = "Failover", append(s.Consumers, stuck.Consumer{Name: "a"})
		},
		"compacted read": func(_ int64, r *R, s *S) {
			s.Type, s.ExpectsRead, r.Compacted = "Exclusive", true, &stuck.Position{Ledger: 7, Entry: 80}
		},
		"terminated": func(_ int64, r *R, s *S) {
			r.LedgerState, r.Producers, r.Refused, r.Pending, s.Backlog = "Terminated", nil, true, 1, 0
		},
		"bookie that times out": func(at int64, r *R, s *S) {
			if s.Backlog = 0; at <= 70 {
				r.Pending = 9
			}
		},
	} {
		kind, _ := follow(stuck.Suspect{Strong: true, LostProducers: true, Client: "app:1"}, 1, true, change)
		if kind != "" {
			t.Errorf("%s: got %q", name, kind)
		}
	}
	idle := func(_ int64, _ *R, s *S) { s.Consumers = nil }
	if kind, _ := follow(stuck.Suspect{Deserted: []string{"s"}}, 1, true, idle); kind != "" {
		t.Errorf("absent consumers of a backlog that does not grow: got %q", kind)
	}
}

func TestStorageIsRuledOutFirst(t *testing.T) {
	if kind, _ := follow(stuck.Suspect{}, 1, false, rollover); kind != "" {
		t.Errorf("got %q although no other topic stores messages", kind)
	}
	if _, seconds := follow(stuck.Suspect{}, 4, true, rollover); seconds != 130 {
		t.Errorf("four topics were confirmed after %ds, want 130s", seconds)
	}
	for pending, want := range map[int64]int64{0: 40, 9: 130} {
		fence := func(_ int64, r *stuck.Reading, s *stuck.Subscription) {
			r.Producers, r.Refused, r.Pending, s.Backlog = nil, true, pending, 0
		}
		if _, seconds := follow(stuck.Suspect{LostProducers: true}, 8, true, fence); seconds != want {
			t.Errorf("eight fences with %d pending writes were confirmed after %ds, want %ds", pending, seconds, want)
		}
	}
	paused := func(_ int64, r *stuck.Reading, s *stuck.Subscription) { r.Paused, s.Backlog = true, 0 }
	if kind, _ := follow(stuck.Suspect{Client: "app:1"}, 1, false, paused); kind != loadstate.StuckConnection {
		t.Errorf("got %q for a paused connection that has stopped all topics of its broker", kind)
	}
	if _, seconds := follow(stuck.Suspect{}, 4, false, lostRead); seconds != 20 {
		t.Errorf("lost reads were confirmed after %ds, want 20s whatever the storage does", seconds)
	}
}

func TestResumedFindingStandsUntilProgress(t *testing.T) {
	c := stuck.Resume(loadstate.StuckTopic{Kind: loadstate.StuckSubscription, Subscription: "s", Since: 1, Stats: "{}"})
	if !c.Add(readingAt(50, lostRead)) || c.Found == nil || c.Found.Since != 1 || c.Found.Seen != 50_000 {
		t.Fatalf("got %+v, want the finding seen again", c.Found)
	}
	progress := func(_ int64, _ *stuck.Reading, s *stuck.Subscription) { s.ExpectsRead, s.Delivered = true, 1 }
	if c.Add(readingAt(60, progress)) || c.Found != nil {
		t.Errorf("got %+v after a delivery", c.Found)
	}
}

func TestEvidenceIsBoundedAndKeepsItsSubscription(t *testing.T) {
	subscriptions := map[string]any{}
	for i := range 100 {
		consumers := make([]any, 50)
		for k := range consumers {
			consumers[k] = map[string]any{"name": strings.Repeat("n", 400), "metadata": map[string]any{"token": "secret"}}
		}
		subscriptions[fmt.Sprint("s", i)] = map[string]any{"consumers": consumers, "position": int64(1<<62 + 1)}
	}
	response, _ := json.Marshal(map[string]any{"subscriptions": subscriptions})
	got := stuck.Shorten(response, "s77")
	if len(got) > stuck.MaxEvidence || !json.Valid([]byte(got)) || strings.Contains(got, "secret") ||
		!strings.Contains(got, `"s77"`) || !strings.Contains(got, "4611686018427387905") {
		t.Errorf("got %d bytes: %s", len(got), got)
	}
}
