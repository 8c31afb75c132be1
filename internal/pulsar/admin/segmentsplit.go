package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

var _ cluster.SegmentSplitter = (*Client)(nil)

// HalvesOf implements cluster.SegmentSplitter.
func (c *Client) HalvesOf(ctx context.Context, segment string) (bundles [2]string, err error) {
	s, _ := cluster.ParseSegment(segment)
	l, err := c.Layout(ctx, s.Topic)
	switch {
	case err != nil:
		return bundles, err
	case !slices.Contains(l.Active, s):
		return bundles, fmt.Errorf("%s is sealed: name one of %s", segment, l.choices())
	case s.Start == s.End:
		return bundles, fmt.Errorf("%s has a single key hash, so it cannot be split", segment)
	}
	for i, half := range s.Halves(l.NextID) {
		if bundles[i], err = c.bundleByHash(ctx, half.String()); err != nil {
			break
		}
	}
	return bundles, err
}

// SplitSegment implements cluster.SegmentSplitter. The request is sent once.
func (c *Client) SplitSegment(ctx context.Context, segment string) error {
	s, _ := cluster.ParseSegment(segment)
	path, err := scalablePath(s.Topic)
	if err != nil {
		return webclient.Refuse("split "+segment, err)
	}
	err = c.Write(ctx, "split "+segment,
		webclient.Request{Method: http.MethodPost, Path: fmt.Sprintf("%s/split/%d", path, s.ID)})
	if err != nil {
		l, _ := c.Layout(ctx, s.Topic) // without it, the first error stands
		if slices.ContainsFunc(l.Active, func(o cluster.Segment) bool { return o.Within(s) }) {
			return nil // only an answer was lost
		}
	}
	return err
}

// Obstacle returns why a segment of the topic must not be split now, or nil. Only an operator overrides a policy that
// disables scaling.
func (s Scaling) Obstacle(ordered bool) error {
	active, policy := 0, s.AutoScale.Policy
	for _, segment := range s.Layout.Segments {
		if segment.State != "ACTIVE" {
			continue
		}
		if active++; segment.OwnerBroker == "" {
			return errors.New("some of its topic's segments do not answer, so their subscriptions are unknown")
		}
	}
	switch {
	case !policy.Enabled && !ordered:
		return errors.New("its autoScalePolicy disables scaling, which only ballast split overrides")
	case policy.MaxSegments > 0 && active >= policy.MaxSegments:
		return fmt.Errorf("its topic has %d segments, which is its maxSegments", active)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Subscriptions)) {
		switch sub := s.Subscriptions[name]; {
		case sub.Type != "STREAM" && sub.Type != "QUEUE" && !ordered:
			return fmt.Errorf("subscription %s has the untested type %q, and could skip messages", name, sub.Type)
		case sub.Type == "STREAM" && sub.UncoveredSegmentIDs == nil && !ordered:
			return fmt.Errorf("%s is a group of checkpoint consumers, which is untested and could skip messages", name)
		case sub.Type == "STREAM" && len(sub.Consumers) > 0 && !sub.Connected():
			// Until its session has expired, Pulsar accepts a registration and then drops it.
			return fmt.Errorf("the consumers of %s have just left, and it cannot be registered for about a minute", name)
		}
	}
	return nil
}

// On returns the subscriptions that have a cursor on a segment, in order.
func (s Scaling) On(segment int64) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Subscriptions)), func(name string) bool {
		_, reads := s.Subscriptions[name].Segments[segment]
		return !reads || name == "__compaction"
	})
}

// Unsettled returns the subscriptions of a segment that may not keep it from being deleted once it is sealed, in order.
// Only a connected queue is sure to. Any other can be a stream that has just left, whose registration is about to end.
func (s Scaling) Unsettled(segment int64) []string {
	return slices.DeleteFunc(s.On(segment), func(name string) bool {
		sub := s.Subscriptions[name]
		return sub.Type == "QUEUE" && sub.Connected() && !checkpointName.MatchString(name)
	})
}

// Register makes the future segments of a topic inherit a durable subscription, and its sealed ones wait for it. That
// cannot be undone. It has no effect on a stream until about a minute after its last consumer has left. Pulsar uses the
// type only in its statistics. A checkpoint consumer is left out, because its cursor would retain everything.
func (c *Client) Register(ctx context.Context, topic, subscription string) error {
	if checkpointName.MatchString(subscription) {
		return nil
	}
	return c.WriteIdempotent(ctx, "register "+subscription+" on "+topic, webclient.Request{Method: http.MethodPut,
		Path: RegistrationPath(topic, subscription), Query: url.Values{"type": {"QUEUE"}}})
}

// InboundRate returns the bytes per second that a segment receives: by its last statistics period or now, whichever is
// more.
func (c *Client) InboundRate(ctx context.Context, segment string) (float64, error) {
	const pause = 500 * time.Millisecond
	began := time.Now()
	before, err := readStatistics(ctx, c.Read, segment, webclient.Request{})
	if err == nil {
		err = cluster.SystemClock{}.Sleep(ctx, pause)
	}
	if err != nil {
		return 0, err
	}
	elapsed := time.Since(began)
	after, err := readStatistics(ctx, c.Read, segment, webclient.Request{})
	return max(before.ByteRateIn, float64(after.StorageSize-before.StorageSize)/elapsed.Seconds()), err
}

// mergeKey is the field of an autoScalePolicy below which two neighboring segments can merge, in bytes per second.
const mergeKey = "mergeBytesRateInThreshold"

// MergeThreshold returns the one that is set on the topic itself, or nil.
func (l Layout) MergeThreshold() (threshold *int64) {
	_ = json.Unmarshal(l.Override[mergeKey], &threshold) // it fails if there is none
	return threshold
}

// SetMergeThreshold changes that field of a scalable topic's own policy, or removes it. Pulsar replaces the whole
// policy, so the other fields are sent as they are now.
func (c *Client) SetMergeThreshold(ctx context.Context, topic string, threshold *int64) error {
	l, err := c.Layout(ctx, topic)
	if err != nil {
		return err
	}
	policy := map[string]json.RawMessage{}
	maps.Copy(policy, l.Override)
	if delete(policy, mergeKey); threshold != nil {
		policy[mergeKey] = strconv.AppendInt(nil, *threshold, 10)
	}
	path, _ := scalablePath(topic) // its layout has been read
	r := webclient.Request{Method: http.MethodDelete, Path: path + "/autoScalePolicy"}
	if len(policy) > 0 {
		r.Method, r.Body = http.MethodPost, policy
	}
	return c.Write(ctx, "set the autoScalePolicy of "+topic, r)
}
