package harness

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/topics/event"
)

// Partitioned is a partitioned topic that has a namespace to itself.
type Partitioned struct {
	Namespace  string
	Topic      string   // with its scheme
	Partitions []string // in the order of their bundles
}

// CreatePartitioned creates a namespace of the given name, and in it a topic with the same number of partitions in
// each bundle. The namespace is deleted when the cluster is restored after the test.
func (c *Cluster) CreatePartitioned(t testing.TB, name string, bundles, perBundle int) Partitioned {
	t.Helper()
	p := Partitioned{Namespace: tenant + "/" + name}
	p.Topic = "persistent://" + p.Namespace + "/events"
	for i := range bundles * perBundle {
		p.Partitions = append(p.Partitions, fmt.Sprintf("%s-partition-%d", p.Topic, i))
	}
	slices.SortFunc(p.Partitions, func(a, b string) int { return cmp.Compare(event.TopicHash(a), event.TopicHash(b)) })
	boundaries := []string{"0x00000000"}
	for i := perBundle; i < len(p.Partitions); i += perBundle {
		below, above := event.TopicHash(p.Partitions[i-1]), event.TopicHash(p.Partitions[i])
		boundaries = append(boundaries, fmt.Sprintf("0x%08x", above-(above-below)/2))
	}
	c.mu.Lock()
	c.namespaces = append(c.namespaces, p.Namespace)
	c.mu.Unlock()
	c.putNamespace(t, p.Namespace, map[string]any{"numBundles": bundles, "boundaries": append(boundaries, "0xffffffff")})
	Eventually(t, time.Minute, "creating "+p.Topic, func(ctx context.Context) error {
		err := c.Do(ctx, http.MethodPut, "/admin/v2/persistent/"+p.Namespace+"/events/partitions", len(p.Partitions))
		if status(err) == http.StatusConflict { // from an attempt whose answer was lost
			return nil
		}
		return err
	})
	return p
}
