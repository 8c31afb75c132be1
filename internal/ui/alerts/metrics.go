// Package alerts renders a cluster's status as Prometheus metrics and as chat messages.
package alerts

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/expiry"
)

// Latest returns the newest status, and a channel that is closed when there is a newer one.
type Latest func() (status.Now, <-chan struct{})

// described has each gauge's name without the prefix, its help, and its labels.
var described = [][]string{
	{"condition", "1 for each present condition of ballast status, by kind and severity.", "kind", "severity"},
	{"leader", "1 while this instance is the leader."},
	{"last_cycle_timestamp_seconds", "Start of the last cycle, in Unix time."},
	{"cycle_interval_seconds", "Interval between cycles."},
	{"imbalance_ratio", "Highest broker load relative to its fair share; 1 is balanced. Absent when idle or unknown."},
	{"mode", "1 for the mode of this instance: observe, advise or govern.", "mode"},
	{"frozen", "1 while missing or inconsistent data prevents planning."},
	{"paused", "1 while an operator has paused balancing."},
	{"review_waiting", "1 while a plan is awaiting approval."},
	{"findings", "Problems that only an operator can fix, by reason code.", "code"},
	{"nobody_balances", "1 while built-in shedding is disabled and no Ballast is balancing."},
	{"outage", "1 while most brokers fail their health check, which stops moves and restarts."},
	{"blind", "1 while load data is unreadable or contradicts a broker's own totals."},
	{"imbalanced", "1 while the cluster has an imbalance that the strategy does not tolerate."},
	{"broker_missing", "1 for each broker that has left without a drain, until it returns, is " +
		"replaced or is no longer expected, and for an hour at most. Without any, there is one series of 0 with an " +
		"empty label.", "broker"},
	{"overloaded_brokers", "Number of brokers above the overload threshold."},
	{"overloaded_broker_utilization", "Utilization of each overloaded broker, as a fraction. " +
		"The code says what Ballast does or why it cannot help.",
		"broker", "resource", "code"},
	{"overloaded_broker_measurement_age_seconds",
		"Age of the measurement behind an overloaded broker's utilization. The source is process for CPU readings, " +
			"report for its load report, or prediction if that does not cover its moves yet.", "broker", "source"},
	{"absent_clients", "Clients that have not reconnected after a move, or whose " +
		"messages no longer flow. Producers have no subscription. Without any, there is one series with empty labels.",
		"topic", "subscription"},
	{"avoided", "1 for each broker or namespace that moves avoid because a move harmed its " +
		"clients. The code says why. Without any, there is one series of 0 with empty labels.", "subject", "code"},
	{"recommended_brokers",
		"Fewest brokers that stay under the target utilization with one lost, or with a zone lost if " +
			"ballastSurviveZoneLoss is set. Absent without load data. If a broker pod has no CPU limit, " +
			"absent unless it exceeds the current count."},
	{"broker_utilization", "Each broker's utilization by the load model, as a fraction. Ballast acts on this " +
		"figure. Absent while it is unknown or stale.", "broker"},
	{"broker_demand_bytes_per_second", "Client traffic of each broker, in and out, by the load model. While clients " +
		"wait, it is what they try to transfer.", "broker"},
	{"overload_threshold", "Utilization above which a broker is overloaded, as a fraction."},
	{"broker_probe_seconds", "Duration of the latest probe of each broker.", "broker"},
	{"broker_client_wait_seconds", "How long messages wait in each broker's queues. " +
		"0 unless the delay is confirmed, and absent without a recent probe.", "broker"},
	{"broker_observed_limit_bits_per_second", "Network throughput at which a broker's " +
		"clients had to wait, while that replaces the NIC speed that it reports.", "broker"},
	{"broker_needs_restart", "1 for each failing broker that does not release its bundles. " +
		"Without any, there is one series of 0 with an empty label.", "broker"},
	{"reassignment_ready", "1 while this instance could confirm the crash of any follower and " +
		"reassign its bundles. The state is ready, impaired or off. Absent without --take-over.", "state"},
	{"stuck_topic", "1 for each of the first 50 topics that make no progress although their " +
		"clients are ready. Without any, there is one series of 0 with empty labels.", "topic", "broker", "kind"},
	{"credential_expiry_timestamp_seconds", "Expiry of each of this instance's tokens and " +
		"certificates, in Unix time. Absent for a token that is opaque or never expires.", "credential"},
	{"credential_renewal_overdue", "1 for each token or certificate that is near or past its " +
		"expiry and has not been renewed, else 0.", "credential"},
	{"zone_loss_utilization", "Highest utilization, as a fraction, after the worst loss of one " +
		"zone and a rebalance. Absent with fewer than two zones or without load data.", "zone"},
	{"zone_loss_fits", "1 while the loss of any one zone leaves every bundle a broker and no " +
		"broker overloaded. The zone is the worst one. Absent with fewer than two zones or without load data.", "zone"},
}

// Collector exports the status of a process.
type Collector struct {
	latest Latest
	descs  map[string]*prometheus.Desc
}

// NewCollector makes the collector; latest may be nil when only the descriptions are wanted.
func NewCollector(latest Latest, cluster string) *Collector {
	c := &Collector{latest, map[string]*prometheus.Desc{}}
	for _, g := range described {
		c.descs[g[0]] = prometheus.NewDesc("ballast_"+g[0], g[1], g[2:], prometheus.Labels{"cluster": cluster})
	}
	return c
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	for _, g := range described {
		ch <- c.descs[g[0]]
	}
}

