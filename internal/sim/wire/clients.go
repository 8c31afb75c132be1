package wire

import (
	"fmt"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

// client is a producer or a consumer, as in a topic's statistics. Simulated producers do not batch.
type client struct {
	ProducerName     string  `json:"producerName,omitempty"`
	AccessMode       string  `json:"accessMode,omitempty"`
	ConsumerName     string  `json:"consumerName,omitempty"`
	Address          string  `json:"address"`
	ConnectedSince   string  `json:"connectedSince"`
	MsgRateIn        float64 `json:"msgRateIn,omitempty"`
	MsgThroughputIn  float64 `json:"msgThroughputIn,omitempty"`
	MsgRateOut       float64 `json:"msgRateOut,omitempty"`
	MsgThroughputOut float64 `json:"msgThroughputOut,omitempty"`
	ByteRateIn       float64 `json:"byteRateIn,omitempty"` // a segment's names for the throughput
	ByteRateOut      float64 `json:"byteRateOut,omitempty"`

	AvgMessagesPerEntry int  `json:"avgMessagesPerEntry,omitempty"`
	AvailablePermits    int  `json:"availablePermits,omitempty"`
	Blocked             bool `json:"blockedConsumerOnUnackedMsgs,omitempty"`
}

// clientsOf names a topic's clients after its namespace, and divides its traffic among them. Each has an address of
// its own in the range for documentation.
func clientsOf(t *simulate.TopicFigures) (producers, consumers []client) {
	_, application, _ := strings.Cut(event.NamespaceOf(t.Bundle), "/")
	since, hash, s := time.UnixMilli(t.Since).UTC().Format(time.RFC3339Nano), event.TopicHash(t.Name), &t.Stats
	address := func(i int) string { return fmt.Sprintf("/192.0.2.%d:%d", 1+(int(hash>>16)+i)%254, 32768+hash%28000) }
	producers, consumers = make([]client, s.ProducerCount), make([]client, s.ConsumerCount)
	for i := range producers {
		n := float64(len(producers))
		producers[i] = client{ProducerName: fmt.Sprintf("%s-writer-%d", application, i), Address: address(i),
			ConnectedSince: since, MsgRateIn: s.MsgRateIn / n, MsgThroughputIn: s.MsgThroughputIn / n}
		if t.Fragile {
			producers[i].AccessMode = "WaitForExclusive"
		}
	}
	for i := range consumers {
		n := float64(len(consumers))
		consumers[i] = client{ConsumerName: fmt.Sprintf("%s-reader-%d", application, i), ConnectedSince: since,
			Address: address(len(producers) + i), MsgRateOut: s.MsgRateOut / n, MsgThroughputOut: s.MsgThroughputOut / n,
			AvgMessagesPerEntry: 1}
	}
	return producers, consumers
}

// listedTopic is a topic in broker-stats/topics.
func listedTopic(t *simulate.TopicFigures) map[string]any {
	w := t.Waited
	producers, consumers := clientsWhile(t, w)
	return map[string]any{
		"msgRateIn": t.Stats.MsgRateIn, "msgRateOut": t.Stats.MsgRateOut,
		"msgThroughputIn": t.Stats.MsgThroughputIn, "msgThroughputOut": t.Stats.MsgThroughputOut,
		"msgInCount": int64(t.Listed.MsgIn), "msgOutCount": int64(t.Listed.MsgOut),
		"bytesInCount": int64(t.Listed.BytesIn), "bytesOutCount": int64(t.Listed.BytesOut),
		"producerCount": len(producers), "publishers": producers, "pendingAddEntriesCount": int64(w.Pending),
		"subscriptions": map[string]any{simulate.Subscription: map[string]any{"consumers": consumers,
			"msgBacklog": int64(w.Backlog + w.Scheduled), "msgRateOut": t.Stats.MsgRateOut,
			"numberOfEntriesSinceFirstNotAckedMessage": 1 + int64(unacknowledged(w))}},
	}
}
