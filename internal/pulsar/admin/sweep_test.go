package admin_test

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

const stuckPath = "GET /admin/v2/persistent/shop/jobs/t/"

func readStuck(t *testing.T, stats, internal http.HandlerFunc) (*stuck.Reading, error) {
	f := fake.New(t).On(stuckPath+"stats", stats).On(stuckPath+"internalStats", internal)
	return newClient(t, webclient.Options{}, f.URL).ReadTopic(t.Context(), f.ID(), "persistent://shop/jobs/t")
}

// The statistics are from Pulsar 4.2.4, with injected faults or with applications that hold up their own messages. Each
// is repeated for three minutes, as if nothing were delivered.
func TestRealStatisticsShowStuckTopics(t *testing.T) {
	for name, want := range map[string]loadstate.StuckKind{
		"lost-read": loadstate.StuckSubscription, "no-ledger": loadstate.StuckWrites, "fenced": loadstate.StuckFenced,
		"one-unacked": loadstate.StuckSubscription, "orphaned-chunk": loadstate.StuckReplay,
		"absent": "", "failover": "", "blocked-key": "", "paused": "", "scheduled": "", "slow": "", "limited": "",
		"limited-shared": "", "unacked": "",
	} {
		prefix := "testdata/stuck/" + name
		r, err := readStuck(t, gzipped(prefix+"-stats.json.gz"), gzipped(prefix+"-internalStats.json.gz"))
		if err != nil || r == nil || len(r.Subscriptions) != 1 {
			t.Fatalf("%s: got %v, %v", name, r, err)
		}
		c := &stuck.Case{Suspect: stuck.Suspect{LostProducers: true}}
		for at := int64(10_000); at < 180_000; at += 10_000 {
			next := *r
			if next.At = at; want == "" { // their producers publish, and some readings have caught a write in flight
				next.Stored += at
			}
			if next.Subscriptions = slices.Clone(r.Subscriptions); r.Subscriptions[0].Throttled > 0 {
				next.Subscriptions[0].Throttled += at / 1000 // a limited dispatcher tries again every second
			}
			next.Refused, _ = c.Needs(r)
			if c.Add(&next) {
				stuck.Judge([]*stuck.Case{c}, at)
			}
		}
		switch found := c.Found; {
		case found == nil && want == "":
		case found == nil || found.Kind != want:
			t.Errorf("%s: found %+v, want the kind %q", name, found, want)
		case !strings.Contains(found.Stats, `"availablePermits"`) || strings.Contains(found.Stats, `"metadata"`) ||
			!strings.Contains(found.InternalStats, `"readPosition"`):
			t.Errorf("%s: the evidence is %s and %s", name, found.Stats, found.InternalStats)
		}
	}
}

func TestRealListRaisesOnlyTheStuckTopics(t *testing.T) {
	f := fake.New(t).On("GET /admin/v2/broker-stats/topics", gzipped("testdata/stuck/topics.json.gz"))
	topics, err := newClient(t, webclient.Options{}, f.URL).ListTopics(t.Context(), f.ID(), 0)
	if err != nil || len(topics) != 22 {
		t.Fatalf("got %d topics and %v, want the 22 of clients", len(topics), err)
	}
	l := &stuck.List{At: 600_000, Interval: 60_000, Held: map[string]int64{}, Topics: topics}
	for _, x := range topics {
		l.Held[x.Bundle] = 1
	}
	var got []string
	for _, s := range new(stuck.Memory).Sift(l) {
		got = append(got, strings.TrimPrefix(s.Topic, "persistent://public/base/"))
	}
	if slices.Sort(got); !slices.Equal(got, []string{"t001", "t050"}) {
		t.Errorf("the suspects are %v, want t001 and t050", got)
	}
}

func TestOnlyAFailedLoadCountsAsNotLoaded(t *testing.T) {
	internal := gzipped("testdata/stuck/lost-read-internalStats.json.gz")
	for name, stats := range map[string]http.HandlerFunc{
		"refused":   fake.Reason(http.StatusForbidden, "Unauthorized to validateTopicOperation"),
		"error":     fake.Reason(http.StatusInternalServerError, "NullPointerException"),
		"truncated": fake.Text(http.StatusOK, `{"msgInCounter":4870,"subscriptions":{"s":{"msgBacklog":`),
		"empty":     fake.Text(http.StatusOK, `{}`),
		"oversized": fake.Text(http.StatusOK, `{"msgInCounter":1,"x":"`+strings.Repeat("x", 17<<20)+`"}`),
		"load":      fake.Reason(http.StatusInternalServerError, "Failed to load topic within timeout"),
	} {
		if r, err := readStuck(t, stats, internal); r != nil || err == nil ||
			errors.Is(err, stuck.ErrNotLoaded) != (name == "load") {
			t.Errorf("%s: got %v, %v", name, r, err)
		}
	}
}

func TestIncompleteListIsAnError(t *testing.T) {
	const begun = `{"shop/jobs":{"0x00000000_0xffffffff":{"persistent":{"persistent://shop/jobs/t":{"msgRateIn":1}`
	for name, answer := range map[string]http.HandlerFunc{
		"refused":   fake.Reason(http.StatusForbidden, "Unauthorized"),
		"truncated": fake.Text(http.StatusOK, begun),
		"unclosed":  fake.Text(http.StatusOK, begun+"}}}"),
		"empty":     fake.Text(http.StatusOK, ""),
	} {
		f := fake.New(t).On("GET /admin/v2/broker-stats/topics", answer)
		if topics, err := newClient(t, webclient.Options{}, f.URL).ListTopics(t.Context(), f.ID(), 0); err == nil {
			t.Errorf("%s: got %v", name, topics)
		}
	}
}

func TestACursorThatRestsInAClosedLedgerHasItsNextEntryTried(t *testing.T) {
	const stats = `{"msgInCounter": 9, "subscriptions": {"s": {"type": "Shared", "consumers": [{"availablePermits": 5}]}}}`
	for name, c := range map[string]struct {
		position, entry string
		status          int
		want            bool
	}{
		"a lost ledger":            {"3:2", "3/entry/2", http.StatusNotFound, true},
		"a refusal":                {"3:2", "3/entry/2", http.StatusForbidden, false},
		"the one after":            {"3:5", "6/entry/0", http.StatusInternalServerError, true},
		"a readable entry":         {"3:2", "3/entry/2", http.StatusOK, false},
		"the ledger being written": {"9:0", "9/entry/0", http.StatusInternalServerError, false},
	} {
		internal := `{"state": "LedgerOpened", "lastConfirmedEntry": "9:3", "cursors": {"s": {"readPosition": "` + c.position +
			`"}}, "ledgers": [{"ledgerId": 3, "entries": 5}, {"ledgerId": 6, "entries": 1}, {"ledgerId": 9}]}`
		answer := func(status int, body string) http.HandlerFunc {
			return func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(status)
				io.WriteString(w, body)
			}
		}
		f := fake.New(t).On(stuckPath+"stats", answer(http.StatusOK, stats)).
			On(stuckPath+"internalStats", answer(http.StatusOK, internal)).
			On("HEAD /admin/v2/persistent/shop/jobs/t/ledger/"+c.entry, answer(c.status, ""))
		r, err := newClient(t, webclient.Options{}, f.URL).ReadTopic(t.Context(), f.ID(), "persistent://shop/jobs/t")
		if err != nil || r.Subscriptions[0].Unreadable != c.want {
			t.Errorf("%s: got %+v, %v", name, r, err)
		}
	}
}
