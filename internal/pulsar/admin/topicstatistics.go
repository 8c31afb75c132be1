package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// topicStatistics is the /stats response of a topic or a segment. Counters count from when the topic was loaded.
type topicStatistics struct {
	BytesInCounter, BytesOutCounter, MsgInCounter, MsgOutCounter *float64 // a segment has none

	MsgRateIn, MsgDropRate, PublishRateLimitedTimes     float64
	StorageSize, WaitingPublishers                      int64
	OngoingTxnCount, CommittedTxnCount, AbortedTxnCount int64

	Publishers    []clientStatistics
	Subscriptions map[string]subscriptionStatistics
	Replication   map[string]struct { // by remote cluster
		InboundConnection                                                            string
		MsgRateIn, MsgThroughputIn, MsgRateOut, MsgThroughputOut, ReplicationBacklog float64
	}

	// Only a segment has these.
	Producers                  []clientStatistics
	ByteRateIn, AverageMsgSize float64
	OwnerBroker                string
	Terminated                 bool // it is sealed

	segment bool
	raw     []byte
}

type subscriptionStatistics struct {
	Type, ActiveConsumerName                                       string
	Durable                                                        *bool // nil = unknown
	BlockedSubscriptionOnUnackedMsgs                               bool
	MsgRateOut, MsgThroughputOut, MsgDropRate                      float64
	MsgBacklog, MsgDelayed, MsgInReplay, UnackedMessages           int64
	MsgOutCounter, FilterProcessedMsgCount, FilterRejectedMsgCount int64
	LastAckedTimestamp, LastConsumedFlowTimestamp                  int64
	NonContiguousDeletedMessagesRanges                             int64
	Consumers                                                      []clientStatistics

	ByteRateOut float64 // of a segment
	BacklogSize int64   // only a segment's is read

	DispatchThrottledMsgEventsByBrokerLimit *int64 // nil = the broker counts none of these

	DispatchThrottledMsgEventsBySubscriptionLimit, DispatchThrottledBytesEventsBySubscriptionLimit int64
	DispatchThrottledMsgEventsByTopicLimit, DispatchThrottledBytesEventsByTopicLimit               int64
	DispatchThrottledBytesEventsByBrokerLimit                                                      int64
}

// throttled returns how often a dispatch rate limit has applied, or -1 if the broker does not count that.
func (s *subscriptionStatistics) throttled() int64 {
	if s.DispatchThrottledMsgEventsByBrokerLimit == nil {
		return -1
	}
	return *s.DispatchThrottledMsgEventsByBrokerLimit + s.DispatchThrottledBytesEventsByBrokerLimit +
		s.DispatchThrottledMsgEventsBySubscriptionLimit + s.DispatchThrottledBytesEventsBySubscriptionLimit +
		s.DispatchThrottledMsgEventsByTopicLimit + s.DispatchThrottledBytesEventsByTopicLimit
}

// clientStatistics is a producer or a consumer. It has the rates of one direction.
type clientStatistics struct {
	listedClient
	AccessMode, ClientVersion                        string
	MsgThroughputIn, MsgThroughputOut, MsgDropRate   float64
	ByteRateIn, ByteRateOut                          float64 // a segment's names for the throughput
	MsgOutCounter                                    int64
	LastConsumedTimestamp, LastConsumedFlowTimestamp int64 // of its last message and its last request
	Metadata                                         map[string]string
}

// own reports whether the client says that it is Ballast's.
func (c *clientStatistics) own() bool { return c.Metadata["application"] == "ballast" }

// internalStatistics is the /internalStats response of a topic.
type internalStatistics struct {
	NumberOfEntries, EntriesAddedCounter, PendingAddEntriesCount int64
	CurrentLedgerEntries, TotalSize                              int64
	Ledgers                                                      []ledgerInfo
	LastConfirmedEntry                                           *position
	State                                                        string
	CompactedLedger                                              struct{ LedgerID int64 }
	Cursors                                                      map[string]cursorStatistics // see cursor

	raw []byte
}

type cursorStatistics struct {
	MarkDeletePosition, ReadPosition                                              position
	WaitingReadOp, SubscriptionHavePendingRead, SubscriptionHavePendingReplayRead bool
	PendingReadOps, NumberOfEntriesSinceFirstNotAckedMessage                      int64
}

