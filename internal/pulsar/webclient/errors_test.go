package webclient_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

func TestErrorKinds(t *testing.T) {
	const op = "GET /admin/v2/brokers"
	half := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		_, _ = io.WriteString(w, `["a:1",`)
	}
	for _, c := range []struct {
		name      string
		answer    http.HandlerFunc
		kind      webclient.Kind
		status    int
		temporary bool
		refused   bool
		says      string
		asked     int // with two repetitions
	}{
		{"401", fake.Reason(401, "Authentication required"), webclient.Unauthorized, 401, false, true, "Authentication", 1},
		{"403", fake.Reason(403, "not allowed"), webclient.Unauthorized, 403, false, true, "not allowed", 1},
		{"404 of Pulsar", fake.Reason(404, "Cluster does not exist"), webclient.NotFound, 404, false, true,
			"does not exist", 1},
		{"404 of something else", fake.Text(404, "<html><title>Nothing here</title>"), webclient.BadAnswer, 404, false, true,
			"Nothing here; is this the web service address", 1},
		{"405", fake.Text(405, "<title>Error 405</title>"), webclient.BadRequest, 405, false, true, "Error 405", 1},
		{"409", fake.Reason(409, "inactive"), webclient.Conflict, 409, false, true, "inactive", 1},
		{"412", fake.Reason(412, "unsupported"), webclient.Precondition, 412, false, true, "unsupported", 1},
		{"429", fake.Reason(429, "slow down"), webclient.Server, 429, true, true, "slow down", 3},
		{"500", fake.Reason(500, "\n --- An unexpected error occurred in the server ---\n\nMessage: no "+
			"luck\n\nStacktrace:\n\njava.lang.IllegalStateException: no luck\n\tat x.Y"), webclient.Server, 500, true, false,
			"java.lang.IllegalStateException: no luck", 3},
		{"503", fake.Text(503, ""), webclient.Server, 503, true, false, "Service Unavailable", 3},
		{"unsupported", fake.Reason(500, "Message: null\n\nStacktrace:\n\njava.lang.UnsupportedOperationException\n\tat x"),
			webclient.Unsupported, 500, false, false, "UnsupportedOperationException", 1},
		{"garbage", fake.Text(200, "\x00\x01garbage"), webclient.BadAnswer, 200, false, false, "invalid character", 1},
		{"another type", fake.Text(200, `{"a":1}`), webclient.BadAnswer, 200, false, false, "cannot unmarshal", 1},
		{"nothing", fake.Text(200, ""), webclient.BadAnswer, 200, false, false, "empty", 1},
		{"null", fake.Text(200, "null"), webclient.BadAnswer, 200, false, false, "empty", 1},
		{"a web page", fake.Text(200, "<html>welcome</html>"), webclient.BadAnswer, 200, false, false,
			"invalid character '<'", 1},
		{"half", half, webclient.BadAnswer, 200, true, false, "unexpected EOF", 3},
		{"redirect to nowhere", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusMovedPermanently) },
			webclient.BadAnswer, 301, false, false, "Moved Permanently", 1},
		{"too long", fake.Text(200, `["`+strings.Repeat("x", 16<<20)+`"]`), webclient.BadAnswer, 200, false, false,
			"more than 16777216 bytes", 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := fake.New(t).On(op, c.answer)
			ids, err := newClient(t, webclient.Options{}, f.URL).brokers(t.Context())
			var e *webclient.Error
			if !errors.As(err, &e) || !errors.Is(err, c.kind) || len(ids) > 0 {
				t.Fatalf("%v, %v: want %s", ids, err, c.kind)
			}
			if e.Status != c.status || e.Temporary != c.temporary || e.Refused() != c.refused || !e.RetrySafe ||
				!strings.Contains(e.Reason, c.says) {
				t.Errorf("%#v", e)
			}
			if !strings.Contains(err.Error(), "list the brokers: ") || !strings.Contains(err.Error(), f.ID()) ||
				strings.ContainsAny(err.Error(), "\n\t\x00") {
				t.Errorf("%q", err)
			}
			if n := len(f.Requests()); n != c.asked {
				t.Errorf("asked %d times, want %d", n, c.asked)
			}
		})
	}
}

