package doctor

import (
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/advise"
)

// TransfersLeakWrites is a fault of Pulsar that a broker setting avoids.
var TransfersLeakWrites = plan.Code{ID: "TRANSFERS_LEAK_WRITES",
	Template: "before Pulsar {releases}, a transfer can leave a busy client's connection to its source paused " +
		"for good; {ballast}"}

// transfers warns unless Ballast can keep its own moves from causing that fault.
func (c *checker) transfers() {
	leaks := func(id string) bool {
		version := c.Version
		for i := range c.Brokers {
			if b := &c.Brokers[i]; b.ID == id && b.Version != "" {
				version = b.Version
			}
		}
		config := c.Configs[id]
		return strings.Contains(config["loadManagerClassName"], "Extensible") &&
			advise.LeaksWrites(version, config[advise.MultiPhaseKey])
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(c.Configs)), leaks) {
		return
	}
	// A cluster with Pulsar's defaults has this finding, so it must not raise the severity.
	severity, ballast := OK, "with --take-over, Ballast avoids that in its own moves"
	switch {
	case c.effective(advise.TransactionsKey) != "false":
		severity, ballast = Warning, "Ballast cannot avoid that while transactions are enabled"
	case c.Crash != nil && c.Crash.Obstacle != "":
		severity, ballast = Warning, "Ballast may not avoid that here: "+c.Crash.Obstacle
	}
	why := TransfersLeakWrites.Because(plan.S("releases", advise.CompletedWrites.Releases()), plan.S("ballast", ballast))
	c.add(Configuration, severity, advise.MultiPhaseKey, why,
		"upgrade to Pulsar "+strings.Join(advise.CompletedWrites.Since, ", ")+" or later, or set "+advise.MultiPhaseKey+
			"=false and restart the brokers")
}
