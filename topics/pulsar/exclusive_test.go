//go:build integration

package pulsar

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

// A terminated topic refuses a producer after reserving itself for it, as a topic on failing storage does.
func TestTopicReservedForNobodyIsFreed(t *testing.T) {
	c, topic := realCluster(t), testTopic("persistent")
	log := c.open(t)
	c.must(t, http.MethodPut, adminPath(topic), "")
	c.must(t, http.MethodPost, adminPath(topic)+"/terminate", "")
	for attempt := range 2 {
		_, err := log.Publisher(t.Context(), topic, topics.PublishOptions{Exclusive: true})
		if err == nil || errors.Is(err, topics.ErrFenced) || !strings.Contains(err.Error(), "erminated") {
			t.Errorf("attempt %d: %v, want the refusal of a terminated topic", attempt+1, err)
		}
	}
}

func TestWaitingPublishersGetTheirTurnAfterAnUnload(t *testing.T) {
	c, topic := realCluster(t), testTopic("persistent")
	log := c.open(t)
	c.must(t, http.MethodPut, adminPath(topic), "")
	holder, err := log.Publisher(t.Context(), topic, topics.PublishOptions{Exclusive: true})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*lineCheck)
	defer cancel()
	turns := make(chan error, 3)
	for range cap(turns) {
		go func() {
			p, err := log.Publisher(ctx, topic, topics.PublishOptions{Exclusive: true, Wait: true})
			if err == nil {
				err = p.Close()
			}
			turns <- err
		}()
	}
	time.Sleep(2 * vacantFor)
	c.unload(t, topic)
	if err := holder.Close(); err != nil {
		t.Error(err)
	}
	for range cap(turns) {
		if err := <-turns; errors.Is(err, context.DeadlineExceeded) { // the broker refuses the first in line
			t.Errorf("a publisher is still waiting: %v", err)
		}
	}
}
