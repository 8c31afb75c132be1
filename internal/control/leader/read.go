package leader

import (
	"context"
	"errors"
	"fmt"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/topics"
)

// Stored is a record of the decision log and the payload that it was read from.
type Stored struct {
	engine.Record
	Payload []byte
}

// Decode reads a message of the decision log; false if it is a tombstone or malformed. A record of a newer version
// has only a time and the kind "newer-version", so that readers show that something is there.
func Decode(m topics.Message) (Stored, bool) {
	r, err := engine.DecodeRecord(m.Payload)
	if engine.IsNewer(err) {
		r, err = engine.Record{Kind: "newer-version", At: m.PublishTime.UnixMilli()}, nil
	}
	return Stored{r, m.Payload}, err == nil
}

func subscribe(ctx context.Context, log topics.Log) (topics.Subscription, error) {
	sub, err := log.Subscribe(ctx, topics.Decisions, topics.SubscribeOptions{From: topics.Earliest, Compacted: true,
		Existing: true})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", topics.Decisions, err)
	}
	return sub, nil
}

// ReadState returns the state that the next leader would start with. The error wraps topics.ErrNoTopic if there is no
// decision log, and cluster.NewerFormatError if a newer release wrote to it.
func ReadState(ctx context.Context, log topics.Log) (engine.State, error) {
	sub, err := subscribe(ctx, log)
	if err != nil {
		return engine.State{}, err
	}
	replay := engine.NewReplay(guard.Limits{})
	err = topics.Drain(ctx, sub, func(m topics.Message) error {
		replay.Apply(m.Key, m.Payload)
		return nil
	})
	if err := errors.Join(err, replay.Err(), sub.Close()); err != nil {
		return engine.State{}, fmt.Errorf("read %s: %w", topics.Decisions, err)
	}
	return replay.State, nil
}

// ReadLog reads everything that the decision log holds, oldest first, without what cannot be read. The subscription
// goes on.
func ReadLog(ctx context.Context, log topics.Log) ([]Stored, topics.Subscription, error) {
	sub, err := subscribe(ctx, log)
	if err != nil {
		return nil, nil, err
	}
	byKey, order := map[string]Stored{}, []string(nil)
	err = topics.Drain(ctx, sub, func(m topics.Message) error {
		if m.Tombstone() {
			delete(byKey, m.Key)
			return nil
		}
		if r, ok := Decode(m); ok {
			if _, known := byKey[m.Key]; !known {
				order = append(order, m.Key)
			}
			byKey[m.Key] = r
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
