package connect

import (
	"context"
	"strconv"

	"github.com/ballast-lb/ballast/topics/event"
)

// compactionThreshold is how many bytes a topic of the system namespace grows by before its broker compacts it. Every
// reader that starts must read up to this much beyond the compacted records.
const compactionThreshold = 1 << 20

// spaceCompactions sets compactionThreshold on the system namespace, unless the operator has chosen a threshold.
// Without one, brokers rewrite every topic there that has a new message, each minute (Pulsar:
// PersistentTopic.checkCompaction). A topic policy would be narrower, but clusters can disable those.
//
// A failure costs the brokers only CPU, so it is logged and the result is always nil.
func (c *Cluster) spaceCompactions(ctx context.Context) error {
	if bytes, _ := strconv.ParseInt(c.Runtime["brokerServiceCompactionThresholdInBytes"], 10, 64); bytes > 0 {
		return nil
	}
	set, err := c.Admin.DefaultCompactionThreshold(ctx, event.SystemNamespace, compactionThreshold)
	if set {
		c.Logger.Info("set a compaction threshold", "namespace", event.SystemNamespace, "bytes", compactionThreshold)
	} else if err != nil && ctx.Err() == nil {
		c.Logger.Info("cannot set a compaction threshold; brokers may compact Ballast's topics every minute",
			"namespace", event.SystemNamespace, "error", err)
	}
	return nil
}
