package source

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/tableview/ownership"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// OwnershipEvent is what one message of the ownership topic did.
type OwnershipEvent struct {
	ownership.Outcome
	Data     *event.ServiceUnitStateData // the record itself; nil is a tombstone, or what could not be read
	ID       ownership.ID
	At       time.Time // by our clock
	Producer string
}

// owners is the fold of the ownership topic, fed by one goroutine and read by many.
type owners struct {
	logger *slog.Logger

	mu       sync.Mutex
	fold     *ownership.Fold
	watchers []func(OwnershipEvent)
	folded   chan struct{}       // closed when the fold next changes; nil = nobody is waiting for that
	changed  map[string]struct{} // bundles whose record changed since changes was called
	anew     bool                // bundles came or went since, or everything was read again
	looked   bool                // changes was called
	backlog  int64               // Unix ms: when the last record came that was on the topic before
}

func newOwners(logger *slog.Logger) *owners {
	return &owners{logger: logger, fold: ownership.NewFold(), changed: map[string]struct{}{}, anew: true}
}

// Run implements fold.
func (o *owners) Run(ctx context.Context, s topics.Subscription) error {
	for {
		m, err := s.Receive(ctx)
		if err != nil {
			return err
		}
		o.Apply(m)
	}
}

// Apply implements fold.
func (o *owners) Apply(m topics.Message) {
	in := ownership.Message{Bundle: m.Key, ID: ownership.ID(m.ID), At: m.Received.UnixMilli()}
	var fault error
	if !m.Tombstone() {
		data, err := event.Decode[event.ServiceUnitStateData](m.Payload)
		if err == nil {
			in.Data = &data
		}
		fault = err
	}
	o.mu.Lock()
	var out ownership.Outcome
	if fault != nil {
		out = o.fold.Skip(in, fault)
	} else {
		out = o.fold.Apply(in)
	}
	if !out.Keep || out.Rule == ownership.Unreadable {
		o.changed[m.Key] = struct{}{}
		o.anew = o.anew || (out.Before == nil) != (out.After == nil)
	}
	if !o.looked {
		o.backlog = in.At
	}
	o.wake()
	watchers := slices.Clone(o.watchers)
	o.mu.Unlock()
	if fault != nil {
		o.logger.Warn("ownership record skipped", "bundle", m.Key, "id", m.ID.String(), "producer", m.Producer,
			"error", fault)
	}
	for _, f := range watchers {
		f(OwnershipEvent{Outcome: out, Data: in.Data, ID: in.ID, At: m.Received, Producer: m.Producer})
	}
}

// unreadable is how many records could not be used.
func (o *owners) unreadable() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	rules := o.fold.Rules()
	return rules[ownership.Unreadable] + rules[ownership.NoKey]
}

func (o *owners) watch(f func(OwnershipEvent)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.watchers = append(o.watchers, f)
}

func (o *owners) snapshot() *ownership.Snapshot {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.fold.Snapshot()
}

// owner is who owns a bundle. A bundle whose newest record cannot be read is not known to be anybody's.
func (o *owners) owner(bundle string) (cluster.Ownership, error) {
	s := o.snapshot()
	if why, bad := s.IsUnreadable(bundle); bad {
		return cluster.Ownership{}, fmt.Errorf("the newest ownership record of %s cannot be read: %s", bundle, why)
	}
	record, _ := s.Get(bundle)
	return owned(bundle, record), nil
}

// await returns a bundle's ownership once its record is readable and has at least a version.
func (o *owners) await(ctx context.Context, bundle string, version int64) (cluster.Ownership, error) {
	for {
		o.mu.Lock()
		if o.folded == nil {
			o.folded = make(chan struct{})
		}
		folded := o.folded
		o.mu.Unlock()
		present, err := o.owner(bundle)
		if err == nil && present.Version >= version {
			return present, nil
		}
		select {
		case <-folded:
		case <-ctx.Done():
			return present, errors.Join(err, ctx.Err())
		}
	}
}

// wake has the calls of await look again. The caller holds mu.
func (o *owners) wake() {
	if o.folded != nil {
		close(o.folded)
		o.folded = nil
	}
}

// all is the owner of every bundle, in the order of their names.
func (o *owners) all() []cluster.Ownership {
	o.mu.Lock()
	s, backlog := o.fold.Snapshot(), o.backlog
	o.mu.Unlock()
	out := make([]cluster.Ownership, 0, s.Len())
	for bundle, record := range s.All() {
		out = append(out, present(s, bundle, record, backlog))
	}
	return out
}

// changes are the owners of the bundles whose records changed since it was called last. anew: they are all.
func (o *owners) changes() (list []cluster.Ownership, anew bool) {
	o.mu.Lock()
	s, changed := o.fold.Snapshot(), o.changed
	anew = o.anew
	o.changed, o.anew, o.looked = map[string]struct{}{}, false, true
	backlog := o.backlog
	o.mu.Unlock()
	if anew {
		return o.all(), true
	}
	for _, bundle := range slices.Sorted(maps.Keys(changed)) {
		if record, ok := s.Get(bundle); ok {
			list = append(list, present(s, bundle, record, backlog))
		}
	}
	return list, false
}

// present is who owns a bundle. One whose newest record cannot be read is nobody's, so that nothing is decided about
// it. What had been on the topic before we came is as old as its writer says.
func present(s *ownership.Snapshot, bundle string, record *ownership.Record, backlog int64) cluster.Ownership {
	if _, bad := s.IsUnreadable(bundle); bad {
		return owned(bundle, nil)
	}
	out := owned(bundle, record)
	if t := record.Data.Timestamp; t > 0 && t < out.Since && out.Since <= backlog {
		out.Since = t
	}
	return out
}

// owned is the owner by a record. While a bundle is released its source still counts, as it may come back to it.
func owned(bundle string, record *ownership.Record) cluster.Ownership {
	o := cluster.Ownership{Bundle: bundle, State: record.State(), Owner: record.Owner()}
	switch {
	case o.State == event.Releasing:
		o.Owner = record.Data.SourceBroker
	case o.Owner != "":
		o.Since = record.OwnerSince
	}
	if o.State == event.Releasing || o.State == event.Assigning {
		o.To = record.Assigned()
	}
	if record != nil {
		o.Version = record.Data.VersionID
		if o.State == event.Owned && record.Data.Force && record.Data.SourceBroker == "" {
			o.HandedBack = record.Data.Timestamp
		}
	}
	return o
}

// take goes on with the fold of another that read the topic anew. Who watches is told nothing of what it read.
func (o *owners) take(other *owners) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.fold, o.backlog, o.anew = other.fold, other.backlog, true
	o.wake()
}
