package cluster

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/topics/event"
)

// Brokers serve a topic in parts: the partitions of a partitioned topic, or the segments of a scalable one (Pulsar 5).
// The hash of a part's name decides its bundle.

const (
	partitionInfix = "-partition-"
	scalableDomain = "topic://"
	segmentDomain  = "segment://"
)

// CutPartition splits the name of a partition into its topic and its index. The topic is "" for any other name.
func CutPartition(name string) (topic string, index int) {
	before, after, found := strings.CutLast(name, partitionInfix)
	n, err := strconv.ParseUint(after, 10, 30)
	if !found || err != nil {
		return "", 0
	}
	return before, int(n)
}

// Segment is the part of a scalable topic with a range of key hashes. A split or a merge seals it, and gives its keys
// to new segments.
type Segment struct {
	Topic      string // topic://tenant/namespace/name
	Start, End uint16 // both included
	ID         int64
}

// ParseSegment parses segment://tenant/namespace/name/START-END-ID.
func ParseSegment(name string) (s Segment, ok bool) {
	rest, ok := strings.CutPrefix(name, segmentDomain)
	if !ok {
		return Segment{}, false
	}
	topic, descriptor, _ := strings.CutLast(rest, "/")
	s.Topic = scalableDomain + topic
	_, err := fmt.Sscanf(descriptor, "%x-%x-%d", &s.Start, &s.End, &s.ID)
	if err != nil || strings.Count(topic, "/") < 2 || s.String() != name {
		return Segment{}, false
	}
	return s, true
}

func (s Segment) String() string {
	return fmt.Sprintf("%s%s/%04x-%04x-%d", segmentDomain, strings.TrimPrefix(s.Topic, scalableDomain), s.Start, s.End,
		s.ID)
}

// Halves returns the segments that a split makes, given the topic's next ID.
func (s Segment) Halves(next int64) [2]Segment {
	middle := s.Start + (s.End-s.Start)/2
	return [2]Segment{{s.Topic, s.Start, middle, next}, {s.Topic, middle + 1, s.End, next + 1}}
}

// Within reports whether a segment has some of another's keys, but not all of them and no others.
func (s Segment) Within(o Segment) bool {
	return s.Topic == o.Topic && o.Start <= s.Start && s.End <= o.End && s.End-s.Start < o.End-o.Start
}

// SucceededBy reports whether a later segment of the same topic has taken over some of a segment's keys.
func (s Segment) SucceededBy(o Segment) bool {
	return o.ID > s.ID && o.Start <= s.End && s.Start <= o.End
}

// IsSegment reports whether a name is in the domain of segments.
func IsSegment(name string) bool { return strings.HasPrefix(name, segmentDomain) }

// IsScalable reports whether a name is that of a whole scalable topic.
func IsScalable(name string) bool { return strings.HasPrefix(name, scalableDomain) }

// Scalable returns the name of the scalable topic that is typed like a classic one.
func Scalable(topic string) string {
	return scalableDomain + strings.TrimPrefix(topic, "persistent://")
}

// SealedAmong returns those of some names that are segments, and whose keys a later one among them has taken over.
func SealedAmong(names []string) map[string]bool {
	byTopic, sealed := map[string][]Segment{}, map[string]bool{}
	for _, name := range names {
		if s, ok := ParseSegment(name); ok {
			byTopic[s.Topic] = append(byTopic[s.Topic], s)
		}
	}
	for _, segments := range byTopic {
		for _, s := range segments {
			if slices.ContainsFunc(segments, s.SucceededBy) {
				sealed[s.String()] = true
			}
		}
	}
	return sealed
}

// PartName returns a partition's index or a segment's START-END-ID, and "" for any other name.
func PartName(name string) string {
	if IsSegment(name) {
		return path.Base(name)
	}
	if topic, index := CutPartition(name); topic != "" {
		return strconv.Itoa(index)
	}
	return ""
}

// PartNoun returns what the parts of a topic are called.
func PartNoun(topic string) string {
	if IsScalable(topic) || IsSegment(topic) {
		return "segment"
	}
	return "partition"
}

// IsStored reports whether a topic or a part that a broker serves has ledgers.
func IsStored(name string) bool { return strings.HasPrefix(name, "persistent://") || IsSegment(name) }

// ParentTopic returns the topic that a partition or a segment belongs to, or "" for any other name.
func ParentTopic(name string) string {
	if s, ok := ParseSegment(name); ok {
		return s.Topic
	}
	topic, _ := CutPartition(name)
	return topic
}

// WholeTopic returns the topic of a part, and any other name as it is.
func WholeTopic(name string) string { return cmp.Or(ParentTopic(name), name) }

// BundleWith returns the index of the bundle that has a hash in a namespace, or -1. While a bundle is being split, one
// that has an owner comes first.
func BundleWith(bundles []balance.Bundle, namespace string, hash uint32) int {
	found := -1
	for i := range bundles {
		if b := &bundles[i]; b.Namespace == namespace && (found < 0 || bundles[found].Owner == "") {
			if name, err := event.ParseBundle(b.Name); err == nil && name.Range.Contains(hash) {
				found = i
			}
		}
	}
	return found
}
