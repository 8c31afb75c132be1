package brokerwatch

import (
	"maps"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestABundlesBatchSizeIsItsMessagesOverItsEntries(t *testing.T) {
	listed := func(bundle string, messages, batch float64) *topic {
		return &topic{ActiveTopic: cluster.ActiveTopic{Bundle: bundle, Rates: cluster.Rates{2: messages},
			Profile: cluster.TopicProfile{Batch: batch}}}
	}
	got := batchesOf([]*topic{listed("mixed", 900, 9), listed("mixed", 100, 1), listed("mixed", 5000, 0),
		listed("no consumers", 100, 0), listed("idle", 0, 4)})
	if want := map[string]float64{"mixed": 5}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
