package chaos

import (
	"context"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/incidentlog"
)

// hub does what the dashboard's hub does beside a service: it tracks incidents, and observes on standby.
type hub struct {
	run     *run
	cluster *connect.Cluster
	service *leader.Service

	mu       sync.Mutex
	recorder incidentlog.Recorder
}

// newHub lets a service record incidents.
func newHub(r *run, c *connect.Cluster, s *leader.Service) *hub {
	h := &hub{run: r, cluster: c, service: s}
	h.recorder.Reported = s.Engine.Reported
	s.Incidents = func(e *engine.Engine, at time.Time, event engine.Event, out engine.Effects) []engine.Record {
		h.mu.Lock()
		defer h.mu.Unlock()
		return h.recorder.Stepped(e, at, event, out)
	}
	return h
}

// countClients counts the clients that the tracker asks about, until ctx ends.
func (h *hub) countClients(ctx context.Context) error {
	for sleep(ctx, time.Second) == nil {
		h.mu.Lock()
		brokers := h.recorder.Uncounted(time.Now().UnixMilli())
		h.mu.Unlock()
		for _, id := range brokers {
			topics, err := h.cluster.Admin.Connections(cluster.WithClass(ctx, cluster.ClassMeasurement), id)
			h.mu.Lock()
			h.recorder.Counted(id, topics, err, time.Now().UnixMilli())
			h.mu.Unlock()
		}
	}
	return nil
}

// watchAsStandby returns what observes the cluster while the process does not lead, so that it knows what has happened
// if it is elected.
func (h *hub) watchAsStandby() func(context.Context) error {
	interval := h.service.Engine.Interval
	return func(ctx context.Context) error {
		for sleep(ctx, interval) == nil {
			if _, leads := h.service.State(); leads {
				continue
			}
			if look, err := h.service.Viewer.Look(ctx, time.Now()); err == nil { // a failed one shows no incident
				h.observe(look, interval)
			}
		}
		return nil
	}
}

// observe gives the tracker a standby's observation, dated by the leader's last cycle.
func (h *hub) observe(look *cluster.Look, interval time.Duration) {
	cy := &engine.Cycle{Mode: engine.Govern, Snapshot: look.Snapshot}
	h.run.record(func(t *trace) {
		if n := len(t.cycles); n > 0 {
			cy.At = t.cycles[n-1].At
		}
	})
	o := incidentlog.Observation{Cycle: cy, Load: status.LoadOf(cy), Interval: interval.Milliseconds()}
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, leads := h.service.State(); !leads {
		h.recorder.Observe(o)
		h.recorder.Changed(cy.At)
	}
}
