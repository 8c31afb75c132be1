// Package retention protects readers during an unload, by raising their topic's retention until they have caught up.
//
// An unload closes a topic's ledger, and the new owner deletes a closed ledger once the durable cursors have passed it.
// It does not wait for a reader or a non-durable subscription (Pulsar: ManagedLedgerImpl.internalTrimLedgers). A
// durable subscription would keep the ledger too, but it counts against backlog quotas and makes a TTL skip messages.
//
// It keeps the halves of a split segment from merging in the same way, by a recorded change of their topic's policy.
package retention

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/topics"
)

const (
	// concurrent is how many topics are handled at once.
	concurrent = 8
	// recordsAge is how old the records may be when a policy is changed. Only a change of leader outdates them.
	recordsAge = 2 * time.Second
	// confirmEvery is the pause between two reads of a policy that has just been written.
	confirmEvery = 50 * time.Millisecond
)

// Cluster is the part of admin.Client that a Keeper uses.
type Cluster interface {
	Name(ctx context.Context) (string, error)
	CreateTopic(ctx context.Context, topic string) error
	RuntimeConfig(ctx context.Context) (map[string]string, error)
	Topics(ctx context.Context, broker string, maxAge time.Duration) ([]admin.TopicStats, error)
	RetentionOf(ctx context.Context, scope string, global bool) (*admin.Retention, error)
	SetRetention(ctx context.Context, scope string, r *admin.Retention) error
	BacklogQuotaAge(ctx context.Context, scope string) (time.Duration, error)
	BundleOf(ctx context.Context, topic string) (string, error)
	OwnerOf(ctx context.Context, bundle string, likely ...string) (string, error)
	NewestLedger(ctx context.Context, owner, topic string) (int64, error)
	ReaderProgress(ctx context.Context, topic string, readers []string) (admin.ReaderProgress, error)
	Layout(ctx context.Context, topic string) (admin.Layout, error)
	SplitSegment(ctx context.Context, segment string) error
	Register(ctx context.Context, topic, subscription string) error
	InboundRate(ctx context.Context, segment string) (float64, error)
	SetMergeThreshold(ctx context.Context, topic string, threshold *int64) error
}

// Keeper raises retention, and restores it. It is safe for concurrent use, and meant for the holder of the lock.
type Keeper struct {
	cluster  Cluster
	store    *store
	instance string
	logger   *slog.Logger
	scopes   sync.Map // scope to the *semaphore.Weighted that is held while its policy or its record changes
	ends     sync.Map // holdKey of a segment to its size when it was first seen after the unload
}

// New makes the keeper of a process.
func New(c Cluster, log topics.Log, instance string, logger *slog.Logger) *Keeper {
	return &Keeper{cluster: c, store: newStore(log, c), instance: instance, logger: logger}
}

func (k *Keeper) lock(ctx context.Context, scope string) (unlock func(), err error) {
	found, _ := k.scopes.LoadOrStore(scope, semaphore.NewWeighted(1))
	lock := found.(*semaphore.Weighted)
	return func() { lock.Release(1) }, lock.Acquire(ctx, 1)
}

// set changes a scope's policy, and waits until the cluster shows it. Brokers learn of it from a topic or a watch.
func (k *Keeper) set(ctx context.Context, scope string, want *admin.Retention) error {
	if err := k.cluster.SetRetention(ctx, scope, want); err != nil {
		return err
	}
	for {
		shown, err := k.cluster.RetentionOf(ctx, scope, false)
		if err != nil || same(shown, want) {
			return err
		}
		if (cluster.SystemClock{}).Sleep(ctx, confirmEvery) != nil {
			return errNotInEffect
		}
	}
}
