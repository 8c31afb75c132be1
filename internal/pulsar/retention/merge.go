package retention

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// Pulsar merges two neighboring segments when both have been below fixed thresholds for five minutes, whatever their
// broker can carry. A lower threshold keeps the halves of a split apart while they have load, and no longer. One that
// nobody restores therefore does little harm.

const (
	// mergePolicy is the Record.Policy of such a threshold.
	mergePolicy = "merge"
	// mergeFraction is the fraction of their parent's traffic below which both halves must fall.
	mergeFraction = 0.25
)

// Threshold is a change of a scalable topic's mergeBytesRateInThreshold.
type Threshold struct {
	Found *int64 `json:"found"` // nil = the topic had none of its own
	Set   int64  `json:"set"`   // 0 = unchanged: the record only has the leader finish a split
}

func (t *Threshold) inEffect(current *int64) bool {
	return t != nil && t.Set > 0 && current != nil && *current == t.Set
}

// KeepApart lowers the merge threshold of a segment's topic from the one that applies, until the segment's halves have
// merged again; 0 means that Pulsar merges none. It records the split even if the threshold is low enough, so that the
// leader can finish it.
func (k *Keeper) KeepApart(ctx context.Context, segment string, applies int64) error {
	var needed int64
	if applies > 0 { // the measurement delays the split
		rate, err := k.cluster.InboundRate(ctx, segment)
		if err != nil {
			return err
		}
		needed = int64(mergeFraction * rate)
	}
	if err := k.store.refresh(ctx, recordsAge); err != nil {
		return err
	}
	topic := cluster.WholeTopic(segment)
	unlock, err := k.lock(ctx, topic)
	if err != nil {
		return err
	}
	defer unlock()
	l, err := k.cluster.Layout(ctx, topic)
	if err != nil {
		return err
	}
	stored := k.store.get(topic)
	t := Threshold{Found: l.MergeThreshold()}
	if stored.Merge.inEffect(t.Found) { // an earlier split has lowered it, and that must still be undone
		t, applies = *stored.Merge, stored.Merge.Set
	}
	lowers := 0 < needed && needed < applies // 0 would keep idle segments apart too
	if lowers {
		t.Set = needed
	}
	r := Record{Version: FormatVersion, Policy: mergePolicy, Scope: topic, Instance: k.instance, Merge: &t,
		Holds: stored.Holds}
	split := Hold{Topic: segment, At: time.Now().UnixMilli(), Ledger: unknown}
	if err := k.store.put(ctx, r.with([]Hold{split})); err != nil || !lowers {
		return err
	}
	if err := k.cluster.SetMergeThreshold(ctx, topic, &t.Set); err != nil {
		return err
	}
	k.logger.Info("lowered a scalable topic's merge threshold until the halves of its segment have merged again",
		"segment", segment, "bytesPerSecond", t.Set)
	return nil
}

// finishSplit repeats a split that has sealed its segment but not recorded the halves, as when the topic's controller
// stops in between. Producers cannot send until then, and Pulsar does not repair that.
func (k *Keeper) finishSplit(ctx context.Context, h Hold) error {
	if h.age(time.Now()) < catchUpTime { // it may be under way
		return nil
	}
	segment, _ := cluster.ParseSegment(h.Topic)
	if l, err := k.cluster.Layout(ctx, segment.Topic); err != nil || !slices.Contains(l.Active, segment) {
		return err
	}
	if p, err := k.cluster.ReaderProgress(ctx, h.Topic, nil); err != nil || !p.Sealed {
		return err
	}
	k.logger.Warn("repeating a split that has stopped halfway", "segment", h.Topic)
	return k.cluster.SplitSegment(ctx, h.Topic)
}

// merged reports whether a segment's keys are in one segment again, or its split has not come.
func (k *Keeper) merged(ctx context.Context, h Hold) (bool, error) {
	if h.awaitsUnload(time.Now()) {
		return false, nil
	}
	parent, _ := cluster.ParseSegment(h.Topic)
	l, err := k.cluster.Layout(ctx, parent.Topic)
	if err != nil {
		return gone(err)
	}
	return !slices.ContainsFunc(l.Active, func(s cluster.Segment) bool { return s.Within(parent) }), nil
}

// restoreThreshold puts the previous one back, unless the temporary one has been replaced or deleted with its topic.
func (k *Keeper) restoreThreshold(ctx context.Context, r Record) error {
	l, err := k.cluster.Layout(ctx, r.Scope)
	if errors.Is(err, webclient.NotFound) {
		return nil
	}
	if err != nil || !r.Merge.inEffect(l.MergeThreshold()) {
		return err
	}
	if err := k.cluster.SetMergeThreshold(ctx, r.Scope, r.Merge.Found); err != nil {
		return err
	}
	k.logger.Info("restored the merge threshold", "topic", r.Scope)
	return nil
}
