package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

// ListTopics implements stuck.Source. It shares its list like Topics.
func (c *Client) ListTopics(ctx context.Context, broker string, maxAge time.Duration) ([]stuck.Listed, error) {
	list, err := c.topicList(ctx, broker, maxAge, true)
	return list.listed, err
}

// ready reports whether a consumer has permits, and is below its limit on unacknowledged messages.
func (c *listedClient) ready() bool { return c.AvailablePermits > 0 && !c.BlockedConsumerOnUnackedMsgs }

func (c *listedClient) connection(rate float64) stuck.Connection {
	return stuck.Connection{Address: strings.TrimPrefix(c.Address, "/"), Rate: rate}
}

// swept reports whether a topic is persistent and its clients' own. Pulsar's topics within their namespaces begin with
// two underscores, or have them after the name of the topic that they serve.
func swept(topic, bundle string) bool {
	name := topic[strings.LastIndexByte(topic, '/')+1:]
	return cluster.IsStored(topic) && event.IsOrdinary(bundle) && !strings.HasPrefix(name, "__") &&
		!strings.HasSuffix(name, "__transaction_pending_ack")
}

func (s *topicAnswer) listed() stuck.Listed {
	t := stuck.Listed{Received: s.MsgInCount, RateIn: s.MsgRateIn,
		Pending: s.PendingAddEntriesCount, Producers: int(s.ProducerCount), Connected: firstConnected(s.Publishers)}
	for _, p := range s.Publishers {
		t.Publishers = append(t.Publishers, p.connection(p.MsgRateIn))
	}
	for _, name := range s.names {
		if strings.HasPrefix(name, "__") {
			continue
		}
		sub := s.Subscriptions[name]
		out := stuck.ListedSubscription{Name: name, Backlog: sub.MsgBacklog, RateOut: sub.MsgRateOut,
			Connected: firstConnected(sub.Consumers)}
		batch := 1.0
		for _, x := range sub.Consumers {
			out.Consumers = append(out.Consumers, x.connection(x.MessageAckRate))
			out.Ready = out.Ready || x.ready()
			batch = max(batch, x.AvgMessagesPerEntry)
		}
		// Entries includes the read position. Beyond a hole it also includes acknowledged ones, which the backlog lacks.
		unread := sub.MsgBacklog - max(sub.Entries-1, 0)
		if sub.Holes > 0 && sub.MsgRateOut == 0 {
			unread = sub.MsgBacklog
		}
		out.Unread = batch * float64(max(unread, 0))
		t.Subscriptions = append(t.Subscriptions, out)
	}
	return t
}

// ReadTopic implements stuck.Source.
func (c *Client) ReadTopic(ctx context.Context, broker, topic string) (*stuck.Reading, error) {
	stats, err := readStatistics(ctx, c.atOwner(broker), topic, webclient.Request{})
	failed, answered := errors.AsType[*webclient.Error](err)
	if ctx.Err() == nil && answered && (hangs(err) || strings.Contains(failed.Reason, "Failed to load topic")) {
		return nil, fmt.Errorf("%w: %w", stuck.ErrNotLoaded, err)
	}
	if stats.segment {
		return segmentReading(&stats), nil
	}
	var internal internalStatistics
	if err == nil {
		internal, err = readInternals(ctx, c.atOwner(broker), topic)
	}
	if err != nil {
		return nil, unlessNotOwned(err)
	}
	r, err := readingOf(&stats, &internal)
	if err != nil {
		return nil, fmt.Errorf("read the statistics of %s: %w", topic, err)
	}
	if err := c.findUnreadable(ctx, broker, topic, r, internal.Ledgers); err != nil {
		return nil, err
	}
	return r, nil
}

// mostEntryProbes is how many entries of a topic one reading tries.
const mostEntryProbes = 3

// findUnreadable tries the next entry of each subscription that rests in a closed ledger. No statistics tell a
// dispatcher that has forgotten to read from one that backs off after a failed read.
func (c *Client) findUnreadable(ctx context.Context, broker, topic string, r *stuck.Reading,
	ledgers []ledgerInfo) (err error) {
	tried := map[stuck.Position]bool{}
	for i := range r.Subscriptions {
		s := &r.Subscriptions[i]
		k := slices.IndexFunc(ledgers, func(l ledgerInfo) bool {
			return l.LedgerID == s.Read.Ledger && l.Entries > s.Read.Entry || l.LedgerID > s.Read.Ledger && l.Entries > 0
		})
		ready := slices.ContainsFunc(s.Consumers, func(x stuck.Consumer) bool { return x.Ready })
		if k < 0 || !ready || s.ExpectsRead || s.Reading {
			continue
		}
		next := s.Read
		if ledgers[k].LedgerID > next.Ledger {
			next = stuck.Position{Ledger: ledgers[k].LedgerID}
		}
		if _, known := tried[next]; !known && len(tried) < mostEntryProbes {
			if tried[next], err = c.failsToRead(ctx, broker, topic, next); err != nil {
				return err
			}
		}
		s.Unreadable = tried[next]
	}
	return nil
}

// failsToRead has the broker read an entry. The request is a HEAD, so the message itself is not transferred.
func (c *Client) failsToRead(ctx context.Context, broker, topic string, at stuck.Position) (bool, error) {
	path, err := topicPath(topic)
	if err != nil {
		return false, err
	}
	path = fmt.Sprintf("/admin/v2%s/ledger/%d/entry/%d", path, at.Ledger, at.Entry)
	err = c.atOwner(broker)(ctx, "read an entry of "+topic,
		webclient.Request{Method: http.MethodHead, Path: path, Media: "*/*"})
	if failed, ok := errors.AsType[*webclient.Error](err); ok && ctx.Err() == nil && (failed.Status != 0 || hangs(err)) {
		// A deleted ledger is not found. A refusal of the request says nothing about the entry.
		return hangs(err) || failed.Status == http.StatusNotFound || failed.Status == http.StatusInternalServerError, nil
	}
	return false, unlessNotOwned(err)
}

// PausedConnections implements stuck.Source. Pulsar goes on counting a connection that was closed while it was paused.
func (c *Client) PausedConnections(ctx context.Context, broker string) (paused int, err error) {
	const name = "pulsar_broker_throttled_connections"
	samples, err := c.Metrics(ctx, broker, name)
	for _, s := range samples {
		if s.Name == name && s.Value > 0 {
			paused = int(s.Value)
		}
	}
	return paused, err
}
