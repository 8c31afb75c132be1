package admin

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

// Sample is one value of a metric.
type Sample struct {
	Name   string
	Labels map[string]string
	Value  float64
}

// Metrics reads those of a broker's Prometheus metrics whose names have one of the prefixes. Brokers of the Extensible
// load manager count a reading as a load update: read seldom.
func (c *Client) Metrics(ctx context.Context, broker string, prefixes ...string) (samples []Sample, err error) {
	err = c.readAt(ctx, "metrics of "+broker, broker, webclient.Request{Path: "/metrics/", MaxAnswer: maxStatistics,
		Accept: func(r io.Reader) error {
			samples, err = readMetrics(r, prefixes)
			return err
		}})
	return samples, err
}

// readMetrics keeps the wanted lines only, so that it needs no memory for the others and does not mind that Pulsar
// writes the samples of one metric in several places.
func readMetrics(r io.Reader, prefixes []string) ([]Sample, error) {
	var out []Sample
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	any := false
	for lines.Scan() {
		line := lines.Bytes()
		any = any || bytes.HasPrefix(line, []byte("# TYPE "))
		if !slices.ContainsFunc(prefixes, func(p string) bool { return bytes.HasPrefix(line, []byte(p)) }) {
			continue
		}
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(strings.NewReader(string(line) + "\n"))
		if err != nil {
			return nil, webclient.AnswerError("metrics: %v", err)
		}
		for name, f := range families {
			for _, m := range f.Metric {
				out = append(out, sample(name, m))
			}
		}
	}
	if err := lines.Err(); err != nil {
		if errors.Is(err, bufio.ErrTooLong) {
			return nil, webclient.AnswerError("metrics: %v", err)
		}
		return nil, err
	}
	if !any {
		return nil, webclient.AnswerError("no metrics")
	}
	return out, nil
}

func sample(name string, m *dto.Metric) Sample {
	s := Sample{Name: name, Labels: map[string]string{}, Value: m.GetUntyped().GetValue()}
	for _, l := range m.Label {
		s.Labels[l.GetName()] = l.GetValue()
	}
	return s
}

// EstimateLoad derives load data of a broker from its metrics and its topics' statistics, for brokers that have
// published nothing yet: a limit that its configuration does not show is 100 (percent), and averages begin
// with what is now. The bundles are those that the broker would publish, lightest first, also of namespaces that have a
// policy. Estimates are as old as the brokers' statistics, a minute by default.
func (c *Client) EstimateLoad(ctx context.Context, broker string) (event.BrokerLoadData, []event.BundleLoad, error) {
	none := event.BrokerLoadData{}
	var samples []Sample
	// A broker fails to render its metrics if they change meanwhile, as when it gains a topic (4.2.4).
	changed := func(err error) bool {
		e, ok := errors.AsType[*webclient.Error](err)
		return ok && e.Status == http.StatusInternalServerError
	}
	err := webclient.AcrossMove(ctx, time.Second, changed, func() (err error) {
		samples, err = c.Metrics(ctx, broker, "pulsar_lb_")
		return err
	})
	if err != nil {
		return none, nil, err
	}
	topics, err := c.TopicStats(ctx, broker)
	if err != nil {
		return none, nil, err
	}
	config, err := c.RuntimeConfigOf(ctx, broker)
	if err != nil {
		return none, nil, err
	}
	d, top, err := estimate(samples, topics, config, time.Now().UnixMilli())
	if err != nil {
		return none, nil, webclient.Failure(ctx, "estimate the load of "+broker, webclient.AnswerError("%v", err))
	}
	return d, top, nil
}

