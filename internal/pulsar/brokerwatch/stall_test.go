package brokerwatch_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/topics"
)

// oneStarved are brokers of which b0 takes a second for each probe.
type oneStarved struct{ *brokers }

func (c oneStarved) ProbePort(ctx context.Context, broker string) (cluster.PortTimes, error) {
	if broker != "b0" {
		return c.brokers.ProbePort(ctx, broker)
	}
	return cluster.PortTimes{Stall: time.Second}, cluster.SystemClock{}.Sleep(ctx, time.Second)
}

func (c oneStarved) Ping(ctx context.Context, broker string) (time.Duration, error) {
	if broker != "b0" {
		return 5 * time.Millisecond, nil
	}
	return time.Second, cluster.SystemClock{}.Sleep(ctx, time.Second)
}

func besideStarved(t *testing.T) (leader, standby *brokerwatch.Watcher) {
	starved := oneStarved{&brokers{began: time.Now()}}
	return leaderAndStandby(t, starved, starved)
}

func leaderAndStandby(t *testing.T, ofLeader, ofStandby cluster.Probed) (leader, standby *brokerwatch.Watcher) {
	o := brokerwatch.Options{DelayLog: topics.NewMemory(topics.MemoryOptions{}), Probes: ofLeader, Now: time.Now,
		Logger: slog.New(slog.DiscardHandler)}
	leader = brokerwatch.New(o)
	o.Probes = ofStandby
	standby = brokerwatch.New(o)
	t.Cleanup(leader.Close)
	t.Cleanup(standby.Close)
	observe(t, standby, 3, false)
	return leader, standby
}

func TestTheFirstStallIsKnownBeforeItIsConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, standby := besideStarved(t)
		observe(t, leader, 3, true)
		time.Sleep(2500 * time.Millisecond) // until after two pings and one stall
		if d := observe(t, leader, 3, true).Brokers[0].Delay; d.Confirmed() || !delay.LacksCPU(d) {
			t.Errorf("%+v, want a stall that is not confirmed yet", d)
		}
		since := observe(t, leader, 3, false).Brokers[0].Delay.Since
		observeFor(t, standby, 20*time.Second)
		if d := observe(t, standby, 3, true).Brokers[0].Delay; !d.Stalled || d.Since != since {
			t.Errorf("the next leader has %+v, want a stall since %d", d, since)
		}
	})
}

func TestAStallOutlastsTheLeaderThatFoundIt(t *testing.T) {
	for seconds := 30; seconds < 40; seconds++ {
		synctest.Test(t, func(t *testing.T) {
			leader, standby := besideStarved(t)
			observeFor(t, leader, time.Duration(seconds)*time.Second)
			observe(t, leader, 3, true)
			time.Sleep(300 * time.Millisecond)
			observe(t, leader, 3, false)
			time.Sleep(4 * time.Second)
			if d := observe(t, standby, 3, false).Brokers[0].Delay; !d.Stalled {
				t.Errorf("after a term of %ds the standby sees %+v", seconds, d)
			}
		})
	}
}

// pausingOnce are brokers of which b0 is slow to answer pings, and takes a second for one probe of its client port.
type pausingOnce struct {
	oneStarved
	probesBefore int
}

func (c *pausingOnce) ProbePort(ctx context.Context, broker string) (cluster.PortTimes, error) {
	if broker != "b0" {
		return cluster.PortTimes{}, nil
	}
	if c.probesBefore--; c.probesBefore == -1 {
		return c.oneStarved.ProbePort(ctx, broker)
	}
	return cluster.PortTimes{Stall: time.Millisecond}, nil
}

func TestTwoPausesAroundAFailoverAreNoStall(t *testing.T) {
	for probesBefore := range 3 {
		synctest.Test(t, func(t *testing.T) {
			starved := oneStarved{&brokers{began: time.Now()}}
			leader, standby := leaderAndStandby(t, starved, &pausingOnce{starved, probesBefore})
			observe(t, leader, 3, true)
			time.Sleep(2500 * time.Millisecond) // until its first stall is published
			observe(t, leader, 3, false)
			time.Sleep(20 * time.Second)
			for range 20 {
				if d := observeFor(t, standby, time.Second); d.Confirmed() {
					t.Fatalf("with a pause after %d probes, the next leader has %+v", probesBefore, d)
				}
			}
		})
	}
}

// quickPings are brokers whose starvation shows only on the client port.
type quickPings struct{ oneStarved }

func (quickPings) Ping(context.Context, string) (time.Duration, error) {
	return 5 * time.Millisecond, nil
}

func TestTheNextLeaderFollowsUpOnAStall(t *testing.T) {
	for name, c := range map[string]struct {
		term        time.Duration
		knownWithin time.Duration
	}{
		"unconfirmed": {term: 2500 * time.Millisecond, knownWithin: 5 * time.Second},
		"confirmed":   {term: 9 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			starved := oneStarved{&brokers{began: time.Now()}}
			leader, standby := leaderAndStandby(t, starved, quickPings{starved})
			observe(t, leader, 3, true)
			time.Sleep(c.term)
			observe(t, leader, 3, false)
			time.Sleep(20 * time.Second)
			observeFor(t, standby, c.knownWithin)
			for second := range 10 {
				if d := observeFor(t, standby, time.Second); !d.Stalled {
					t.Fatalf("%s, %ds after it should be known: %+v", name, second, d)
				}
			}
		})
	}
}
