package doctor

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/culprit"
)

// UnusedOverride is a capacity override that applies to no broker.
var UnusedOverride = plan.Code{ID: "CAPACITY_OVERRIDE_UNUSED",
	Template: "ballastCapacityOverridesFile names {broker}, which is not registered"}

// BrokerOverloaded is a broker above the overload threshold.
var BrokerOverloaded = plan.Code{ID: "BROKER_ABOVE_THRESHOLD",
	Template: "{resource} is at {utilization:%} (limit {limit:%})"}

// How soon Ballast sees a surge.
var (
	SlowStatistics = plan.Code{ID: "STATISTICS_INTERVAL_LONG",
		Template: "brokers update their statistics every {seconds}s; only surge sampling sees a change sooner"}
	SamplingFails = plan.Code{ID: "SURGE_SAMPLING_LIMITED",
		Template: "only a surge of a broker's watched topics can be seen before its next statistics: {error}"}
)

// recommendedInterval is the statsUpdateFrequencyInSecs to advise. docs/benchmarks.md has its cost.
const recommendedInterval = 15

func (c *checker) surges() {
	const key = "statsUpdateFrequencyInSecs"
	if seconds, err := strconv.Atoi(c.effective(key)); err == nil && seconds > recommendedInterval {
		c.add(Configuration, Info, key, SlowStatistics.Because(plan.N("seconds", seconds)), fmt.Sprintf(
			"set it to %d with the next broker restart; with 2,000 topics that costs under 1%% of a core", recommendedInterval))
	}
	if c.NoCPUTime != "" {
		c.add(Configuration, Info, "ballastSurgeSampling", SamplingFails.Because(plan.S("error", c.NoCPUTime)),
			"allow GET /admin/v2/broker-stats/mbeans, and start brokers with the --add-opens options of bin/pulsar")
	}
}

// blaming adds the topic or namespace behind a broker's trouble to some advice, and what helps with that.
func blaming(advice string, f *culprit.Finding) string {
	if f.Culprit() != nil {
		advice += ". " + f.Headline()
	}
	if f != nil && f.Advice != nil {
		advice += " " + f.Advice.Sentences()
	}
	return advice
}

func (c *checker) load() {
	c.stuck()
	c.delays()
	c.capacities()
	for _, o := range c.Overloads {
		c.add(Load, Warning, o.Broker, BrokerOverloaded.Because(plan.S("resource", o.Resource),
			plan.N("utilization", o.Utilization), plan.N("limit", o.Limit)), blaming(o.Remedy.Text, o.Culprit))
	}
	seen := map[[2]string]bool{}
	for _, why := range c.Blind {
		broker := ""
		if i := slices.IndexFunc(why.Numbers, func(n plan.Number) bool { return n.Name == "broker" }); i >= 0 {
			broker = why.Numbers[i].Text
		}
		if key := [2]string{why.Code, broker}; !seen[key] && c.Silent[broker] == "" {
			seen[key] = true
			c.add(Load, Error, broker, why,
				"check the brokers' logs and ballast brokers; Ballast cannot balance load that it cannot measure")
		}
	}
	for _, id := range c.Overridden {
		if id != "*" && !slices.ContainsFunc(c.Brokers, func(b balance.Broker) bool { return b.ID == id }) {
			c.add(Load, Warning, id, UnusedOverride.Because(plan.S("broker", id)),
				"use the id that ballast brokers -o wide prints; ignore this if the broker is temporarily down")
		}
	}
	if len(c.Blind) == 0 && len(c.Silent) == 0 && c.Outside == "" {
		c.fine(Load, "load data is readable and consistent, and no broker is overloaded")
	}
}
