package inspect

import (
	"context"
	"errors"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// Migration is what a migration is planned from. What cannot be read is in the facts, not an error.
func Migration(ctx context.Context, s *connect.Cluster) (*migrate.Facts, error) {
	c, err := Managers(ctx, s)
	if err != nil {
		return nil, err
	}
	f := &migrate.Facts{Cluster: *c, Unread: map[string]string{}}
	if _, f.Config, err = clusterSettings(ctx, s); err != nil {
		return nil, err
	}
	f.System = namespace(ctx, s, event.SystemNamespace)
	for _, topic := range []string{topics.ServiceUnitState, topics.BrokerLoadData, topics.TopBundles} {
		info, err := s.Admin.TopicInfo(ctx, topic)
		t := migrate.Topic{Name: topic, Exists: info.Exists, Partitions: info.Partitions, Entries: info.Entries}
		if err != nil {
			t.Error = err.Error()
		}
		f.Topics = append(f.Topics, t)
	}
	inUse(ctx, s, f)
	isolation(ctx, s, f)
	current, err := s.TakeOvers(s.Admin).Current(ctx)
	if err != nil {
		f.Unread[topics.Takeover] = err.Error()
	}
	f.TakenOver = current != nil
	return f, ctx.Err()
}

// namespace reads the policies and the bundles of a namespace.
func namespace(ctx context.Context, s *connect.Cluster, name string) migrate.Namespace {
	out := migrate.Namespace{Name: name}
	info, err := s.Admin.NamespaceInfo(ctx, name)
	if errors.Is(err, webclient.NotFound) {
		out.Missing = true
		return out
	}
	if err == nil {
		out.Clusters, out.TTL, out.PublishRate, out.SchemasClosed = info.Clusters, info.TTL, info.PublishRate,
			info.SchemasClosed
		var bundles []string
		bundles, err = s.Admin.Bundles(ctx, name)
		out.Bundles = len(bundles)
	}
	if err != nil {
		out.Error = err.Error()
	}
	return out
}

// inUse finds the namespaces that brokers serve topics of, with their traffic and how many bundles they have.
func inUse(ctx context.Context, s *connect.Cluster, f *migrate.Facts) {
	traffic := map[string]float64{}
	var order []string
	for _, b := range f.Brokers {
		stats, err := s.Admin.TopicStats(ctx, b.ID)
		if err != nil {
			f.Unread["the topics of "+b.ID] = err.Error()
			continue
		}
		for _, t := range stats {
			ns := event.NamespaceOf(t.Bundle)
			if !event.IsOrdinary(t.Bundle) {
				continue
			}
			if _, seen := traffic[ns]; !seen {
				order = append(order, ns)
			}
			traffic[ns] += t.MsgThroughputIn + t.MsgThroughputOut
		}
	}
	for _, ns := range order {
		bundles, err := s.Admin.Bundles(ctx, ns)
		if err != nil && !errors.Is(err, webclient.NotFound) {
			f.Unread["the bundles of "+ns] = err.Error()
			continue
		}
		f.Namespaces = append(f.Namespaces, migrate.Namespace{Name: ns, Bundles: len(bundles), Throughput: traffic[ns]})
	}
}

// isolation finds the isolation policies that hold for the namespace of the load manager's topics.
func isolation(ctx context.Context, s *connect.Cluster, f *migrate.Facts) {
	policies, err := s.Admin.Isolation(ctx, f.Name)
	if err != nil {
		f.Unread["the isolation policies"] = err.Error()
		return
	}
	if p, ok, _ := policy.New(policies, nil, nil, nil).Isolation(event.SystemNamespace); ok {
		f.Isolation = append(f.Isolation, p.Name)
	}
}
