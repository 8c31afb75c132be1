package admin

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// A scope is a namespace, or a topic that is no partition. Any broker serves a namespace's policies. A topic's are
// served only by its owner, or that of its first partition, which does not load the topic for that.

func scopePath(scope string) (string, error) {
	if !strings.Contains(scope, "://") {
		return namespacePath(scope), nil
	}
	p, err := topicPath(scope)
	return "/admin/v2" + p, err
}

// readPolicy decodes a policy, and leaves v unchanged if there is none or the scope does not exist.
func (c *Client) readPolicy(ctx context.Context, scope, policy string, global bool, v any) error {
	op := policy + " of " + scope
	path, err := scopePath(scope)
	if err != nil {
		return webclient.Refuse(op, err)
	}
	r := webclient.Get(path+"/"+policy, optionalJSON(v))
	r.Quick = !strings.Contains(scope, "://")
	if global {
		r.Query = url.Values{"isGlobal": {"true"}}
	}
	err = c.Read(ctx, op, r)
	if errors.Is(err, webclient.NotFound) {
		return nil
	}
	return err
}

// RetentionOf returns the policy that is set on a scope, or nil. global selects a topic's policy for all clusters.
func (c *Client) RetentionOf(ctx context.Context, scope string, global bool) (r *Retention, err error) {
	err = c.readPolicy(ctx, scope, "retention", global, &r)
	return r, err
}

// SetRetention sets the policy of a scope, or removes it if r is nil. The request is sent once, because a duplicate
// could arrive after a later change.
func (c *Client) SetRetention(ctx context.Context, scope string, r *Retention) error {
	op := "set the retention of " + scope
	path, err := scopePath(scope)
	if err != nil {
		return webclient.Refuse(op, err)
	}
	request := webclient.Request{Method: http.MethodDelete, Path: path + "/retention"}
	if r != nil {
		request.Method, request.Body = http.MethodPost, r
	}
	return c.Write(ctx, op, request)
}

// BacklogQuotaAge returns the longest time limit among the backlog quotas that are set on a scope, or 0. Pulsar refuses
// a retention time that does not exceed it.
func (c *Client) BacklogQuotaAge(ctx context.Context, scope string) (longest time.Duration, err error) {
	var quotas map[string]struct{ LimitTime int32 }
	err = c.readPolicy(ctx, scope, "backlogQuotaMap", false, &quotas)
	for _, q := range quotas {
		longest = max(longest, time.Duration(q.LimitTime)*time.Second)
	}
	return longest, err
}

type ledgerInfo struct{ LedgerID, Entries int64 }

// NewestLedger returns the id of a topic's newest ledger, without loading the topic. Loading it always starts a new
// ledger. A deleted topic causes a server error. Only the owner is asked, because any other broker would first start
// reading the namespace's topic policies (4.2.4).
func (c *Client) NewestLedger(ctx context.Context, owner, topic string) (int64, error) {
	op := "ledgers of " + topic
	path, err := topicPath(topic)
	if err != nil {
		return 0, webclient.Refuse(op, err)
	}
	var info struct{ Ledgers []ledgerInfo }
	err = c.readAt(ctx, op, owner, webclient.Get("/admin/v2"+path+"/internal-info", func(r io.Reader) error {
		err := webclient.JSON(&info)(r)
		return answered(err, len(info.Ledgers) > 0)
	}))
	if err != nil {
		return 0, err
	}
	return info.Ledgers[len(info.Ledgers)-1].LedgerID, nil
}

// ReaderProgress says how far readers are through a topic's ledgers.
type ReaderProgress struct {
	Newest int64 // the id of the newest ledger
	// JustLoaded means that the newest ledger was started by loading the topic, and not by a rollover.
	JustLoaded bool
	ClosedEnd  *stuck.Position // the last entry of the closed ledgers; nil = they have none
	Size       int64           // of all ledgers, in bytes
	// Passed has the markDeletePosition of each reader that is connected. A readPosition would include the receiver
	// queue, which a client drops when it reconnects.
	Passed map[string]stuck.Position

	// A segment has only these, its Size, and in each entry of Passed the bytes that the reader has passed.
	Owner  string
	Sealed bool
}

// ReaderProgress asks a topic's owner, which loads the topic.
func (c *Client) ReaderProgress(ctx context.Context, topic string, readers []string) (ReaderProgress, error) {
	if cluster.IsSegment(topic) {
		s, err := readStatistics(ctx, c.Read, topic, webclient.Request{})
		return s.segmentProgress(readers), err
	}
	s, err := readInternals(ctx, c.Read, topic)
	if err != nil {
		return ReaderProgress{}, err
	}
	p := ReaderProgress{JustLoaded: s.EntriesAddedCounter <= s.CurrentLedgerEntries, Size: s.TotalSize,
		Passed: map[string]stuck.Position{}}
	for _, l := range s.Ledgers {
		p.Newest = l.LedgerID
		if l.Entries > 0 { // the open ledger shows none
			p.ClosedEnd = &stuck.Position{Ledger: l.LedgerID, Entry: l.Entries - 1}
		}
	}
	for _, name := range readers {
		if cursor, ok := s.cursor(name); ok {
			p.Passed[name] = stuck.Position(cursor.MarkDeletePosition)
		}
	}
	return p, nil
}
