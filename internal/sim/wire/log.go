package wire

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"

	"github.com/ballast-lb/ballast/topics"
)

// line is one line of the answer to a subscription.
type line struct {
	Message  *topics.Message `json:"message,omitempty"`  // nil in the first line
	CaughtUp bool            `json:"caughtUp,omitempty"` // everything was delivered that the topic holds now
}

// failures are errors of logs that both sides know, by the name that they have on the way.
var failures = map[string]error{"closed": topics.ErrClosed, "fenced": topics.ErrFenced, "no-topic": topics.ErrNoTopic,
	"schema": topics.ErrSchemaMismatch}

// failure is an error on its way.
type failure struct {
	Is     string `json:"is,omitempty"` // a name of failures
	Reason string `json:"reason"`
}

func (f failure) Error() string { return f.Reason }

func (f failure) Unwrap() error { return failures[f.Is] }

func fail(w http.ResponseWriter, err error) {
	f := failure{Reason: err.Error()}
	for name, known := range failures {
		if errors.Is(err, known) {
			f.Is = name
		}
	}
	w.WriteHeader(http.StatusConflict)
	_ = json.NewEncoder(w).Encode(f) // who has gone needs no answer
}

// held is a publisher, and what ends the request that made it.
type held struct {
	topics.Publisher
	release func()
}

// log serves the event log. A subscription and a publisher live as long as the request that made them.
func (s *server) log(mux *http.ServeMux) {
	mux.HandleFunc("POST /log/subscriptions", func(w http.ResponseWriter, r *http.Request) {
		var o topics.SubscribeOptions
		if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
			fail(w, err)
			return
		}
		sub, err := s.e.Log().Subscribe(r.Context(), r.FormValue("topic"), o)
		if err != nil {
			fail(w, err)
			return
		}
		defer sub.Close()
		deliver(r.Context(), w, sub)
	})
	mux.HandleFunc("POST /log/publishers", func(w http.ResponseWriter, r *http.Request) {
		var o topics.PublishOptions
		if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
			fail(w, err)
			return
		}
		p, err := s.e.Log().Publisher(r.Context(), r.FormValue("topic"), o)
		if err != nil {
			fail(w, err)
			return
		}
		defer p.Close()
		id, closed := strconv.FormatInt(s.ids.Add(1), 10), make(chan struct{})
		s.publishers.Store(id, held{p, sync.OnceFunc(func() { close(closed) })})
		defer s.publishers.Delete(id)
		fmt.Fprintln(w, id)
		if http.NewResponseController(w).Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
		case <-closed:
		}
	})
	mux.HandleFunc("DELETE /log/publishers/{id}", func(w http.ResponseWriter, r *http.Request) {
		if p, ok := s.publishers.Load(r.PathValue("id")); ok {
			_ = p.(held).Close() // one in memory, which closes without errors
			p.(held).release()
		}
	})
	mux.HandleFunc("POST /log/publishers/{id}", func(w http.ResponseWriter, r *http.Request) {
		p, ok := s.publishers.Load(r.PathValue("id"))
		payload, err := io.ReadAll(r.Body)
		if !ok {
			err = topics.ErrClosed
		}
		var id topics.MessageID
		if err == nil {
			id, err = p.(held).Publish(r.Context(), r.FormValue("key"), payload)
		}
		if err != nil {
			fail(w, err)
			return
		}
		answer(w, id, nil)
	})
}

// deliver writes what a subscription hears until ctx ends. The first line says whether there is anything to begin with.
func deliver(ctx context.Context, w http.ResponseWriter, sub topics.Subscription) {
	out, lines := http.NewResponseController(w), json.NewEncoder(w)
	for next := (line{}); ; {
		if next.CaughtUp = sub.Status().CaughtUp; lines.Encode(next) != nil {
			return
		}
		if (next.CaughtUp || next.Message == nil) && out.Flush() != nil {
			return
		}
		m, err := sub.Receive(ctx)
		if err != nil {
			return
		}
		next.Message = &m
	}
}
