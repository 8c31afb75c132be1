package drive_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const (
	linkKbit = 12_500
	// calmUsage is the fraction of its link that each broker starts with.
	calmUsage = 0.45
	// overstated is the NIC speed that virtual machines and pods report, in Gbit/s.
	overstated = 10
)

// linkRig is a cluster of limited links whose clients queue what their broker cannot serve.
type linkRig struct {
	drive.Shipped
	scenario.Scenario
	bundles [][]string // by the broker that owns them at the start

	waits  []time.Duration // the longest in each second after Settle
	cycles []*engine.Cycle
	run    *scenario.Run
}

// newLinkRig gives each of the brokers eleven unequal bundles of two topics. They report a NIC of so many Gbit/s.
func newLinkRig(seed uint64, brokers int, gbps float64) *linkRig {
	set := settings.Defaults()
	set.LoadBalancerOverrideBrokerNicSpeedGbps, set.LoadBalancerAutoBundleSplitEnabled = gbps, false
	timing := simulate.DefaultTiming
	r := &linkRig{Scenario: scenario.Scenario{Settle: 3 * time.Minute, Every: time.Hour,
		Config: simulate.Config{Seed: seed, Settings: set, Timing: timing, Queues: &simulate.Queues{LinkDelay: 60e6},
			Brokers: simulate.Brokers(brokers, simulate.Broker{Cores: 2, NICKbit: linkKbit})}}}
	rnd := rand.New(rand.NewPCG(seed, 0))
	for i, b := range r.Config.Brokers {
		sizes, total := make([]float64, 11), 0.0
		for k := range sizes {
			sizes[k] = 0.5 + rnd.Float64()
			total += sizes[k]
		}
		r.bundles = append(r.bundles, nil)
		for k, size := range sizes {
			const bytes = 2000 // each leaves the broker twice: for a bookie and for a consumer
			name, rate := fmt.Sprintf("shop/%d-%d", i, k), size/total*calmUsage*linkKbit*1000/8/2/bytes
			r.Config.Namespaces = append(r.Config.Namespaces, simulate.Namespace{Name: name,
				Bundles: []simulate.Bundle{{Traffic: simulate.Messages(rate, bytes), NumTopics: 2, Owner: b.ID}}})
			r.bundles[i] = append(r.bundles[i], name)
		}
	}
	return r
}

func (r *linkRig) at(after time.Duration, do func(*simulate.Cluster) error) {
	r.Changes = append(r.Changes, scenario.Change{After: after, Do: do})
}

// surge takes the bundles that a broker started with to a fraction of a link, for a time.
func (r *linkRig) surge(broker int, usage float64, from, lasts time.Duration) {
	for _, name := range r.bundles[broker] {
		r.at(from, func(c *simulate.Cluster) error { return c.Scale(name, usage/calmUsage) })
		r.at(from+lasts, func(c *simulate.Cluster) error { return c.Scale(name, calmUsage/usage) })
	}
}

func (r *linkRig) setLink(broker int, kbit float64, after time.Duration) {
	r.at(after, func(c *simulate.Cluster) error { return c.SetLink(r.Config.Brokers[broker].ID, kbit) })
}

func (r *linkRig) play(t *testing.T, d time.Duration) {
	t.Helper()
	r.at(0, func(c *simulate.Cluster) error {
		c.Every(0, time.Second, func() bool {
			r.waits = append(r.waits, c.Wait())
			return true
		})
		return nil
	})
	r.Duration, r.Ended = d, func(cy *engine.Cycle) { r.cycles = append(r.cycles, cy) }
	var err error
	r.run, err = r.Shipped.Run(t.Context(), r.Scenario)
	must(t, err)
}

// recovery is the time from the start of a period until no client waits a second any more.
func (r *linkRig) recovery(from, lasts time.Duration) (d time.Duration) {
	for i, wait := range r.waits[from/time.Second : min(len(r.waits), int((from+lasts)/time.Second))] {
		if wait >= time.Second {
			d = time.Duration(i+1) * time.Second
		}
	}
	return d
}

func (r *linkRig) since(at int64) time.Duration {
	return time.Duration(at-r.run.Cluster.Now())*time.Millisecond + r.Duration
}

// topicsMoved counts the topics that moved in a period.
func (r *linkRig) topicsMoved(from, lasts time.Duration) (topics int) {
	for _, m := range r.run.Cluster.Moves() {
		if at := r.since(m.At); at >= from && at < from+lasts {
			topics += m.Topics
		}
	}
	return topics
}

// limit returns a broker's observed limit in the last cycle.
func (r *linkRig) limit(broker int) loadstate.ObservedLimit {
	return r.cycles[len(r.cycles)-1].Snapshot.History.Brokers[r.Config.Brokers[broker].ID].Delay.Limit
}

// verdicts counts the codes of the outcomes of the cycles in which clients were known to wait.
func (r *linkRig) verdicts() map[string]int {
	codes := map[string]int{}
	for _, cy := range r.cycles {
		if cy.Snapshot != nil && delay.Worst(cy.Snapshot) >= 0 {
			codes[cy.Plan.Outcome.Code]++
		}
	}
	return codes
}

// history describes the cycles that had something to do, for a test that has failed.
func (r *linkRig) history() (text string) {
	for _, cy := range r.cycles {
		if len(cy.Plan.Decisions) > 0 || delay.Worst(cy.Snapshot) >= 0 {
			text += fmt.Sprintf("\n%v: %s (%d of %d run)", r.since(cy.At), cy.Plan.Outcome.Readable(), len(cy.Verdict.Run),
				len(cy.Plan.Decisions))
			for i := range cy.Snapshot.Brokers {
				h := delay.HistoryOf(cy.Snapshot, i)
				text += fmt.Sprintf(" [%s %s %s %.0f]", h.Episode.State, h.Episode.Cause, h.Limit.Kind, h.Limit.Value)
			}
			for _, d := range cy.Plan.Decisions[:min(1, len(cy.Plan.Decisions))] {
				text += "; " + d.Why.Readable()
			}
		}
	}
	return text
}
