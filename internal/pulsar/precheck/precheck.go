// Package precheck runs the checks between a plan and its moves.
//
// A plan is made from a snapshot, which holds only what is cheap to know about every bundle. Some facts take a request
// per topic, or age within seconds: whether a bundle uses transactions, what a move costs its clients, whether its
// policies have changed, and whether its destination is healthy. They are read when a move is about to start.
//
// A checkpoint gathers these facts, protects the readers, and has package admission judge every request of the mover.
// What it has found reaches the engine with the move's outcome or the next snapshot, so that the next plan avoids the
// same refusal. A dry run previews the same checks.
//
// No check can warn of redeliveries beyond managedLedgerMaxBatchDeletedIndexToPersist, because Pulsar's statistics do
// not show partly acknowledged batches.
package precheck

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/retention"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// Cluster is what the checks know of a cluster.
type Cluster struct {
	Admin        *admin.Client     // for previews, warnings and topic losses; nil in a simulation
	Runtime      map[string]string // the brokers' configuration
	Extensible   bool
	LosesCommits bool // an unload risks advise.CommitsCanBeLost
	Protection   advise.Protection
	Readers      *retention.Keeper // nil in a simulation
	// Accepted returns the harms that the settings accept in a namespace; may be nil.
	Accepted func(namespace string) []plan.Waiver
	PlanLife time.Duration // how long after its plan a move can start
	Logger   *slog.Logger
}

// Readers are what a service's checks read from. A check whose reader is nil is left out.
type Readers struct {
	Clock    cluster.Clock
	Topics   Inspector
	Policies *admin.Cache
	Health   *brokerwatch.HealthMonitor
	// Destinations checks a broker before it receives bundles. It needs Health.
	Destinations brokerwatch.HealthCheck
	// Ahead owns the checks of bundles ahead of their moves, which run while Leads returns true.
	Ahead *fetch.Group
	Leads func() bool
	// Transactions is set once Policies shows that they are enabled.
	Transactions *atomic.Bool
}

// Install makes a service check its moves.
func (c *Cluster) Install(s *leader.Service, r Readers) {
	k := c.newChecks(r.Topics, r.Clock, s.Engine, false)
	k.policies, k.clients = r.Policies, r.Health
	if r.Destinations != nil {
		k.destinations = vet(s, r.Health, r.Destinations, r.Clock)
		s.OutageAt = k.destinations.outageAt
	}
	if p := k.transactions; p != nil {
		p.ahead.reads, p.ahead.leads = r.Ahead, r.Leads
		p.ahead.all = func() bool { return s.TakeOver } // callers set it after Install
		if r.Policies != nil {
			s.Cluster = configWatch{r.Policies, p, r.Transactions}
		}
	}
	if k.harms != nil && r.Ahead != nil {
		k.harms.early.reads = r.Ahead
		k.survey = &survey{harmFinder: k.harms, reads: r.Ahead, leads: r.Leads, searched: map[string]time.Time{}}
	}
	k.install(s)
}
