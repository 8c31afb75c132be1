package dashboard

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/topicrank"
	"github.com/ballast-lb/ballast/internal/util/testcert"
)

// audience is who may use a route.
type audience int

const (
	everyone audience = iota + 1
	scrapers          // everyone, or users if Access.AuthenticateMetrics is set
	users
	operators
)

// routeCase is a valid request for a route. Empty fields mean the pattern's own path, no body, and status 200.
type routeCase struct {
	audience   audience
	path, body string
	status     int
}

// routeCases needs an entry for every route.
var routeCases = map[string]routeCase{
	"GET /healthz":       {audience: everyone},
	"GET /readyz":        {audience: everyone},
	"GET /prestop/{uid}": {audience: everyone, path: "/prestop/1234"},
	"GET /metrics":       {audience: scrapers},

	"GET /":             {audience: users},
	"GET /incident.css": {audience: users},
	"GET /now":          {audience: users, status: http.StatusFound},
	"GET /map":          {audience: users, status: http.StatusFound},
	"GET /decisions":    {audience: users, status: http.StatusFound},
	"GET /plan":         {audience: users, status: http.StatusFound},
	"GET /brokers":      {audience: users, status: http.StatusFound},
	"GET /bundles":      {audience: users, status: http.StatusFound},
	"GET /incidents":    {audience: users, status: http.StatusFound},
	"GET /topics":       {audience: users, status: http.StatusFound},

	"GET /api/v1/openapi.json":     {audience: users},
	"GET /api/v1/openapi.yaml":     {audience: users},
	"GET /api/v1/openapi-3.0.json": {audience: users},
	"GET /api/v1/openapi-3.0.yaml": {audience: users},

	"GET /api/v1/now":                   {audience: users},
	"GET /api/v1/events":                {audience: users},
	"GET /api/v1/gate":                  {audience: users},
	"GET /api/v1/brokers":               {audience: users},
	"GET /api/v1/bundles":               {audience: users},
	"GET /api/v1/policies":              {audience: users, path: "/api/v1/policies?broker=b-0"},
	"GET /api/v1/search":                {audience: users, path: "/api/v1/search?q=b"},
	"GET /api/v1/topics":                {audience: users},
	"GET /api/v1/topic":                 {audience: users, path: "/api/v1/topic?name=t/n/x"},
	"GET /api/v1/incidents":             {audience: users},
	"GET /api/v1/incidents/{id}":        {audience: users, path: "/api/v1/incidents/x", status: 404},
	"GET /api/v1/incidents/{id}/report": {audience: users, path: "/api/v1/incidents/x/report", status: 404},
	"GET /api/v1/decisions":             {audience: users},
	"GET /api/v1/decisions/{cycle}":     {audience: users, path: "/api/v1/decisions/1"},
	"GET /api/v1/explain":               {audience: users, path: "/api/v1/explain?what=1"},
	"GET /api/v1/log":                   {audience: users},
	"GET /api/v1/loads":                 {audience: users},
	"GET /api/v1/heaviest":              {audience: users, path: "/api/v1/heaviest?broker=b-0.pulsar:8080"},
	"GET /api/v1/plan":                  {audience: users},
	"GET /api/v1/drain":                 {audience: users, path: "/api/v1/drain?broker=b-0"},
	"GET /api/v1/plan/text":             {audience: users},
	"POST /api/v1/plan":                 {audience: users, body: `{"add":1}`},

	"POST /api/v1/commands":     {audience: operators, body: pause},
	"POST /api/v1/stage/{deed}": {audience: operators, path: "/api/v1/stage/nothing"},
}

type noTopics struct{}

func (noTopics) List(context.Context, topicrank.Query) (l topicrank.List, _ error)     { return l, nil }
func (noTopics) Detail(context.Context, topicrank.Query) (d topicrank.Detail, _ error) { return d, nil }

// everyRoute returns an instance that has all optional routes and has run one cycle.
func everyRoute(a Access) (*router, *Hub) {
	hub := NewHub(About{Mode: engine.Advise})
	hub.Ended(&engine.Cycle{N: 1, At: time.Now().UnixMilli(), Mode: engine.Advise, Snapshot: snapshot()})
	ok := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	return Handler(hub, Options{Engine: &leader{}, Topics: noTopics{}, Access: a, Metrics: ok, Probes: ok,
		Stage: []Deed{{Name: "nothing", Do: func(context.Context) error { return nil }}}}).(*router), hub
}

