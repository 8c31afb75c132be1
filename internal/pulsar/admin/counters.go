package admin

import (
	"context"
	"errors"
	"math"
	"net/http"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

const (
	publishLatency     = "pulsar_broker_publish_latency"         // a summary, in ms
	connectionsCreated = "pulsar_connection_created_total_count" // since the broker started
)

// Counters scrapes a broker's client impact metrics. The broker renders all its metrics for that, about 15 kB per
// topic, and resets some of them: call it rarely.
func (c *Client) Counters(ctx context.Context, broker string) (cluster.Counters, error) {
	samples, err := c.Metrics(ctx, broker, publishLatency, connectionsCreated)
	out := cluster.Counters{Latency: -1, Connections: -1}
	for _, s := range samples {
		switch {
		case !(s.Value >= 0) || math.IsInf(s.Value, 1): // a broker without producers reports NaN
		case s.Name == publishLatency && s.Labels["quantile"] == "0.99":
			out.Latency = s.Value
		case s.Name == publishLatency && s.Labels["quantile"] == "0.5":
			out.Median = s.Value
		case s.Name == connectionsCreated:
			out.Connections = s.Value
		}
	}
	return out, err
}

// LoadedNamespaces returns the namespaces of which a broker has topics loaded. Unlike its statistics, its metrics show
// that at once. A broker that denies them has none. It costs as much as Counters.
func (c *Client) LoadedNamespaces(ctx context.Context, broker string) (namespaces []string, err error) {
	samples, err := c.Metrics(ctx, broker, "pulsar_topics_count{")
	var failed *webclient.Error
	if errors.As(err, &failed) && failed.Status != 0 && failed.Status < http.StatusTooManyRequests {
		return nil, nil
	}
	for _, s := range samples {
		if name := s.Labels["namespace"]; name != "" && s.Value > 0 {
			namespaces = append(namespaces, name)
		}
	}
	return namespaces, err
}
