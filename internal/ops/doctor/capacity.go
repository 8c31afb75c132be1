package doctor

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Doubts about the capacity that brokers report.
var (
	CapacityOverstated = plan.Code{ID: "CAPACITY_OVERSTATED",
		Template: "its clients had to wait at {observed}, but the {resource} limit that it reports is {reported}"}
	NICUnverified = plan.Code{ID: "NIC_SPEED_UNVERIFIED",
		Template: "the NIC speed of {brokers}, such as {broker}, is {speed}, so a full link may look idle"}
)

const (
	nicSpeedKey = "loadBalancerOverrideBrokerNicSpeedGbps"
	// virtualNIC is the speed, in kbit/s, that a pod's virtual interface claims whatever its link can carry.
	virtualNIC = 10e6
)

// delays reports the brokers whose clients are waiting.
func (c *checker) delays() {
	for _, d := range c.Delays {
		advice := "run ballast plan to see the moves that relieve it, or what blocks them"
		if d.Why.Code != delay.Delayed.ID || d.Cause == loadstate.CauseUnknown {
			advice = "see \"Clients are waiting\" in docs/troubleshooting.md"
		}
		c.add(Load, Warning, d.Broker, d.Why, blaming(advice, d.Culprit))
	}
	for _, a := range c.Applications {
		c.add(Load, Info, a.Broker, a.Why, "check the consumers and the rate limits of those topics")
	}
}

// capacities reports the limits that brokers have shown, and questions the NIC speeds that nothing confirms.
func (c *checker) capacities() {
	doubted := map[string][]string{}
	for i := range c.Brokers {
		b := &c.Brokers[i]
		if l := c.Limits[b.ID]; l != nil && l.Kind != loadstate.LimitPresumed {
			c.overstated(b.ID, l)
		} else if speed := c.doubtfulNIC(b); speed != "" {
			doubted[speed] = append(doubted[speed], b.ID)
		}
	}
	for speed, ids := range doubted {
		advice := "set the real speed with " + nicSpeedKey + " on the brokers, or in ballastCapacityOverridesFile"
		if carried := c.Carried[ids[0]]; carried >= 1e6 {
			advice += ". The link of " + ids[0] + " has carried at least " + new(loadreport.ObservedLimit).Amount(carried)
		}
		c.add(Load, Info, ids[0], NICUnverified.Because(plan.S("brokers", units.Count(len(ids), "broker")),
			plan.S("broker", ids[0]), plan.S("speed", speed)), advice)
	}
}

func (c *checker) overstated(broker string, l *loadreport.ObservedLimit) {
	reported := "unknown"
	if l.Reported > 0 {
		reported = l.Amount(l.Reported)
	}
	fix := fmt.Sprintf(`{%q: {"cpu": %.0f}}`, broker, 100*l.Value)
	if l.Resource == loadreport.LimitOfNetwork {
		fix = fmt.Sprintf(`{%q: {"bandwidthIn": %.0f, "bandwidthOut": %.0[2]f}}, or set %s=%.3g on the broker`,
			broker, l.Value/1000, nicSpeedKey, l.Value/1e9)
	}
	lasting := " To keep it, add to ballastCapacityOverridesFile " + fix
	if l.Kind == loadstate.LimitDegraded {
		lasting = " It has carried more before, so check its host and its link."
	} else if l.Kind == loadstate.LimitCurrent {
		lasting = ""
	}
	c.add(Load, Warning, broker, CapacityOverstated.Because(plan.S("observed", l.Amount(l.Value)),
		plan.S("resource", l.Resource), plan.S("reported", reported)),
		"if the limit is wrong or its cause is fixed, run ballast resume --forget-limit "+broker+
			`, or press "Forget the limit" on the broker's page. `+l.Origin+lasting)
}

// doubtfulNIC describes a broker's NIC speed if it is neither credible nor overridden, and is otherwise empty.
func (c *checker) doubtfulNIC(b *balance.Broker) string {
	own, named := c.Capacities[b.ID]
	if !named {
		own = c.Capacities["*"]
	}
	setting := strings.TrimSuffix(strings.TrimPrefix(c.Configs[b.ID][nicSpeedKey], "Optional["), "]")
	gbps, _ := strconv.ParseFloat(setting, 64) // anything else means that it is not set
	switch u, reports := b.Resources(); {
	case !reports, gbps > 0, own.BandwidthIn > 0, own.BandwidthOut > 0:
		return ""
	case b.Estimated, u.BandwidthOut.Limit <= 0:
		return "unknown"
	case u.BandwidthOut.Limit == virtualNIC:
		return "exactly 10 Gbit/s, which virtual interfaces report by default"
	}
	return ""
}