func TestUnreachable(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed := "http://" + l.Addr().String()
	_ = l.Close()
	garbage := rawServer(t, "this is not HTTP\r\n")
	broken := rawServer(t, "")
	plain := fake.New(t)
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(secure.Close)
	for name, c := range map[string]struct {
		url     string
		kind    webclient.Kind
		refused bool
	}{
		"nobody listens":            {closed, webclient.Unreachable, true},
		"no such host":              {"http://no-such-host.invalid:8080", webclient.Unreachable, true},
		"not HTTP":                  {garbage, webclient.BadAnswer, false},
		"closed without an answer":  {broken, webclient.Unreachable, false},
		"http at a TLS port":        {strings.Replace(secure.URL, "https", "http", 1), webclient.BadRequest, true},
		"https at a plain port":     {strings.Replace(plain.URL, "http", "https", 1), webclient.Unreachable, true},
		"a certificate of a nobody": {secure.URL, webclient.Unreachable, true},
	} {
		t.Run(name, func(t *testing.T) {
			client := newClient(t, webclient.Options{}, c.url)
			for op, err := range map[string]error{
				"read":  second(client.brokers(t.Context())),
				"write": client.unload(t.Context()),
			} {
				var e *webclient.Error
				if !errors.As(err, &e) || !errors.Is(err, c.kind) {
					t.Fatalf("%s: %v: want %s", op, err, c.kind)
				}
				if e.Refused() != c.refused || e.RetrySafe != (op == "read" || c.refused) {
					t.Errorf("%s: refused %v, retry safe %v: %v", op, e.Refused(), e.RetrySafe, err)
				}
			}
		})
	}
}

func second[T any](_ T, err error) error { return err }

// rawServer answers every connection with the text and closes it.
func rawServer(t *testing.T, answer string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			buf := make([]byte, 4096)
			_, _ = conn.Read(buf)
			_, _ = io.WriteString(conn, answer)
			_ = conn.Close()
		}
	})
	t.Cleanup(func() { _ = l.Close(); wg.Wait() })
	return "http://" + l.Addr().String()
}

func TestTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		server := httptest.NewTestServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			_, _ = io.Copy(io.Discard, r.Body) // until then, the server does not notice that the client has left
			<-r.Context().Done()
		}))
		transport := server.Client().Transport
		client := newClient(t, webclient.Options{Transport: transport,
			ReadTimeout: 250 * time.Millisecond, WriteTimeout: 250 * time.Millisecond}, server.URL)
		_, err := client.brokers(t.Context())
		checkError(t, err, webclient.Timeout, true, true)
		if n := requests.Load(); n != 3 || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a read was tried %d times, want 3: %v", n, err)
		}
		err = client.unload(t.Context())
		checkError(t, err, webclient.Timeout, true, false)
		if n := requests.Load(); n != 4 {
			t.Errorf("an unload that timed out was repeated %d times", n-4)
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, cancel)
		patient := newClient(t, webclient.Options{Transport: transport}, server.URL)
		_, err = patient.brokers(ctx)
		checkError(t, err, webclient.Canceled, false, true)
		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		ctx, cancel = context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		checkError(t, second(patient.brokers(ctx)), webclient.Timeout, true, true)
	})
}

func checkError(t *testing.T, err error, kind webclient.Kind, temporary, safe bool) {
	t.Helper()
	var e *webclient.Error
	if !errors.As(err, &e) || !errors.Is(err, kind) || e.Temporary != temporary || e.RetrySafe != safe {
		t.Errorf("%v: want %s, temporary %v, retry safe %v; have %#v", err, kind, temporary, safe, e)
	}
}
