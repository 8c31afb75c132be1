package admin

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"math"
	"strconv"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// maxCounters is how long the metrics may be that counters are read from, in bytes: some 20,000 topics.
const maxCounters = 256 << 20

// counted are the metrics that count a topic's messages and bytes, by the place of their value in a cluster.TopicCount.
var counted = map[string]func(*cluster.TopicCount) *float64{
	"pulsar_in_messages_total":  func(t *cluster.TopicCount) *float64 { return &t.MsgIn },
	"pulsar_in_bytes_total":     func(t *cluster.TopicCount) *float64 { return &t.BytesIn },
	"pulsar_out_messages_total": func(t *cluster.TopicCount) *float64 { return &t.MsgOut },
	"pulsar_out_bytes_total":    func(t *cluster.TopicCount) *float64 { return &t.BytesOut },
}

// The metrics that say what clients see: a summary in ms over the last minutes, and a count of connections since the
// start.
const (
	publishLatency     = "pulsar_broker_publish_latency"
	connectionsCreated = "pulsar_connection_created_total_count"
)

// Counters are a broker's, from its metrics. Statistics are up to a minute old, counters are of now. There are none of
// topics when the broker's metrics leave them out (exposeTopicLevelMetricsInPrometheus).
func (c *Client) Counters(ctx context.Context, broker string) (out cluster.Counters, err error) {
	err = c.readAt(ctx, "counters of "+broker, broker, webclient.Request{Path: "/metrics/", MaxAnswer: maxCounters,
		Accept: func(r io.Reader) error {
			out, err = readCounters(r)
			return err
		}})
	return out, err
}

func readCounters(r io.Reader) (cluster.Counters, error) {
	out := cluster.Counters{Latency: -1, Connections: -1}
	place := map[string]int{}
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 64<<10), 1<<20)
	for lines.Scan() {
		line := lines.Bytes()
		name, rest, _ := bytes.Cut(line, []byte{'{'})
		if bytes.HasPrefix(name, []byte(publishLatency)) || bytes.HasPrefix(name, []byte(connectionsCreated)) {
			clientsOf(string(name), line, &out)
			continue
		}
		value := counted[string(name)]
		if value == nil {
			continue
		}
		topic, end := labelOf(rest, `topic="`), bytes.LastIndexByte(rest, '}')
		fields := bytes.Fields(rest[end+1:])
		if topic == "" || end < 0 || len(fields) == 0 {
			continue // of a namespace
		}
		n, err := strconv.ParseFloat(string(fields[0]), 64)
		if err != nil {
			return out, webclient.AnswerError("metrics: %v", err)
		}
		if p := labelOf(rest, `partition="`); p != "" && p != "-1" { // splitTopicAndPartitionLabelInPrometheus
			topic += "-partition-" + p
		}
		i, again := place[topic]
		if !again {
			i, place[topic] = len(out.Topics), len(out.Topics)
			out.Topics = append(out.Topics, cluster.TopicCount{Topic: topic})
		}
		*value(&out.Topics[i]) = n
	}
	return out, lines.Err()
}

// clientsOf takes in a line that tells what clients see. A broker to which nobody published says NaN.
func clientsOf(name string, line []byte, out *cluster.Counters) {
	fields := bytes.Fields(line[bytes.LastIndexByte(line, '}')+1:])
	if len(fields) == 0 {
		return
	}
	if name == string(line) { // it has no labels
		name, fields = string(fields[0]), fields[1:]
		if len(fields) == 0 {
			return
		}
	}
	n, err := strconv.ParseFloat(string(fields[0]), 64)
	switch {
	case err != nil || !(n >= 0) || math.IsInf(n, 1):
	case name == publishLatency && labelOf(line[len(name)+1:], `quantile="`) == "0.99":
		out.Latency = max(out.Latency, n)
	case name == connectionsCreated:
		out.Connections = max(out.Connections, 0) + n
	}
}

// labelOf is the value of a label, which is given with = and quote; "" if it is not there.
func labelOf(labels []byte, label string) string {
	i := bytes.Index(labels, []byte(label))
	for i > 0 && labels[i-1] != ',' { // the end of another label's name
		next := bytes.Index(labels[i+1:], []byte(label))
		if next < 0 {
			return ""
		}
		i += 1 + next
	}
	if i < 0 {
		return ""
	}
	begin := i + len(label)
	end := begin
	for end < len(labels) && labels[end] != '"' {
		if labels[end] == '\\' {
			end++
		}
		end++
	}
	text, err := strconv.Unquote(`"` + string(labels[begin:min(end, len(labels))]) + `"`)
	if err != nil {
		return ""
	}
	return text
}
