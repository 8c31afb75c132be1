package cluster

import (
	"context"
	"time"
)

// TopicProfile is what a broker's last statistics update shows of a topic or partition beside its rates.
type TopicProfile struct {
	Batch       float64 // messages per entry, as its consumers receive them; 0 = unknown
	Backlog     float64 // bytes
	Totals      Rates   // since it was loaded, without replication to other clusters
	ConnectedAt int64   // Unix ms when its oldest client connected, by the broker's clock; 0 = unknown
}

// Entries returns the entries per second behind a rate of messages. If the batch size is unknown, it is an upper bound.
func (p *TopicProfile) Entries(messages float64) float64 { return messages / max(p.Batch, 1) }

// Earlier estimates a topic's mean rates from its loading until the statistics interval that has the given rates.
//
// Pulsar does not say when it loaded a topic, but clients reconnect then, so the oldest connection dates it. If all of
// them have reconnected since, the estimate is too high, which can hide growth but never invents it. ok is false if the
// topic is too young for an estimate, or the estimate is so far above the rates that it may be of that kind.
func (p *TopicProfile) Earlier(rates Rates, now time.Time, interval time.Duration) (earlier Rates, ok bool) {
	const leastIntervals, mostDecline = 6, 1.5
	age := now.Sub(time.UnixMilli(p.ConnectedAt))
	if p.ConnectedAt == 0 || age < leastIntervals*interval {
		return Rates{}, false
	}
	seconds := (age - interval*3/2).Seconds() // the update was half an interval ago, on average
	for f := range earlier {
		earlier[f] = max(0, p.Totals[f]-rates[f]*interval.Seconds()) / seconds
	}
	if p.Totals == (Rates{}) && rates != (Rates{}) || earlier[0]+earlier[1] > mostDecline*(rates[0]+rates[1]) {
		return Rates{}, false
	}
	return earlier, true
}

// ProfiledTopic is a loaded topic or partition with its profile. It can be idle.
type ProfiledTopic struct {
	ActiveTopic
	MessagesIn float64 // per second
	Producers  int
	Parties    string // the names and addresses of its clients, one a line
}

// TopicClient is a producer or a consumer, with its rates in the broker's last statistics update.
type TopicClient struct {
	Name     string  `json:"name"`
	Address  string  `json:"address,omitempty"` // host:port
	Version  string  `json:"version,omitempty"` // of its library
	Bytes    float64 `json:"bytesPerSecond"`
	Messages float64 `json:"messagesPerSecond"`
}

// TopicSubscription is a subscription, or the replication to another cluster.
type TopicSubscription struct {
	Name      string        `json:"name"`
	Type      string        `json:"type,omitempty"` // Pulsar's, or TypeReplication
	Bytes     float64       `json:"bytesPerSecond"`
	Messages  float64       `json:"messagesPerSecond"`
	Backlog   float64       `json:"backlogEntries"`
	Consumers []TopicClient `json:"consumers,omitempty"`
}

// TypeReplication is the TopicSubscription.Type of a geo-replicator.
const TypeReplication = "Replication"

// TopicParties are the producers and subscriptions of a topic.
type TopicParties struct {
	Producers     []TopicClient       `json:"producers"`
	Subscriptions []TopicSubscription `json:"subscriptions"`
}

// PartyReader is a cluster that names the clients of its topics.
type PartyReader interface {
	// TopicParties returns nil if the broker does not own the topic, or it does not exist. The request loads a topic, so
	// ask only about those that the broker has listed.
	TopicParties(ctx context.Context, broker, topic string) (*TopicParties, error)
	// Partitions returns how many partitions or active segments a topic has, or 0 if it has neither.
	Partitions(ctx context.Context, topic string) (int, error)
}
