package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

const transactionsPath = "/admin/v3/transactions"

// Coordinator is a transaction coordinator that is loaded.
type Coordinator struct {
	ID     int
	Bundle string
	Broker string
	Used   bool // it has begun a transaction, now or under an earlier owner
	Open   int  // transactions
}

// CoordinatorOwners returns the owner of each bundle that has a transaction coordinator, or "" for a free one. It needs
// no answer from the owners.
func (c *Client) CoordinatorOwners(ctx context.Context) (map[string]string, error) {
	byBundle, err := c.TransactionCoordinators(ctx)
	if err != nil {
		return nil, err
	}
	owners := map[string]string{}
	for bundle := range byBundle {
		if owners[bundle], err = c.OwnerOf(ctx, bundle); err != nil {
			return nil, err
		}
	}
	return owners, nil
}

// Coordinators returns the loaded transaction coordinators, in order of their bundles. It asks only the owners, because
// the request would assign a free bundle.
func (c *Client) Coordinators(ctx context.Context) (loaded []Coordinator, err error) {
	byBundle, err := c.TransactionCoordinators(ctx)
	if err != nil {
		return nil, err
	}
	for _, bundle := range slices.Sorted(maps.Keys(byBundle)) {
		owner, err := c.OwnerOf(ctx, bundle)
		if err != nil {
			return loaded, err
		}
		if owner == "" {
			continue
		}
		for _, id := range byBundle[bundle] {
			var stats struct {
				LeastSigBits   *int64 // the newest transaction's number; -1 before the first
				OngoingTxnSize int
			}
			err := c.readPaced(ctx, "state of transaction coordinator "+strconv.Itoa(id), owner, webclient.Request{
				Path: transactionsPath + "/coordinatorStats", Query: ofCoordinator(id), Accept: func(r io.Reader) error {
					err := webclient.JSON(&stats)(r)
					return answered(err, stats.LeastSigBits != nil)
				}})
			switch {
			case errors.Is(err, webclient.NotFound): // no client has connected to it
			case err != nil:
				return loaded, err
			default:
				loaded = append(loaded, Coordinator{ID: id, Bundle: bundle, Broker: owner, Open: stats.OngoingTxnSize,
					Used: *stats.LeastSigBits >= 0 || stats.OngoingTxnSize > 0})
			}
		}
	}
	return loaded, nil
}

func ofCoordinator(id int) url.Values { return url.Values{"coordinatorId": {strconv.Itoa(id)}} }

// readPaced is readAt within the rate limit of bulk requests. It waits for a broker that awaits its topic policies.
func (c *Client) readPaced(ctx context.Context, op, broker string, r webclient.Request) error {
	return webclient.AcrossMove(ctx, policiesPatience, awaitsPolicies, func() error {
		if err := c.pace(ctx, broker); err != nil {
			return webclient.Failure(ctx, op, err)
		}
		return c.readAt(ctx, op, broker, r)
	})
}

// TopicsInOpenTransactions returns the topics on which a coordinator's open transactions have produced or acknowledged.
// The broker sends one request of its own for each transaction and topic.
func (c *Client) TopicsInOpenTransactions(ctx context.Context, of Coordinator) (topics []string, err error) {
	var open map[string]struct{ ProducedPartitions, AckedPartitions map[string]struct{} }
	err = c.readPaced(ctx, "open transactions of coordinator "+strconv.Itoa(of.ID), of.Broker, webclient.Request{
		Path: transactionsPath + "/slowTransactions/0", Query: ofCoordinator(of.ID), Accept: webclient.JSON(&open)})
	for _, txn := range open {
		topics = slices.AppendSeq(slices.AppendSeq(topics, maps.Keys(txn.ProducedPartitions)), maps.Keys(txn.AckedPartitions))
	}
	slices.Sort(topics)
	return slices.Compact(topics), err
}

// TransactionUse is what a broker says about transactions on a topic or a subscription.
type TransactionUse uint8

// The answers.
const (
	UseUnknown TransactionUse = iota // it is not loaded, or the request has failed
	Unused                           // no transaction has ever used it
	Used
)

// CanTransact reports whether a topic can take part in classic transactions. Non-persistent and system topics cannot.
// Nor can segments: Pulsar 5 commits on them through the metadata store, without the lookup that can fail.
func CanTransact(topic string) bool {
	return strings.HasPrefix(topic, "persistent://") && !strings.HasPrefix(path.Base(topic), "__")
}

