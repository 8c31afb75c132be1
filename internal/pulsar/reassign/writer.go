package reassign

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/tableview/ownership"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// viewReuse is how long one reading of the channel serves further events, such as those of one dead broker.
	viewReuse = time.Second
	// viewLife is how long after that reading an event can still be sent.
	viewLife = 5 * time.Second
)

// Writer implements cluster.Channel. It is safe for concurrent use.
//
// It reads the compacted channel to its end before it writes. A standing reader can lag unnoticed, and versions do not
// protect against that: they start again after a tombstone, so a stale event could revive a bundle that was split.
type Writer struct {
	Log topics.Log
	Now func() time.Time
	// Version returns a broker's version of Pulsar, which an upgrade can change at any time.
	Version func(ctx context.Context, broker string) (string, error)
	// Dead returns the brokers that can be forced. It is asked last, because a broker can restart during a slow read.
	Dead func() []string
	// NoCoordinators reports whether transactions are known to be disabled, and can ask a responsive broker. Only then
	// can a live broker be forced, because its successor can fail to recover a transaction buffer. It may be nil.
	NoCoordinators func(ctx context.Context, broker string) bool

	mu        sync.Mutex
	publisher topics.Publisher // closed with Log
	view      *ownership.Snapshot
	read      time.Time               // when view was complete
	asked     map[string]*destination // since then, by broker id
}

// refusal is an error after which nothing was written.
type refusal struct{ error }

func (refusal) Refused() bool   { return true }
func (r refusal) Unwrap() error { return r.error }

// PublishOptions declare the brokers' own schema of the channel, which a cluster can enforce.
func PublishOptions() (o topics.PublishOptions) {
	for _, s := range event.SchemasOf("ServiceUnitStateData") {
		o.Alternatives = append(o.Alternatives, topics.Schema{Definition: s.Definition, Properties: s.Properties()})
	}
	o.Schema, o.Alternatives = o.Alternatives[0], o.Alternatives[1:]
	return o
}

// Release implements cluster.Channel.
func (w *Writer) Release(ctx context.Context, bundle, source, destination string) error {
	return w.write(ctx, bundle,
		event.ServiceUnitStateData{State: event.Releasing, SourceBroker: source, DstBroker: destination})
}

// Force implements cluster.Channel. The event names its source, which closes the topics if it is alive after all.
func (w *Writer) Force(ctx context.Context, bundle, source, destination string) error {
	return w.write(ctx, bundle,
		event.ServiceUnitStateData{State: event.Owned, SourceBroker: source, DstBroker: destination, Force: true})
}

func (w *Writer) write(ctx context.Context, bundle string, next event.ServiceUnitStateData) error {
	view, read, err := w.prepare(ctx)
	if err != nil {
		return refusal{err}
	}
	to := w.destination(next.DstBroker)
	if err := to.checkVersion(ctx); err != nil {
		return refusal{err}
	}
	next.VersionID, err = nextVersion(view, bundle, next)
	if err != nil {
		return refusal{err}
	}
	next.Timestamp = w.Now().UnixMilli()
	payload, err := json.Marshal(&next)
	if err != nil {
		return refusal{err}
	}
	if next.Force && !w.mayForce(ctx, view, bundle, next, to) {
		return refusal{fmt.Errorf("%s does not count as dead, and forcing it is not known to be safe", next.SourceBroker)}
	}
	ctx, cancel := context.WithTimeout(ctx, viewLife-w.Now().Sub(read))
	defer cancel()
	if _, err := w.publisher.Publish(ctx, bundle, payload); err != nil {
		return fmt.Errorf("write the ownership of %s: %w", bundle, err)
	}
	return nil
}

// mayForce allows it for a dead source, and for a live one that has been asked to release the bundle to the same
// destination.
func (w *Writer) mayForce(ctx context.Context, view *ownership.Snapshot, bundle string,
	next event.ServiceUnitStateData, to *destination) bool {
	present, _ := view.Get(bundle)
	asked := present.State() == event.Releasing && present.Data.DstBroker == next.DstBroker
	return slices.Contains(w.Dead(), next.SourceBroker) || asked && to.noCoordinators(ctx)
}

