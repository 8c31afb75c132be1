// Package cluster is what Ballast asks of a Pulsar cluster, and of time: admin REST and the machine's clock answer in
// production, package simulate in tests and in the demo.
package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/topics/event"
)

// ErrNotRead is returned by a caching Cluster for data that it has not read yet.
var ErrNotRead = errors.New("not read yet")

// Cluster is what is asked of a Pulsar cluster besides its topics. Package admin has the real one (admin REST), package
// simulate a simulated one. Methods return typed errors (web.Error) that say whether a retry is safe.
type Cluster interface {
	// Name is the name of the cluster.
	Name(ctx context.Context) (string, error)
	// Brokers are the registered brokers ordered by id: the cluster's own registry, the only judge of who is alive.
	// Version, LoadManager and the topic flags are filled in where the broker answers.
	Brokers(ctx context.Context) ([]balance.Broker, error)
	// BrokerIDs are the ids of the registered brokers, ordered: one request, which asks none of them about itself.
	BrokerIDs(ctx context.Context) ([]string, error)
	// Leader is the broker id of the load manager's leader, "" if there is none.
	Leader(ctx context.Context) (string, error)
	// RuntimeConfig is the effective configuration of a broker, every key that it reports.
	RuntimeConfig(ctx context.Context) (map[string]string, error)
	// DynamicConfig is what has been set dynamically: only keys that are present in the metadata store.
	DynamicConfig(ctx context.Context) (map[string]string, error)
	SetDynamicConfig(ctx context.Context, key, value string) error
	DeleteDynamicConfig(ctx context.Context, key string) error
	// Policies are the isolation policies, anti-affinity groups and failure domains. What cannot be read is frozen inside
	// the set; the error is for when nothing could be asked at all.
	Policies(ctx context.Context) (*policy.Set, error)
	// Bundles are the names of all bundles of a namespace (tenant/ns/0x........_0x........), in range order.
	Bundles(ctx context.Context, namespace string) ([]string, error)
	// OwnerOf is the broker that serves a bundle, "" if none does. likely are brokers that may have it.
	OwnerOf(ctx context.Context, bundle string, likely ...string) (string, error)
	// Owned are the bundles that a broker says it owns. Ask Extensible brokers alone: see admin.Client.OwnerOf.
	Owned(ctx context.Context, broker string) ([]string, error)
	// LiveTopics are the topics of a broker that had clients when it last renewed its statistics. A list that
	// was read less than maxAge ago can be reused. The caller must not change it.
	LiveTopics(ctx context.Context, broker string, maxAge time.Duration) ([]TopicClients, error)
	// Clients counts a topic's clients now, at a broker or with "" at its owner, which loads the topic if it has to. An
	// error means that the topic is not served. Nil means that it does not exist or cannot be counted.
	Clients(ctx context.Context, broker, topic string) (*TopicClients, error)
	// Prepare has a broker cache the policies of a namespace, whether it owns anything there or not.
	Prepare(ctx context.Context, broker, namespace string) error
	// Lookup is the web address (http://host:port) of the broker that serves a topic. If nobody owns its bundle the
	// broker taker gets it or, where that is "", one that the cluster chooses.
	Lookup(ctx context.Context, topic, taker string) (string, error)
	// Unload asks for a bundle to be unloaded, to the named broker when destination is not "".
	Unload(ctx context.Context, bundle, destination string) error
	// Split splits a bundle; boundaries only for specified_positions_divide.
	Split(ctx context.Context, bundle, algorithm string, boundaries []string, unload bool) error
	// EstimateLoad derives load data of a broker from its metrics, for brokers that have published nothing yet.
	EstimateLoad(ctx context.Context, broker string) (event.BrokerLoadData, []event.BundleLoad, error)
	// BundleStats are the statistics of all bundles with topics that a broker serves. They are renewed once a minute by
	// default, and a long answer: ask seldom.
	BundleStats(ctx context.Context, broker string) ([]event.NamedBundleStats, error)
	// Publishers is how many producers are connected to a topic; 0 when the topic does not exist.
	Publishers(ctx context.Context, topic string) (int, error)
	// CreateTopic makes a non-partitioned topic where it does not exist yet, for clusters without automatic creation.
	CreateTopic(ctx context.Context, topic string) error
}
