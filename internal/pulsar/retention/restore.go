package retention

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

const (
	// catchUpTime is how long after an unload a reader that keeps up needs to reconnect and pass the closed ledger.
	catchUpTime = 20 * time.Second
	// A record is checked every eagerEvery for that long, and then every lazyEvery.
	eagerEvery, lazyEvery = time.Second, 10 * time.Second
	// refreshEvery is how often a leader looks for records of other processes.
	refreshEvery = time.Minute
	// warnEvery is the least time between two warnings of failures.
	warnEvery = 10 * time.Minute
	// tendTimeout limits the check of one record.
	tendTimeout = 15 * time.Second
	// listAge is how old a broker's list of topics may be. Brokers renew it once a minute, so it must be at least that
	// much younger than unloadWithin.
	listAge = 30 * time.Second
)

// Run restores policies as they become due, until ctx ends. It then logs those that remain.
func (k *Keeper) Run(ctx context.Context) {
	var maxAge time.Duration
	var next, warned time.Time
	for {
		now := time.Now()
		lazy := !now.Before(next)
		var err error
		if lazy {
			if err = k.store.refresh(ctx, maxAge); err == nil {
				maxAge = refreshEvery
			}
			next = now.Add(lazyEvery)
		}
		due := slices.DeleteFunc(k.store.all(), func(r Record) bool { return !lazy && !r.recent(now) })
		err = errors.Join(err, k.tendAll(ctx, due, false))
		if err != nil && lazy && ctx.Err() == nil && now.Sub(warned) >= warnEvery {
			warned = now
			k.logger.Warn("cannot check or restore temporary retention; retrying", "error", err)
		}
		if (cluster.SystemClock{}).Sleep(ctx, eagerEvery) != nil {
			break
		}
	}
	for _, r := range k.store.all() {
		if r.Lowers() {
			k.logger.Info("a merge threshold stays lowered until the next leader or \"ballast release\" restores it",
				"topic", r.Scope)
		}
		if !r.Raises() {
			continue
		}
		k.logger.Warn("retention stays raised for readers; the next leader or \"ballast release\" restores it once they "+
			"have caught up, or after the deadline", "scope", r.Scope, "readers", r.Readers(),
			"deadline", r.Until().Format(time.RFC3339))
	}
}

func (r Record) recent(now time.Time) bool { return r.Raises() && now.Sub(r.latest()) < catchUpTime }

// AwaitReaders gives Run the time to restore the policies whose readers keep up. It is for a process about to exit.
func (k *Keeper) AwaitReaders(ctx context.Context) {
	for slices.ContainsFunc(k.store.all(), func(r Record) bool { return r.recent(time.Now()) }) {
		if (cluster.SystemClock{}).Sleep(ctx, confirmEvery) != nil {
			return
		}
	}
}

// Raised returns the policies that have not been restored.
func (k *Keeper) Raised(ctx context.Context) ([]Record, error) {
	err := k.store.refresh(ctx, recordsAge)
	return k.store.all(), err
}

// Restore restores the policies that are due, and returns the others. With all, it does not wait for readers. It
// never waits for segments to merge.
func (k *Keeper) Restore(ctx context.Context, all bool) ([]Record, error) {
	if err := k.store.refresh(ctx, 0); err != nil {
		return nil, err
	}
	err := errors.Join(k.tendAll(ctx, slices.DeleteFunc(k.store.all(), Record.Raises), true),
		k.tendAll(ctx, k.store.all(), all))
	return k.store.all(), err
}

func (k *Keeper) tendAll(ctx context.Context, records []Record, force bool) error {
	failed := make([]error, len(records))
	var g errgroup.Group
	g.SetLimit(concurrent)
	for i, r := range records {
		g.Go(func() error {
			failed[i] = k.tend(ctx, r, force)
			return nil
		})
	}
	_ = g.Wait() // the errors are in failed
	return errors.Join(failed...)
}

// tend ends the holds of a record that are over, and restores the policy after the last.
func (k *Keeper) tend(ctx context.Context, r Record, force bool) error {
	checking, cancel := context.WithTimeout(ctx, tendTimeout)
	defer cancel()
	var ended []Hold
	var failed error
	for _, h := range r.Holds {
		over := force || r.Raises() && h.age(time.Now()) >= Deadline
		if !over {
			var err error
			over, err = k.over(checking, r, h)
			failed = errors.Join(failed, err)
		}
		if over {
			ended = append(ended, h)
		}
	}
	if len(ended) == 0 {
		return failed
	}
	return errors.Join(failed, k.end(ctx, r.Scope, ended, force || !r.Raises()))
}

