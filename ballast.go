// Package ballast follows an Apache Pulsar cluster and plans the moves that would balance it, with their reasons.
// It is read-only; the program in cmd/ballast executes plans.
package ballast

import (
	"context"
	"log/slog"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/sim/wire"
)

// Options say which cluster is followed, and how it is planned for.
type Options struct {
	AdminURL string // brokers' web addresses: http://host:8080[,host:8080...]
	// ServiceURL has the brokers' binary addresses; "" = the same hosts at port 6650, or 6651 with https. It can also be
	// the simulated:// address that `ballast demo` prints, which needs no AdminURL.
	ServiceURL string
	// Settings has the keys of docs/configuration.md, including authentication and TLS. They override the cluster's
	// runtime configuration.
	Settings map[string]string
	Logger   *slog.Logger // nil = nothing is logged
}

// Cluster is a cluster that is followed. Its methods may be called by several goroutines.
type Cluster struct {
	cluster *connect.Cluster
	engine  engine.Options
	views   source.View
	stop    func()
}

// connectTo is connect.To but in tests, which have no Pulsar.
var connectTo = connect.To

// Follow follows the load of a cluster until Close, whichever load manager it runs: an Extensible one publishes it, the
// brokers of a Modular or Simple one are asked for their load reports. ctx is for the connection alone.
func Follow(ctx context.Context, o Options) (_ *Cluster, err error) {
	given := connect.Given(o.Settings, "Options.Settings")
	for _, e := range []settings.Entry{{Key: "webServiceUrl", Text: o.AdminURL, Where: "Options.AdminURL"},
		{Key: "serviceUrl", Text: o.ServiceURL, Where: "Options.ServiceURL"}} {
		if e.Text != "" {
			given.Entries = append(given.Entries, e)
		}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Cluster{stop: func() {}}
	c.cluster, err = connectTo(ctx, connect.Options{Layers: []settings.Layer{given}, Logger: o.Logger,
		Embedded: wire.Connect})
	if err != nil {
		return nil, err
	}
	manager, _, err := c.cluster.Manager()
	if err == nil {
		c.engine = engine.Options{Mode: engine.Advise, Manager: c.cluster.Planner(manager)}
		c.views, c.stop, err = c.cluster.Follow(ctx, connect.Following{Estimate: true, Unserved: true})
	}
	if err != nil {
		c.cluster.Close()
		return nil, err
	}
	return c, nil
}

// Plan returns the moves that Ballast would make now, with their reasons. If there are none, Outcome says why. Plan
// waits for brokers that have not reported yet. If ctx ends first, the error wraps ctx's and says what was missing.
func (c *Cluster) Plan(ctx context.Context) (plan.Plan, error) {
	look, err := source.Trusted(ctx, c.views, cluster.SystemClock{}, untilDone)
	if err != nil {
		return plan.Plan{}, err
	}
	cycle, _ := engine.Preview(c.engine, engine.Looked{Began: time.Now(), Look: look}, engine.State{})
	return cycle.Plan, nil
}

// untilDone is longer than any context lasts.
const untilDone = 100 * 365 * 24 * time.Hour

// Close ends the subscriptions and connections.
func (c *Cluster) Close() {
	c.stop()
	c.cluster.Close()
}
