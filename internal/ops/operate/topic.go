package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

// NamedTopic is the topic by which an operator has selected a bundle.
type NamedTopic struct {
	Name   string `json:"name"`
	Bundle string `json:"bundle"`
}

// selected returns the bundle with a name, or that of an existing topic. Any name hashes to some bundle.
func (l *Live) selected(ctx context.Context, name string) (event.BundleName, error) {
	topic, err := l.part(ctx, name)
	if err != nil {
		return event.BundleName{}, err
	}
	b, err := l.Bundle(ctx, cmp.Or(topic, name))
	if err != nil || topic == "" {
		return b, err
	}
	switch domain, _, _ := strings.Cut(topic, "://"); domain {
	case "persistent":
		err = l.checkStored(ctx, topic)
	case "non-persistent":
		err = l.checkLoaded(ctx, topic, b.String())
	}
	l.topic = &NamedTopic{Name: topic, Bundle: b.String()}
	return b, err
}

// part returns the full name of a topic, or "" for any other name. For a scalable topic it returns an existing segment.
func (l *Live) part(ctx context.Context, name string) (string, error) {
	topic, err := l.Admin.TopicNamed(ctx, name)
	if err != nil || !cluster.IsScalable(topic) && !cluster.IsSegment(topic) {
		return topic, err
	}
	s, err := l.Admin.SegmentNamed(ctx, topic)
	return s.String(), err
}

// checkStored checks that a persistent topic or partition exists, without loading it.
func (l *Live) checkStored(ctx context.Context, topic string) error {
	base, index := cluster.CutPartition(topic)
	if base != "" {
		switch n, err := l.Admin.Partitions(ctx, base); {
		case err != nil && !notFound(err):
			return err
		case index < n:
			return nil
		case n > 0:
			return fmt.Errorf("topic %s does not exist: the last partition of %s is %d", topic, base, n-1)
		}
	}
	switch n, err := l.Admin.Partitions(ctx, topic); {
	case notFound(err):
		return fmt.Errorf("topic %s does not exist: check its name with ballast topics", topic)
	case err == nil && n > 0 && base == "":
		return fmt.Errorf("%s is partitioned: name one partition, such as %[1]s-partition-0", topic)
	default:
		return err
	}
}

func notFound(err error) bool {
	e, ok := errors.AsType[*webclient.Error](err)
	return ok && e.Status == http.StatusNotFound
}

// checkLoaded checks that a bundle's owner has a non-persistent topic. Asking for the topic can assign the bundle.
func (l *Live) checkLoaded(ctx context.Context, topic, bundle string) error {
	b, owned, err := l.owned(ctx, bundle)
	if err != nil || !owned {
		return err // nothing is done with a bundle without an owner
	}
	loaded, err := l.Admin.NonPersistentTopics(ctx, b.Owner, bundle)
	if err == nil && !slices.Contains(loaded, topic) {
		return fmt.Errorf("topic %s is not loaded on %s: check its name with ballast topics, and name one partition "+
			"if it is partitioned", topic, b.Owner)
	}
	return err
}

// UnloadTopic is the unload of one persistent topic or partition, which leaves its bundle with its owner.
func (l *Live) UnloadTopic(ctx context.Context, name string, why plan.Reason) ([]plan.Decision, []plan.LeftOut, error) {
	topic, err := l.part(ctx, name)
	switch {
	case err != nil:
		return nil, nil, err
	case cluster.IsSegment(topic):
		return nil, nil, fmt.Errorf("cannot unload %s alone, because Pulsar has no route for that: omit --topic-only to "+
			"unload its bundle", topic)
	case !strings.HasPrefix(topic, "persistent://"):
		return nil, nil, fmt.Errorf("--topic-only needs a persistent topic, such as tenant/namespace/topic, not %q", name)
	}
	if err := l.checkStored(ctx, topic); err != nil {
		return nil, nil, err
	}
	bundle, err := l.Admin.BundleOf(ctx, topic)
	if err != nil {
		return nil, nil, err
	}
	b, owned, err := l.owned(ctx, bundle)
	if err != nil || !owned {
		return nil, []plan.LeftOut{{Bundle: bundle, Why: nobodyOwns.Because()}}, err
	}
	d := l.decision(plan.Unload, bundle, b.Owner, "", why)
	d.Topic, d.Topics, d.Throughput, d.MsgRate = topic, 1, 0, 0
	return []plan.Decision{d}, nil, nil
}

// splitsRegister is what the split of a segment changes besides.
var splitsRegister = plan.Code{ID: "SPLIT_REGISTERS_SUBSCRIPTIONS",
	Template: "{subscriptions} will be registered on {topic} for good, so that its new segments inherit them"}

// splitSegment is the split of an existing segment.
func (l *Live) splitSegment(ctx context.Context, segment string, why plan.Reason) ([]plan.Decision, error) {
	topic := cluster.WholeTopic(segment)
	if _, err := l.Admin.HalvesOf(ctx, segment); err != nil {
		return nil, err
	}
	b, err := l.splittable(ctx, segment, "")
	if err != nil {
		return nil, err
	}
	unregistered, err := l.Admin.MaybeUnregistered(ctx, topic)
	if err != nil {
		return nil, fmt.Errorf("cannot split %s: %w", segment, err)
	}
	if names := slices.Sorted(maps.Keys(unregistered)); len(names) > 0 {
		l.Warnings = append(l.Warnings, plan.LeftOut{Why: splitsRegister.Because(
			plan.S("subscriptions", strings.Join(names, ", ")), plan.S("topic", topic))})
	}
	d := l.decision(plan.Split, b.Name, b.Owner, "", why)
	d.Topic, d.Topics, d.Throughput, d.MsgRate = segment, 1, 0, 0
	d.Receivers = l.Orders.Receivers(l.Look.Snapshot, b.Name, b.Owner)
	return []plan.Decision{d}, nil
}

// commandFor returns the command that executes a plan. A leader that knows no Decision.Topic must not accept one.
func commandFor(decisions []plan.Decision) string {
	switch {
	case len(decisions) == 0 || decisions[0].Topic == "":
		return engine.CommandMove
	case decisions[0].SplitsSegment():
		return engine.CommandSplitSegment
	}
	return engine.CommandUnloadTopic
}
