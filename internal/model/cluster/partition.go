package cluster

import (
	"cmp"
	"strconv"
	"strings"
)

// CutPartition splits the name of a partition into its topic and its index. The topic is "" for any other name.
func CutPartition(name string) (topic string, index int) {
	const infix = "-partition-"
	at := strings.LastIndex(name, infix)
	if at < 0 {
		return "", 0
	}
	n, err := strconv.ParseUint(name[at+len(infix):], 10, 30)
	if err != nil {
		return "", 0
	}
	return name[:at], int(n)
}

// PartitionedTopic returns the name of the topic that a partition belongs to, or "" if it is no partition.
func PartitionedTopic(name string) string {
	topic, _ := CutPartition(name)
	return topic
}

// WithoutPartition returns the name of a partition's topic, and any other name as it is.
func WithoutPartition(name string) string { return cmp.Or(PartitionedTopic(name), name) }
