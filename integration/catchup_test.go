//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

const (
	statisticsLag = 100 * time.Second // for which the brokers' statistics can still show a catch-up
	cooldown      = 2 * time.Minute   // in which a bundle of an earlier scenario cannot move again
)

// fullCluster raises all traffic beyond every link. No move can help, so Ballast must recommend more brokers.
func (r *linkRig) fullCluster(t *testing.T) {
	const level, length = 1.12, 75 * time.Second
	r.rest(t)
	rates, moves := slices.Clone(r.base.load.Rates()), r.base.owners.Moves()
	for i := range rates {
		rates[i] *= level / calmLevel
	}
	r.base.load.SetRates(rates)
	begun, named, lapses := r.begin("full-cluster"), length, 0
	for time.Since(begun) < length {
		r.step(t)
		_, full := r.metric(t, "ballast_overloaded_broker_utilization", "OVERLOAD_CLUSTER_FULL")
		count, _ := r.metric(t, "ballast_recommended_brokers", "")
		if full && int(count) > len(r.links) {
			named = min(named, time.Since(begun))
		} else if named < length {
			lapses++
		}
	}
	r.target(t, "until it is named, s", named.Seconds(), 30)
	r.target(t, "seconds without that verdict afterwards", float64(lapses), 0)
	r.target(t, "topics moved while it was full", float64(r.base.owners.Moves()-moves), 0)
	r.offer(-1, 0)
	r.catchUp(t, 5*time.Second)
	harness.Figure(t, "topics moved until the clients had caught up", r.base.owners.Moves()-moves)
	r.requireCalmAfterCatchUp(t)
}

// runaway lets one topic ask for more than a link. Its neighbors must be relieved, and its backlog must delay nobody.
func (r *linkRig) runaway(t *testing.T) {
	const level, length, hot = 1.3, 90 * time.Second, 0
	r.watch(t, time.Until(r.movedAt.Add(cooldown)))
	r.rest(t)
	bundle := r.base.layout[hot].Bundle
	var late, longest, recovery time.Duration // of the topics in other bundles
	watch := func(begun time.Time) {
		r.step(t)
		late += time.Second
		if !slices.ContainsFunc(r.waiting, func(name string) bool { return r.bundleOf(name) != bundle }) {
			late = 0
		} else if longest == 0 && time.Since(begun)-recovery < 10*time.Second {
			recovery = time.Since(begun)
		} else {
			longest = max(longest, late)
		}
	}
	calm := slices.Clone(r.base.load.Rates())
	rates := slices.Clone(calm)
	rates[hot] = level * linkBits / linkCost
	r.base.load.SetRates(rates)
	begun := r.begin("runaway")
	for time.Since(begun) < length {
		watch(begun)
	}
	r.base.load.SetRates(calm)
	for ended := time.Now(); r.well(ended) < 5*time.Second; watch(begun) {
		if r.stuck = time.Since(ended) > linkPatience; r.stuck {
			t.Fatalf("clients still wait on %v", r.waiting)
		}
	}
	r.target(t, "recovery of its neighbors, s", recovery.Seconds(), 30)
	r.target(t, "their longest later wait, s", longest.Seconds(), 10)
	r.requireCalmAfterCatchUp(t)
}

func (r *linkRig) bundleOf(topic string) string {
	for _, x := range r.base.layout {
		if x.Name == topic {
			return x.Bundle
		}
	}
	return ""
}

// requireCalmAfterCatchUp fails if statistics that still show a catch-up lead to an overload, or to a move against one.
func (r *linkRig) requireCalmAfterCatchUp(t *testing.T) {
	t.Helper()
	r.watch(t, 10*time.Second) // for the sample that shows the demand
	begun := r.begin("caught-up")
	for time.Since(begun) < statisticsLag {
		r.watch(t, time.Second)
		if count, _ := r.metric(t, "ballast_overloaded_brokers", ""); count > 0 {
			t.Errorf("%v brokers count as overloaded, and they are at %s%%", count, percents(r.offered()))
			break
		}
	}
	r.requireNoDelayMove(t, begun)
}