// setter exports one series of a gauge.
type setter func(gauge string, value float64, labels ...string)

// Collect implements prometheus.Collector. A loss or an outage can leave no leader, so every instance exports those.
// Only the leader exports the rest, or every instance that does not govern.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	now, _ := c.latest()
	set := func(gauge string, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(c.descs[gauge], prometheus.GaugeValue, v, labels...)
	}
	set("mode", 1, now.Mode)
	set("leader", truth(leads(&now)))
	set("outage", truth(now.Condition(status.KindOutage) != nil))
	each(set, "broker_missing", 1, now.Condition(status.KindMissing))
	for _, x := range now.Credentials {
		set("credential_expiry_timestamp_seconds", float64(x.Expires)/1000, x.Name)
		set("credential_renewal_overdue", truth(x.Stage != expiry.Valid), x.Name)
	}
	if r := now.Reassignment; r != nil {
		set("reassignment_ready", truth(r.State == cluster.ReassignmentReady), r.State)
	}
	own := now.Mode != string(engine.Govern) || leads(&now)
	if own || now.Leaderless() {
		for _, x := range now.Conditions {
			set("condition", 1, string(x.Kind), string(x.Severity))
		}
		collectBrokers(set, &now)
	}
	if own && now.At > 0 {
		collectCycle(set, &now)
	}
}

// each exports a condition's subjects, with the name and then the code as labels. Without any, it exports a 0.
func each(set setter, gauge string, labels int, c *status.Condition) {
	if c == nil || len(c.Subjects) == 0 {
		set(gauge, 0, make([]string, labels)...)
		return
	}
	for _, s := range c.Subjects {
		set(gauge, 1, []string{s.Name, s.Code}[:labels]...)
	}
}

func collectBrokers(set setter, now *status.Now) {
	if now.Count == 0 {
		return
	}
	if now.Limit > 0 {
		set("overload_threshold", now.Limit)
	}
	for _, b := range now.All {
		if b.Measured && b.Trouble == "" {
			set("broker_utilization", b.Usage, b.Name)
		}
		if b.Known && b.Trouble == "" {
			set("broker_demand_bytes_per_second", b.Load, b.Name)
		}
		if d := b.Delay; d != nil {
			set("broker_probe_seconds", d.Probe/1000, b.Name)
			set("broker_client_wait_seconds", d.Wait/1000, b.Name)
		}
		l := b.ObservedLimit
		if l != nil && l.Resource == loadreport.LimitOfNetwork &&
			(l.Kind == loadstate.LimitMeasured || l.Kind == loadstate.LimitDegraded) {
			set("broker_observed_limit_bits_per_second", l.Value, b.Name)
		}
	}
	set("overloaded_brokers", float64(len(now.Overloaded)))
	for _, o := range now.Overloaded {
		set("overloaded_broker_utilization", o.Utilization, o.Broker, o.Resource, o.Remedy.Code)
		set("overloaded_broker_measurement_age_seconds", float64(max(0, now.At-o.MeasuredAt))/1000, o.Broker, o.Source)
	}
}

func collectCycle(set setter, now *status.Now) {
	set("last_cycle_timestamp_seconds", float64(now.At)/1000)
	set("cycle_interval_seconds", float64(now.Interval)/1000)
	for gauge, kind := range map[string]status.Kind{"blind": status.KindBlind, "paused": status.KindPaused,
		"review_waiting": status.KindReview, "nobody_balances": status.KindUnbalanced} {
		set(gauge, truth(now.Condition(kind) != nil))
	}
	set("frozen", truth(now.State == "frozen"))
	set("imbalanced", truth(now.Balance == status.Imbalanced))
	each(set, "avoided", 2, now.Condition(status.KindAvoided))
	each(set, "broker_needs_restart", 1, now.Condition(status.KindRestart))
	if now.MaxMean > 0 {
		set("imbalance_ratio", now.MaxMean)
	}
	if now.Recommended != nil {
		set("recommended_brokers", float64(now.Recommended.Brokers))
	}
	if z := now.ZoneLoss; z != nil {
		set("zone_loss_utilization", z.Utilization, z.Zone)
		set("zone_loss_fits", truth(z.Fits), z.Zone)
	}
	absent := map[[2]string]int{} // a subscription has an entry for each silent consumer
	for _, a := range now.Absent {
		absent[[2]string{a.Topic, a.Subscription}] += a.Before - a.Now
	}
	for labels, n := range absent {
		set("absent_clients", float64(n), labels[:]...)
	}
	if len(now.Absent) == 0 {
		set("absent_clients", 0, "", "")
	}
	for _, t := range now.Stuck {
		set("stuck_topic", 1, t.Topic, t.Broker, string(t.Kind))
	}
	if len(now.Stuck) == 0 {
		set("stuck_topic", 0, "", "", "")
	}
	for _, f := range now.Findings { // one of each code
		set("findings", 1, f.Code)
	}
}

func leads(now *status.Now) bool {
	return now.Mode == string(engine.Govern) && now.At > 0 && now.Leader == now.Instance
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
