package leader

import (
	"context"
	"errors"
	"fmt"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics"
)

// journal writes to the topics of the decision log and of commands. Each is opened when it is first written to.
type journal struct {
	log  topics.Log
	pubs map[string]topics.Publisher // by topic
}

func newJournal(log topics.Log) *journal {
	return &journal{log: log, pubs: map[string]topics.Publisher{}}
}

// append writes records in their order, many on their way at once, and waits until all are stored. After an error any
// of them may be missing.
func (j *journal) append(ctx context.Context, rs []engine.Record) error {
	events := make([]topics.Event, len(rs))
	for i, r := range rs {
		payload, err := engine.EncodeRecord(r)
		if err != nil {
			return err
		}
		events[i] = topics.Event{Key: r.Key(), Payload: payload}
	}
	return j.publish(ctx, topics.Decisions, events)
}

// remove removes what a topic has under some keys.
func (j *journal) remove(ctx context.Context, topic string, keys []string) error {
	events := make([]topics.Event, len(keys))
	for i, key := range keys {
		events[i] = topics.Event{Key: key}
	}
	return j.publish(ctx, topic, events)
}

func (j *journal) publish(ctx context.Context, topic string, events []topics.Event) error {
	if len(events) == 0 {
		return nil
	}
	pub := j.pubs[topic]
	if pub == nil {
		var err error
		if pub, err = j.log.Publisher(ctx, topic, topics.PublishOptions{SendTimeout: storeLimit}); err != nil {
			return fmt.Errorf("open %s: %w", topic, err)
		}
		j.pubs[topic] = pub
	}
	if err := errors.Join(topics.PublishAll(ctx, pub, events)...); err != nil {
		delete(j.pubs, topic) // it may be waiting for a broker that no longer owns the topic
		return errors.Join(fmt.Errorf("write to %s: %w", topic, err), pub.Close())
	}
	return nil
}

func (j *journal) close() error {
	var errs []error
	for _, pub := range j.pubs {
		errs = append(errs, pub.Close())
	}
	clear(j.pubs)
	return errors.Join(errs...)
}
