package cluster

import (
	"context"
	"errors"
	"fmt"
)

// TopicUnloader is a Cluster that can unload single topics.
type TopicUnloader interface {
	// UnloadTopic has a broker close one of its topics, which its clients then load again.
	UnloadTopic(ctx context.Context, broker, topic string) error
}

// UnloadTopic unloads a topic if the cluster is a TopicUnloader, and otherwise wraps errors.ErrUnsupported.
func UnloadTopic(ctx context.Context, c Cluster, broker, topic string) error {
	if u, ok := c.(TopicUnloader); ok {
		return u.UnloadTopic(ctx, broker, topic)
	}
	return fmt.Errorf("unload %s: %w", topic, errors.ErrUnsupported)
}

// SegmentSplitter is a Cluster that can divide the segments of scalable topics.
type SegmentSplitter interface {
	// HalvesOf returns the bundles that a segment's halves would be in if it were split now, or why it cannot be.
	HalvesOf(ctx context.Context, segment string) ([2]string, error)
	SplitSegment(ctx context.Context, segment string) error
}
