package inspect

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// mostScalable is how many scalable topics doctor asks about: the busiest.
const mostScalable = 100

// scalable finds the subscriptions that Pulsar's own splits can make skip. It asks only about topics that are loaded.
func (e *examination) scalable(ctx context.Context) error {
	if e.Runtime["scalableTopicsEnabled"] != "true" {
		return nil
	}
	traffic := map[string]float64{}
	for _, b := range e.facts.Brokers {
		if e.facts.Silent[b.ID] != "" {
			continue
		}
		list, err := e.Admin.Topics(ctx, b.ID, time.Minute)
		if err != nil {
			return err
		}
		for _, t := range list {
			if cluster.IsSegment(t.Topic) {
				traffic[cluster.WholeTopic(t.Topic)] += t.MsgThroughputIn
			}
		}
	}
	topics := slices.SortedFunc(maps.Keys(traffic), func(a, b string) int {
		return cmp.Or(cmp.Compare(traffic[b], traffic[a]), cmp.Compare(a, b))
	})
	found := make([]map[string]bool, min(len(topics), mostScalable))
	var reads errgroup.Group
	reads.SetLimit(topicReads)
	for i := range found {
		reads.Go(func() (err error) {
			if found[i], err = e.Admin.MaybeUnregistered(ctx, topics[i]); errors.Is(err, webclient.NotFound) {
				return nil
			}
			return err
		})
	}
	err := reads.Wait()
	for i, lacking := range found {
		for _, name := range slices.Sorted(maps.Keys(lacking)) {
			e.facts.Queues = append(e.facts.Queues, doctor.Queue{Topic: topics[i], Subscription: name,
				Missing: lacking[name], Path: admin.RegistrationPath(topics[i], name)})
		}
	}
	e.facts.UnreadScalable = len(topics) - len(found)
	return err
}
