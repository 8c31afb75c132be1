package precheck

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// prepareSplit makes the split of a segment safe and lasting, or finds that it cannot be. It registers the topic's
// subscriptions, keeps the halves from merging, and adds to the readers whose messages must be retained.
func (k *checks) prepareSplit(ctx context.Context, d plan.Decision, g *gathered) {
	if !d.SplitsSegment() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, checkLimit+workLimit)
	defer cancel()
	if err := k.readyToSplit(ctx, d, g); err != nil {
		g.Policy = because(fmt.Sprintf("cannot split %s: %v", d.Topic, err))
	}
}

func (k *checks) readyToSplit(ctx context.Context, d plan.Decision, g *gathered) error {
	if k.Admin == nil || k.Readers == nil {
		return errors.ErrUnsupported
	}
	segment, _ := cluster.ParseSegment(d.Topic)
	s, err := k.Admin.Scaling(ctx, segment.Topic)
	if err != nil {
		return err
	}
	obstacle := s.Obstacle(d.Ordered())
	if obstacle != nil && !s.AutoScale.Policy.Enabled {
		return obstacle
	}
	var writes errgroup.Group
	writes.SetLimit(askWidth)
	for _, name := range s.On(segment.ID) { // also after a refusal, because Pulsar's own splits can begin now
		writes.Go(func() error { return k.Admin.Register(ctx, segment.Topic, name) })
	}
	if obstacle != nil {
		return errors.Join(obstacle, writes.Wait())
	}
	readers := slices.Sorted(slices.Values(slices.Concat(g.readers[d.Topic], s.Unsettled(segment.ID))))
	if readers = slices.Compact(readers); len(readers) > 0 {
		g.readers = map[string][]string{d.Topic: readers}
	}
	mergesBelow := s.AutoScale.Policy.MergeBytesRateInThreshold
	if !s.AutoScale.Policy.Enabled {
		mergesBelow = 0
	}
	writes.Go(func() error { return k.Readers.KeepApart(ctx, d.Topic, mergesBelow) })
	return writes.Wait()
}
