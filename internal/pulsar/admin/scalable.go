package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

// scalablePath is the path of a scalable topic (Pulsar 5). It has few of a topic's routes, and its segments have fewer.
func scalablePath(topic string) (string, error) {
	p, err := topicPath(topic)
	return "/admin/v2/scalable" + strings.TrimPrefix(p, "/topic"), err
}

// Layout has the segments of a scalable topic, ordered by their keys.
type Layout struct {
	Active []cluster.Segment
	Sealed []cluster.Segment // Pulsar deletes them once they have been read
	NextID int64
	// Override is the topic's own autoScalePolicy, by field.
	Override map[string]json.RawMessage
}

// Layout reads a scalable topic's metadata. Any broker answers, and loads nothing.
func (c *Client) Layout(ctx context.Context, topic string) (Layout, error) {
	return readLayout(ctx, c.Read, topic)
}

func readLayout(ctx context.Context, read reader, topic string) (l Layout, err error) {
	op := "segments of " + topic
	path, err := scalablePath(topic)
	if err != nil {
		return l, webclient.Refuse(op, err)
	}
	var answer struct {
		NextSegmentID   int64
		AutoScalePolicy map[string]json.RawMessage
		Segments        map[int64]struct {
			HashRange      struct{ Start, End uint16 }
			Sealed, Legacy bool
		}
	}
	if err := read(ctx, op, webclient.Get(path, webclient.JSON(&answer))); err != nil {
		return l, err
	}
	l.NextID, l.Override = answer.NextSegmentID, answer.AutoScalePolicy
	for id, x := range answer.Segments {
		switch s := (cluster.Segment{Topic: topic, Start: x.HashRange.Start, End: x.HashRange.End, ID: id}); {
		case x.Legacy: // a classic topic from before a migration, which keeps its name
		case x.Sealed:
			l.Sealed = append(l.Sealed, s)
		default:
			l.Active = append(l.Active, s)
		}
	}
	byKeys := func(a, b cluster.Segment) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.ID, b.ID)) }
	slices.SortFunc(l.Active, byKeys)
	slices.SortFunc(l.Sealed, byKeys)
	return l, nil
}

// Successors implements cluster.Lineage.
func (c *Client) Successors(ctx context.Context, segment string) (names []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	s, _ := cluster.ParseSegment(segment)
	l, err := c.Layout(ctx, s.Topic)
	for _, o := range l.Active {
		if s.SucceededBy(o) {
			names = append(names, o.String())
		}
	}
	return names, err
}

// HotSegment returns the active segment with most of a bundle's traffic in its owner's statistics, or "".
func (c *Client) HotSegment(ctx context.Context, owner, bundle string) string {
	if !c.scalable.Load() {
		return ""
	}
	topics, _ := c.Topics(ctx, owner, activeAge) // it is only advice
	hot, most, all := "", 0.0, 0.0
	for _, t := range topics {
		if bytes := t.MsgThroughputIn + t.MsgThroughputOut; t.Bundle == bundle {
			if all += bytes; bytes > most && t.Producers > 0 && cluster.IsSegment(t.Topic) {
				hot, most = t.Topic, bytes
			}
		}
	}
	if most <= all/2 {
		return ""
	}
	return hot
}

// scalableTopics lists those of a namespace. Brokers without the feature are not asked.
func (c *Client) scalableTopics(ctx context.Context, read reader, namespace string) (topics []string, err error) {
	if !c.scalable.Load() {
		return nil, nil
	}
	path := "/admin/v2/scalable" + webclient.Path(strings.Split(namespace, "/")...)
	err = read(ctx, "scalable topics of "+namespace, webclient.Get(path, optionalJSON(&topics)))
	return topics, err
}

// TopicNamed is event.Topic, but a name without a domain stands for the scalable topic of that name if there is one.
func (c *Client) TopicNamed(ctx context.Context, typed string) (string, error) {
	topic, _ := event.Topic(typed)
	if topic == "" || topic == typed || !c.scalable.Load() {
		return topic, nil
	}
	switch _, err := c.Layout(ctx, cluster.Scalable(topic)); {
	case errors.Is(err, webclient.NotFound):
		return topic, nil
	case err != nil:
		return "", err
	}
	return cluster.Scalable(topic), nil
}

