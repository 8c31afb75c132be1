package drive_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const (
	trueGbps   = linkKbit / 1e6
	surgeStart = 90 * time.Second
	surgeTime  = 3 * time.Minute
)

func TestWaitingClientsAreRelieved(t *testing.T) {
	for name, kind := range map[string]simulate.Kind{"Extensible": simulate.Extensible, "Modular": simulate.Modular} {
		for _, gbps := range []float64{trueGbps, overstated} {
			for _, usage := range []float64{1.1, 1.4} {
				for _, linkDelay := range []time.Duration{60 * time.Millisecond, 0} {
					r := newLinkRig(uint64(100*usage+gbps)+uint64(kind), 3, gbps)
					r.Kind, r.Config.Queues.LinkDelay = kind, linkDelay
					t.Run(fmt.Sprintf("%s/%vGbps/%v/%v", name, gbps, usage, linkDelay), func(t *testing.T) {
						r.surge(0, usage, surgeStart, surgeTime)
						r.play(t, surgeStart+surgeTime)
						recovery, topics := r.recovery(surgeStart, surgeTime), r.topicsMoved(surgeStart, surgeTime)
						t.Logf("recovery %v, %d of 66 topics moved, limit %+v", recovery, topics, r.limit(0))
						if recovery > 30*time.Second || topics > 12 {
							t.Errorf("recovery took %v and %d topics, want at most 30s and 12%s", recovery, topics, r.history())
						}
						if l := r.limit(0); gbps == overstated && math.Abs(l.Value/linkKbit-1) > 0.2 {
							t.Errorf("the observed limit is %+v, want %d kbit/s", l, linkKbit)
						} else if gbps == trueGbps && l.Kind != "" {
							t.Errorf("the reported speed is right, but the observed limit is %+v", l)
						}
						for code := range r.verdicts() {
							if code == outcome.Even.ID || code == outcome.AmpleHeadroom.ID || code == outcome.MayBeNoise.ID {
								t.Errorf("the outcome was %s while clients waited", code)
							}
						}
					})
				}
			}
		}
	}
}

// The statistics of the destinations still show the previous surge, which must not make them look full.
func TestSurgesInTurnAreRelieved(t *testing.T) {
	const lasts, period = time.Minute, 90 * time.Second
	for seed, gbps := range []float64{trueGbps, overstated} {
		r := newLinkRig(100+uint64(seed), 3, gbps)
		for broker := range 3 {
			r.surge(broker, 1.4, surgeStart+time.Duration(broker)*period, lasts)
		}
		r.play(t, surgeStart+3*period)
		for broker := range 3 {
			if recovery := r.recovery(surgeStart+time.Duration(broker)*period, period); recovery > 30*time.Second {
				t.Errorf("%v Gbit/s: surge %d took %v, want at most 30s%s", gbps, broker+1, recovery, r.history())
			}
		}
	}
}

func TestADegradedLinkIsRelievedAndRefilled(t *testing.T) {
	const repair = surgeStart + 2*time.Minute
	r := newLinkRig(22, 3, trueGbps)
	r.setLink(0, linkKbit/3, surgeStart)
	r.setLink(0, linkKbit, repair)
	r.play(t, repair+15*time.Minute)
	recovery := r.recovery(surgeStart, r.Duration)
	t.Logf("recovery %v, %d topics moved", recovery, r.topicsMoved(0, r.Duration))
	if recovery > time.Minute {
		t.Errorf("recovery took %v%s", recovery, r.history())
	}
	if s := r.run.Cluster.Sample(simulate.Throughput); s.MinMean < 0.8 || r.limit(0).Kind != "" {
		t.Errorf("after the repair, the loads are %.0f and the limit is %+v%s", s.Loads, r.limit(0), r.history())
	}
}

