package main

import (
	"context"
	"net"
	"net/http"
	"testing"
)

// Browsers open connections before they need them. Stopping with one open is still a clean exit.
func TestServeStopsCleanlyWithAnUnusedConnection(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan error, 1)
	go func() { done <- serve(ctx, listener, http.NotFoundHandler()) }()
	unused, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer unused.Close()
	response, err := http.Get("http://" + listener.Addr().String()) // accepted after the unused connection
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	stop()
	if err := <-done; err != nil {
		t.Errorf("serve: %v", err)
	}
}