// SegmentNamed returns a segment that exists, or the only active one of a scalable topic.
func (c *Client) SegmentNamed(ctx context.Context, name string) (cluster.Segment, error) {
	s, valid := cluster.ParseSegment(name)
	if !valid && !cluster.IsScalable(name) {
		return s, fmt.Errorf("%q is not a segment: expected segment://tenant/namespace/topic/0000-7fff-1", name)
	}
	topic := cluster.WholeTopic(name)
	l, err := c.Layout(ctx, topic)
	switch {
	case errors.Is(err, webclient.NotFound):
		return s, fmt.Errorf("scalable topic %s does not exist: check its name with ballast topics", topic)
	case err != nil:
		return s, err
	case valid && (slices.Contains(l.Active, s) || slices.Contains(l.Sealed, s)):
		return s, nil
	case valid:
		return s, fmt.Errorf("%s does not exist: name one of %s", name, l.choices())
	case len(l.Active) != 1:
		return s, fmt.Errorf("%s has %d segments: name one of %s", topic, len(l.Active), l.choices())
	}
	return l.Active[0], nil
}

// choices lists the first active segments.
func (l Layout) choices() string {
	const most = 8
	var names []string
	for _, s := range l.Active[:min(len(l.Active), most)] {
		names = append(names, s.String())
	}
	if len(l.Active) > most {
		names = append(names, "or another that ballast topics "+l.Active[0].Topic+" shows")
	}
	return strings.Join(names, ", ")
}

// Scaling is what a scalable topic's controller says about it.
type Scaling struct {
	AutoScale struct {
		Policy struct { // in effect
			Enabled                   bool
			MaxSegments               int
			MergeBytesRateInThreshold int64
		}
	}
	Layout struct {
		Segments map[int64]struct{ State, OwnerBroker string } // no owner = its statistics are left out
	}
	Subscriptions map[string]ScalableSubscription
}

// ScalableSubscription is a subscription across all segments.
type ScalableSubscription struct {
	Type      string // STREAM while the controller knows that, and otherwise QUEUE
	Segments  map[int64]struct{}
	Consumers []struct{ Connected bool }
	// UncoveredSegmentIDs is nil only for a group of checkpoint consumers, which Pulsar calls a STREAM.
	UncoveredSegmentIDs []int64
}

// Connected reports whether it has a consumer now.
func (s ScalableSubscription) Connected() bool {
	return slices.ContainsFunc(s.Consumers, func(c struct{ Connected bool }) bool { return c.Connected })
}

// Scaling reads the statistics of a scalable topic, which loads all its segments. It also elects a controller for a
// topic that has only queues, after which Pulsar splits and merges it. Only an imminent split may therefore call it.
func (c *Client) Scaling(ctx context.Context, topic string) (s Scaling, err error) {
	op := "statistics of " + topic
	path, err := scalablePath(topic)
	if err != nil {
		return s, webclient.Refuse(op, err)
	}
	err = c.Read(ctx, op, webclient.Get(path+"/stats", webclient.JSON(&s)))
	return s, err
}

// checkpointName matches the subscription that the client makes up for a checkpoint consumer.
var checkpointName = regexp.MustCompile(`^reader-[0-9a-f]{10}$`)

// MaybeUnregistered returns the durable subscriptions that new segments lack unless somebody has registered them on
// the topic, which Pulsar does not show. Those are queues, and streams without a consumer. The value says whether an
// active segment lacks one already. Unlike Scaling, it has no side effect.
func (c *Client) MaybeUnregistered(ctx context.Context, topic string) (lacking map[string]bool, err error) {
	l, err := c.Layout(ctx, topic)
	if err != nil {
		return nil, err
	}
	lacking = map[string]bool{}
	segments, streams := map[string]int{}, map[string]bool{}
	for _, segment := range l.Active {
		s, err := readStatistics(ctx, c.Read, segment.String(), webclient.Request{})
		if err != nil && !errors.Is(err, webclient.NotFound) {
			return nil, err
		}
		for name, sub := range s.Subscriptions {
			segments[name]++
			streams[name] = streams[name] || sub.Type != "Shared" && len(sub.Consumers) > 0
		}
	}
	for name, n := range segments {
		if !streams[name] && !checkpointName.MatchString(name) {
			lacking[name] = n < len(l.Active)
		}
	}
	return lacking, nil
}

// RegistrationPath returns the path to which a PUT with ?type=QUEUE registers a subscription.
func RegistrationPath(topic, subscription string) string {
	path, _ := scalablePath(topic) // its statistics have been read
	return path + webclient.Path("subscriptions", subscription)
}
