package connect

import (
	"strconv"
	"time"

	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
)

// watching returns what a process can read of real brokers. Only a governing process publishes its delay readings.
func (c *Cluster) watching(o Following) brokerwatch.Options {
	if c.Admin == nil || !o.Continuous && !o.Delay {
		return brokerwatch.Options{}
	}
	w := brokerwatch.Options{Probes: c.Admin, Counters: c.Admin, Admission: &c.Admin.Admission, Now: time.Now,
		Once: !o.Continuous, Thorough: o.Thorough}
	if o.Continuous {
		w.Topics = c.Swept()
	}
	if o.Keep {
		w.DelayLog, w.Create = c.Topics, c.Admin.CreateTopic
	}
	return w
}

// watch gives a follower its watcher, and tells its load model what to do if clients wait. Only a process that governs
// with Hindsight takes traffic samples; other continuous ones read them.
func (c *Cluster) watch(f *follower, o brokerwatch.Options, governs bool) {
	own := c.Settings.Ballast
	_, choice, err := c.Manager()
	usesHindsight := err == nil && choice.Shedder == hindsight.Name
	if f.Continuous && own.BallastSurgeSampling && o.Counters != nil {
		o.SampleLog = c.Topics
	}
	if o.SampleLog == nil || !governs || !usesHindsight || c.interval(choice) > brokerwatch.LongestCycle {
		o.Counters = nil
	}
	o.Metrics, o.Logger = c.Sampled, c.Logger
	f.process.Watcher = brokerwatch.New(o)
	copies, _ := strconv.Atoi(c.Runtime["managedLedgerDefaultWriteQuorum"]) // 0 if the cluster does not say
	f.process.Tracker.Delays = loadmodel.DelayRules{Off: !own.BallastRelieveDelay || !usesHindsight,
		Copies: float64(max(copies, 0)), Sampled: o.Counters != nil}
}
