package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// ExclusiveProducer is a producer that holds a topic alone. After an unload, any producer can take the topic first.
type ExclusiveProducer struct {
	Bundle, Topic, Name string
	Waiting             int // producers that wait for the topic
}

// ExclusiveProducers returns the exclusive producers among a broker's topics, in their order. Only a topic's own
// statistics name the access mode, so this costs one request per topic that has exactly one producer. After an error
// it returns those that it has found.
func (c *Client) ExclusiveProducers(ctx context.Context, broker string, topics []TopicStats) ([]ExclusiveProducer,
	error) {
	found := make([]ExclusiveProducer, len(topics))
	var reads errgroup.Group
	reads.SetLimit(4)
	for i, t := range topics {
		if t.Producers == 1 {
			reads.Go(func() (err error) {
				found[i], err = c.exclusiveProducer(ctx, broker, t)
				return err
			})
		}
	}
	err := reads.Wait()
	return slices.DeleteFunc(found, func(p ExclusiveProducer) bool { return p.Topic == "" }), err
}

func (c *Client) exclusiveProducer(ctx context.Context, broker string, t TopicStats) (ExclusiveProducer, error) {
	var stats struct {
		Publishers        []struct{ ProducerName, AccessMode string }
		WaitingPublishers int
	}
	p, err := topicPath(t.Topic)
	if err == nil {
		err = c.readAt(ctx, "producers of "+t.Topic, broker, webclient.Get("/admin/v2"+p+"/stats", webclient.JSON(&stats)))
	}
	if errors.Is(err, webclient.NotFound) {
		err = nil // it was deleted
	}
	for _, x := range stats.Publishers {
		if strings.Contains(x.AccessMode, "Exclusive") { // also WaitForExclusive and ExclusiveWithFencing
			return ExclusiveProducer{t.Bundle, t.Topic, x.ProducerName, stats.WaitingPublishers}, err
		}
	}
	return ExclusiveProducer{}, err
}

// coordinatorTopic has one partition per transaction coordinator, which runs on the partition's owner.
const coordinatorTopic = "pulsar/system/transaction_coordinator_assign"

// TransactionCoordinators returns the ids of the transaction coordinators by bundle, in order. It assigns no bundle.
func (c *Client) TransactionCoordinators(ctx context.Context) (map[string][]int, error) {
	var topic struct{ Partitions int }
	err := c.readOptional(ctx, "count the transaction coordinators",
		"/admin/v2/persistent/"+coordinatorTopic+"/partitions", &topic)
	byBundle := map[string][]int{}
	for id := range topic.Partitions {
		bundle, err := c.BundleOf(ctx, fmt.Sprintf("persistent://%s-partition-%d", coordinatorTopic, id))
		if err != nil {
			return nil, err
		}
		byBundle[bundle] = append(byBundle[bundle], id)
	}
	return byBundle, err
}

// ServingClusters returns the clusters whose brokers can own a namespace's bundles, in order.
func (c *Client) ServingClusters(ctx context.Context, namespace string) ([]string, error) {
	var policies struct {
		Replication []string `json:"replication_clusters"`
		Allowed     []string `json:"allowed_clusters"`
	}
	err := c.Read(ctx, "clusters of "+namespace, webclient.Get(namespacePath(namespace), webclient.JSON(&policies)))
	return slices.Compact(slices.Sorted(slices.Values(append(policies.Replication, policies.Allowed...)))), err
}