// Brokers that overstate their NIC alike need not be alike.
func TestUnequalLinksEndWithoutWaitingClients(t *testing.T) {
	r := newLinkRig(23, 5, overstated)
	r.setLink(1, 0.6*linkKbit, 0)
	r.setLink(2, 3*linkKbit, 0)
	r.surge(0, 1.4, surgeStart, time.Hour)
	r.play(t, 15*time.Minute)
	t.Logf("recovery %v, %d topics moved", r.recovery(surgeStart, r.Duration), r.topicsMoved(0, r.Duration))
	if late := r.recovery(5*time.Minute, r.Duration); late > 0 {
		t.Errorf("clients still waited after %v%s", 5*time.Minute+late, r.history())
	}
}

// disturbed changes what the probes of a simulated cluster show.
type disturbed struct {
	*simulate.Embedded
	ping    func(broker string) time.Duration // is added
	pending func(broker string) float64       // entries that wait for the bookies
	// flow changes a topic's counters, given the messages that it has received since from.
	flow func(topic string, f *cluster.TopicFlow, s *cluster.SubscriptionFlow, recent float64)
	from time.Time

	before map[string]float64 // by broker and topic: what it had received by from
}

func (d *disturbed) Probes(ctx context.Context) (cluster.Probed, error) {
	p, err := d.Embedded.Probes(ctx)
	return disturbedProbes{p, d}, err
}

type disturbedProbes struct {
	cluster.Probed
	d *disturbed
}

func (p disturbedProbes) Ping(ctx context.Context, broker string) (time.Duration, error) {
	took, err := p.Probed.Ping(ctx, broker)
	if p.d.ping != nil && p.d.Now().After(p.d.from) {
		took += p.d.ping(broker)
	}
	return took, err
}

func (p disturbedProbes) held(broker string) float64 {
	if p.d.pending == nil || !p.d.Now().After(p.d.from) {
		return 0
	}
	return p.d.pending(broker)
}

func (p disturbedProbes) TopicFlow(ctx context.Context, broker, topic string) (*cluster.TopicFlow, error) {
	flow, err := p.Probed.TopicFlow(ctx, broker, topic)
	if flow == nil {
		return nil, err
	}
	if p.d.before == nil {
		p.d.before = map[string]float64{}
	}
	if !p.d.Now().After(p.d.from) {
		p.d.before[broker+topic] = flow.Received
	} else if s := flow.Subscriptions[simulate.Subscription]; p.d.flow != nil && flow.Subscriptions != nil {
		p.d.flow(topic, flow, &s, flow.Received-p.d.before[broker+topic])
		flow.Subscriptions[simulate.Subscription] = s
	}
	flow.Received += p.held(broker)
	return flow, err
}

func (p disturbedProbes) TopicWrites(ctx context.Context, broker, topic string) (*cluster.TopicWrites, error) {
	writes, err := p.Probed.TopicWrites(ctx, broker, topic)
	if writes != nil {
		writes.Pending += p.held(broker)
	}
	return writes, err
}

// lagging makes the subscriptions of some namespaces get only half of the messages, and then applies a further change.
func lagging(more func(*cluster.SubscriptionFlow, float64), namespaces ...string) disturbed {
	return disturbed{flow: func(topic string, _ *cluster.TopicFlow, s *cluster.SubscriptionFlow, recent float64) {
		if slices.ContainsFunc(namespaces, func(ns string) bool { return strings.HasPrefix(topic, ns) }) {
			s.Delivered, s.Backlog = s.Delivered-recent/2, s.Backlog+recent/2
			more(s, recent/2)
		}
	}}
}

func coldRead(*cluster.SubscriptionFlow, float64) {}

func scheduled(s *cluster.SubscriptionFlow, held float64) {
	s.Scheduled, s.Backlog = held, s.Backlog-held
}

