package doctor

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
)

// Findings about where and how long the system topics are stored.
var (
	SharedSystem = plan.Code{ID: "SYSTEM_NAMESPACE_SHARED",
		Template: "pulsar/system lists the clusters {clusters}, which is normal with a shared configuration store; " +
			"keep the list, because a cluster that is not on it rejects lookups there"}
	Retained = plan.Code{ID: "RETENTION_KEEPS_HISTORY",
		Template: "retention (time {time}, size {size}) keeps superseded records that Ballast never reads"}
	SmallMessages = plan.Code{ID: "MAX_MESSAGE_SIZE_LOW",
		Template: "maxMessageSize is {size} bytes, below the {needed} that Ballast's records are sized for: " +
			"a plan whose record is rejected is not executed"}
)

// Retention is the policy that applies to a topic. -1 is unlimited, and 0 in either field disables retention.
type Retention struct{ Minutes, MB int64 }

const (
	neededMessageSize = 5 << 20 // bytes; Pulsar's default
	// Retention within either of these limits is reported, but not as a warning.
	modestMinutes = 7 * 24 * 60
	modestMB      = 10 << 10
)

func (c *checker) replication() {
	if c.NoSystem {
		c.add(Replication, Error, "pulsar/system", NoSystem.Because(),
			"create it: pulsar-admin namespaces create pulsar/system")
	}
	if len(c.Replicated) > 1 {
		c.add(Replication, Info, "pulsar/system", SharedSystem.Because(plan.S("clusters", strings.Join(c.Replicated, ", "))),
			"")
	}
	for topic, clusters := range c.Replicators {
		c.add(Replication, Error, topic, ReplicatedSpace.Because(plan.S("clusters", strings.Join(clusters, ", ")),
			plan.S("cluster", c.Cluster)),
			"upgrade Pulsar: 4.2 does not replicate this topic. Do not remove clusters from pulsar/system")
	}
	c.fine(Replication, "no load or ownership topic is replicated")
}

func (c *checker) storage() {
	names := map[Retention][]string{}
	for _, topic := range slices.Sorted(maps.Keys(c.Retention)) {
		if r := c.Retention[topic]; r.Minutes != 0 && r.MB != 0 {
			names[r] = append(names[r], topic[strings.LastIndexByte(topic, '/')+1:])
		}
	}
	for r, topics := range names {
		severity := Warning
		if r.Minutes > 0 && r.Minutes <= modestMinutes || r.MB > 0 && r.MB <= modestMB {
			severity = Info
		}
		c.add(Storage, severity, strings.Join(topics, ", "),
			Retained.Because(plan.S("time", limit(r.Minutes, " minutes")), plan.S("size", limit(r.MB, " MB"))),
			"disable it for each of these topics once it exists: "+
				"pulsar-admin topicPolicies set-retention --time 0 --size 0 persistent://pulsar/system/TOPIC")
	}
	smallest, broker := neededMessageSize, ""
	for _, id := range slices.Sorted(maps.Keys(c.Configs)) {
		if size, err := strconv.Atoi(c.Configs[id]["maxMessageSize"]); err == nil && size < smallest {
			smallest, broker = size, id
		}
	}
	if broker != "" {
		c.add(Storage, Warning, broker, SmallMessages.Because(plan.N("size", smallest), plan.N("needed", neededMessageSize)),
			"raise maxMessageSize on all brokers; small clusters stay far below the limit")
	}
	c.fine(Storage, "retention and maxMessageSize suit Ballast's topics")
}

func limit(n int64, unit string) string {
	if n < 0 {
		return "unlimited"
	}
	return strconv.FormatInt(n, 10) + unit
}
