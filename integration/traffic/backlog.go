package traffic

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/cenkalti/backoff/v4"
	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/pulsar/loadgen"
)

// auditLimit bounds the reading of all backlogs.
const auditLimit = 3 * time.Minute

// audit finds out which of the report's missing messages their subscriptions still hold. The run's own consumers must
// be closed.
func (r *Run) audit(ctx context.Context, report *Report, missing [][][]int64) {
	ctx, cancel := context.WithTimeout(ctx, auditLimit)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(8)
	for i, f := range r.flows {
		group.Go(func() error {
			for subscription, numbers := range missing[i] {
				if len(numbers) == 0 {
					continue
				}
				held, err := r.backlog(ctx, f.topic, subscription)
				f.mu.Lock()
				f.tallies[subscription].classify(&report.Topics[i], numbers, held, err)
				f.mu.Unlock()
			}
			return nil
		})
	}
	_ = group.Wait() // errors are in the report
}

// classify counts the missing messages that are undelivered: those that the backlog holds, and those that arrived
// while the consumers were closing. If the backlog could not be read to its end, the others are not known to be lost.
func (y *tally) classify(r *TopicReport, missing []int64, held []bool, err error) {
	for _, seq := range missing {
		switch {
		case marked(held, seq) || marked(y.seen, seq):
			r.Undelivered++
		case err != nil:
			r.Unchecked, r.AuditFailure = r.Unchecked+1, err
		}
	}
}

// backlog reads a subscription with a new client, without acknowledging, and marks the sequence numbers in it. It
// reads up to a marker that it appends, so a slow broker is not mistaken for an empty backlog.
func (r *Run) backlog(ctx context.Context, topic Topic, subscription int) (held []bool, err error) {
	client, err := pulsar.NewClient(clientOptions(r.url, r.options))
	if err != nil {
		return nil, fmt.Errorf("creating a client: %w", err)
	}
	defer client.Close()
	attempt := func() error {
		consumer, err := client.Subscribe(pulsar.ConsumerOptions{Topic: topic.Name, Type: pulsar.Exclusive,
			SubscriptionName:            fmt.Sprintf("traffic-%d", subscription),
			SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest})
		if err != nil {
			return fmt.Errorf("subscribing: %w", err)
		}
		defer consumer.Close()
		producer, err := client.CreateProducer(pulsar.ProducerOptions{Topic: topic.Name, DisableBatching: true})
		if err != nil {
			return fmt.Errorf("creating a producer: %w", err)
		}
		defer producer.Close()
		if _, err := producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte{0}}); err != nil {
			return fmt.Errorf("sending the marker: %w", err)
		}
		for {
			m, err := consumer.Receive(ctx)
			if err != nil {
				return fmt.Errorf("reading: %w", err)
			}
			if len(m.Payload()) < loadgen.MinSize { // any marker follows all of the run's messages
				return nil
			}
			held = mark(held, int64(binary.BigEndian.Uint64(m.Payload())))
		}
	}
	var last error // says more than the expiry of the context
	err = backoff.Retry(func() error { last = attempt(); return last },
		backoff.WithContext(backoff.NewConstantBackOff(2*time.Second), ctx))
	if err != nil {
		return held, last
	}
	return held, nil
}
