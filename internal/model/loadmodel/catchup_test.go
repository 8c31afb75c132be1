package loadmodel_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// delivers sets the outbound rates of a broker's sample to a multiple of the inbound ones.
func delivers(times float64) func(*balance.Broker) {
	return func(b *balance.Broker) {
		for name, r := range b.Sample.Windows[0].Bundles {
			b.Sample.Windows[0].Bundles[name] = [3]float64{r[0], times * r[0], r[2]}
			b.Waits = append(b.Waits, loadstate.TopicWait{Bundle: name, Rate: r[0], Delivery: b.Delay.Wait,
				Since: b.Delay.Since})
		}
	}
}

func TestABacklogCountsOnlyWhileItsReliefIsDue(t *testing.T) {
	r := newNICRig(50)
	m := loadmodel.Of(r.waits(0, 200_000, map[int]float64{0: 12.5, 1: 12.5}, delivers(3)))
	if m.Relief(0) != loadstate.ReliefDue {
		t.Fatalf("two bundles share a long backlog, but the relief is %q", m.Relief(0))
	}
	near(t, "MB/s that it delivers", m.Bundle(0).BytesOut/1e6, 37.5)
	near(t, "MB/s that it asks for", m.Upper().Bundle(0).BytesOut/1e6, 12.5)
	r.Bundles[0].Owner = r.Bundles[2].Owner
	near(t, "MB/s on its new owner", loadmodel.Of(r.run(5)).Bundle(0).BytesOut/1e6, 12.5)
}

func TestStatisticsOfACatchUpAreNoDemand(t *testing.T) {
	r := newNICRig(50)
	r.tracker.NoteOutage(r.Now)
	r.scale(3)
	near(t, "MB/s just afterwards", loadmodel.Of(r.probed(2*time.Minute, nil)).Bundle(0).BytesIn/1e6, 12.5)
	near(t, "MB/s once it has lasted", loadmodel.Of(r.probed(time.Minute, nil)).Bundle(0).BytesIn/1e6, 37.5)
}

func TestLessTrafficCountsOnceItIsKnownNotToBeStuck(t *testing.T) {
	for name, c := range map[string]struct {
		interval int64 // of the statistics, in seconds
		checked  int64 // seconds before them
		suspects int
		shifted  bool  // the broker's other bundle has taken over the traffic
		seconds  int64 // until they count
	}{
		"the sweep has searched them":          {60, 10, 0, false, 0},
		"the sweep is about to":                {60, 70, 0, false, 15},
		"it has searched frequent ones":        {15, 10, 0, false, 0},
		"it skips frequent ones":               {15, 20, 0, false, 15},
		"the sweep is far behind":              {60, 200, 0, false, 15},
		"the sweep never finds a cause":        {60, 70, 1, false, 540},
		"the broker's traffic has not changed": {60, 70, 1, true, 0},
	} {
		r := newNICRig(50)
		measured, held := r.Now, int64(0)
		observe := func() *balance.Snapshot {
			snap := r.Snapshot()
			snap.Settings, snap.Bundles[0].MeasuredAt = settings.Defaults(), measured
			snap.Settings.StatsUpdateFrequencyInSecs = c.interval
			snap.Brokers[0].Sweep = &loadstate.Sweep{Checked: measured - 1000*c.checked, Suspects: c.suspects}
			r.tracker.Observe(snap)
			r.Now += 5000
			return snap
		}
		for r.Now < measured+1000*c.interval {
			observe()
		}
		usual := r.Bundles[1].Stats
		if r.scale(0.1); c.shifted {
			r.Bundles[1].Stats = usual
			r.Bundles[1].Stats.MsgThroughputIn *= 1.9
			r.Bundles[1].Stats.MsgThroughputOut *= 1.9
		}
		measured = r.Now
		for range 150 {
			if loadmodel.Of(observe()).Bundle(0).BytesIn > 5e6 {
				held += 5
			}
		}
		if held != c.seconds {
			t.Errorf("%s: the demand was kept for %ds, want %ds", name, held, c.seconds)
		}
	}
}

func TestMoreThanAnyCatchUpIsDemand(t *testing.T) {
	r := newNICRig(5)
	r.tracker.NoteOutage(r.Now)
	r.scale(10)
	near(t, "MB/s", loadmodel.Of(r.probed(time.Minute, nil)).Bundle(0).BytesIn/1e6, 12.5)
}

func TestASampleShowsASurgeWhileClientsMayStillBeReconnecting(t *testing.T) {
	r := newSurgeRig()
	r.tracker.NoteOutage(r.Now)
	near(t, "load", loadmodel.Of(r.observe(20, 0, 220, 220, 220)).Load(0), 1.1)
}

