package connect

import (
	"strings"

	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/pulsar/precheck"
)

// Checks returns the checks before a move, with their previews and warnings for commands.
func (c *Cluster) Checks() *precheck.Cluster {
	checks := &precheck.Cluster{Admin: c.Admin, Runtime: c.Runtime, Extensible: c.Extensible(),
		LosesCommits: c.LosesCommits(), Protection: c.Protection(), PlanLife: planLife, Logger: c.Logger,
		Accepted: c.Settings.Ballast.AcceptedHarms}
	if c.Admin != nil {
		checks.Readers = c.Retention()
	}
	return checks
}

// Protection returns which namespaces are pinned where transactions are enabled. Extensible needs no protection.
func (c *Cluster) Protection() advise.Protection {
	if c.Extensible() {
		return advise.Protection{}
	}
	p := advise.ProtectionOf(c.Settings.Ballast.BallastProtectTransactions)
	p.NoExclusions = c.LosesCommits() && !advise.CanExclude(c.Runtime)
	p.Simple = strings.HasSuffix(c.Class, ".SimpleLoadManagerImpl")
	p.StrayHints = !advise.HintsPerBundle.In(c.Version) // also true wherever advise.MixesListeners is
	return p
}

// LosesCommits reports whether any unload in this cluster risks advise.CommitsCanBeLost.
func (c *Cluster) LosesCommits() bool {
	return advise.LosesCommits(c.Runtime["transactionCoordinatorEnabled"], c.Extensible())
}
