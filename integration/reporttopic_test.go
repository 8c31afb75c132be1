//go:build integration

package integration

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/topics"
)

// The report topic is non-persistent, so it vanishes when it is unloaded. It must not come back partitioned. Its
// messages are compressed, tombstones included.
func TestReportTopicSurvivesAnUnload(t *testing.T) {
	full(t)
	c := pool.Get(t, harness.Options{Manager: harness.Modular, Brokers: 1,
		Conf: map[string]string{"allowAutoTopicCreationType": "partitioned"}})
	log := connect(t, c)
	heard := hearTopic(t, log, topics.LocalBrokerData)
	pub, err := log.Publisher(t.Context(), topics.LocalBrokerData, topics.PublishOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, payload := range []string{strings.Repeat("report", 1000), "", "after a tombstone"} {
		harness.Eventually(t, time.Minute, "the message arrives", func(ctx context.Context) error {
			if _, err := pub.Publish(ctx, "broker", []byte(payload)); err != nil {
				return err
			}
			if m, _ := heard.get("broker"); string(m.Payload) != payload {
				return fmt.Errorf("the last one has %d bytes, want %d", len(m.Payload), len(payload))
			}
			return nil
		})
		var metadata struct{ Partitions int }
		path := "/admin/v2/" + strings.Replace(topics.LocalBrokerData, "://", "/", 1) + "/partitions"
		if err := c.Get(t.Context(), path, &metadata); err != nil || metadata.Partitions != 0 {
			t.Fatalf("%d partitions, %v", metadata.Partitions, err)
		}
		if err := c.Do(t.Context(), http.MethodPut, "/admin/v2/namespaces/pulsar/system/unload", nil); err != nil {
			t.Fatal(err)
		}
	}
}
