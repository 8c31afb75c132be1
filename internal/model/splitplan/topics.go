package splitplan

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// readTimeout bounds how long reading topic statistics can delay a cycle.
const readTimeout = 5 * time.Second

// Request names the statistics that the planner needs. The zero value asks for nothing.
type Request struct {
	Brokers, Namespaces []string
}

// Topics answers a Request.
type Topics struct {
	Loads   map[string][]cluster.TopicLoad // by broker, for the requested namespaces
	Bundles map[string][]string            // by namespace, unowned ones included
	Error   string                         // the last failure; what was read is still usable
}

// Read fetches the statistics. It returns nil for an empty request.
func (r Request) Read(ctx context.Context, from cluster.TopicReader) *Topics {
	if len(r.Brokers) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	t := &Topics{Loads: map[string][]cluster.TopicLoad{}, Bundles: map[string][]string{}}
	for _, namespace := range r.Namespaces {
		var err error
		if t.Bundles[namespace], err = from.Bundles(ctx, namespace); err != nil {
			t.Error = fmt.Sprintf("bundles of %s: %v", namespace, err)
		}
	}
	for _, broker := range r.Brokers {
		loads, err := from.TopicLoads(ctx, broker)
		if err != nil {
			t.Error = fmt.Sprintf("topics of %s: %v", broker, err)
		}
		for _, l := range loads {
			if slices.Contains(r.Namespaces, l.Namespace) {
				t.Loads[broker] = append(t.Loads[broker], l)
			}
		}
	}
	return t
}
