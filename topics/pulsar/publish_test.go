//go:build integration

package pulsar

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

// See TestLibraryRevivesProducers.
func TestPublisherClosedWhileReconnectingReleasesItsTopic(t *testing.T) {
	c, topic := realCluster(t), testTopic("persistent")
	gate := newGate(t, strings.Split(strings.TrimPrefix(c.service, "pulsar://"), ",")[0])
	log := cluster{"pulsar://" + gate.address, c.admin}.open(t)
	c.must(t, http.MethodPut, adminPath(topic), "")
	p, err := log.Publisher(t.Context(), topic, topics.PublishOptions{Exclusive: true})
	if err != nil {
		t.Fatal(err)
	}
	gate.shut <- true
	c.unload(t, topic)
	time.Sleep(time.Second) // the library starts a lookup
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	gate.shut <- false
	time.Sleep(2 * time.Second) // the closed producer reconnects
	ctx, cancel := context.WithTimeout(t.Context(), log.options.OperationTimeout)
	defer cancel()
	if _, err := log.Publisher(ctx, topic, topics.PublishOptions{Exclusive: true, Wait: true}); err != nil {
		t.Errorf("the closed publisher still holds the topic: %v", err)
	}
}
