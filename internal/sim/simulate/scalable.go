package simulate

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// ScalableVersion is the Pulsar version whose scalable topics are simulated.
const ScalableVersion = "5.0.1"

// mergeWindow is how long two neighboring segments must have been quiet for Pulsar to merge them.
const mergeWindow = 5 * time.Minute

// Scalable is a scalable topic with one subscription, which is a queue. Pulsar merges its segments but never splits
// one, so its traffic should be above zero and below Pulsar's thresholds of 50 MB/s and 10,000 messages/s.
type Scalable struct {
	Name     string     // topic://tenant/namespace/name
	Segments []*Segment // oldest first
	NextID   int64

	Override   json.RawMessage // its own autoScalePolicy; nil = none
	Registered bool            // new segments inherit its subscription
	Skips      []int64         // Unix ms of each split or merge at which the subscription has skipped messages

	c       *Cluster
	traffic Traffic
	oneKey  bool // all its messages have a key with the hash 0
}

// ScalePolicy has the fields of an autoScalePolicy that the simulation or Ballast reads.
type ScalePolicy struct {
	Enabled                   bool    `json:"enabled"`
	MaxSegments               int     `json:"maxSegments"`
	MergeMsgRateInThreshold   float64 `json:"mergeMsgRateInThreshold"`
	MergeBytesRateInThreshold int64   `json:"mergeBytesRateInThreshold"`
}

// AddScalable creates a scalable topic with one segment, in a namespace that exists. It needs Config.Queues.
func (c *Cluster) AddScalable(name string, traffic Traffic) error {
	whole := cluster.Segment{Topic: name, End: math.MaxUint16}
	if !cluster.IsScalable(name) || c.hostOf(whole.String()) == nil {
		return fmt.Errorf("scalable topic is %q: it must be topic://NAMESPACE/NAME, in a namespace that exists", name)
	}
	t := &Scalable{Name: name, c: c, traffic: traffic}
	c.scalable = append(c.scalable, t)
	t.succeed(nil, whole)
	c.Every(time.Minute, time.Minute, func() bool {
		t.deleteRead()
		t.mergeQuiet()
		return true
	})
	return nil
}

// Scalables returns the scalable topics, oldest first.
func (c *Cluster) Scalables() []*Scalable { return c.scalable }

// Scalable returns a scalable topic, or nil.
func (c *Cluster) Scalable(name string) *Scalable {
	if i := slices.IndexFunc(c.scalable, func(t *Scalable) bool { return t.Name == name }); i >= 0 {
		return c.scalable[i]
	}
	return nil
}

// Policy returns the one that is in effect: Pulsar's defaults, with the fields of the Override.
func (t *Scalable) Policy() ScalePolicy {
	p := ScalePolicy{Enabled: true, MaxSegments: 64, MergeMsgRateInThreshold: 1000, MergeBytesRateInThreshold: 5e6}
	_ = json.Unmarshal(t.Override, &p) // it fails if there is none
	return p
}

// SetTraffic changes the topic's traffic, which is spread over all keys, or else has a single one.
func (t *Scalable) SetTraffic(traffic Traffic, oneKey bool) {
	t.count()
	t.traffic, t.oneKey = traffic, oneKey
	for _, s := range t.Segments {
		s.flow.traffic, s.flow.shape = traffic, Step{After: t.share(s)}
	}
}

// count brings the segments' counters and queues up to the present.
func (t *Scalable) count() {
	for _, s := range t.Segments {
		if t.c.queueGap(s.flow); s.flow.server != nil {
			s.flow.server.count()
		}
	}
}

// share returns a segment's fraction of the new messages.
func (t *Scalable) share(s *Segment) float64 {
	switch {
	case s.Sealed, t.oneKey && s.Start > 0:
		return 0
	case t.oneKey:
		return 1
	}
	return (float64(s.End-s.Start) + 1) / (math.MaxUint16 + 1)
}

