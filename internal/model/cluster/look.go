package cluster

import (
	"context"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// Look is what was seen of the cluster at one moment.
type Look struct {
	Snapshot *balance.Snapshot
	Missing  []string      // registered brokers without load data
	Frozen   []plan.Reason // why nothing may be decided from it; empty = it may be acted on
	Clients  *Harm         // what the brokers' clients see; nil = that is not known
	Balanced *Balanced     // what the cluster's own balancer did since the last look; nil = nothing, or nobody watches it
	Health   Health        // set only for a leader
	Dead     []string      // registered brokers that are confirmed dead; set only for a leader that can reassign
	// Segments has the busiest segment of each broker, by its id.
	Segments map[string]BusySegment

	// Blind lists the load data that is unreadable or contradictory. While it is not empty, the cluster must not be
	// reported as balanced. See CannotBalance for its extent.
	Blind []plan.Reason
	// Partial is why the load data may lack the busiest broker, or the zero reason. The other brokers' overload can be
	// relieved, but nothing is known of the balance.
	Partial plan.Reason
	// Unrelieved means that this broker is alive and may be overloaded. Pulsar's shedder could relieve it, because that
	// does not need the admin API for load data.
	Unrelieved bool
}

// Balanced is one cycle of the cluster's own balancer.
type Balanced struct {
	Before *balance.Snapshot // the cluster as it was before the first move
	Moves  []Move
}

// Move is an observed transfer of a bundle. It converts to extensible.Move.
type Move struct {
	Bundle      string `json:"bundle"`
	Source      string `json:"source"`
	Destination string `json:"destination,omitempty"` // "" = released without a destination
	At          int64  `json:"at"`                    // Unix ms
}

// Harm is the client impact that brokers report in their metrics.
type Harm struct {
	At      int64     `json:"at"` // Unix ms of the reading
	Brokers []Clients `json:"brokers"`
}

// Clients is the client impact on one broker.
type Clients struct {
	Broker     string  `json:"broker,omitempty"`
	Latency    float64 `json:"latency"`    // 99th percentile of publish latency, ms; below 0 = unknown
	Reconnects float64 `json:"reconnects"` // connections opened per second; below 0 = unknown
	// Baseline marks a reading of the time before the broker's recent moves.
	Baseline bool `json:"baseline,omitempty"`
}

// Viewer looks at a cluster. Package source has one for each kind of cluster.
type Viewer interface {
	Owners
	Look(ctx context.Context, now time.Time) (*Look, error)
}

// Ownership is who owns a bundle.
type Ownership struct {
	Bundle string
	Owner  string // "" = nobody
	Since  int64  // Unix ms by our clock: since when Owner has it; 0 = nobody knows
	To     string // the broker that it is on its way to; "" = none
	State  event.ServiceUnitState

	Version int64 // of its event on the ownership log; 0 = there is none
	// HandedBack is when Pulsar's leader forced it on Owner while no other broker had to give it up, in Unix ms by that
	// leader's clock; 0 = its last event is another.
	HandedBack int64
}

// Owners tells who owns a bundle now, from the ownership log or, where there is none, from the brokers. likely are
// brokers that probably own it: they are asked first where brokers are asked.
type Owners interface {
	Owner(ctx context.Context, bundle string, likely ...string) (Ownership, error)
}
