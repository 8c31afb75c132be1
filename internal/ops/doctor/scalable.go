package doctor

import (
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/util/plaintext"
)

// Findings about the subscriptions of scalable topics.
var (
	QueueCanSkip = plan.Code{ID: "SUBSCRIPTION_SKIPS_AT_SPLIT",
		Template: "{subscription} skips messages when Pulsar splits or merges a segment, unless it is registered on the " +
			"topic, which Pulsar does not show"}
	QueueSkips = plan.Code{ID: "SUBSCRIPTION_LACKS_SEGMENT",
		Template: "{subscription} is missing from an active segment, so it will skip that segment's messages"}
	ScalableUnread = plan.Code{ID: "SCALABLE_TOPICS_UNREAD",
		Template: "the subscriptions of the {count} least busy scalable topics were not checked"}
)

// Queue is a subscription of a scalable topic that may not be registered there.
type Queue struct {
	Topic, Subscription string
	Path                string // of the request that registers it
	Missing             bool   // from an active segment
}

func (c *checker) queues() {
	for _, q := range c.Queues {
		severity, code := Info, QueueCanSkip
		if q.Missing {
			severity, code = Warning, QueueSkips
		}
		c.add(Storage, severity, q.Topic, code.Because(plan.S("subscription", q.Subscription)),
			`register it, which is safe to repeat: curl -L -X PUT "$PULSAR_ADMIN_URL"`+
				plaintext.ShellWord(q.Path+"?type=QUEUE"))
	}
	if c.UnreadScalable > 0 {
		c.add(Storage, Info, "", ScalableUnread.Because(plan.N("count", c.UnreadScalable)), "")
	}
}
