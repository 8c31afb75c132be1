package admin_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

func TestClients(t *testing.T) {
	const subscriptions = `"subscriptions":{"audit":{"consumers":[{},{}]},"__compaction":{"consumers":[{}]}}}`
	f := broker(t)
	f.On("GET /admin/v2/persistent/t/ns/a/stats", fake.Text(http.StatusOK, `{"publishers":[{}],`+subscriptions))
	f.On("GET /admin/v2/scalable/t/ns/a/segments/12/stats", fake.Text(http.StatusOK, `{"producers":[{}],`+subscriptions))
	f.On("GET /admin/v2/persistent/t/ns/deleted/stats", fake.Text(http.StatusNotFound, `{"reason":"not found"}`))
	f.On("GET /admin/v2/persistent/t/ns/secret/stats", fake.Text(http.StatusForbidden, `{"reason":"forbidden"}`))
	f.On("GET /admin/v2/persistent/t/ns/broken/stats", fake.Text(http.StatusInternalServerError, `{"reason":"ledger"}`))
	client := newClient(t, webclient.Options{}, f.URL)
	for _, topic := range []string{"persistent://t/ns/a", "segment://t/ns/a/0000-7fff-12"} {
		want := &cluster.TopicClients{Topic: topic, Producers: 1, Consumers: map[string]int{"audit": 2}}
		if got, err := client.Clients(t.Context(), "", topic); err != nil || !cmp.Equal(got, want) {
			t.Errorf("%s: %+v, %v", topic, got, err)
		}
	}
	for name, unserved := range map[string]bool{"deleted": false, "secret": false, "broken": true} {
		if got, err := client.Clients(t.Context(), "", "persistent://t/ns/"+name); got != nil || (err != nil) != unserved {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

// A request for a topic's backlog, which would also preload topic policies, can block a broker's metadata thread.
func TestPrepareReadsOnlyNamespacePolicies(t *testing.T) {
	f := broker(t)
	f.On("GET /admin/v2/namespaces/t/ns", fake.Text(http.StatusOK, `{}`))
	err := newClient(t, webclient.Options{}, f.URL).Prepare(t.Context(), strings.TrimPrefix(f.URL, "http://"), "t/ns")
	if asked := strings.Join(f.Requests(), "\n"); err != nil || strings.Contains(asked, "persistent") {
		t.Errorf("%v after the requests\n%s", err, asked)
	}
}