func TestOnlyGrowthMakesAClusterFull(t *testing.T) {
	for name, c := range map[string]struct {
		cause        loadstate.Cause
		growth       float64
		topics       int // that wait on each broker
		outage, full bool
	}{
		"traffic has grown":            {loadstate.CauseLink, 2, 2, false, true},
		"single topics have grown":     {loadstate.CauseLink, 2, 1, false, false},
		"the network is slow":          {loadstate.CauseLink, 1, 2, false, false},
		"the bookies are slow":         {loadstate.CauseStorage, 2, 2, false, false},
		"clients resend after a fault": {loadstate.CauseLink, 2, 2, true, false},
	} {
		r := newNICRig(50)
		if c.outage {
			r.tracker.NoteOutage(r.Now)
		}
		r.Now += 5000
		snap := r.Snapshot()
		for i := range snap.Brokers {
			b := &snap.Brokers[i]
			b.Delay = balance.Delay{State: balance.DelayWaiting, Since: r.Now - 10_000, Probe: 1, Wait: 3000, Cause: c.cause,
				Shared: true}
			wait := loadstate.TopicWait{Rate: 1e6, Growth: c.growth, Delivery: 3000, Since: r.Now - 10_000}
			b.Waits = slices.Repeat([]loadstate.TopicWait{wait}, c.topics)
		}
		r.tracker.Observe(snap)
		if short := loadmodel.Of(snap).Shortage(-1); loadmodel.Full(snap) != c.full || (short.Missing > 0) != c.full {
			t.Errorf("%s: full is %v, and the shortage %+v", name, loadmodel.Full(snap), short)
		}
	}
}

func TestAFullCPUDecidesTheCause(t *testing.T) {
	for _, cause := range []loadstate.Cause{loadstate.CauseLink, loadstate.CauseStorage, loadstate.CauseUnknown} {
		snap := newNICRig(50).waits(0, 2000, map[int]float64{0: 20, 1: 20}, func(b *balance.Broker) {
			b.Delay.Cause, b.Delay.Shared, b.Load.CPU.Usage = cause, cause == loadstate.CauseStorage, b.Load.CPU.Limit
		})
		if h := snap.History.Brokers[snap.Brokers[0].ID].Delay; h.Episode.Cause != loadstate.CauseCPU ||
			h.Relief != loadstate.ReliefDue || h.Limit.Resource != loadmodel.CPU {
			t.Errorf("the readings blame %q, and the model concludes %+v", cause, h)
		}
	}
}

func TestNoBrokerIsAdvisedForATopicThatNoneCouldCarry(t *testing.T) {
	for topics, missing := range map[int64]bool{1: false, 20: true} {
		r := newNICRig(50)
		r.Add("t/runaway", 0, 600, topics)
		if short := loadmodel.Of(r.run(300)).Shortage(-1); (short.Missing > 0) != missing {
			t.Errorf("with %d topics, the shortage is %+v", topics, short)
		}
	}
}

func TestAPresumedLinkFollowsTheSizeOfTheHost(t *testing.T) {
	r := newNICRig(20)
	r.Cores[1] /= 2
	measured := r.relieve(0, 12, nil)
	m := loadmodel.Of(r.probed(time.Minute, nil))
	if half := m.ObservedLimit(1).Value; half >= measured.Value || m.ObservedLimit(2).Value < measured.Value {
		t.Errorf("from %v, the limits of a smaller and an equal host are %v and %v", measured.Value, half,
			m.ObservedLimit(2).Value)
	}
}

func TestOneBusyBrokerBesideIdleOnesIsNoFullCluster(t *testing.T) {
	r := newNICRig(0.01)
	snap := r.waits(0, 3000, map[int]float64{0: 20, 1: 20}, delivers(0.5), func(b *balance.Broker) {
		b.Waits[0].Growth, b.Waits[1].Growth = 100, 100
	})
	if loadmodel.Full(snap) {
		t.Error("the cluster is called full")
	}
}

func TestNoDoubtLastsForever(t *testing.T) {
	for name, change := range map[string]func(b *balance.Broker, since int64){
		"a topic stays stuck": func(b *balance.Broker, since int64) {
			b.Sweep = &loadstate.Sweep{Stuck: []loadstate.StuckTopic{{Since: since}}}
		},
		"a fault leaves a broker overloaded": func(b *balance.Broker, since int64) {
			b.Delay, b.Waits = fullLink(since, 3000), []loadstate.TopicWait{{Write: 3000}, {Write: 3000}}
		},
	} {
		r := newNICRig(50)
		since := r.Now
		r.tracker.NoteOutage(since)
		for seconds := 5; seconds <= 600; seconds += 5 {
			r.Now += 5000
			snap := r.Snapshot()
			change(&snap.Brokers[0], since)
			r.tracker.Observe(snap)
			if doubt := loadmodel.NewScale(snap).InDoubt(); seconds == 60 && !doubt || seconds == 600 && doubt {
				t.Errorf("%s: after %ds, the doubt is %v", name, seconds, doubt)
			}
		}
	}
}

func TestNewSubscriptionsAreDemandEvenInADelay(t *testing.T) {
	r := newNICRig(50)
	r.waits(0, 3000, nil)
	stats := &r.Bundles[0].Stats
	stats.MsgThroughputOut, stats.ConsumerCount = 3*stats.MsgThroughputOut, 3*stats.ConsumerCount+3
	near(t, "MB/s that it delivers", loadmodel.Of(r.waits(0, 3000, nil)).Upper().Bundle(0).BytesOut/1e6, 37.5)
}
