package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestTokenFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "my token")
	for text, want := range map[string]string{
		"a.b":                         "",
		"\ufeffa.b\r\n\r\n":           "",
		"\xff\xfea\x00.\x00b\x00":     "",
		"# old: hunter2\n\ta.b\n":     "",
		"\n":                          "empty",
		`"hunter2"`:                   "quotes",
		"Bearer hunter2":              "Bearer",
		"hunter2 # production":        "comment",
		"hunter2\nhunter2, continued": "2 lines",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		uri := "file://" + strings.ReplaceAll(file, " ", "%20")
		for _, a := range []Auth{{TokenFile: file}, {Plugin: "token", Params: uri}} {
			p, err := a.Provider()
			if want != "" {
				if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
					t.Errorf("%v %q: %v, want %s", a, text, err, want)
				}
			} else if err != nil {
				t.Errorf("%v %q: %v", a, text, err)
			} else if got, err := p.GetData(); string(got) != "a.b" {
				t.Errorf("%v %q: %q, %v", a, text, got, err)
			}
		}
	}
}

func TestCredentialInPlaceOfPathIsNotPrinted(t *testing.T) {
	for _, a := range []Auth{{TokenFile: "eyJ.hunter2.x"},
		{OAuth2: OAuth2{IssuerURL: "unused", KeyFile: `{"client_secret":"hunter2"}`}},
		{OAuth2: OAuth2{IssuerURL: "unused", KeyFile: `data:hunter2`}}} {
		if _, err := a.Provider(); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%v: %v", a, err)
		}
	}
}

const testKey = `data://{"client_id":"a","client_secret":"b"}`

// testIssuer serves discovery and numbered tokens. Other paths accept any token but the second.
func testIssuer(t *testing.T, before func(n int32, r *http.Request)) *httptest.Server {
	var issued atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _ = r.ParseForm(); {
		case strings.Contains(r.URL.Path, "well-known"):
			fmt.Fprintf(w, `{"token_endpoint":"http://%s/token"}`, r.Host)
		case r.URL.Path == "/token":
			n := issued.Add(1)
			before(n, r)
			fmt.Fprintf(w, `{"access_token":"t%d","expires_in":3600}`, n)
		case r.Header.Get("Authorization") == "Bearer t2":
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

func TestHangingIssuerDoesNotBlockLaterRequests(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s := testIssuer(t, func(n int32, r *http.Request) {
		if n == 1 {
			cancel()
			<-r.Context().Done()
		}
	})
	p, err := Auth{Plugin: "oauth2", Params: fmt.Sprintf(`{"issuerUrl":%q,"privateKey":%q}`, s.URL, testKey)}.Provider()
	if err != nil {
		t.Fatal(err)
	}
	_ = p.WithTransport(s.Client().Transport)
	r, _ := http.NewRequest(http.MethodGet, s.URL, nil)
	if _, err := p.RoundTrip(r.WithContext(ctx)); !errors.Is(err, context.Canceled) {
		t.Fatalf("canceled request: %v", err)
	}
	for _, want := range []int{http.StatusUnauthorized, http.StatusOK, http.StatusOK} {
		response, err := p.RoundTrip(r)
		if err != nil || response.StatusCode != want {
			t.Fatalf("%v, %v; want %d", response, err, want)
		}
		response.Body.Close()
	}
	if got, err := p.GetData(); string(got) != "t3" {
		t.Errorf("cached token: %q, %v", got, err)
	}
}

func TestTokenOutlivesFailedRenewal(t *testing.T) {
	server := testIssuer(t, func(int32, *http.Request) { panic(http.ErrAbortHandler) })
	s := &issuer{OAuth2: OAuth2{IssuerURL: server.URL, KeyFile: testKey}, renewing: make(chan struct{}, 1)}
	s.current.Store(&accessToken{text: "old", expiry: time.Now().Add(time.Minute)})
	if got, err := s.token(t.Context()); got != "old" {
		t.Errorf("valid token: %q, %v", got, err)
	}
	s.current.Store(&accessToken{text: "old"})
	if got, err := s.token(t.Context()); err == nil {
		t.Errorf("expired token %q was used", got)
	}
}