// Split seals a segment and gives its keys to two new ones, or returns an *Error.
func (t *Scalable) Split(s *Segment) error {
	switch {
	case s.Sealed || s.Start == s.End:
		return refused(http.StatusConflict, "%s is sealed, or has a single key hash", s)
	case !s.flow.loaded():
		return &Error{Status: http.StatusInternalServerError, Err: errTimedOut}
	}
	halves := s.Halves(t.NextID)
	t.succeed([]*Segment{s}, halves[:]...)
	return nil
}

// Merge seals two active neighbors and gives their keys to a new segment.
func (t *Scalable) Merge(low, high *Segment) {
	t.succeed([]*Segment{low, high}, cluster.Segment{Topic: t.Name, Start: low.Start, End: high.End, ID: t.NextID})
}

// Active returns the segments that are not sealed, oldest first.
func (t *Scalable) Active() []*Segment {
	return slices.DeleteFunc(slices.Clone(t.Segments), func(s *Segment) bool { return s.Sealed })
}

// succeed replaces some segments by others. What they have stored stays in them until it has been read, and what their
// producers still hold goes to the successors.
func (t *Scalable) succeed(parents []*Segment, successors ...cluster.Segment) {
	t.count()
	var unsent, parentShare float64
	for _, s := range parents {
		x := s.flow
		unsent, parentShare = unsent+x.queue.MsgIn, parentShare+t.share(s)
		x.queue = x.queue.outbound().limited(max(0, x.queue.MsgOut-x.queue.MsgIn*t.traffic.MsgOut/t.traffic.MsgIn))
		s.Sealed, x.producers, x.shape = true, 0, Step{}
	}
	if parentShare > 0 && !t.Registered {
		t.Skips = append(t.Skips, t.c.now)
	}
	for _, keys := range successors {
		s, name := &Segment{Segment: keys, busyAt: t.c.now}, keys.String()
		host := t.c.hostOf(name)
		s.flow = &bundle{segment: s, name: name, namespace: host.namespace, keys: host.keys, names: []string{name},
			topics: []Topic{{Hash: event.TopicHash(name), Share: 1}}, producers: 1, consumers: 1, gapSince: -1,
			traffic: t.traffic, shape: Step{After: t.share(s)}}
		if parentShare > 0 {
			s.flow.queue = t.traffic.Times(unsent / t.traffic.MsgIn * t.share(s) / parentShare)
		}
		t.Segments, t.NextID = append(t.Segments, s), keys.ID+1
		t.c.serveSegments(host)
		t.c.notice(s.flow)
	}
}

// deleteRead deletes the sealed segments that have no backlog.
func (t *Scalable) deleteRead() {
	t.count()
	t.Segments = slices.DeleteFunc(t.Segments, func(s *Segment) bool {
		read := s.Sealed && s.flow.queue.MsgOut < 1
		if read {
			t.c.serve(s.flow, nil)
			s.flow.connection = connection{} // its clients do not return
		}
		return read
	})
}

// mergeQuiet merges one pair of neighbors that have been below the policy's thresholds for mergeWindow.
func (t *Scalable) mergeQuiet() {
	var quiet []*Segment
	p := t.Policy()
	for _, s := range t.Segments {
		switch d := s.flow.demand(t.c.Elapsed()); {
		case d.MsgIn >= p.MergeMsgRateInThreshold || d.BytesIn >= float64(p.MergeBytesRateInThreshold):
			s.busyAt = t.c.now
		case p.Enabled && !s.Sealed && s.flow.loaded() && t.c.now-s.busyAt >= mergeWindow.Milliseconds():
			quiet = append(quiet, s)
		}
	}
	for _, low := range quiet {
		if i := slices.IndexFunc(quiet, func(s *Segment) bool { return int(s.Start) == int(low.End)+1 }); i >= 0 {
			t.Merge(low, quiet[i])
			return
		}
	}
}
