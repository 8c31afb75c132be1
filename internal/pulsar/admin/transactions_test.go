package admin_test

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

// captured answers as a broker of Pulsar 4.2.4 did.
func captured(t *testing.T, status int, name string) http.HandlerFunc {
	return fake.Text(status, sample(t, "transactions/"+name+".json"))
}

func TestUsesTransactions(t *testing.T) {
	unused, gone := captured(t, 200, "buffer-unused"), captured(t, 500, "pending-gone")
	denied := fake.Reason(http.StatusForbidden, "forbidden")
	for _, tc := range []struct {
		name, subscription     string
		idle                   bool
		buffer, pending, stats http.HandlerFunc // nil = it must not be asked
		used, fails            bool
	}{
		{name: "produces", buffer: captured(t, 200, "buffer-used"), used: true},
		{name: "only acknowledges", buffer: unused, pending: captured(t, 200, "pending-used"), used: true},
		{name: "neither", buffer: unused, pending: captured(t, 200, "pending-unused")},
		{name: "no longer loaded", buffer: captured(t, 404, "buffer-not-loaded")},
		{name: "a reader has left", subscription: "reader", buffer: unused, pending: gone,
			stats: captured(t, 200, "stats-unused")},
		{name: "a subscription cannot be read", buffer: unused, pending: gone, stats: captured(t, 200, "stats-unused"),
			fails: true},
		{name: "only the counters can be read", buffer: denied, stats: captured(t, 200, "stats-used"), used: true},
		{name: "nothing can be read", buffer: denied, stats: denied, fails: true},
		{name: "the counters could load it", idle: true, buffer: denied, fails: true},
		{name: "recovering", buffer: fake.Text(200, `{"state":"Initializing"}`), fails: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			topic, subscription := admin.TopicStats{Topic: "persistent://t/ns/a"}, cmp.Or(tc.subscription, "pipeline")
			if !tc.idle {
				topic.Producers = 1
			}
			f := broker(t)
			for path, h := range map[string]http.HandlerFunc{"v3/transactions/transactionBufferStats/t/ns/a": tc.buffer,
				"v3/transactions/pendingAckStats/t/ns/a/" + subscription: tc.pending,
				"v2/persistent/t/ns/a/stats":                             tc.stats} {
				if h == nil {
					h = func(http.ResponseWriter, *http.Request) { t.Errorf("%s was requested", path) }
				}
				f.On("GET /admin/"+path, h)
			}
			client := newClient(t, webclient.Options{}, f.URL)
			use, err := client.ProducedInTransaction(t.Context(), f.ID(), topic)
			if use == admin.Unused {
				use, err = client.AcknowledgedInTransaction(t.Context(), f.ID(), topic.Topic, subscription)
			}
			if (use == admin.Used) != tc.used || (use == admin.Unused) != (tc.name == "neither") || (err != nil) != tc.fails {
				t.Errorf("got %v, %v", use, err)
			}
		})
	}
}

func TestOnlyPersistentClientTopicsCanTransact(t *testing.T) {
	for topic, want := range map[string]bool{"persistent://t/ns/a": true, "persistent://t/ns/__change_events": false,
		"non-persistent://t/ns/a": false, "segment://t/ns/a/0000-ffff-0": false} {
		if admin.CanTransact(topic) != want {
			t.Errorf("%s: want %v", topic, want)
		}
	}
}

func TestTransactionMarkChangesWithFirstUse(t *testing.T) {
	const list, snapshots = "GET /admin/v2/namespaces/t/ns/topics", "t/ns/__transaction_buffer_snapshot"
	const last = "GET /admin/v2/persistent/" + snapshots + "-partition-0/lastMessageId"
	const listed = `["persistent://t/ns/a", "persistent://` + snapshots + `-partition-0", "persistent://` + snapshots +
		`_segments"`
	f := broker(t).On(list, fake.Text(200, listed+"]")).On(last, fake.Text(200, `{"ledgerId":7,"entryId":-1}`))
	client := newClient(t, webclient.Options{}, f.URL)
	mark := func(fails bool) string {
		t.Helper()
		got, err := client.TransactionMark(t.Context(), f.ID(), "t/ns")
		if (err != nil) != fails {
			t.Fatalf("got %q, %v", got, err)
		}
		return got
	}
	first := mark(false)
	if first == "" || mark(false) != first || sent(f, "includeSystemTopic=true") != 2 {
		t.Errorf("the mark %q is not stable, after %q", first, f.Requests())
	}
	f.On(last, fake.Text(200, `{"ledgerId":7,"entryId":0}`))
	if mark(false) == first {
		t.Error("a snapshot did not change the mark")
	}
	f.On(last, fake.Text(200, `{"ledgerId":-1,"entryId":-1}`))
	if got := mark(false); got != "" {
		t.Errorf("a trimmed topic gave the mark %q", got)
	}
	f.On(last, fake.Text(200, `{}`))
	if got := mark(true); got != "" {
		t.Errorf("an answer without an id gave the mark %q", got)
	}
	f.On(list, fake.Text(200, listed+`, "persistent://t/ns/a-s__transaction_pending_ack"]`))
	if got := mark(false); got != "" {
		t.Errorf("a namespace with pending acknowledgments has the mark %q", got)
	}
}

func TestCoordinatorsAreAskedOnlyAtTheirOwners(t *testing.T) {
	const owned, free = "0x00000000_0x80000000", "0x80000000_0xffffffff"
	f := broker(t)
	f.On("GET /admin/v2/persistent/pulsar/system/transaction_coordinator_assign/partitions",
		fake.Text(200, `{"partitions":3}`))
	for id, bundle := range map[string]string{"0": owned, "1": owned, "2": free} {
		f.On("GET /lookup/v2/topic/persistent/pulsar/system/transaction_coordinator_assign-partition-"+id+"/bundle",
			fake.Text(200, bundle))
	}
	f.On("GET /admin/v2/namespaces/pulsar/system/"+owned+"/topicHashPositions", fake.Text(200, `{}`))
	f.On("GET /admin/v2/namespaces/pulsar/system/"+free+"/topicHashPositions", fake.Reason(412, "no owner"))
	f.On("GET /admin/v3/transactions/coordinatorStats", func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Query().Get("coordinatorId") {
		case "0":
			captured(t, 200, "coordinator")(w, r)
		case "1":
			captured(t, 404, "coordinator-not-loaded")(w, r)
		default:
			t.Error("the request assigned a free bundle")
		}
	})
	f.On("GET /admin/v3/transactions/slowTransactions/0", captured(t, 200, "open"))
	client := newClient(t, webclient.Options{}, f.URL)
	loaded, err := client.Coordinators(t.Context())
	want := admin.Coordinator{Bundle: "pulsar/system/" + owned, Broker: f.ID(), Used: true, Open: 4}
	if err != nil || !slices.Equal(loaded, []admin.Coordinator{want}) {
		t.Fatalf("got %+v, %v", loaded, err)
	}
	topics, err := client.TopicsInOpenTransactions(t.Context(), want)
	if list := strings.Join(topics, " "); err != nil || !strings.Contains(list, "/0-in persistent://test/orders/0-out") {
		t.Errorf("got %s, %v", list, err)
	}
}
