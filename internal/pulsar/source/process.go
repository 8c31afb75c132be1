package source

import (
	"context"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
)

// Process describes the process that a view runs in. The zero value is a one-shot command.
type Process struct {
	// Continuous processes observe every few seconds, so an observation leaves slow reads to the next one.
	Continuous bool
	// Standby reports whether another process leads. A standby asks no broker for load data and writes nothing.
	// nil = never.
	Standby func() bool
	// Tracker keeps the load model's time averages and capacity overrides. nil = one without overrides.
	Tracker *loadmodel.Tracker
	// Clients reads brokers' health and client impact. nil = they are not read.
	Clients *brokerwatch.HealthMonitor
	// Watcher adds delays, traffic samples and CPU readings. nil = there are none.
	Watcher *brokerwatch.Watcher
	// Annotate adds what load data does not tell, such as zones, to a snapshot before it is shared. nil = nothing.
	Annotate func(context.Context, *balance.Snapshot)
	// BlindFraction is the fraction of brokers without load data above which nothing moves. 0 = no limit.
	BlindFraction float64
}

func (p Process) withDefaults() Process {
	if p.Standby == nil {
		p.Standby = func() bool { return false }
	}
	if p.Tracker == nil {
		p.Tracker = new(loadmodel.Tracker)
	}
	return p
}
