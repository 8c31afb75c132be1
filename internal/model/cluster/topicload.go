package cluster

import (
	"context"

	"github.com/ballast-lb/ballast/topics/event"
)

// TopicLoad is the traffic of one topic or partition, and its position in the namespace's hash range.
type TopicLoad struct {
	Namespace string
	Hash      uint32
	Stats     event.NamespaceBundleStats
}

// TopicReader reads what is needed to choose a split boundary.
type TopicReader interface {
	// TopicLoads returns every topic that a broker serves. The response is large: call it rarely.
	TopicLoads(ctx context.Context, broker string) ([]TopicLoad, error)
	// Bundles returns the names of all bundles of a namespace.
	Bundles(ctx context.Context, namespace string) ([]string, error)
}
