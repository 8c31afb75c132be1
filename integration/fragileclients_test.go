//go:build integration

package integration

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"

	"github.com/ballast-lb/ballast/integration/harness"
)

// fragileTopic has clients that an unload would harm.
type fragileTopic struct {
	topic string
	works func() error
}

func post(t *testing.T, c *harness.Cluster, path string, body any) {
	t.Helper()
	if err := c.Do(t.Context(), http.MethodPost, "/admin/v2/"+path, body); err != nil {
		t.Fatal(err)
	}
}

func newProducer(t *testing.T, pulsar client.Client, o client.ProducerOptions) client.Producer {
	t.Helper()
	o.DisableBatching = true
	producer, err := pulsar.CreateProducer(o)
	if err != nil {
		t.Fatal(err)
	}
	return producer
}

func topicOn(t *testing.T, c *harness.Cluster, owner *harness.Broker) string {
	ns := c.CreateNamespace(t, 1)
	c.Place(t, ns, owner)
	return "persistent://" + ns + "/t"
}

func sendNumber(t *testing.T, producer client.Producer, n int) error {
	_, err := producer.Send(t.Context(), &client.ProducerMessage{Payload: []byte(strconv.Itoa(n))})
	return err
}

func rivalProducers(t *testing.T, c *harness.Cluster, owner *harness.Broker) fragileTopic {
	topic := topicOn(t, c, owner)
	holder := newProducer(t, costlyClient(t, c),
		client.ProducerOptions{Topic: topic, ProducerAccessMode: client.ProducerAccessModeExclusive})
	waiting := costlyClient(t, c)
	go func() { // it ends with its client
		_, _ = waiting.CreateProducer(client.ProducerOptions{Topic: topic,
			ProducerAccessMode: client.ProducerAccessModeWaitForExclusive})
	}()
	return fragileTopic{topic, func() error { return sendNumber(t, holder, 1) }}
}

func overLimit(t *testing.T, c *harness.Cluster, owner *harness.Broker) fragileTopic {
	topic := topicOn(t, c, owner)
	path := strings.Replace(topic, "://", "/", 1)
	attachClients(t, c, topic)
	attachClients(t, c, topic)
	post(t, c, path+"/maxConsumersPerSubscription", 1)
	return fragileTopic{topic, func() error {
		var stats struct {
			Subscriptions map[string]struct{ Consumers []struct{} }
		}
		err := c.Get(t.Context(), "/admin/v2/"+path+"/stats", &stats)
		if n := len(stats.Subscriptions["jobs"].Consumers); err == nil && n != 2 {
			return fmt.Errorf("%d of 2 consumers are connected", n)
		}
		return err
	}}
}

func laggingGoReader(t *testing.T, c *harness.Cluster, owner *harness.Broker) fragileTopic {
	const messages = 50
	topic, pulsar := topicOn(t, c, owner), costlyClient(t, c)
	reader, err := pulsar.CreateReader(client.ReaderOptions{Topic: topic, StartMessageID: client.EarliestMessageID()})
	if err != nil {
		t.Fatal(err)
	}
	producer := newProducer(t, pulsar, client.ProducerOptions{Topic: topic})
	for n := range messages {
		if err := sendNumber(t, producer, n); err != nil {
			t.Fatal(err)
		}
	}
	return fragileTopic{topic, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for n := range messages {
			if m, err := reader.Next(ctx); err != nil || string(m.Payload()) != strconv.Itoa(n) {
				return fmt.Errorf("message %d is missing (%v)", n, err)
			}
		}
		return nil
	}}
}
