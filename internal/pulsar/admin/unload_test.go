package admin_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

// toOwner redirects as a Modular broker does that does not own the bundle: without the destination.
func toOwner(owner *fake.Server) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, owner.URL+r.URL.Path+"?authoritative=true", http.StatusTemporaryRedirect)
	}
}

func TestOnlyTheSourceExecutesAnUnload(t *testing.T) {
	const bundle = "t/ns/0x00000000_0xffffffff"
	const unload = "PUT /admin/v2/namespaces/" + bundle + "/unload"
	type brokers struct{ source, destination, leader, next *fake.Server }
	for name, tc := range map[string]struct {
		route                       func(brokers)
		anywhere, direct, sourceHas bool
	}{
		"Modular": {sourceHas: true, route: func(b brokers) {
			b.destination.On(unload, fake.Redirect(b.leader.URL))
			b.leader.On(unload, toOwner(b.source))
		}},
		"Extensible":     {sourceHas: true, direct: true, route: func(brokers) {}},
		"no destination": {sourceHas: true, anywhere: true, route: func(brokers) {}},
		"late at a Modular source": {route: func(b brokers) {
			b.destination.On(unload, toOwner(b.source))
			b.source.On(unload, toOwner(b.next))
		}},
		"late at Pulsar's leader": {route: func(b brokers) {
			b.destination.On(unload, fake.Redirect(b.leader.URL))
			b.leader.On(unload, toOwner(b.next))
			b.source.On(unload, toOwner(b.next))
		}},
		"late at an Extensible source": {direct: true, route: func(b brokers) {
			b.destination.On(unload, fake.Redirect(b.next.URL))
			b.source.On(unload, fake.Redirect(b.next.URL))
		}},
		"late without a destination": {anywhere: true, route: func(b brokers) { b.source.On(unload, toOwner(b.next)) }},
	} {
		t.Run(name, func(t *testing.T) {
			done := fake.Text(204, "")
			b := brokers{fake.New(t).On(unload, done), fake.New(t), fake.New(t), fake.New(t).On(unload, done)}
			tc.route(b)
			destination := b.destination.ID()
			if tc.anywhere {
				destination = ""
			}
			c := newClient(t, webclient.Options{}, b.next.URL)
			ctx := cluster.WithSource(t.Context(), cluster.Source{Broker: b.source.ID(), Direct: tc.direct})
			err := c.Unload(ctx, bundle, destination)
			if sent(b.source, unload) != 1 || sent(b.next, unload) != 0 {
				t.Errorf("the source got %q and the next owner %q", b.source.Requests(), b.next.Requests())
			}
			if (err == nil) != tc.sourceHas || err != nil && !strings.Contains(err.Error(), "no longer owns the bundle") {
				t.Errorf("the error is %v", err)
			}
		})
	}
}

func TestUnloadUsesTheConfiguredAddressIfTheBrokerIsUnreachable(t *testing.T) {
	const bundle = "t/ns/0x00000000_0xffffffff"
	const unload = "PUT /admin/v2/namespaces/" + bundle + "/unload"
	proxy, gone := fake.New(t).On(unload, fake.Text(204, "")), fake.New(t)
	gone.Close()
	ctx := cluster.WithSource(t.Context(), cluster.Source{Broker: gone.ID()})
	err := newClient(t, webclient.Options{}, proxy.URL).Unload(ctx, bundle, "")
	if err != nil || sent(proxy, unload) != 1 {
		t.Errorf("%v after %q", err, proxy.Requests())
	}
}

func TestTheUnloadOfALostSourceDoesNotReachTheNextOwner(t *testing.T) {
	const bundle = "t/ns/0x00000000_0xffffffff"
	const unload = "PUT /admin/v2/namespaces/" + bundle + "/unload"
	next, lost := fake.New(t).On(unload, fake.Text(204, "")), fake.New(t)
	next.On("GET /admin/v2/brokers/health", fake.Text(200, "ok"))
	lost.Close()
	c := newClient(t, webclient.Options{}, next.URL)
	if err := c.Healthy(t.Context(), next.ID()); err != nil {
		t.Fatal(err)
	}
	err := c.Unload(cluster.WithSource(t.Context(), cluster.Source{Broker: lost.ID()}), bundle, "")
	if !cluster.WasRefused(err) || sent(next, unload) != 0 {
		t.Errorf("%v after %q", err, next.Requests())
	}
}
