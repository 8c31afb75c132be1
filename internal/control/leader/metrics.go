package leader

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// Metrics are the controller's Prometheus metrics: with Pulsar's own names but for the prefix ballast_ where Pulsar has
// them. A nil *Metrics counts nothing.
type Metrics struct {
	usage     *prometheus.GaugeVec
	stats     *prometheus.GaugeVec
	bundles   prometheus.Counter
	brokers   prometheus.Counter
	breakdown *prometheus.CounterVec
	splits    prometheus.Counter
	splitWhy  *prometheus.CounterVec
	assigned  *prometheus.CounterVec
	cycles    *prometheus.CounterVec
	outcomes  *prometheus.CounterVec
	requests  prometheus.Counter
	duration  prometheus.Histogram
	missing   prometheus.Gauge
	agreement prometheus.Gauge
}

// NewMetrics makes the metrics and registers them.
func NewMetrics(r prometheus.Registerer, clusterName string) *Metrics {
	labels := prometheus.Labels{"cluster": clusterName}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels})
	}
	counter := func(name, help string, names ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels}, names)
	}
	// They have Pulsar's label metric, too.
	pulsar := func(metric string) prometheus.Labels {
		return prometheus.Labels{"cluster": clusterName, "metric": metric}
	}
	const unloading = "bundleUnloading"
	m := &Metrics{
		usage: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "ballast_lb_resource_usage",
			ConstLabels: pulsar("loadBalancing"),
			Help: "Usage of a broker as Ballast sees it, a fraction: " +
				"max_ema is the weighted maximum average, max the maximum."},
			[]string{"broker", "feature"}),
		stats: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "ballast_lb_resource_usage_stats",
			ConstLabels: pulsar(unloading),
			Help:        "Average and standard deviation of the brokers' usage that the last plan compared with."},
			[]string{"feature", "stat"}),
		bundles: prometheus.NewCounter(prometheus.CounterOpts{Name: "ballast_lb_unload_bundle_total",
			ConstLabels: pulsar(unloading),
			Help:        "Bundles that Ballast moved."}),
		brokers: prometheus.NewCounter(prometheus.CounterOpts{Name: "ballast_lb_unload_broker_total",
			ConstLabels: pulsar(unloading),
			Help:        "Brokers that Ballast moved bundles from, counted once per cycle."}),
		breakdown: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "ballast_lb_unload_broker_breakdown_total",
			ConstLabels: pulsar(unloading),
			Help:        "Decisions by Pulsar's result and reason."}, []string{"result", "reason"}),
		splits: prometheus.NewCounter(prometheus.CounterOpts{Name: "ballast_lb_bundles_split_total",
			ConstLabels: pulsar("bundlesSplit"),
			Help:        "Bundles that Ballast split."}),
		splitWhy: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "ballast_lb_bundles_split_breakdown_total",
			ConstLabels: pulsar("bundlesSplit"),
			Help:        "Splits that Ballast tried by Pulsar's result and reason."}, []string{"result", "reason"}),
		assigned: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "ballast_lb_assign_broker_breakdown_total",
			ConstLabels: pulsar("assign"),
			Help:        "Deprecated: it has no series, because the leader does not place unowned bundles."},
			[]string{"broker", "result"}),
		cycles:   counter("ballast_cycles_total", "Cycles by outcome: planned, nothing, frozen.", "result"),
		outcomes: counter("ballast_actions_total", "Actions by result.", "result"),
		requests: prometheus.NewCounter(prometheus.CounterOpts{Name: "ballast_unload_requests_total", ConstLabels: labels,
			Help: "Requests for unloads and splits. More than actions: " +
				"on Modular and Simple clusters some are repeated, where a client was faster than the destination."}),
		duration: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "ballast_move_seconds", ConstLabels: labels,
			Help:    "Time from the request of a move until its new owner was seen.",
			Buckets: prometheus.ExponentialBuckets(0.05, 2, 12)}),
		missing: gauge("ballast_brokers_not_heard", "Registered brokers without load data."),
		agreement: gauge("ballast_agreement_ratio",
			"Share of the cluster's own moves that the plan on the same data has, a fraction."),
	}
	// A counter that first appears at 1 shows no increase, so an alert would miss the first failure.
	for _, result := range []engine.Result{engine.Done, engine.Elsewhere, engine.Refused, engine.Failed, engine.TimedOut,
		engine.Skipped, engine.Unknown} {
		m.outcomes.WithLabelValues(string(result))
	}
	r.MustRegister(m.usage, m.stats, m.bundles, m.brokers, m.breakdown, m.splits, m.splitWhy, m.assigned, m.cycles,
		m.outcomes, m.requests, m.duration, m.missing, m.agreement)
	return m
}