// recorder accepts the deadlines that a stream sets.
type recorder struct{ *httptest.ResponseRecorder }

func (recorder) SetWriteDeadline(time.Time) error { return nil }

// send makes the request of a route from this machine. It ends a stream after a minute, so it needs a synctest bubble.
func (c routeCase) send(t *testing.T, h http.Handler, pattern string, changes ...func(*http.Request)) recorder {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	method, path, _ := strings.Cut(pattern, " ")
	r := httptest.NewRequestWithContext(ctx, method, "http://localhost"+cmp.Or(c.path, path), strings.NewReader(c.body))
	r.RemoteAddr = "127.0.0.1:5000"
	r.Header.Set("Content-Type", "application/json")
	for _, change := range changes {
		change(r)
	}
	w := recorder{httptest.NewRecorder()}
	h.ServeHTTP(w, r)
	return w
}

func from(address string) func(*http.Request) {
	return func(r *http.Request) { r.RemoteAddr = address + ":5000" }
}

// login is a kind of login with the users alice, bob and carol. Only alice is an operator.
type login struct {
	access  Access
	as      func(user string) func(*http.Request)
	revoke  func() // takes carol's login away
	refusal int
}

// logins returns each kind of login, by name.
func logins(t *testing.T) map[string]login {
	dir, only := t.TempDir(), []string{"alice"}
	list := func(file string, entry func(user string) string) (path string, revoke func()) {
		path = filepath.Join(dir, file)
		write := func(text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		kept := entry("alice") + entry("bob")
		write(kept + entry("carol"))
		return path, func() { write(kept) }
	}
	token := func(user string) string { return user + "-0123456789abcdef" }
	tokenLine := func(user string) string { return user + ":" + token(user) + "\n" }
	bearers, revokeBearer := list("bearers", tokenLine)
	passwords, revokePassword := list("passwords", tokenLine)
	chains := map[string][]*x509.Certificate{}
	authorities, revokeAuthority := list("ca.pem", func(user string) string {
		path := filepath.Join(dir, user+".pem")
		leaf, err := x509.ParseCertificate(testcert.Write(t, path, user).Certificates[0].Certificate[0])
		text, unread := os.ReadFile(path)
		if err := cmp.Or(err, unread); err != nil {
			t.Fatal(err)
		}
		chains[user] = []*x509.Certificate{leaf}
		return string(text)
	})
	atProxy := map[string]string{"alice": "alice", "bob": "bob", "carol": "carol"}
	return map[string]login{
		"bearer token": {Access{TokenFile: bearers, Operators: only}, func(user string) func(*http.Request) {
			return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token(user)) }
		}, revokeBearer, http.StatusUnauthorized},
		"token as a password": {Access{TokenFile: passwords, Operators: only}, func(user string) func(*http.Request) {
			return func(r *http.Request) { r.SetBasicAuth("alice", token(user)) } // only the token counts
		}, revokePassword, http.StatusUnauthorized},
		"certificate": {Access{ClientCAFile: authorities, Operators: only}, func(user string) func(*http.Request) {
			return func(r *http.Request) { // the handshake preceded any revocation
				r.TLS = &tls.ConnectionState{PeerCertificates: chains[user], VerifiedChains: [][]*x509.Certificate{chains[user]}}
			}
		}, revokeAuthority, http.StatusForbidden},
		"proxy": {Access{Header: "X-User", Proxies: []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}, Operators: only},
			func(user string) func(*http.Request) {
				return func(r *http.Request) {
					from("10.1.2.3")(r)
					r.Header.Set("X-User", atProxy[user])
				}
			}, func() { delete(atProxy, "carol") }, http.StatusForbidden},
	}
}

