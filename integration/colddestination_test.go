//go:build integration

package integration

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

// Before Pulsar 4.2, a broker that has not cached a namespace's policies can block its only metadata thread for a
// minute when it is asked for a backlog there. A move to such a broker must not do that.
func TestMoveKeepsAColdDestinationResponsive(t *testing.T) {
	full(t)
	c := pool.Fresh(t, harness.Options{Brokers: 2, Conf: map[string]string{"topicLevelPoliciesEnabled": "false",
		"loadBalancerSheddingEnabled": "false", "metadataStoreSessionTimeoutMillis": "120000"}})
	source, cold := c.Brokers()[0], c.Brokers()[1]
	cold.Stop(t)
	moved, asked := c.CreateNamespace(t, 1), c.CreateNamespace(t, 1)
	c.Place(t, moved, source)
	bundle := c.Bundles(t, moved)[0]
	cold.Start(t)

	// metadataRead times a request that no cache can answer.
	metadataRead := func() time.Duration {
		begun := time.Now()
		harness.Eventually(t, 3*time.Minute, cold.Name+" reads the metadata store", func(ctx context.Context) error {
			err := cold.Get(ctx, "/admin/v2/tenants/absent-"+rand.Text(), nil)
			if err == nil || !strings.Contains(err.Error(), "does not exist") {
				return fmt.Errorf("it answered %v", err)
			}
			return nil
		})
		return time.Since(begun)
	}
	command(t, c, 0, "move", bundle, "--to", cold.ID, "--execute")
	took := metadataRead()
	if harness.Figure(t, "metadata read after a move, s", seconds(took)); took > 20*time.Second {
		t.Errorf("the destination could not read metadata for %v", took)
	}

	if !harness.Measuring() { // the rest only measures Pulsar's fault, which takes a minute
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	t.Log("backlog request:", cold.Get(ctx, "/admin/v2/persistent/"+asked+"/absent/backlog", nil))
	harness.Figure(t, "metadata read after a backlog request, s", seconds(metadataRead()))
}