func TestDelayThatMovesCannotEndMovesNothing(t *testing.T) {
	first := func(d time.Duration) func(string) time.Duration {
		return func(broker string) time.Duration {
			if broker == simulate.BrokerID(1) {
				return d
			}
			return 0
		}
	}
	for name, c := range map[string]struct {
		disturbed
		change  func(*linkRig)
		verdict string
	}{
		"a slow admin API or a distant broker": {disturbed: disturbed{ping: first(300 * time.Millisecond)}},
		"Ballast's own slow link": {disturbed: disturbed{
			ping: func(string) time.Duration { return time.Second }}},
		"a slow bookie": {disturbed: disturbed{pending: func(string) float64 { return 20 }},
			verdict: delay.Shared.ID},
		"slow writes on one broker": {verdict: delay.Delayed.ID, disturbed: disturbed{pending: func(id string) float64 {
			return float64(first(20*time.Second)(id) / time.Second)
		}}},
		"a cold read":                   {disturbed: lagging(coldRead, "shop/0-1/")},
		"scheduled messages everywhere": {disturbed: lagging(scheduled, "shop/")},
		"slow consumers everywhere": {disturbed: lagging(func(s *cluster.SubscriptionFlow, _ float64) {
			s.Ready = false
		}, "shop/")},
		"a broker's dispatch limit": {disturbed: lagging(func(s *cluster.SubscriptionFlow, held float64) {
			s.Throttled = held
		}, "shop/0-")},
		"pauses of 3s": {change: func(r *linkRig) {
			for at := surgeStart; at < 4*time.Minute; at += 31 * time.Second {
				r.setLink(0, 1, at)
				r.setLink(0, linkKbit, at+3*time.Second)
			}
		}},
		"bursts of 3s": {change: func(r *linkRig) {
			for at := surgeStart; at < 4*time.Minute; at += 41 * time.Second {
				r.surge(0, 2, at, 3*time.Second)
			}
		}},
		"acting on delay is off": {verdict: delay.Delayed.ID, change: func(r *linkRig) {
			r.Layers = []settings.Layer{connect.Given(map[string]string{"ballastRelieveDelay": "false"}, "test")}
			r.surge(0, 1.1, 3*time.Minute, 40*time.Second)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLinkRig(24, 4, overstated)
			r.disturb(c.disturbed, surgeStart)
			if c.change != nil {
				c.change(r)
			}
			r.play(t, 4*time.Minute)
			if topics := r.topicsMoved(0, r.Duration); topics > 0 || r.limit(0).Kind != "" {
				t.Errorf("%d topics moved, and the limit is %+v%s", topics, r.limit(0), r.history())
			}
			if c.verdict != "" && r.verdicts()[c.verdict] == 0 {
				t.Errorf("the verdicts are %v, want %s", r.verdicts(), c.verdict)
			}
		})
	}
}

// disturb applies a disturbance from a time on.
func (r *linkRig) disturb(d disturbed, after time.Duration) {
	r.Wrap = func(e *simulate.Embedded) connect.SimulatedCluster {
		d.Embedded, d.from = e, e.Now().Add(r.Settle+after)
		return &d
	}
}

func TestADelayElsewhereBlocksNoRelief(t *testing.T) {
	for name, d := range map[string]disturbed{
		"scheduled messages": lagging(scheduled, "shop/"),
		"a cold read":        lagging(coldRead, "shop/1-1/"),
		"a slow bookie": {pending: func(id string) float64 {
			if id == simulate.BrokerID(1) {
				return 0
			}
			return 20
		}},
	} {
		r := newLinkRig(30, 3, overstated)
		r.disturb(d, 0)
		r.surge(0, 1.25, surgeStart, surgeTime)
		r.play(t, surgeStart+surgeTime)
		if recovery := r.recovery(surgeStart, surgeTime); recovery > 30*time.Second {
			t.Errorf("%s: recovery took %v, want at most 30s%s", name, recovery, r.history())
		}
	}
}

