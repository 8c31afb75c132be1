package pulsar

import (
	"context"
	"errors"
	"slices"

	client "github.com/apache/pulsar-client-go/pulsar"

	"github.com/ballast-lb/ballast/topics"
)

var _ topics.Several = (*publisher)(nil)

// PublishAll sends events one behind the other without waiting in between; the library keeps their order. What it
// refuses because the producer was closed is sent again one by one, as Publish does.
func (p *publisher) PublishAll(ctx context.Context, events []topics.Event) []error {
	if p.versioned() { // one by one, as a plain Publisher: a tombstone would overtake a batch that waits
		return topics.PublishAll(ctx, struct{ topics.Publisher }{p}, events)
	}
	producer, err := p.ready()
	if err != nil {
		return slices.Repeat([]error{err}, len(events))
	}
	msgs := make([]*client.ProducerMessage, len(events))
	for i, e := range events {
		msgs[i] = message(e.Key, e.Payload)
	}
	errs := producer.sendAll(ctx, msgs)
	for i, e := range events {
		switch {
		case errors.Is(errs[i], client.ErrProducerClosed) && p.own == nil:
			_, errs[i] = p.Publish(ctx, e.Key, e.Payload)
		case errs[i] != nil:
			errs[i] = p.failed(ctx, errs[i])
		}
	}
	return errs
}