// ProducedInTransaction reports whether a transaction has ever produced to a topic that CanTransact. A topic that is no
// longer loaded is not loaded for it.
func (c *Client) ProducedInTransaction(ctx context.Context, broker string, t TopicStats) (TransactionUse, error) {
	// A buffer gets its first snapshot with its first transaction. Unlike the counters, that survives an unload.
	switch buffer, err := c.transactionState(ctx, broker, "transactionBufferStats", t.Topic, ""); {
	case notLoaded(err):
		return UseUnknown, nil
	case buffer == "Ready" || buffer == "FirstSnapshotting":
		return Used, nil
	case buffer == "NoSnapshot":
		return Unused, nil
	case buffer != "":
		return UseUnknown, fmt.Errorf("the transaction buffer of %s is in state %s", t.Topic, webclient.OneLine(buffer))
	case t.Producers+t.Consumers == 0: // its statistics could load it
		return UseUnknown, err
	}
	switch stats, err := c.transactionStats(ctx, broker, t.Topic); {
	case err != nil:
		return UseUnknown, err
	case stats.OngoingTxnCount+stats.CommittedTxnCount+stats.AbortedTxnCount > 0:
		return Used, nil
	}
	return Unused, nil
}

// AcknowledgedInTransaction reports whether a transaction has ever acknowledged on a subscription.
func (c *Client) AcknowledgedInTransaction(ctx context.Context, broker, topic, subscription string) (TransactionUse,
	error) {
	pending, err := c.transactionState(ctx, broker, "pendingAckStats", topic, webclient.Path(subscription))
	switch {
	case errors.Is(err, webclient.NotFound):
		return UseUnknown, nil
	case errors.Is(err, webclient.Server): // also Pulsar's answer for a subscription that is gone, such as a reader's
		stats, statsErr := c.transactionStats(ctx, broker, topic)
		if _, exists := stats.Subscriptions[subscription]; !exists && statsErr == nil {
			return UseUnknown, nil
		}
		return UseUnknown, err
	case err != nil:
		return UseUnknown, err
	case pending == "None" || pending == "":
		return Unused, nil
	}
	return Used, nil
}

// TransactionMark returns a value that changes when any topic or subscription of a namespace is first used in a
// transaction, or "" if there is no such value. Any broker can answer, and the work does not depend on the topics'
// owners.
//
// A topic's first transaction waits for a snapshot on one of the namespace's system topics (TopicTransactionBuffer),
// so the mark holds their last message ids. A subscription's first one creates a ledger that is listed like a topic
// (MLPendingAckStoreProvider). Later acknowledgments leave no such trace, so a namespace with that ledger has no mark.
func (c *Client) TransactionMark(ctx context.Context, broker, namespace string) (string, error) {
	var topics []string
	err := c.readAt(ctx, "list the topics of "+namespace, broker, webclient.Request{
		Path: namespacePath(namespace) + "/topics", Query: url.Values{"includeSystemTopic": {"true"}},
		MaxAnswer: maxReport, Accept: webclient.NotNull(&topics)})
	if err != nil && !errors.Is(err, webclient.NotFound) { // a deleted namespace has no snapshots
		return "", err
	}
	if slices.ContainsFunc(topics, func(t string) bool { return strings.HasSuffix(t, "__transaction_pending_ack") }) {
		return "", nil
	}
	snapshots := "persistent://" + namespace + "/__transaction_buffer_snapshot"
	topics = slices.DeleteFunc(topics, func(t string) bool { // segments are written only together with an index
		return !strings.HasPrefix(t, snapshots) || strings.HasPrefix(t, snapshots+"_segments")
	})
	slices.Sort(topics)
	mark := "snapshots"
	for _, topic := range topics {
		p, err := topicPath(topic)
		if err != nil {
			return "", err
		}
		var last struct{ LedgerID, EntryID *int64 }
		err = c.readAt(ctx, "last message of "+topic, broker, webclient.Get("/admin/v2"+p+"/lastMessageId",
			func(r io.Reader) error {
				err := webclient.JSON(&last)(r)
				return answered(err, last.LedgerID != nil && last.EntryID != nil)
			}))
		if err != nil {
			return "", err
		}
		if *last.LedgerID < 0 { // a trimmed topic answers -1:-1, whatever was written to it before
			return "", nil
		}
		mark += fmt.Sprintf(" %d:%d", *last.LedgerID, *last.EntryID)
	}
	return mark, nil
}

// transactionState reads the state of a persistent topic's transaction buffer or pending acknowledgments.
func (c *Client) transactionState(ctx context.Context, broker, route, topic, suffix string) (string, error) {
	p, err := topicPath(topic)
	if err != nil {
		return "", err
	}
	var stats struct{ State string }
	err = c.readPaced(ctx, "check "+topic+" for transactions", broker,
		webclient.Get(transactionsPath+"/"+route+strings.TrimPrefix(p, "/persistent")+suffix, webclient.JSON(&stats)))
	return stats.State, err
}

// notLoaded recognizes the transaction API's answer for a topic that the broker has not loaded.
func notLoaded(err error) bool {
	var e *webclient.Error
	return errors.As(err, &e) && e.Kind == webclient.NotFound && strings.HasPrefix(e.Reason, "Topic not found")
}

// transactionStats returns a topic's statistics, which are empty if it was deleted.
func (c *Client) transactionStats(ctx context.Context, broker, topic string) (topicStatistics, error) {
	stats, err := readStatistics(ctx, c.paced(broker), topic, webclient.Request{})
	if errors.Is(err, webclient.NotFound) {
		err = nil
	}
	return stats, err
}
