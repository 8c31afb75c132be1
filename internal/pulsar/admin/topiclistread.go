package admin

import (
	"bufio"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

// maxToken is the length in bytes of the longest name, string or number in a topic list.
const maxToken = 8 << 20

var readTopicStats = readDigests[topicDigest]

// readDigests reads broker-stats/topics, and orders the topics by bundle and name. It has the whole statistics of
// only one topic in memory at a time.
func readDigests[D digest](r io.Reader) (out []TopicStats, listed []stuck.Listed, err error) {
	var all map[string]map[string]map[string]map[string]*D // by namespace, range, domain and name
	in := &tokenLimit{Reader: bufio.NewReaderSize(r, 32<<10)}
	in.decoder = jsontext.NewDecoder(in, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if err := json.UnmarshalDecode(in.decoder, &all); err != nil && err != io.EOF {
		return nil, nil, err
	}
	if all == nil {
		return nil, nil, webclient.AnswerError("empty")
	}
	bundles, n := map[string]map[string]map[string]*D{}, 0
	for namespace, ranges := range all {
		for hashRange, domains := range ranges {
			b, err := event.ParseBundle(namespace + "/" + hashRange)
			if err != nil {
				return nil, nil, webclient.AnswerError("%v", err)
			}
			bundles[b.String()] = domains
			for _, topics := range domains {
				n += len(topics)
			}
		}
	}
	_, sweeps := any((*D)(nil)).(*topicDigest)
	out = slices.Grow(out, n)
	if sweeps {
		listed = slices.Grow(listed, n)
	}
	var names []string
	for _, bundle := range slices.Sorted(maps.Keys(bundles)) {
		names = names[:0]
		for _, topics := range bundles[bundle] {
			names = slices.AppendSeq(names, maps.Keys(topics))
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			var found *D
			for _, topics := range bundles[bundle] {
				found = cmp.Or(found, topics[name])
			}
			if found == nil {
				return nil, nil, webclient.AnswerError("topic %s has no statistics", webclient.OneLine(name))
			}
			d := topicDigest(*found)
			d.stats.Topic, d.stats.Bundle, d.listed.Topic, d.listed.Bundle = name, bundle, name, bundle
			if out = append(out, d.stats); sweeps && swept(name, bundle) {
				listed = append(listed, d.listed)
			}
		}
	}
	return out, listed, nil
}

// tokenLimit fails once its decoder holds more than maxToken bytes that it has not consumed.
type tokenLimit struct {
	io.Reader
	decoder *jsontext.Decoder
	read    int64
}

func (l *tokenLimit) Read(p []byte) (int, error) {
	if l.read-l.decoder.InputOffset() > maxToken {
		return 0, webclient.AnswerError("a value has more than %d bytes", maxToken)
	}
	n, err := l.Reader.Read(p)
	l.read += int64(n)
	return n, err
}

// topicDigest is what the readers of a list need of a topic.
type topicDigest struct {
	stats  TopicStats
	listed stuck.Listed
}

// namedDigest has the names of the topic's clients, which only a search needs, instead of what a sweep needs.
type namedDigest topicDigest

// trafficDigest has only the topic's throughput. It skips the clients, which are most of a list.
type trafficDigest topicDigest

type digest interface {
	topicDigest | namedDigest | trafficDigest
}

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (d *trafficDigest) UnmarshalJSONFrom(in *jsontext.Decoder) error {
	var s struct {
		In  float64 `json:"msgThroughputIn"`
		Out float64 `json:"msgThroughputOut"`
	}
	err := json.UnmarshalDecode(in, &s)
	d.stats.MsgThroughputIn, d.stats.MsgThroughputOut = s.In, s.Out
	return err
}

var topicAnswers = sync.Pool{New: func() any { return new(topicAnswer) }}

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (d *topicDigest) UnmarshalJSONFrom(in *jsontext.Decoder) error { return d.read(in, false) }

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (d *namedDigest) UnmarshalJSONFrom(in *jsontext.Decoder) error {
	return (*topicDigest)(d).read(in, true)
}

func (d *topicDigest) read(in *jsontext.Decoder, named bool) error {
	s := topicAnswers.Get().(*topicAnswer)
	defer topicAnswers.Put(s)
	clear(s.Subscriptions)
	*s = topicAnswer{Subscriptions: s.Subscriptions, Publishers: s.Publishers[:0], names: s.names[:0]}
	if err := json.UnmarshalDecode(in, s); err != nil {
		return err
	}
	s.names = slices.AppendSeq(s.names, maps.Keys(s.Subscriptions))
	slices.Sort(s.names)
	if d.stats = s.stats(); named {
		d.stats.Parties = s.parties()
	} else {
		d.listed = s.listed()
	}
	return nil
}

// topicAnswer is a topic in broker-stats/topics.
type topicAnswer struct {
	MsgRateIn              float64 `json:"msgRateIn"`
	MsgThroughputIn        float64 `json:"msgThroughputIn"`
	MsgRateOut             float64 `json:"msgRateOut"`
	MsgThroughputOut       float64 `json:"msgThroughputOut"`
	ProducerCount          int32   `json:"producerCount"`
	BytesInCount           float64 `json:"bytesInCount"`
	BytesOutCount          float64 `json:"bytesOutCount"`
	MsgInCount             int64   `json:"msgInCount"`
	MsgOutCount            float64 `json:"msgOutCount"`
	BacklogSize            float64 `json:"backlogSize"`
	PendingAddEntriesCount int64   `json:"pendingAddEntriesCount"`

	Publishers    []listedClient `json:"publishers"` // empty unless exposePublisherStats is true
	Subscriptions map[string]struct {
		Consumers  []listedClient `json:"consumers"`
		MsgBacklog int64          `json:"msgBacklog"`
		MsgRateOut float64        `json:"msgRateOut"`
		Holes      int64          `json:"totalNonContiguousDeletedMessagesRange"`
		Entries    int64          `json:"numberOfEntriesSinceFirstNotAckedMessage"`
	} `json:"subscriptions"`
	Replication map[string]struct { // by remote cluster
		MsgRateOut       float64 `json:"msgRateOut"`
		MsgThroughputOut float64 `json:"msgThroughputOut"`
	} `json:"replication"`

	names []string // of the subscriptions, sorted
}

// listedClient is a producer or a consumer in broker-stats/topics.
type listedClient struct {
	Address                      string  `json:"address"`
	ConnectedSince               string  `json:"connectedSince"`
	ProducerName                 string  `json:"producerName"`
	ConsumerName                 string  `json:"consumerName"`
	MsgRateIn                    float64 `json:"msgRateIn"`
	MsgRateOut                   float64 `json:"msgRateOut"`
	MessageAckRate               float64 `json:"messageAckRate"`
	AvailablePermits             int64   `json:"availablePermits"`
	AvgMessagesPerEntry          float64 `json:"avgMessagesPerEntry"`
	BlockedConsumerOnUnackedMsgs bool    `json:"blockedConsumerOnUnackedMsgs"`
}

// firstConnected returns the Unix ms of the oldest connection of some clients, or 0 if none is known.
func firstConnected(clients []listedClient) (first int64) {
	for i := range clients {
		if at, err := time.Parse(time.RFC3339, clients[i].ConnectedSince); err == nil {
			first = earlier(first, at.UnixMilli())
		}
	}
	return first
}

// earlier returns the earlier of two times, of which 0 is unknown.
func earlier(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }
