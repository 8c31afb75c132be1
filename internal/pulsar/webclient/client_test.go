package webclient_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
	"github.com/ballast-lb/ballast/topics/access"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// asker asks for a list, and for a change.
type asker struct{ *webclient.Client }

func newClient(t *testing.T, o webclient.Options, urls ...string) asker {
	t.Helper()
	o.URLs = urls
	o.RetryWait = time.Millisecond
	c, err := webclient.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return asker{c}
}

func (a asker) brokers(ctx context.Context) (ids []string, err error) {
	err = a.Read(ctx, "list the brokers", webclient.Get("/admin/v2/brokers", webclient.NotNull(&ids)))
	return ids, err
}

const unload = "/admin/v2/namespaces/t/ns/0x00000000_0xffffffff/unload"

func (a asker) unload(ctx context.Context) error {
	return a.Write(ctx, "unload t/ns", webclient.Request{Method: http.MethodPut, Path: unload,
		Query: url.Values{"destinationBroker": {"b2:8080"}}, Body: []int{16, 4026531840}})
}

func TestConnectionsToManyBrokersAreReused(t *testing.T) {
	const brokers = 150
	var peers sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if first, _ := peers.LoadOrStore(r.Host, r.RemoteAddr); first != r.RemoteAddr {
			t.Errorf("%s was dialed again", r.Host)
		}
	}))
	defer server.Close()
	addresses := map[string]string{}
	for i := range brokers {
		addresses[fmt.Sprintf("broker-%d:8080", i)] = server.Listener.Addr().String()
	}
	c := newClient(t, webclient.Options{Addresses: addresses}, server.URL)
	for range 2 {
		for host := range addresses {
			at := &url.URL{Scheme: "http", Host: host}
			if err := c.ReadAt(t.Context(), "ask", at, webclient.Request{Path: "/"}); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestRedirects(t *testing.T) {
	owner := fake.New(t).On("PUT "+unload, fake.Text(204, ""))
	first := fake.New(t).On("PUT "+unload, fake.Redirect(owner.URL))
	client := newClient(t, webclient.Options{Auth: access.Auth{Token: "secret"}}, first.URL)
	if err := client.unload(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := []string{"PUT " + unload + "?destinationBroker=b2%3A8080 [16,4026531840]"}
	for name, f := range map[string]*fake.Server{"first": first, "owner": owner} {
		if diff := cmp.Diff(want, f.Requests()); diff != "" {
			t.Errorf("%s was asked (-want +got):\n%s", name, diff)
		}
	}
	loop := fake.New(t)
	loop.On("PUT "+unload, fake.Redirect(loop.URL)).On("GET /admin/v2/brokers", fake.Redirect(loop.URL))
	client = newClient(t, webclient.Options{Retries: -1}, loop.URL)
	checkError(t, client.unload(t.Context()), webclient.Redirects, true, true)
	checkError(t, second(client.brokers(t.Context())), webclient.Redirects, true, true)
	if n := len(loop.Requests()); n != 12 {
		t.Errorf("%d requests, want 6 for each", n)
	}
}

func TestRedirectsThatAreRefused(t *testing.T) {
	plain := fake.New(t).On("PUT "+unload, fake.Text(204, ""))
	secure := httptest.NewTLSServer(fake.Redirect(plain.URL))
	t.Cleanup(secure.Close)
	client := newClient(t, webclient.Options{TLS: access.TLS{AllowInsecure: true}, Auth: access.Auth{Token: "secret"}},
		secure.URL)
	checkError(t, client.unload(t.Context()), webclient.Redirects, true, true)
	if n := len(plain.Requests()); n > 0 {
		t.Error("a token was sent on from https to http")
	}
	moved := fake.New(t).On("PUT "+unload, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, plain.URL+r.URL.RequestURI(), http.StatusMovedPermanently)
	})
	client = newClient(t, webclient.Options{}, moved.URL)
	err := client.unload(t.Context())
	checkError(t, err, webclient.Redirects, true, true)
	if n := len(plain.Requests()); n > 0 || !strings.Contains(err.Error(), "makes a GET of a PUT") {
		t.Errorf("%v; %d requests", err, n)
	}
}

func TestSeveralAddresses(t *testing.T) {
	brokers := fake.Text(200, `["b:1"]`)
	notReady, page := fake.New(t).On("GET /admin/v2/brokers", fake.Text(503, "")), fake.New(t)
	good := fake.New(t).On("GET /admin/v2/brokers", brokers).On("PUT "+unload, fake.Text(204, ""))
	gone := httptest.NewServer(nil)
	gone.Close()
	client := newClient(t, webclient.Options{}, gone.URL+","+strings.TrimPrefix(notReady.URL, "http://"),
		page.URL, good.URL)
	for range 2 {
		ids, err := client.brokers(t.Context())
		if err != nil || len(ids) != 1 {
			t.Fatal(ids, err)
		}
	}
	if a, b, c := len(notReady.Requests()), len(page.Requests()), len(good.Requests()); a != 1 || b != 1 || c != 2 {
		t.Errorf("asked %d, %d, %d times: want the address that answered to be kept", a, b, c)
	}
	// A change goes on to the next address only from one that cannot be reached.
	client = newClient(t, webclient.Options{}, gone.URL, good.URL)
	if err := client.unload(t.Context()); err != nil {
		t.Error(err)
	}
	failing := fake.New(t).On("PUT "+unload, fake.Text(500, ""))
	client = newClient(t, webclient.Options{}, failing.URL, good.URL)
	checkError(t, client.unload(t.Context()), webclient.Server, true, false)
	if n := len(failing.Requests()); n != 1 {
		t.Errorf("%d requests", n)
	}
}

func TestAuthentication(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	write := func(token string) {
		if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("from-file-1")
	for _, c := range []struct {
		auth access.Auth
		want string
		name string
	}{
		{access.Auth{}, "", "none"},
		{access.Auth{Token: "t0ken"}, "Bearer t0ken", "Token"},
		{access.Auth{TokenFile: file}, "Bearer from-file-1", "TokenFile"},
		{access.Auth{BasicUser: "u", BasicPassword: "p4ss"}, "Basic dTpwNHNz", "BasicUser"},
		{access.Auth{Plugin: "org.apache.pulsar.client.impl.auth.AuthenticationToken", Params: `{"token":"p1ugin"}`},
			"Bearer p1ugin", "Plugin"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got atomic.Value
			owner := fake.New(t).On("GET /admin/v2/brokers", func(w http.ResponseWriter, r *http.Request) {
				got.Store(r.Header.Get("Authorization"))
				fake.Reason(401, "go away")(w, r)
			})
			first := fake.New(t).On("GET /admin/v2/brokers", fake.Redirect(owner.URL))
			client := newClient(t, webclient.Options{Auth: c.auth}, first.URL)
			_, err := client.brokers(t.Context())
			checkError(t, err, webclient.Unauthorized, false, true)
			if got.Load() != c.want {
				t.Errorf("after a redirect: %q, want %q", got.Load(), c.want)
			}
			shown := fmt.Sprintf("%v %+v %#v %v", c.auth, webclient.Options{Auth: c.auth}, c.auth, err)
			for _, secret := range []string{"t0ken", "p4ss", "from-file", "p1ugin", "dTpwNHNz"} {
				if strings.Contains(shown, secret) {
					t.Errorf("a secret is shown: %s", shown)
				}
			}
			if c.auth.TokenFile != "" {
				write("from-file-2")
				_, _ = client.brokers(t.Context())
				if got.Load() != "Bearer from-file-2" {
					t.Errorf("the token file was not read anew: %q", got.Load())
				}
			}
		})
	}
}

func TestOptionsAreChecked(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	notPEM := filepath.Join(t.TempDir(), "pem")
	if err := os.WriteFile(notPEM, []byte("hello"), 0o600); err != nil {
		t.Fatal(err)
	}
	ok := []string{"http://b:8080"}
	for want, o := range map[string]webclient.Options{
		"URLs is empty":                 {},
		`URLs: "b:8080": want http://`:  {URLs: []string{"b:8080"}},
		`URLs: "pulsar://b:6650"`:       {URLs: []string{"pulsar://b:6650"}},
		`URLs: "http://": want`:         {URLs: []string{"http://"}},
		"want one scheme for all hosts": {URLs: []string{"http://a:1,https://b:2"}},
		`"...@b:8080": want http`:       {URLs: []string{"http://me:hunter2@b:8080"}},
		"Retries is -2":                 {URLs: ok, Retries: -2},
		"ReadTimeout is -1s":            {URLs: ok, ReadTimeout: -time.Second},
		"TLS.TrustCertsFile":            {URLs: ok, TLS: access.TLS{TrustCertsFile: missing}},
		"holds no PEM certificate":      {URLs: ok, TLS: access.TLS{TrustCertsFile: notPEM}},
		"want both or neither":          {URLs: ok, TLS: access.TLS{CertFile: missing}},
		"TLS.CertFile: ":                {URLs: ok, TLS: access.TLS{CertFile: missing, KeyFile: missing}},
		"want both CertFile and":        {URLs: ok, Auth: access.Auth{CertFile: missing}},
		"multiple methods in Auth":      {URLs: ok, Auth: access.Auth{Token: "hunter2", BasicUser: "u"}},
		"Auth.TokenFile":                {URLs: ok, Auth: access.Auth{TokenFile: missing}},
		"Auth.Plugin": {URLs: ok, Auth: access.Auth{Plugin: "no.such.Plugin",
			Params: `{"password":"hunter2"}`}},
		"Transport is set with":           {URLs: ok, Transport: http.DefaultTransport, Auth: access.Auth{Token: "hunter2"}},
		`URLs: "http://b:8080?a=1": want`: {URLs: []string{"http://b:8080?a=1"}},
	} {
		_, err := webclient.New(o)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: want %q", err, want)
		}
	}
}

func TestTLS(t *testing.T) {
	s := httptest.NewTLSServer(fake.Text(200, `["b:1"]`))
	t.Cleanup(s.Close)
	pem := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(pem, pemOf(s), 0o600); err != nil {
		t.Fatal(err)
	}
	client := newClient(t, webclient.Options{TLS: access.TLS{TrustCertsFile: pem}}, s.URL)
	if ids, err := client.brokers(t.Context()); err != nil || len(ids) != 1 {
		t.Error(ids, err)
	}
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	// The certificate is for example.com, and must not be taken for another name.
	wrong := newClient(t, webclient.Options{TLS: access.TLS{TrustCertsFile: pem},
		Addresses: map[string]string{"elsewhere.invalid:443": u.Host}}, "https://elsewhere.invalid")
	checkError(t, second(wrong.brokers(t.Context())), webclient.Unreachable, false, true)
	right := newClient(t, webclient.Options{TLS: access.TLS{TrustCertsFile: pem},
		Addresses: map[string]string{"example.com:443": u.Host}}, "https://example.com")
	if ids, err := right.brokers(t.Context()); err != nil || len(ids) != 1 {
		t.Error(ids, err)
	}
}