func (m *Metrics) cycle(cy *engine.Cycle) {
	if m == nil {
		return
	}
	result := "nothing"
	switch {
	case len(cy.Frozen) > 0, cy.Plan.Outcome.Code == engine.NoLook.ID, cy.Plan.Outcome.Code == cluster.BlindCluster.ID:
		result = "frozen"
	case len(cy.Plan.Decisions) > 0:
		result = "planned"
	}
	m.cycles.WithLabelValues(result).Inc()
	m.missing.Set(float64(len(cy.Missing)))
	if cy.Agreement != nil {
		m.agreement.Set(cy.Agreement.Percent / 100)
	}
	if cy.Plan.LoadAvg > 0 && cy.Plan.LoadStd > 0 {
		m.stats.WithLabelValues("max_ema", "avg").Set(cy.Plan.LoadAvg)
		m.stats.WithLabelValues("max_ema", "std").Set(cy.Plan.LoadStd)
	}
	for _, n := range cy.Plan.Counts {
		m.breakdown.WithLabelValues(n.Label, n.Reason).Add(float64(n.N))
	}
	m.usage.Reset() // brokers come and go
	if cy.Snapshot != nil {
		for i := range cy.Snapshot.Brokers {
			if b := &cy.Snapshot.Brokers[i]; b.Load != nil {
				m.usage.WithLabelValues(b.ID, "max_ema").Set(b.Load.WeightedMaxEMA)
				m.usage.WithLabelValues(b.ID, "max").Set(b.Load.MaxResourceUsage)
			}
		}
	}
}

// ended counts the brokers that a cycle moved bundles from.
func (m *Metrics) ended(cy *engine.Cycle) {
	if m == nil {
		return
	}
	sources := map[string]bool{}
	for _, o := range cy.Outcomes {
		if unloaded(o) {
			sources[o.Decision.Source] = true
		}
	}
	m.brokers.Add(float64(len(sources)))
}

func unloaded(o engine.Outcome) bool {
	return o.Moved() && (o.Decision.Action == plan.Transfer || o.Decision.Action == plan.Unload)
}

func (m *Metrics) acted(o engine.Outcome) {
	if m == nil {
		return
	}
	m.outcomes.WithLabelValues(string(o.Result)).Inc()
	m.requests.Add(float64(o.Attempts))
	m.counted(o)
	if o.Moved() {
		m.duration.Observe(float64(o.Millis) / 1000)
	}
	if unloaded(o) {
		m.bundles.Inc()
	}
}

// counted counts a split as Pulsar's load manager counts its own (Pulsar: SplitCounter).
func (m *Metrics) counted(o engine.Outcome) {
	switch d := o.Decision; {
	case d.SplitsSegment():
	case d.Action == plan.Split && o.Result == engine.Done:
		m.splits.Inc()
		m.splitWhy.WithLabelValues(extensible.Success, d.PulsarReason).Inc()
	case d.Action == plan.Split && o.Result != engine.Skipped:
		m.splitWhy.WithLabelValues(extensible.Failure, extensible.Unknown).Inc()
	}
}
