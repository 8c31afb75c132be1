package admin

import (
	"context"
	"io"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

// TopicStats is the traffic of one topic.
type TopicStats struct {
	Topic            string // persistent://tenant/ns/name
	Bundle           string // tenant/ns/0x........_0x........
	MsgRateIn        float64
	MsgThroughputIn  float64
	MsgRateOut       float64
	MsgThroughputOut float64
	Producers        int32
	Consumers        int32

	// Subscriptions are ordered by name.
	Subscriptions []Subscription
	// Replicated is the part of the outgoing traffic that goes to other clusters; nil if the topic has no replicator.
	Replicated *Replicated
	// Holes has the subscriptions with several acknowledgment holes.
	Holes map[string]Holes

	Profile cluster.TopicProfile
	Joined  int64  // see cluster.Connections.Since
	Parties string // only for ProfiledTopics

	Connections []string           // see cluster.TopicClients
	Polling     []cluster.Consumer // busy consumers that were waiting for a single message
}

// Subscription is a subscription and the number of its connected consumers.
type Subscription struct {
	Name      string
	Consumers int
}

// Replicated is traffic to other clusters, in messages and bytes per second.
type Replicated struct{ MsgRateOut, MsgThroughputOut float64 }

// Holes are the acknowledgment holes of a subscription.
type Holes struct {
	Count   int64
	Entries int64 // from the first unacknowledged entry to the read position
}

func (s *topicAnswer) stats() TopicStats {
	out := TopicStats{
		MsgRateIn: s.MsgRateIn, MsgThroughputIn: s.MsgThroughputIn,
		MsgRateOut: s.MsgRateOut, MsgThroughputOut: s.MsgThroughputOut, Producers: s.ProducerCount,
		Profile: s.profile(), Joined: firstConnected(s.Publishers),
	}
	for _, p := range s.Publishers {
		out.Connections = withConnection(out.Connections, p.Address)
	}
	out.Profile.ConnectedAt = out.Joined
	for _, name := range s.names {
		sub := s.Subscriptions[name]
		since := firstConnected(sub.Consumers)
		out.Joined, out.Profile.ConnectedAt = max(out.Joined, since), earlier(out.Profile.ConnectedAt, since)
		out.Consumers += int32(len(sub.Consumers))
		out.Subscriptions = append(out.Subscriptions, Subscription{Name: name, Consumers: len(sub.Consumers)})
		for _, c := range sub.Consumers {
			if c.AvailablePermits == 1 && c.MsgRateOut*busyPace >= 1000 {
				out.Polling = append(out.Polling, cluster.Consumer{Subscription: name, Name: c.ConsumerName})
			}
		}
		if sub.Holes > 1 { // Pulsar stores one whatever its limit
			if out.Holes == nil {
				out.Holes = map[string]Holes{}
			}
			out.Holes[name] = Holes{Count: sub.Holes, Entries: sub.Entries}
		}
	}
	if len(s.Replication) > 0 {
		out.Replicated = new(Replicated)
	}
	for _, to := range s.Replication {
		out.Replicated.MsgRateOut += to.MsgRateOut
		out.Replicated.MsgThroughputOut += to.MsgThroughputOut
	}
	return out
}

// bundleStats sums topics, which are ordered by bundle, to bundles.
func bundleStats(topics []TopicStats) (out []event.NamedBundleStats) {
	for _, t := range topics {
		if len(out) == 0 || out[len(out)-1].Bundle != t.Bundle {
			out = append(out, event.NamedBundleStats{Bundle: t.Bundle})
		}
		s := &out[len(out)-1].Stats
		s.MsgRateIn += t.MsgRateIn
		s.MsgThroughputIn += t.MsgThroughputIn
		s.MsgRateOut += t.MsgRateOut
		s.MsgThroughputOut += t.MsgThroughputOut
		s.ProducerCount += t.Producers
		s.ConsumerCount += t.Consumers
		s.Topics++
	}
	return out
}

// BundleStats are the statistics of all bundles that a broker serves, ordered by name, summed over the topics' own.
// Brokers renew those once a minute by default, and make a long answer of them: ask seldom.
func (c *Client) BundleStats(ctx context.Context, broker string) ([]event.NamedBundleStats, error) {
	topics, err := c.Topics(ctx, broker, 0)
	if err != nil {
		return nil, err
	}
	return bundleStats(topics), nil
}

// LoadReport is a broker's load report: one of the two, depending on its load manager.
type LoadReport = event.BrokerReport

// LoadReport makes a broker tell its load. An Extensible one cannot: errors.Is(err, webclient.Unsupported).
func (c *Client) LoadReport(ctx context.Context, broker string) (LoadReport, error) {
	_, report, err := c.loadReport(ctx, broker)
	return report, err
}

// LoadReportDocument is a broker's load report as it answers it: the JSON of a LocalBrokerData (Modular) or of a
// LoadReport (Simple).
func (c *Client) LoadReportDocument(ctx context.Context, broker string) ([]byte, error) {
	document, _, err := c.loadReport(ctx, broker)
	return document, err
}

func (c *Client) loadReport(ctx context.Context, broker string) (document []byte, report LoadReport, err error) {
	err = c.readAt(ctx, "load report of "+broker, broker, webclient.Request{Path: "/admin/v2/broker-stats/load-report",
		MaxAnswer: maxReport, Accept: func(r io.Reader) error {
			if document, err = io.ReadAll(r); err != nil {
				return err
			}
			report, err = event.DecodeReport(document) // half a report is none
			return err
		}})
	if err != nil {
		return nil, LoadReport{}, err
	}
	return document, report, nil
}

// LoadManagerOf is the class name of the load manager that a broker runs, as its runtime configuration says.
func (c *Client) LoadManagerOf(ctx context.Context, broker string) (string, error) {
	role, err := c.roleOf(ctx, broker)
	if err == nil && role.loadManager == "" {
		return "", webclient.Failure(ctx, "load manager of "+broker,
			webclient.AnswerError("the runtime configuration has no loadManagerClassName"))
	}
	return role.loadManager, err
}
