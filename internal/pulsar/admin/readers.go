package admin

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// ackDelay is how long a reader that keeps up needs to acknowledge an entry. Clients group acknowledgments for 100ms.
const ackDelay = 300 * time.Millisecond

// goClient matches the version of pulsar-client-go. When one of its readers reconnects with messages in its receiver
// queue, it skips a message or the rest of a batch.
var goClient = regexp.MustCompile(`(?i)^pulsar[ -]go`)

// readers returns the non-durable subscriptions, in order, except the broker's own.
func (s *topicStatistics) readers() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Subscriptions)), func(name string) bool {
		durable := s.Subscriptions[name].Durable
		return durable == nil || *durable || strings.HasPrefix(name, "__")
	})
}

// LikelyReaders returns the subscriptions that are named like those of readers. A topic list does not say which are
// durable.
func (t *TopicStats) LikelyReaders() (names []string) {
	for _, s := range t.Subscriptions {
		if s.Consumers > 0 && strings.Contains(strings.ToLower(s.Name), "reader-") &&
			cluster.IsStored(t.Topic) && !IsBrokersOwn(t.Topic) {
			names = append(names, s.Name)
		}
	}
	return names
}

// laggingGoReader returns a cost if a Go reader has not read, within ackDelay, what the topic held before. A backlog
// alone proves nothing, because a busy topic always has entries on their way.
func (x *search) laggingGoReader(ctx context.Context, topic string, s *topicStatistics,
	internals func() (internalStatistics, error)) ([]balance.MoveCost, error) {
	behind := slices.DeleteFunc(s.readers(), func(name string) bool {
		sub := s.Subscriptions[name]
		return sub.MsgBacklog <= 0 ||
			!slices.ContainsFunc(sub.Consumers, func(c clientStatistics) bool { return goClient.MatchString(c.ClientVersion) })
	})
	if len(behind) == 0 {
		return nil, nil
	}
	before, err := internals()
	if err == nil {
		err = cluster.SystemClock{}.Sleep(ctx, ackDelay)
	}
	var after internalStatistics
	if err == nil {
		after, err = readInternals(ctx, x.read, topic)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range behind {
		cursor, connected := after.cursor(name)
		if end := before.LastConfirmedEntry; connected && end != nil && cursor.MarkDeletePosition.before(*end) {
			return []balance.MoveCost{{Kind: balance.CostLaggingReader, Client: name,
				Count: s.Subscriptions[name].MsgBacklog}}, nil
		}
	}
	return nil, nil
}

func (p position) before(other position) bool {
	return cmp.Or(cmp.Compare(p.Ledger, other.Ledger), cmp.Compare(p.Entry, other.Entry)) < 0
}

// DefaultRetention returns the policy of a broker's runtime configuration.
func DefaultRetention(config map[string]string) *Retention {
	var r Retention
	r.Minutes, _ = strconv.ParseInt(config["defaultRetentionTimeInMinutes"], 10, 64) // absent means 0
	r.MB, _ = strconv.ParseInt(config["defaultRetentionSizeInMB"], 10, 64)
	return &r
}
