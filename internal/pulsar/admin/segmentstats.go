package admin

import (
	"strings"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
)

// A segment's statistics have no counters, positions or durability, and it has no internal statistics. Only its stored
// size and its subscriptions' backlogs are current, so everything here is derived from those. The size falls when a
// ledger is deleted, which looks like a counter's reset.

// nominalMessage is the size in bytes of what counts as one message of a segment's flow.
const nominalMessage = 1000

// adoptSegment gives the fields of a segment's response their usual names.
func (s *topicStatistics) adoptSegment() {
	s.segment, s.Publishers = true, s.Producers
	for i := range s.Publishers {
		s.Publishers[i].MsgThroughputIn = s.Publishers[i].ByteRateIn
	}
	for name, sub := range s.Subscriptions {
		sub.MsgThroughputOut, sub.Durable = sub.ByteRateOut, new(!isCheckpoint(name, sub.Type))
		for i := range sub.Consumers {
			sub.Consumers[i].MsgThroughputOut = sub.Consumers[i].ByteRateOut
		}
		s.Subscriptions[name] = sub
	}
}

// isCheckpoint reports whether a segment's subscription is that of a checkpoint consumer, which is a reader.
func isCheckpoint(name, kind string) bool {
	return kind == "Exclusive" && strings.HasPrefix(name, "reader-")
}

// segmentCounters assumes that each subscription with consumers wants all that is stored. What the last statistics
// period has delivered beyond that is taken to go on while there is a backlog.
func (s *topicStatistics) segmentCounters() *cluster.TopicCounters {
	var readers, extraBytes, extraMessages float64
	for _, sub := range s.Subscriptions {
		if len(sub.Consumers) == 0 || sub.MsgBacklog > 0 && sub.MsgRateOut == 0 && s.MsgRateIn > 0 {
			continue // it is absent or has stopped
		}
		if readers++; sub.MsgBacklog > 0 {
			extraBytes += max(0, sub.ByteRateOut-s.ByteRateIn)
			extraMessages += max(0, sub.MsgRateOut-s.MsgRateIn)
		}
	}
	size := s.AverageMsgSize
	if size <= 0 { // it has had no statistics period yet
		size = nominalMessage
	}
	return &cluster.TopicCounters{Producers: len(s.Publishers), Totals: cluster.Rates{float64(s.StorageSize)},
		Segment: &cluster.SegmentTraffic{PerByte: cluster.Rates{1, readers, (1 + readers) / size},
			Besides: cluster.Rates{0, extraBytes, extraMessages}, Sealed: s.Terminated}}
}

// segmentFlow counts what is acknowledged as delivered. A consumer that acknowledges late then seems to wait, so none
// is called ready: its lag is blamed on the broker only while that has a full link.
func (s *topicStatistics) segmentFlow() *cluster.TopicFlow {
	flow := &cluster.TopicFlow{Received: float64(s.StorageSize) / nominalMessage, Bytes: float64(s.StorageSize),
		Counters: s.segmentCounters(), Producers: len(s.Publishers), SegmentRate: s.ByteRateIn,
		Subscriptions: map[string]cluster.SubscriptionFlow{}}
	for name, sub := range s.Subscriptions {
		if backlog := float64(max(0, sub.BacklogSize)) / nominalMessage; len(sub.Consumers) > 0 {
			flow.Subscriptions[name] = cluster.SubscriptionFlow{Delivered: flow.Received - backlog, Backlog: backlog}
		}
	}
	return flow
}

// segmentProgress has the readers' positions as the bytes before them, in the place of an entry. A backlog's size is
// an estimate, and can be negative on a segment that was sealed during writes. Its entries tell whether one is left.
func (s *topicStatistics) segmentProgress(readers []string) ReaderProgress {
	p := ReaderProgress{Size: s.StorageSize, Owner: s.OwnerBroker, Sealed: s.Terminated,
		Passed: map[string]stuck.Position{}}
	for _, name := range readers {
		switch sub, connected := s.Subscriptions[name]; {
		case !connected:
		case sub.MsgBacklog == 0:
			p.Passed[name] = stuck.Position{Entry: s.StorageSize}
		case sub.BacklogSize > 0:
			p.Passed[name] = stuck.Position{Entry: s.StorageSize - sub.BacklogSize}
		default:
			p.Passed[name] = stuck.Position{}
		}
	}
	return p
}