// destination holds the questions to one broker, each answered at most once.
type destination struct {
	checkVersion   func(context.Context) error
	noCoordinators func(context.Context) bool
}

// destination returns the questions to a broker, which the events of one view share.
func (w *Writer) destination(broker string) *destination {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.asked[broker] == nil {
		w.asked[broker] = &destination{
			checkVersion: once(func(ctx context.Context) error {
				version, err := w.Version(ctx, broker)
				if err != nil {
					return err
				}
				return CheckVersion(version)
			}),
			noCoordinators: once(func(ctx context.Context) bool {
				return w.NoCoordinators != nil && w.NoCoordinators(ctx, broker)
			}),
		}
	}
	return w.asked[broker]
}

// once keeps the first result of f that its caller's context outlasts. Callers wait on a channel, because a mutex would
// stop a synctest clock.
func once[T any](f func(context.Context) T) func(context.Context) T {
	var value T
	known, turn := false, make(chan struct{}, 1)
	return func(ctx context.Context) T {
		turn <- struct{}{}
		defer func() { <-turn }()
		if !known {
			value = f(ctx)
			known = ctx.Err() == nil
		}
		return value
	}
}

// nextVersion returns the version of an event, or an error if its source does not hold the bundle.
func nextVersion(view *ownership.Snapshot, bundle string, next event.ServiceUnitStateData) (int64, error) {
	if why, bad := view.IsUnreadable(bundle); bad {
		return 0, fmt.Errorf("the newest ownership record of %s cannot be read: %s", bundle, why)
	}
	present, _ := view.Get(bundle)
	owns := present.State() == event.Owned && present.Data.DstBroker == next.SourceBroker
	releases := present.State() == event.Releasing && present.Data.SourceBroker == next.SourceBroker
	if !owns && !(releases && next.Force) {
		return 0, fmt.Errorf("%s no longer owns the bundle, whose state is %s", next.SourceBroker, present.State())
	}
	return present.Data.VersionID + 1, nil
}

// prepare opens the publisher, and returns a current view with the time at which it was complete.
func (w *Writer) prepare(ctx context.Context) (*ownership.Snapshot, time.Time, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.publisher == nil {
		publisher, err := w.Log.Publisher(ctx, topics.ServiceUnitState, PublishOptions())
		if err != nil {
			return nil, time.Time{}, err
		}
		w.publisher = publisher
	}
	if w.Now().Sub(w.read) >= viewReuse {
		view, err := w.readChannel(ctx)
		if err != nil {
			return nil, time.Time{}, fmt.Errorf("read %s: %w", topics.ServiceUnitState, err)
		}
		w.view, w.read, w.asked = view, w.Now(), map[string]*destination{}
	}
	return w.view, w.read, nil
}

func (w *Writer) readChannel(ctx context.Context) (*ownership.Snapshot, error) {
	sub, err := w.Log.Subscribe(ctx, topics.ServiceUnitState,
		topics.SubscribeOptions{From: topics.Earliest, Compacted: true, Existing: true})
	if err != nil {
		return nil, err
	}
	defer sub.Close()
	fold := ownership.NewFold()
	err = topics.CatchUp(ctx, sub, func(m topics.Message) {
		in := ownership.Message{Bundle: m.Key, ID: ownership.ID(m.ID)}
		if !m.Tombstone() {
			data, err := event.Decode[event.ServiceUnitStateData](m.Payload)
			if err != nil {
				fold.Skip(in, err)
				return
			}
			in.Data = &data
		}
		fold.Apply(in)
	})
	if status := sub.Status(); err == nil && (!status.Connected || status.Lossy()) {
		err = errors.New("some of its events may be missing")
	}
	return fold.Snapshot(), err
}
