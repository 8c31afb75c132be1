package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/topics"
)

// The clusters of this file have no sockets, so their tests can run in a synctest bubble. There, a slow machine neither
// uses up a command's time limits nor makes the brokers' reports stale.

var (
	memoryClusters sync.Map // service URL, as an environment entry -> what app.embedded takes
	memoryPorts    atomic.Int32
)

// memoryCluster is embeddedCluster for a synctest bubble.
func memoryCluster(t *testing.T, config simulate.Config, o simulate.EmbeddedOptions) (*simulate.Embedded, []string) {
	t.Helper()
	e := warmCluster(t, config, o)
	t.Cleanup(func() { noError(t, e.Close()) })
	return e, serveInMemory(t, e, wire.Handler(e))
}

// serveInMemory returns the environment that leads runTested to a cluster's log and to a handler as its admin API.
func serveInMemory(t *testing.T, e *simulate.Embedded, admin http.Handler) (environ []string) {
	transport := httptest.NewTestServer(t, admin).Client().Transport
	// The port is out of range, because app.ask dials it when a broker is given by its short name.
	entry := fmt.Sprint("BALLAST_SERVICE_URL=simulated://127.0.0.1:", 1<<16+memoryPorts.Add(1))
	memoryClusters.Store(entry, func(string) (http.RoundTripper, topics.Log) { return transport, sharedLog{e.Log()} })
	t.Cleanup(func() {
		memoryClusters.Delete(entry)
		time.Sleep(time.Minute) // until abandoned requests have ended
	})
	return []string{entry}
}

// runTested is run, which also reaches the clusters of serveInMemory.
func runTested(t *testing.T, args, environ []string, stdout, stderr io.Writer) int {
	for _, entry := range environ {
		if reach, ok := memoryClusters.Load(entry); ok {
			a := &app{environ: environ, stdout: stdout, stderr: stderr,
				embedded: reach.(func(string) (http.RoundTripper, topics.Log))}
			return a.execute(t.Context(), args)
		}
	}
	return run(t.Context(), args, environ, stdout, stderr)
}

// addressOf is the id that withoutNames gives to a broker of the demo.
func addressOf(id string) string { return strings.Replace(id, "pulsar-broker-", "127.0.1.1", 1) }

// withoutNames gives the demo's brokers IP addresses. Doctor and the restart gate resolve host names, and DNS needs
// real time.
func withoutNames(config simulate.Config) simulate.Config {
	for i := range config.Brokers {
		config.Brokers[i].ID = addressOf(config.Brokers[i].ID)
	}
	for _, namespace := range config.Namespaces {
		for i := range namespace.Bundles {
			namespace.Bundles[i].Owner = addressOf(namespace.Bundles[i].Owner)
		}
	}
	return config
}