func estimate(samples []Sample, topics []TopicStats, config map[string]string, now int64) (d event.BrokerLoadData,
	top []event.BundleLoad, err error) {
	values := map[string]float64{}
	for _, s := range samples {
		if s.Labels["metric"] == "loadBalancing" {
			values[s.Name+s.Labels["feature"]] = s.Value
		}
	}
	var host event.SystemResourceUsage
	for name, to := range map[string]*event.ResourceUsage{
		"cpu": &host.CPU, "memory": &host.Memory, "directMemory": &host.DirectMemory, "bandwidth_in": &host.BandwidthIn,
		"bandwidth_out": &host.BandwidthOut,
	} {
		v, ok := values["pulsar_lb_"+name+"_usage"]
		if !ok {
			return d, nil, fmt.Errorf("the metrics have no pulsar_lb_%s_usage", name)
		}
		if v < 0 || math.IsNaN(v) || math.IsInf(v, 0) { // unknown, as everywhere
			*to = event.ResourceUsage{Usage: -1, Limit: -1}
			continue
		}
		*to = event.ResourceUsage{Usage: v, Limit: 100}
	}
	applyConfiguredLimits(&host, config)
	set, err := loadSettings(config)
	if err != nil {
		return d, nil, err
	}
	stats := bundleStats(topics)
	d = event.NewBrokerLoadData()
	load.UpdateBrokerLoad(&d, host, totals(stats), load.WeightsOf(set), 0, now)
	if v, ok := values["pulsar_lb_resource_usagemax_ema"]; ok && v >= 0 && !math.IsInf(v, 0) { // the broker's own average
		d.WeightedMaxEMA = v
	}
	d.ReportedAt = now
	top, err = load.TopK(stats, load.TopKRules{
		K:            int(set.LoadBalancerMaxNumberOfBundlesInBundleLoadReport),
		Excluded:     set.LoadBalancerSheddingExcludedNamespaces,
		WithPolicies: true,
	})
	return d, top, err
}

// applyConfiguredLimits converts percentages to absolute usage where the runtime configuration shows a broker's size.
// numExecutorThreadPoolSize defaults to the number of cores.
func applyConfiguredLimits(host *event.SystemResourceUsage, config map[string]string) {
	apply := func(u *event.ResourceUsage, key string, unit float64) {
		n, err := strconv.ParseFloat(strings.TrimSuffix(strings.TrimPrefix(config[key], "Optional["), "]"), 64)
		if err == nil && n > 0 && n < 1e6 && u.Limit > 0 {
			*u = event.ResourceUsage{Usage: u.Usage / u.Limit * n * unit, Limit: n * unit}
		}
	}
	apply(&host.CPU, "numExecutorThreadPoolSize", 100)
	apply(&host.BandwidthIn, "loadBalancerOverrideBrokerNicSpeedGbps", 1e6)
	apply(&host.BandwidthOut, "loadBalancerOverrideBrokerNicSpeedGbps", 1e6)
}

// loadSettings are the settings that decide what a broker publishes, as it reports them.
func loadSettings(config map[string]string) (*settings.Settings, error) {
	s := settings.Defaults()
	for _, key := range []string{
		"loadBalancerCPUResourceWeight", "loadBalancerMemoryResourceWeight", "loadBalancerDirectMemoryResourceWeight",
		"loadBalancerBandwidthInResourceWeight", "loadBalancerBandwidthOutResourceWeight",
		"loadBalancerBandwithInResourceWeight", "loadBalancerBandwithOutResourceWeight",
		"loadBalancerMaxNumberOfBundlesInBundleLoadReport", "loadBalancerSheddingExcludedNamespaces",
	} {
		if value, ok := config[key]; ok {
			if err := settings.Set(s, key, value); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

func totals(stats []event.NamedBundleStats) (t load.Totals) {
	for i := range stats {
		s := &stats[i].Stats
		t.MsgRateIn += s.MsgRateIn
		t.MsgRateOut += s.MsgRateOut
		t.MsgThroughputIn += s.MsgThroughputIn
		t.MsgThroughputOut += s.MsgThroughputOut
		t.Topics += s.Topics
	}
	t.BundleCount = int64(len(stats))
	return t
}
