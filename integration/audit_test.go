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
	"github.com/ballast-lb/ballast/integration/traffic"
)

// A dispatch limit keeps the messages of two topics from their consumers, and one of the two backlogs is deleted. The
// audit reports that topic's messages as lost, and the other's as undelivered.
func TestAuditTellsLostFromUndelivered(t *testing.T) {
	full(t)
	c := pool.Get(t, evenModular())
	ns := c.CreateNamespace(t, 1)
	admin := func(method, path string, body any) {
		if err := c.Do(t.Context(), method, "/admin/v2/"+path, body); err != nil {
			t.Error(err)
		}
	}
	limit := "namespaces/" + ns + "/subscriptionDispatchRate"
	admin(http.MethodPost, limit,
		map[string]int{"dispatchThrottlingRateInMsg": 1, "dispatchThrottlingRateInByte": -1, "ratePeriodInSecond": 1})
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), Rate: 8})
	load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Drain: time.Second})
	load.AwaitFlow(t)
	harness.Eventually(t, time.Minute, "both topics have a backlog", func(context.Context) error {
		for _, topic := range load.Report().Topics {
			if len(topic.Missing) < 8 {
				return fmt.Errorf("%s has %d messages", topic.Topic.Name, len(topic.Missing))
			}
		}
		return nil
	})
	load.SetLoad(0)
	admin(http.MethodPost, strings.Replace(layout[0].Name, "://", "/", 1)+"/subscription/traffic-0/skip_all", nil)
	report := load.Stop(t)
	if lossy := report.Topics[0]; lossy.Lost() == 0 || lossy.Unchecked > 0 {
		t.Errorf("the topic without a backlog: %+v, want lost messages", lossy)
	}
	if late := report.Topics[1]; late.Undelivered == 0 || late.Lost()+late.Unchecked > 0 {
		t.Errorf("the topic with a backlog: %+v, want only undelivered messages", late)
	}
}
