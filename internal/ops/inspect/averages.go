package inspect

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// Averages are the short- and long-term averages that a leader stores. They are empty where nobody keeps them.
type Averages struct {
	Bundles map[string]event.BundleData
	Brokers map[string]event.TimeAverageBrokerData
	Notes   []string // that there are none
}

// ReadAverages reads both topics concurrently, and logs a failure.
func ReadAverages(ctx context.Context, c *connect.Cluster) (a Averages) {
	var reads sync.WaitGroup
	var err, other error
	reads.Go(func() { a.Bundles, err = readKept[event.BundleData](ctx, c.Topics, topics.BundleData) })
	reads.Go(func() { a.Brokers, other = readKept[event.TimeAverageBrokerData](ctx, c.Topics, topics.BrokerAverages) })
	reads.Wait()
	if err = cmp.Or(err, other); err != nil && ctx.Err() == nil {
		c.Logger.Warn("cannot read the stored averages", "error", err)
	}
	if len(a.Bundles)+len(a.Brokers) == 0 {
		a.Notes = []string{"no averages are stored in " + topics.BundleData +
			" (the leader writes them), so the short- and long-term columns are blank"}
	}
	return a
}

// readKept reads a compacted topic to its end: the latest value of each key. A topic that does not exist holds nothing.
func readKept[T any, P interface {
	*T
	json.Unmarshaler
}](ctx context.Context, log topics.Log, topic string) (map[string]T, error) {
	sub, err := log.Subscribe(ctx, topic, topics.SubscribeOptions{From: topics.Earliest, Compacted: true, Existing: true})
	if errors.Is(err, topics.ErrNoTopic) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", topic, err)
	}
	defer sub.Close()
	out := map[string]T{}
	err = topics.Drain(ctx, sub, func(m topics.Message) error {
		if m.Tombstone() {
			delete(out, m.Key)
			return nil
		}
		v, err := event.Decode[T, P](m.Payload)
		if err != nil {
			return fmt.Errorf("message %v: %w", m.ID, err)
		}
		out[m.Key] = v
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", topic, err)
	}
	return out, nil
}