// Applications that begin to wait together on one broker look like a full link, so their relief is tried once.
func TestDelayThatFollowsABundleStopsTheMoves(t *testing.T) {
	r := newLinkRig(25, 5, overstated)
	r.disturb(lagging(coldRead, "shop/0-"), surgeStart)
	r.play(t, 12*time.Minute)
	if late := r.topicsMoved(5*time.Minute, r.Duration); late > 0 || r.verdicts()[delay.FollowsBundle.ID] == 0 {
		t.Errorf("%d topics moved late, and the verdicts are %v%s", late, r.verdicts(), r.history())
	}
	for broker := range 5 {
		if l := r.limit(broker); l.Kind != "" {
			t.Errorf("broker %d has the limit %+v", broker, l)
		}
	}
}

func TestTheMovesOfAReliefStartTogether(t *testing.T) {
	for limit, want := range map[string][2]int{"": {4, 6}, "2": {2, 2}} {
		r, most := newLinkRig(26, 3, overstated), 0
		if limit != "" {
			r.Layers = []settings.Layer{connect.Given(map[string]string{"ballastMaxMovesAtOnce": limit}, "test")}
		}
		r.Stepped = func(_ *engine.Engine, _ time.Time, _ engine.Event, out engine.Effects) {
			most = max(most, len(slices.DeleteFunc(slices.Clone(out.Begin), func(m engine.Move) bool { return !m.Together })))
		}
		r.surge(0, 1.4, surgeStart, time.Minute)
		r.play(t, surgeStart+time.Minute)
		if most < want[0] || most > want[1] {
			t.Errorf("with ballastMaxMovesAtOnce=%q, %d moves started together, want %d to %d", limit, most, want[0], want[1])
		}
	}
}

func TestOnlyAThirdOfTheBrokersIsWrittenOff(t *testing.T) {
	r := newLinkRig(27, 4, trueGbps)
	r.setLink(0, linkKbit/3, surgeStart)
	r.setLink(1, linkKbit/3, surgeStart+2*time.Minute)
	r.play(t, surgeStart+3*time.Minute)
	if first, second := r.limit(0), r.limit(1); first.Kind != loadstate.LimitDegraded || second.Kind != "" ||
		r.verdicts()[delay.Shared.ID] == 0 {
		t.Errorf("the limits are %+v and %+v, and the verdicts %v", first, second, r.verdicts())
	}
}

func TestAMeasuredLimitRisesWithWhatTheBrokerCarries(t *testing.T) {
	r := newLinkRig(28, 3, overstated)
	r.surge(0, 1.1, surgeStart, time.Minute)
	for broker := range 3 {
		r.setLink(broker, 4*linkKbit, surgeStart+time.Minute)
		r.surge(broker, 2.5, surgeStart+2*time.Minute, time.Hour)
	}
	// Otherwise Ballast would keep the broker below its limit.
	r.Commands = []drive.Command{{After: surgeStart + 2*time.Minute,
		Command: engine.NewCommand(engine.CommandPause, "operator", time.Time{}, 0)}}
	r.play(t, surgeStart+6*time.Minute)
	if l := r.limit(0); l.Value < 1.3*linkKbit {
		t.Errorf("the limit is still %+v%s", l, r.history())
	}
}

func TestAMeasuredLimitEndsWhenTheReportedOneIsReached(t *testing.T) {
	const again = surgeStart + 4*time.Minute
	r := newLinkRig(29, 3, trueGbps)
	r.setLink(0, 0.6*linkKbit, 0)
	r.surge(0, 0.7, surgeStart, time.Minute)
	r.setLink(0, linkKbit, again)
	r.surge(0, 2, again, time.Minute)
	r.play(t, again+20*time.Second)
	measured := func(cy *engine.Cycle) bool { return len(cy.Snapshot.History.Limits) > 0 }
	if !slices.ContainsFunc(r.cycles, measured) || measured(r.cycles[len(r.cycles)-1]) {
		t.Errorf("the limit is %+v, want a measured one that has ended%s", r.limit(0), r.history())
	}
}
