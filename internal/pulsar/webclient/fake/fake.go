// Package fake is a broker's web service, for tests.
package fake

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// Server answers by "METHOD path", and keeps what it was asked.
type Server struct {
	*httptest.Server
	mu      sync.Mutex
	answers map[string]http.HandlerFunc
	asked   []string
}

// New is a server that knows no path.
func New(t *testing.T) *Server {
	f := &Server{answers: map[string]http.HandlerFunc{}}
	f.Server = httptest.NewServer(f)
	t.Cleanup(f.Close)
	return f
}

func (f *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	f.mu.Lock()
	key := r.Method + " " + r.URL.EscapedPath()
	f.asked = append(f.asked, strings.TrimSpace(r.Method+" "+r.URL.RequestURI()+" "+string(body)))
	h := f.answers[key]
	f.mu.Unlock()
	if h == nil {
		Text(http.StatusNotFound, "<html><title>Error 404 Not Found</title></html>")(w, r)
		return
	}
	h(w, r)
}

// On sets the answer to requests like "GET /admin/v2/brokers".
func (f *Server) On(key string, h http.HandlerFunc) *Server {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.answers[key] = h
	return f
}

// Requests are those that were asked, with their bodies.
func (f *Server) Requests() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]string{}, f.asked...)
}

// ID is the broker's id, host:port.
func (f *Server) ID() string { return strings.TrimPrefix(f.URL, "http://") }

// Text is an answer as it is.
func Text(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// Reason is how Pulsar says no.
func Reason(status int, why string) http.HandlerFunc {
	b, _ := json.Marshal(map[string]string{"reason": why})
	return Text(status, string(b))
}

// Redirect sends requests on to another address.
func Redirect(to string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", to+r.URL.RequestURI())
		w.WriteHeader(http.StatusTemporaryRedirect)
	}
}

// Hang answers when the test ends.
func Hang(t *testing.T) http.HandlerFunc {
	done := make(chan struct{})
	t.Cleanup(func() { close(done) })
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-done:
		case <-r.Context().Done():
		}
	}
}
