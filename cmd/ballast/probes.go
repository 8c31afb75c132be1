package main

import (
	"fmt"
	"net/http"

	"github.com/ballast-lb/ballast/internal/status"
)

// addProbes answers Kubernetes: /healthz while the process serves, /readyz unless nothing can be decided, with the
// reason.
func addProbes(mux *http.ServeMux, latest func() (status.Now, <-chan struct{})) {
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		now, _ := latest()
		if why := unready(&now); why != "" {
			http.Error(w, why, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
}

// unready says why a process is not ready; "" = it is. One that may govern and has no figures yet can follow the
// leader.
func unready(now *status.Now) string {
	if now.State == "frozen" || now.State == "waiting" && now.Mode != "govern" {
		return now.Verdict
	}
	return ""
}
