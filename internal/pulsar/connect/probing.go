package connect

import (
	"strconv"
	"time"

	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/prober"
	"github.com/ballast-lb/ballast/internal/pulsar/sampler"
)

// probing returns the options of a real cluster's prober. Only a governing process publishes its readings.
func (c *Cluster) probing(o Following) prober.Options {
	if c.Admin == nil || !o.Continuous && !o.Delay {
		return prober.Options{}
	}
	probing := prober.Options{Cluster: c.Admin, Now: time.Now, Once: !o.Continuous}
	if o.Keep {
		probing.Log, probing.Create = c.Topics, c.Admin.CreateTopic
	}
	return probing
}

// probeDelay makes a follower measure whether clients are waiting, and tells its load model what to do if they are.
// governs means that the process takes traffic samples while it leads.
func (c *Cluster) probeDelay(f *follower, o prober.Options, governs bool) {
	_, choice, err := c.Manager()
	relieves := c.Settings.Ballast.BallastRelieveDelay && err == nil && choice.Shedder == hindsight.Name
	copies, _ := strconv.Atoi(c.Runtime["managedLedgerDefaultWriteQuorum"]) // 0 if the cluster does not say
	f.process.Tracker.Delays = loadmodel.DelayRules{Off: !relieves, Copies: float64(max(copies, 0)),
		Sampled: governs && f.process.Sampler != nil && c.interval(choice) <= sampler.LongestCycle}
	if o.Cluster != nil {
		o.Logger = c.Logger
		f.process.Prober = prober.New(o)
	}
}
