package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/util/brokername"
)

// Findings about zones.
var (
	ZoneMissing = plan.Code{ID: "ZONE_MISSING",
		Template: "{count} of {total} brokers have no zone: {brokers}"}
	ZoneConflict = plan.Code{ID: "ZONE_CONFLICT",
		Template: "the zone of {brokers} is {claims}; Ballast uses the first"}
	ZoneSingle = plan.Code{ID: "ZONE_SINGLE",
		Template: "all brokers are in zone {zone}, so the cluster cannot survive its loss"}
	ZoneNodesUnread = plan.Code{ID: "ZONE_NODES_UNREAD",
		Template: "the zones of Kubernetes' nodes are unknown: {error}"}
)

// ZoneFacts are the sources of the brokers' zones.
type ZoneFacts struct {
	placement.ZoneSources
	NodesError string // why the nodes could not be read
	Needed     bool   // ballastSurviveZoneLoss is set
}

// zones finds nothing in a cluster without zones, unless a setting needs them.
func (c *checker) zones() {
	if c.Zones == nil || len(c.Brokers) == 0 {
		return
	}
	claims, conflicts, zones := c.Zones.Claims(), map[string][]string{}, map[string]bool{}
	var missing []string
	for _, b := range c.Brokers {
		own := claims[b.ID]
		if len(own) == 0 {
			missing = append(missing, b.ID)
			continue
		}
		zones[own[0].Zone] = true
		if slices.ContainsFunc(own, func(x placement.ZoneClaim) bool { return x.Zone != own[0].Zone }) {
			conflicts[claimsText(own)] = append(conflicts[claimsText(own)], b.ID)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(conflicts)) {
		c.add(Configuration, Warning, "zones", ZoneConflict.Because(brokerList(conflicts[text]), plan.S("claims", text)),
			"give a zone the same name everywhere, or remove the outdated entries")
	}
	if len(missing) > 0 && (len(claims) > 0 || c.Zones.Needed) {
		c.add(Configuration, Warning, "zones", ZoneMissing.Because(plan.N("count", len(missing)),
			plan.N("total", len(c.Brokers)), brokerList(missing)),
			"list them as host:port in a failure domain or in ballastCapacityOverridesFile, or label their nodes with "+
				"topology.kubernetes.io/zone")
	}
	if len(missing) == 0 && len(zones) == 1 {
		severity := Info
		if c.Zones.Needed {
			severity = Warning
		}
		c.add(Configuration, severity, "zones", ZoneSingle.Because(plan.S("zone", claims[c.Brokers[0].ID][0].Zone)),
			"spread the brokers over several zones if they must survive one")
	}
	if len(missing) > 0 && c.Zones.NodesError != "" {
		c.add(Configuration, Info, "zones", ZoneNodesUnread.Because(plan.S("error", c.Zones.NodesError)),
			"if the nodes are in several zones, set ballast.zones.enabled in the chart")
	}
}

func claimsText(claims []placement.ZoneClaim) string {
	parts := make([]string, len(claims))
	for i, x := range claims {
		parts[i] = fmt.Sprintf("%q in %s", x.Zone, x.Source)
	}
	return strings.Join(parts, ", but ")
}

func brokerList(ids []string) plan.Number {
	return plan.S("brokers", strings.Join(slices.SortedFunc(slices.Values(ids), brokername.Natural), ", "))
}
