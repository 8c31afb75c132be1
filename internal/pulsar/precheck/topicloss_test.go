package precheck

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// The source cannot list a bundle's topics. Its last statistics had a non-persistent topic in t/listed, and none in
// t/other, which may have got one since.
func TestAnOldTopicListClearsOnlyAnUrgentMove(t *testing.T) {
	const whole = "0x00000000_0xffffffff"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(r.URL.Path) {
		case "topics":
			fmt.Fprintf(w, `{"t/listed": {%q: {"non-persistent": {"non-persistent://t/listed/ticks": {}}}}}`, whole)
		case "autoTopicCreation":
			fmt.Fprint(w, `{"allowAutoTopicCreation": false}`)
		case whole:
			w.WriteHeader(http.StatusConflict)
		default:
			fmt.Fprint(w, "{}")
		}
	}))
	defer server.Close()
	client, err := admin.New(webclient.Options{URLs: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	source := server.Listener.Addr().String()
	if _, err := client.TopicStats(t.Context(), source); err != nil {
		t.Fatal(err)
	}
	finder := (&Cluster{Admin: client}).newLossFinder(cluster.SystemClock{})
	for _, c := range []struct {
		namespace string
		urgency   cluster.Urgency
		skipped   bool
		costs     int
	}{
		{"t/other", cluster.Routine, true, 0},
		{"t/other", cluster.Overloaded, false, 0},
		{"t/listed", cluster.Routine, true, 1},
		{"t/listed", cluster.Overloaded, true, 1},
	} {
		found := finder.check(cluster.WithUrgency(t.Context(), c.urgency),
			plan.Decision{Action: plan.Transfer, Bundle: c.namespace + "/" + whole, Source: source})
		if (found.skip != "") != c.skipped || len(found.costs) != c.costs {
			t.Errorf("%+v: skipped because %q, with the costs %v", c, found.skip, found.costs)
		}
	}
}
