package admin

import (
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
)

// readingOf combines a topic's statistics and internal statistics. It leaves Reading.At to the caller.
func readingOf(s *topicStatistics, in *internalStatistics) (*stuck.Reading, error) {
	if s.MsgInCounter == nil || in.LastConfirmedEntry == nil || in.State == "" {
		return nil, errors.New("they lack msgInCounter, lastConfirmedEntry or state")
	}
	r := &stuck.Reading{Stored: in.EntriesAddedCounter,
		Pending: in.PendingAddEntriesCount, LedgerState: in.State, Last: stuck.Position(*in.LastConfirmedEntry),
		OpenTransactions: s.OngoingTxnCount > 0}
	for _, p := range s.Publishers {
		r.Producers = append(r.Producers, p.connection(p.MsgRateIn))
	}
	if compaction, ok := in.Cursors["__compaction"]; ok && in.CompactedLedger.LedgerID >= 0 {
		r.Compacted = (*stuck.Position)(&compaction.MarkDeletePosition)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Subscriptions)) {
		if cursor, ok := in.cursor(name); ok && !strings.HasPrefix(name, "__") {
			r.Subscriptions = append(r.Subscriptions, s.Subscriptions[name].with(name, cursor))
		}
	}
	stats, internalStats := s.raw, in.raw
	r.Evidence = func(subscription string) (string, string) {
		return stuck.Shorten(stats, subscription), stuck.Shorten(internalStats, url.QueryEscape(subscription))
	}
	return r, nil
}

func (s subscriptionStatistics) with(name string, c cursorStatistics) stuck.Subscription {
	out := stuck.Subscription{Name: name, Type: s.Type, Active: s.ActiveConsumerName,
		Blocked: s.BlockedSubscriptionOnUnackedMsgs, Backlog: s.MsgBacklog, Scheduled: s.MsgDelayed, Replay: s.MsgInReplay,
		Holes: s.NonContiguousDeletedMessagesRanges, Delivered: s.MsgOutCounter, Filtered: s.FilterProcessedMsgCount,
		Throttled: s.throttled(), Read: stuck.Position(c.ReadPosition),
		Outstanding: max(c.NumberOfEntriesSinceFirstNotAckedMessage-1, 0), ExpectsRead: c.SubscriptionHavePendingRead,
		Heard:   max(s.LastAckedTimestamp, s.LastConsumedFlowTimestamp),
		Waiting: c.WaitingReadOp, Reading: c.PendingReadOps > 0 || c.SubscriptionHavePendingReplayRead}
	for _, x := range s.Consumers {
		out.Consumers = append(out.Consumers, stuck.Consumer{Name: x.ConsumerName, Ready: x.ready()})
	}
	return out
}

// segmentReading has what can be said of a segment without internal statistics. No subscription has a position, so none
// seems to have unread entries.
func segmentReading(s *topicStatistics) *stuck.Reading {
	r := &stuck.Reading{Partial: true, Stored: s.StorageSize}
	if s.Terminated {
		r.LedgerState = "Terminated"
	}
	for _, name := range slices.Sorted(maps.Keys(s.Subscriptions)) {
		sub := s.Subscriptions[name].with(name, cursorStatistics{ReadPosition: position{Entry: 1}})
		r.Subscriptions = append(r.Subscriptions, sub)
	}
	raw := s.raw
	r.Evidence = func(subscription string) (string, string) { return stuck.Shorten(raw, subscription), "" }
	return r
}
