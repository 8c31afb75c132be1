package webclient_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// A command learns from the cause of its context that a broker was abandoned, and then answers without that broker.
func TestACanceledReadLeavesItsCauseUnchanged(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel(&webclient.Error{Kind: webclient.Timeout, Err: webclient.ErrAbandoned})
		<-r.Context().Done()
	}))
	defer server.Close()
	client, err := webclient.New(webclient.Options{URLs: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	err = client.ReadAt(ctx, "read", client.Given[0], webclient.Request{Path: "/"})
	if cause := context.Cause(ctx); !errors.Is(err, context.Canceled) || !errors.Is(cause, webclient.ErrAbandoned) {
		t.Errorf("the read ended with %v, and the cause is now %v", err, cause)
	}
}
