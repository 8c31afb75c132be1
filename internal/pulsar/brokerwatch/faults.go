package brokerwatch

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// The operations that sampling depends on, as metrics and the log name them.
const (
	readsCPU      = "cpu"
	readsCounters = "counters"
	readsList     = "topics"
	usesTopic     = "publish"
)

// warnEvery is the least time between two warnings about an operation.
const warnEvery = time.Hour

// Metrics count the requests that detect surges. A nil *Metrics counts nothing.
type Metrics struct {
	requests *prometheus.CounterVec
	coverage prometheus.Histogram
}

// NewMetrics registers the metrics.
func NewMetrics(r prometheus.Registerer, clusterName string) *Metrics {
	m := &Metrics{requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "ballast_sampling_requests_total",
		Help:        "Requests made to detect surges, by operation (cpu, counters, topics, publish) and result (ok, failed).",
		ConstLabels: prometheus.Labels{"cluster": clusterName}}, []string{"operation", "result"})}
	m.coverage = prometheus.NewHistogram(prometheus.HistogramOpts{Name: "ballast_sampling_coverage_ratio",
		Help:        "Fraction of a sampled broker's traffic whose counters were read, per window. The rest is estimated.",
		ConstLabels: prometheus.Labels{"cluster": clusterName}, Buckets: []float64{0.1, 0.25, 0.5, 0.75, 0.95}})
	r.MustRegister(m.requests, m.coverage)
	return m
}

func (m *Metrics) noteRequest(operation string, err error) {
	if m != nil {
		m.requests.WithLabelValues(operation, map[bool]string{true: "ok", false: "failed"}[err == nil]).Inc()
	}
}

func (m *Metrics) noteCoverage(fraction float64) {
	if m != nil {
		m.coverage.Observe(fraction)
	}
}

// faults reports what fails. It is safe for concurrent use.
type faults struct {
	logger  *slog.Logger
	metrics *Metrics
	now     func() time.Time

	mu     sync.Mutex
	warned map[string]time.Time
}

// note records the result of an operation.
func (f *faults) note(ctx context.Context, operation, broker string, err error) {
	if ctx.Err() != nil || errors.Is(err, cluster.ErrNotAdmitted) {
		return
	}
	f.metrics.noteRequest(operation, err)
	if err == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := f.now(); now.Sub(f.warned[operation]) >= warnEvery {
		f.warned[operation] = now
		f.logger.Warn("surge sampling failed; until it recovers, a surge may show only in the next statistics",
			"operation", operation, "broker", broker, "error", err)
	}
}
