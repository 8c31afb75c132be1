package operate

import (
	"context"
	"fmt"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// UnloadTopic is the unload of one persistent topic or partition, which leaves its bundle with its owner.
func (l *Live) UnloadTopic(ctx context.Context, name string, why plan.Reason) ([]plan.Decision, []plan.LeftOut, error) {
	topic, _ := event.Topic(name)
	if !strings.HasPrefix(topic, "persistent://") {
		return nil, nil, fmt.Errorf("--topic-only needs a persistent topic, such as tenant/namespace/topic, not %q", name)
	}
	if cluster.PartitionedTopic(topic) == "" {
		if n, err := l.Admin.PartitionsOf(ctx, topic); err != nil {
			return nil, nil, err
		} else if n > 0 {
			return nil, nil, fmt.Errorf("%s is partitioned: name one partition, such as %[1]s-partition-0", name)
		}
	}
	bundle, err := l.Admin.BundleOf(ctx, topic)
	if err != nil {
		return nil, nil, err
	}
	b, owned, err := l.owned(ctx, bundle)
	if err != nil || !owned {
		return nil, []plan.LeftOut{{Bundle: bundle, Why: nobodyOwns.Because()}}, err
	}
	d := l.decision(plan.Unload, bundle, b.Owner, "", why)
	d.Topic, d.Topics, d.Throughput, d.MsgRate = topic, 1, 0, 0
	return []plan.Decision{d}, nil, nil
}

// commandFor returns the command that executes a plan. A leader that knows no Decision.Topic must not accept one.
func commandFor(decisions []plan.Decision) string {
	if len(decisions) > 0 && decisions[0].Topic != "" {
		return engine.CommandUnloadTopic
	}
	return engine.CommandMove
}