// over reports whether a record needs a hold no longer. It asks only about a topic that is known to have been loaded.
func (k *Keeper) over(ctx context.Context, r Record, h Hold) (bool, error) {
	if h.Split || !r.Raises() {
		if err := k.finishSplit(ctx, h); err != nil {
			return gone(err)
		}
	}
	if !r.Raises() && !r.Lowers() {
		return !h.awaitsUnload(time.Now()), nil
	}
	if !r.Raises() {
		return k.merged(ctx, h)
	}
	bundle, err := k.cluster.BundleOf(ctx, h.Topic)
	if err != nil {
		return gone(err)
	}
	owner, err := k.cluster.OwnerOf(ctx, bundle)
	if err != nil || owner == "" {
		return false, err
	}
	late := !h.awaitsUnload(time.Now())
	if r.ofNamespace() {
		if owner == h.Source && !late && !h.Split {
			return false, nil
		}
		if cluster.IsSegment(h.Topic) {
			return k.segmentIsRead(ctx, h, late)
		}
		return k.narrow(ctx, h)
	}
	ledger, err := k.cluster.NewestLedger(ctx, owner, h.Topic)
	if err != nil {
		if current, failed := k.cluster.RetentionOf(ctx, r.Scope, false); failed == nil && !r.inEffect(current) {
			return true, nil // it was deleted with its topic
		}
		return false, err
	}
	if loaded := h.followedBy(ledger) || late && k.serves(ctx, owner, h.Topic); !loaded {
		return false, nil
	}
	p, err := k.cluster.ReaderProgress(ctx, h.Topic, h.readers())
	if err != nil {
		return gone(err)
	}
	return h.over(p, time.Now()), nil
}

type holdKey struct {
	topic string
	at    int64
}

// segmentIsRead reports whether the readers of a segment have passed its closed ledgers. Pulsar does not show where
// those end, but that is within what the segment stores at any time after the unload.
func (k *Keeper) segmentIsRead(ctx context.Context, h Hold, late bool) (bool, error) {
	p, err := k.cluster.ReaderProgress(ctx, h.Topic, h.readers())
	if err != nil {
		return gone(err)
	}
	sealedInPlace := h.Split && p.Sealed && p.Owner == h.Source // no reader was disconnected
	if !late && !sealedInPlace && (p.Owner == h.Source || h.Split) {
		return false, nil
	}
	first, _ := k.ends.LoadOrStore(holdKey{h.Topic, h.At}, p.Size)
	end := min(first.(int64), p.Size)
	read := true
	for name, before := range h.Readers {
		switch at, connected := p.Passed[name]; {
		case connected && at.Entry >= end:
		case before != nil && before.Entry == p.Size: // it had read everything, and nothing has been added
		case !connected && p.Sealed && (late || sealedInPlace): // a reader closes at the end of a sealed segment
		case connected && h.Split && p.Sealed && late: // a stream that has left can be registered by now
			err = errors.Join(err, k.cluster.Register(ctx, cluster.WholeTopic(h.Topic), name))
			fallthrough
		default:
			read = false
		}
	}
	return read, err
}

// narrow moves a hold from its namespace to its topic, and reports whether that has worked.
func (k *Keeper) narrow(ctx context.Context, h Hold) (bool, error) {
	a, err := k.prepare(ctx, false)
	if err == nil {
		err = a.raise(ctx, cluster.WholeTopic(h.Topic), []Hold{h}, unknown)
	}
	if err != nil {
		return gone(err)
	}
	return true, nil
}

// gone turns the error of a deleted topic into true.
func gone(err error) (bool, error) {
	if errors.Is(err, webclient.NotFound) {
		return true, nil
	}
	return false, err
}

func (k *Keeper) serves(ctx context.Context, broker, topic string) bool {
	list, err := k.cluster.Topics(cluster.WithClass(ctx, cluster.ClassBackground), broker, listAge)
	return err == nil && slices.ContainsFunc(list, func(t admin.TopicStats) bool { return t.Topic == topic })
}

// end removes holds from a scope's record as it is now.
func (k *Keeper) end(ctx context.Context, scope string, holds []Hold, force bool) error {
	if err := k.store.refresh(ctx, recordsAge); err != nil {
		return err
	}
	unlock, err := k.lock(ctx, scope)
	if err != nil {
		return err
	}
	defer unlock()
	stored := k.store.get(scope)
	left := stored.without(holds)
	if len(left.Holds) == len(stored.Holds) {
		return nil
	}
	if len(left.Holds) == 0 {
		if err := k.restore(ctx, stored); err != nil {
			return err
		}
	}
	if err := k.store.put(ctx, left); err != nil {
		return err
	}
	for _, h := range holds {
		if k.ends.Delete(holdKey{h.Topic, h.At}); !force && h.age(time.Now()) >= Deadline {
			k.logger.Warn("stopped waiting for readers after an unload; one that is still behind can skip messages",
				"topic", h.Topic, "readers", h.readers(), "waited", Deadline)
		}
	}
	return nil
}

// restore puts the previous policy back, unless the temporary one has been replaced or deleted with its topic.
func (k *Keeper) restore(ctx context.Context, r Record) error {
	ctx, cancel := context.WithTimeout(ctx, ownerPatience) // Protect may be waiting for the scope
	defer cancel()
	if !r.Raises() {
		return k.restoreThreshold(ctx, r)
	}
	current, err := k.cluster.RetentionOf(ctx, r.Scope, false)
	if err != nil {
		return err
	}
	if !r.inEffect(current) {
		k.logger.Info("left a retention policy alone, because it is not the temporary one", "scope", r.Scope,
			"policy", describe(current))
		return nil
	}
	switch err := k.set(ctx, r.Scope, r.Found); {
	case errors.Is(err, webclient.Precondition) && !unanswered(err) && r.Found != nil: // a backlog quota has outgrown it
		k.logger.Warn("Pulsar refuses the previous retention policy, so the temporary one stays; set the one you want",
			"scope", r.Scope, "previous", describe(r.Found), "error", err)
	case err != nil:
		return err
	default:
		k.logger.Info("restored retention", "scope", r.Scope, "to", describe(r.Found))
	}
	return nil
}