// cursor returns a subscription's cursor, whose name is URL-encoded.
func (s *internalStatistics) cursor(subscription string) (cursorStatistics, bool) {
	if cursor, ok := s.Cursors[url.QueryEscape(subscription)]; ok {
		return cursor, true
	}
	for encoded, cursor := range s.Cursors { // Java and Go escape "*" and "~" differently
		if name, _ := url.QueryUnescape(encoded); name == subscription {
			return cursor, true
		}
	}
	return cursorStatistics{}, false
}

// position is written as LEDGER:ENTRY.
type position stuck.Position

func (p *position) UnmarshalText(text []byte) error {
	if _, err := fmt.Sscanf(string(text), "%d:%d", &p.Ledger, &p.Entry); err != nil {
		return webclient.AnswerError("a position is %.40q, want ledger:entry", text)
	}
	return nil
}

// readStatistics reads the statistics of a topic or a segment, which loads it. r has the request's options. Backlog
// sizes are left out, because they take a ledger lock.
func readStatistics(ctx context.Context, read reader, topic string,
	r webclient.Request) (s topicStatistics, err error) {
	op := "statistics of " + topic
	if r.Path, err = statsPath(topic); err != nil {
		return s, webclient.Refuse(op, err)
	}
	if r.Query == nil {
		r.Query = url.Values{"subscriptionBacklogSize": {"false"}}
	}
	r.Accept = keepingJSON(&s, &s.raw)
	if err := read(ctx, op, r); err != nil {
		return topicStatistics{}, err
	}
	if cluster.IsSegment(topic) {
		s.adoptSegment()
	}
	return s, nil
}

// readInternals reads the internal statistics of a topic, which loads it.
func readInternals(ctx context.Context, read reader, topic string) (s internalStatistics, err error) {
	op := "internal statistics of " + topic
	p, err := topicPath(topic)
	if cluster.IsSegment(topic) {
		err = errors.New("a segment has none")
	}
	if err != nil {
		return s, webclient.Refuse(op, err)
	}
	err = read(ctx, op, webclient.Get("/admin/v2"+p+"/internalStats", keepingJSON(&s, &s.raw)))
	return s, err
}

// keepingJSON decodes a response like webclient.JSON, and also keeps its text.
func keepingJSON(v any, raw *[]byte) func(io.Reader) error {
	return func(r io.Reader) error {
		var text bytes.Buffer
		err := webclient.JSON(v)(io.TeeReader(r, &text))
		*raw = text.Bytes()
		return err
	}
}

// lightStats is the query for a topic's statistics without its consumers.
func lightStats() url.Values {
	return url.Values{"subscriptionBacklogSize": {"false"}, "excludeConsumers": {"true"}}
}

// statsPath is the path of the statistics of a topic or a segment.
func statsPath(topic string) (string, error) {
	if s, ok := cluster.ParseSegment(topic); ok {
		p, err := scalablePath(s.Topic)
		return fmt.Sprintf("%s/segments/%d/stats", p, s.ID), err
	}
	p, err := topicPath(topic)
	return "/admin/v2" + p + "/stats", err
}

// paced sends requests to a broker within the rate limit of bulk requests.
func (c *Client) paced(broker string) reader {
	return func(ctx context.Context, op string, r webclient.Request) error {
		return c.readPaced(ctx, op, broker, r)
	}
}

// errNotOwned means that a topic is on another broker, is moving, or is gone.
var errNotOwned = errors.New("the broker does not own the topic")

// atOwner sends requests to a topic's owner, or fails with errNotOwned. It follows no redirect: another broker's
// counters are not comparable.
func (c *Client) atOwner(broker string) reader {
	return func(ctx context.Context, op string, r webclient.Request) error {
		if r.Timeout == 0 { // the queues of a broker that answers slowly matter most, so it gets longer
			r.Timeout = min(sampleTimeout+2*c.Contact(broker).Delay, cluster.SlowLimit)
		}
		r.SentOn = new(url.URL)
		err := c.readAt(ctx, op, broker, r)
		if errors.Is(err, webclient.Precondition) || errors.Is(err, webclient.NotFound) ||
			err == nil && *r.SentOn != (url.URL{}) {
			return errNotOwned
		}
		return err
	}
}

// unlessNotOwned returns nil for errNotOwned, and any other error as it is.
func unlessNotOwned(err error) error {
	if errors.Is(err, errNotOwned) {
		return nil
	}
	return err
}
