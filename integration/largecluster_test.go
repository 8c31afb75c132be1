//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/model/topicrank"
)

// Three brokers have 6,000 topics with a producer and a consumer each. Any subtest can be selected.
func TestTopicsOfALargeCluster(t *testing.T) {
	full(t)
	const namespaces, perNamespace = 30, 200
	o := stuckOptions(harness.Modular, 3)
	o.HeapMiB, o.Conf[sheddingEnabled], o.Conf["loadBalancerAutoBundleSplitEnabled"] = 1024, "false", "false"
	r := startStuckRun(t, o, []*stuckCase{{fault: harness.LostRead, subscriptionType: "Shared", quiet: true}})
	var layout traffic.Layout
	for range namespaces {
		ns := r.c.CreateNamespace(t, 3)
		r.c.Place(t, ns, r.c.Brokers()...)
		layout = append(layout, traffic.MustLayout(t, traffic.Shape{Bundles: r.c.Bundles(t, ns),
			TopicsPerBundle: (perNamespace + 2) / 3, Rate: perNamespace / 60.0})...)
	}
	traffic.Start(t, r.c.ServiceURL(), layout, traffic.Options{}).AwaitFlow(t)
	r.leader = governWithRemedies(t, r.c)
	harness.Eventually(t, 3*time.Minute, "all topics are listed", func(context.Context) error {
		var list topicrank.List
		out, log, _ := run(t, r.c, "topics", "--limit", "1", "-o", "json")
		if err := json.Unmarshal([]byte(out), &list); err != nil || list.Sum.Producers < len(layout) {
			time.Sleep(5 * time.Second)
			return fmt.Errorf("%v: %s%s", err, out, log)
		}
		return nil
	})
	for name, args := range map[string][]string{"list": {"topics"}, "clients": {"topics", layout[0].Name}} {
		t.Run(name, func(t *testing.T) {
			for range 3 {
				begun := time.Now()
				if out, log, code := run(t, r.c, args...); code != 0 {
					t.Errorf("exit code %d: %s%s", code, out, log)
				}
				took := time.Since(begun)
				harness.Target(t, "answered after, s", seconds(took), "at most 5", took <= 5*time.Second)
			}
		})
	}
	t.Run("stuck", func(t *testing.T) {
		r.stickAll(t)
		r.check(t)
	})
}
