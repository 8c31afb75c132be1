package leader

import (
	"context"
	"errors"
	"fmt"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics"
)

// Stored is a record of the decision log and the payload that it was read from.
type Stored struct {
	engine.Record
	Payload []byte
}

// ReadLog reads everything that the decision log holds, oldest first, without what cannot be read. The subscription
// goes on.
func ReadLog(ctx context.Context, log topics.Log) ([]Stored, topics.Subscription, error) {
	sub, err := log.Subscribe(ctx, topics.Decisions, topics.SubscribeOptions{From: topics.Earliest, Compacted: true,
		Existing: true})
	if err != nil {
		return nil, nil, fmt.Errorf("read %s: %w", topics.Decisions, err)
	}
	byKey, order := map[string]Stored{}, []string(nil)
	err = topics.Drain(ctx, sub, func(m topics.Message) error {
		if m.Tombstone() {
			delete(byKey, m.Key)
			return nil
		}
		if r, err := engine.DecodeRecord(m.Payload); err == nil {
			if _, known := byKey[m.Key]; !known {
				order = append(order, m.Key)
			}
			byKey[m.Key] = Stored{r, m.Payload}
		}
		return nil
	})
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("read %s: %w", topics.Decisions, err), sub.Close())
	}
	var out []Stored
	for _, key := range order {
		if r, ok := byKey[key]; ok {
			out = append(out, r)
		}
	}
	return out, sub, nil
}
