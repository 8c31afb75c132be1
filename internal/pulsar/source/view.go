package source

import (
	"context"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// View is what a cluster is seen through. Every source of load data is one: Published follows brokers that publish
// their load, Reported those that only report it.
type View interface {
	cluster.Viewer
	Open(ctx context.Context) error
	// Run feeds the view until ctx ends.
	Run(ctx context.Context) error
	Close() error

	watched() []*feed
	// garbage is how many messages of a topic could not be used.
	garbage(topic string) int64
}

var _, _ View = (*Published)(nil), (*Reported)(nil)