func TestEveryRouteAdmitsOnlyItsAudience(t *testing.T) {
	rt, _ := everyRoute(Access{})
	for pattern := range rt.routes {
		if routeCases[pattern].audience == 0 {
			t.Errorf("routeCases lacks the route %q: add it with its audience", pattern)
		}
	}
	for pattern := range routeCases {
		if _, ok := rt.routes[pattern]; !ok {
			t.Errorf("routeCases has %q, which is no route", pattern)
		}
	}
	// expect asks every route. The user belongs to the audiences up to most.
	expect := func(t *testing.T, rt *router, who string, most audience, refusal int, changes ...func(*http.Request)) {
		for _, pattern := range slices.Sorted(maps.Keys(routeCases)) {
			c := routeCases[pattern]
			want := cmp.Or(c.status, http.StatusOK)
			if c.audience > most {
				want = refusal
			}
			if w := c.send(t, rt, pattern, changes...); w.Code != want {
				t.Errorf("%s: %s: status %d, want %d: %.200s", who, pattern, w.Code, want, w.Body)
			}
		}
	}
	local, remote := from("127.0.0.1"), from("192.0.2.7")
	synctest.Test(t, func(t *testing.T) {
		for kind, l := range logins(t) {
			l.revoke()
			for _, anonymous := range []audience{scrapers, everyone} {
				l.access.AuthenticateMetrics = anonymous == everyone
				for place, at := range map[string]func(*http.Request){"local": local, "remote": remote} {
					rt, _ := everyRoute(l.access)
					with := fmt.Sprintf(" (%s, %s, metrics need a login: %t)", place, kind, l.access.AuthenticateMetrics)
					expect(t, rt, "anonymous"+with, anonymous, l.refusal, at)
					expect(t, rt, "revoked"+with, anonymous, l.refusal, at, l.as("carol"))
					expect(t, rt, "read-only"+with, users, http.StatusForbidden, at, l.as("bob"))
					expect(t, rt, "operator"+with, operators, 0, at, l.as("alice"))
				}
			}
			l.access.Operators = nil
			rt, _ := everyRoute(l.access)
			expect(t, rt, "anonymous local, no list of operators, "+kind, everyone, l.refusal, local)
			expect(t, rt, "any user, no list of operators, "+kind, operators, 0, remote, l.as("bob"))
		}
		rt, _ := everyRoute(Access{})
		expect(t, rt, "local, no login", operators, 0, local)
		expect(t, rt, "local over IPv6, no login", operators, 0, from("[::1]"))
		expect(t, rt, "through a sidecar, no login", scrapers, http.StatusForbidden, from("127.0.0.6"))
		expect(t, rt, "remote, no login", scrapers, http.StatusForbidden, remote)
		rt, _ = everyRoute(Access{DistrustLocal: true})
		expect(t, rt, "local, credentials but no login", scrapers, http.StatusForbidden, local)
		expect(t, rt, "remote, credentials but no login", scrapers, http.StatusForbidden, remote)
	})
}

// A proxy has to end the streams of its own users.
func TestRevokedLoginLosesItsStream(t *testing.T) {
	for _, kind := range []string{"bearer token", "token as a password", "certificate"} {
		synctest.Test(t, func(t *testing.T) {
			l := logins(t)[kind]
			rt, hub := everyRoute(l.access)
			stream := func(user string) <-chan string {
				received := make(chan string, 1)
				go func() { received <- routeCase{}.send(t, rt, "GET /api/v1/events", l.as(user)).Body.String() }()
				return received
			}
			kept, revoked := stream("bob"), stream("carol")
			time.Sleep(5*time.Second + loginRecheck/2)
			l.revoke()
			time.Sleep(loginRecheck)
			if len(revoked) == 0 {
				t.Errorf("%s: the stream is still open", kind)
			}
			hub.Ended(&engine.Cycle{N: 2, At: time.Now().UnixMilli(), Mode: engine.Advise, Snapshot: snapshot()})
			if k, r := strings.Count(<-kept, "event: now"), strings.Count(<-revoked, "event: now"); k != 2 || r != 1 {
				t.Errorf("%s: %d events for the revoked user and %d for the other, want 1 and 2", kind, r, k)
			}
		})
	}
}

func TestCertificateExpiresOnAnOpenConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := logins(t)["certificate"]
		rt, _ := everyRoute(l.access)
		for _, want := range []int{http.StatusOK, http.StatusForbidden} {
			if w := (routeCase{}).send(t, rt, "GET /api/v1/now", l.as("alice")); w.Code != want {
				t.Errorf("at %v: status %d, want %d", time.Now(), w.Code, want)
			}
			time.Sleep(2 * time.Hour)
		}
	})
}
