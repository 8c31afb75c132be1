package cluster

import (
	"errors"
	"strings"
)

// ErrNoNonPersistent is wrapped by the error of a request that is not sent, because its non-persistent topic name could
// leave a bundle without an owner.
var ErrNoNonPersistent = errors.New("non-persistent topics cannot be used")

// Unstored reports whether a topic exists only in its broker's memory. A partition of a non-persistent topic is created
// again from the topic's metadata (Pulsar: BrokerService.isAllowAutoTopicCreationAsync).
func Unstored(topic string) bool {
	return strings.HasPrefix(topic, "non-persistent://") && ParentTopic(topic) == ""
}
