package admin_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
	"github.com/ballast-lb/ballast/topics/event"
)

// told are owners as the ownership topic tells them, without a request.
type told map[string]string

func (o told) Owner(_ context.Context, bundle string, _ ...string) (cluster.Ownership, error) {
	return cluster.Ownership{Bundle: bundle, Owner: o[bundle], State: event.Owned}, nil
}

// A move asks for the same few things whatever the cluster's size, and waits for no broker that it is not about.
func TestAMoveTakesAsManyRequestsOnAnyCluster(t *testing.T) {
	const bundle, source, destination = "t/a/0x00000000_0x40000000", "b0:1", "b1:1"
	var before []string
	for _, brokers := range []int{3, 100} {
		f, owners := broker(t), told{bundle: source}
		ids := make([]string, brokers)
		for i := range ids {
			ids[i] = fmt.Sprintf("%q", fmt.Sprintf("b%d:1", i))
		}
		f.On("GET /admin/v2/brokers", fake.Text(http.StatusOK, "["+strings.Join(ids, ",")+"]"))
		f.On("PUT /admin/v2/namespaces/t/a/0x00000000_0x40000000/unload", func(w http.ResponseWriter, _ *http.Request) {
			owners[bundle] = destination
			w.WriteHeader(http.StatusNoContent)
		})
		onlyConfigured := func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
			if r.URL.Host != f.ID() {
				return nil, errRefused
			}
			return next.RoundTrip(r)
		}
		var out engine.Outcome
		synctest.Test(t, func(t *testing.T) { // the mover drops the requests that take longer than a second or two
			client := newClient(t, webclient.Options{Transport: inMemory(t, f), Intercept: onlyConfigured}, f.URL)
			x := mover.New(mover.Options{Cluster: client, Owners: owners, Clock: cluster.SystemClock{},
				Request: time.Minute, Verify: time.Minute, Poll: time.Millisecond})
			out = x.Run(t.Context(), plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: source,
				Destination: destination})
		})
		asked := f.Requests()
		if out.Result != engine.Done || len(asked) > 4 {
			t.Errorf("%d brokers: %s (%s) after %q, want at most 4 requests", brokers, out.Result, out.Why, asked)
		}
		if before != nil && !cmp.Equal(before, asked) {
			t.Errorf("another size, other requests: %s", cmp.Diff(before, asked))
		}
		before = asked
	}
}
