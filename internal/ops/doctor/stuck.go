package doctor

import "github.com/ballast-lb/ballast/balance/plan"

// PartlyChecked says that doctor had to search for stuck topics by itself.
var PartlyChecked = plan.Code{ID: "TOPICS_PARTLY_CHECKED",
	Template: "without a leader, only subscriptions and writes were checked for stuck topics; " +
		"fenced topics, topics that do not load and absent clients were not"}

// stuck reports the topics that are stuck, and what was not swept.
func (c *checker) stuck() {
	const runbook = `see "PulsarTopicStuck" in docs/runbooks.md`
	advice := "ballast log --kind incident names the incident that has its statistics; " + runbook
	gap, gapAdvice := Warning,
		"allow Ballast to read the broker's statistics and those of its topics, and to consume from them"
	if c.SweptOnce { // a single attempt can fail for a passing reason
		advice = "save its pulsar-admin topics stats and stats-internal for a bug report first; " + runbook
		gap, gapAdvice = Info, "run doctor again"
		c.add(Load, OK, "", PartlyChecked.Because(), "ballast run watches for all kinds")
	}
	for _, f := range c.Stuck {
		c.add(Load, Error, f.Broker, f.Reason(), advice)
	}
	for _, x := range c.SweepGaps {
		c.add(Load, gap, x.Broker, x.Why, gapAdvice)
	}
}
