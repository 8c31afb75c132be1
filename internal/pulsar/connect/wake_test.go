package connect

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// looker sees a broker while it is registered, and notes how many health checks there had been when it looked last.
type looker struct {
	cluster.Viewer
	broker string // "" = none
	checks *atomic.Int32
	seen   int32
}

func (l *looker) Look(context.Context, time.Time) (*cluster.Look, error) {
	l.seen = l.checks.Load()
	snap := &balance.Snapshot{}
	if l.broker != "" {
		snap.Brokers = []balance.Broker{{ID: l.broker}}
	}
	return &cluster.Look{Snapshot: snap}, nil
}

// A broker that comes back is seen after it has checked itself until that was quick. Who was there is not asked.
func TestBrokersWakeBeforeTheyAreSeen(t *testing.T) {
	var checks atomic.Int32
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	defer server.Close()
	mux.HandleFunc("GET /admin/v2/brokers/health", func(w http.ResponseWriter, _ *http.Request) {
		if checks.Add(1) == 1 {
			time.Sleep(awakeIn)
		}
		fmt.Fprint(w, "ok")
	})
	c, err := admin.New(webclient.Options{URLs: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	l := &looker{checks: &checks}
	w := &waker{Viewer: l, cluster: &Cluster{Admin: c, Logger: slog.Default()}}
	var seen []int32
	for _, registered := range []bool{true, true, false, true} {
		l.broker = ""
		if registered {
			l.broker = strings.TrimPrefix(server.URL, "http://")
		}
		if _, err := w.Look(t.Context(), time.Now()); err != nil {
			t.Fatal(err)
		}
		seen = append(seen, l.seen)
	}
	if got, want := fmt.Sprint(seen), "[0 0 0 2]"; got != want {
		t.Errorf("checks before each look: %s, want %s", got, want)
	}
}
