package engine_test

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/topics/event"
)

// shop is a cluster of a few bundles; what they carry moves with them.
type shop struct {
	cluster.Viewer // what is not asked for panics
	owner          map[string]string
	load           map[string]float64 // MB/s
}

func (s *shop) carries(broker string) (sum float64) {
	for bundle, at := range s.owner {
		if at == broker {
			sum += s.load[bundle]
		}
	}
	return sum
}

func (s *shop) Look(_ context.Context, now time.Time) (*cluster.Look, error) {
	in := &balance.Snapshot{Now: now.UnixMilli(), Cluster: "shop", Version: "4.2.4", Leader: a,
		Settings: settings.Defaults()}
	for _, id := range []string{a, b, c} {
		d, top := event.NewBrokerLoadData(), event.NewTopBundlesLoadData()
		d.MsgThroughputIn = s.carries(id) * 1e6
		d.BandwidthIn = event.ResourceUsage{Usage: s.carries(id) * 8000, Limit: 1e7} // kbit/s
		for bundle, at := range s.owner {
			if at == id {
				in.Bundles = append(in.Bundles, balance.Bundle{Name: bundle, Owner: id, State: event.Owned})
				top.TopBundlesLoadData = append(top.TopBundlesLoadData,
					event.BundleLoad{BundleName: bundle,
						Stats: event.NamespaceBundleStats{MsgThroughputIn: s.load[bundle] * 1e6, Topics: 4}})
			}
		}
		in.Brokers = append(in.Brokers, balance.Broker{ID: id, Version: "4.2.4", LoadManager: extensible.Class,
			PersistentTopics: true, NonPersistentTopics: true})
		in.Load = append(in.Load, balance.BrokerLoad{Broker: id, Data: d, TopBundles: top.TopBundlesLoadData})
	}
	return &cluster.Look{Snapshot: loadtest.Assemble(in)}, nil
}

// carryOut does what an engine begins, and what it begins then.
func (s *shop) carryOut(e *engine.Engine, now time.Time, out engine.Effects) {
	for _, m := range out.Begin {
		s.owner[m.Decision.Bundle] = m.Decision.Destination
		done := engine.Outcome{Decision: m.Decision, Result: engine.Done, Owner: m.Decision.Destination, Millis: 100}
		s.carryOut(e, now, e.Step(now, engine.Ended{Key: m.Key, Outcome: done}))
	}
}

// greedy moves the heaviest bundle of broker a to b, as Pulsar's strategies would, whatever comes of it.
type greedy struct{ script }

func (greedy) Shed(snap *balance.Snapshot, state balance.State, _ balance.Rand, _ *plan.Trace) (plan.Plan,
	balance.State) {
	p := plan.Plan{Strategy: "greedy", At: snap.Now}
	mine := slices.DeleteFunc(slices.Clone(snap.Bundles),
		func(x balance.Bundle) bool { return x.Owner != a || snap.Stays[x.Name] })
	if len(mine) > 0 {
		x := slices.MaxFunc(mine,
			func(x, y balance.Bundle) int { return cmp.Compare(x.Stats.MsgThroughputIn, y.Stats.MsgThroughputIn) })
		d := transfer(x.Name, a, b)
		d.Throughput = x.Stats.MsgThroughputIn
		p.Decisions = append(p.Decisions, d)
	}
	return p, state
}

// A bundle that the guard never lets go, because it is too big or the load manager's own, does not keep the others
// where they are: in an hour they have moved, and the plan still names it with the reason.
func TestWhatIsRefusedIsPlannedAround(t *testing.T) {
	const big, system = ns + "/0x00000000_0x40000000", "pulsar/system/0x00000000_0x10000000"
	small := []string{ns + "/0x40000000_0x80000000", ns + "/0x80000000_0xc0000000"}
	for _, stays := range []string{big, system} {
		s := &shop{owner: map[string]string{stays: a, small[0]: a, small[1]: a, "t/b/0x00000000_0xffffffff": b,
			"t/c/0x00000000_0xffffffff": c},
			load: map[string]float64{stays: 61, small[0]: 10, small[1]: 10, "t/b/0x00000000_0xffffffff": 20.5,
				"t/c/0x00000000_0xffffffff": 20.5}}
		now := time.Unix(1_800_000_000, 0)
		g := engine.New(engine.Options{Mode: engine.Govern, Manager: greedy{},
			Limits: guard.Limits{GainBy: guard.Throughput, BundleCoolDown: 600_000}})
		named := 0
		for range 60 {
			look, err := s.Look(t.Context(), now)
			if err != nil {
				t.Fatal(err)
			}
			out := g.Step(now, engine.Looked{Began: now, Look: look})
			if slices.ContainsFunc(out.Planned[0].Verdict.Refused,
				func(r guard.Refusal) bool { return r.Decision.Bundle == stays && r.Why.Text != "" }) {
				named++
			}
			s.carryOut(g, now, out)
			now = now.Add(time.Minute)
		}
		if s.owner[stays] != a || s.owner[small[0]] != b || s.owner[small[1]] != b || named != 60 {
			t.Errorf("%s: after an hour %v, named in %d cycles of 60", stays, s.owner, named)
		}
	}
}

// pair moves the two heaviest bundles of broker a to b.
type pair struct{ greedy }

func (s pair) Shed(snap *balance.Snapshot, state balance.State, _ balance.Rand, _ *plan.Trace) (plan.Plan,
	balance.State) {
	first, _ := s.greedy.Shed(snap, state, nil, nil)
	if len(first.Decisions) == 0 {
		return first, state
	}
	rest := *snap
	rest.Stays = maps.Clone(snap.Stays)
	if rest.Stays == nil {
		rest.Stays = map[string]bool{}
	}
	rest.Stays[first.Decisions[0].Bundle] = true
	second, _ := s.greedy.Shed(&rest, state, nil, nil)
	first.Decisions = append(first.Decisions, second.Decisions...)
	return first, state
}

// Where the guard refuses one bundle of a plan, another one takes its place in the same cycle.
func TestAnotherBundleTakesThePlaceOfOneThatIsRefused(t *testing.T) {
	const big, other = ns + "/0x00000000_0x40000000", "t/b/0x00000000_0xffffffff"
	small := []string{ns + "/0x40000000_0x80000000", ns + "/0x80000000_0xc0000000"}
	s := &shop{owner: map[string]string{big: a, small[0]: a, small[1]: a, other: b},
		load: map[string]float64{big: 61, small[0]: 10, small[1]: 9, other: 20}}
	now := time.Unix(1_800_000_000, 0)
	g := engine.New(engine.Options{Mode: engine.Govern, Manager: pair{}, Limits: guard.Limits{GainBy: guard.Throughput}})
	look, err := s.Look(t.Context(), now)
	if err != nil {
		t.Fatal(err)
	}
	s.carryOut(g, now, g.Step(now, engine.Looked{Began: now, Look: look}))
	if s.owner[big] != a || s.owner[small[0]] != b || s.owner[small[1]] != b {
		t.Errorf("after one cycle: %v", s.owner)
	}
}
