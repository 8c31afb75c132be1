package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/topics/event"
)

// kill makes broker a dead one second after a cycle, long before the next is due.
func (r *rig) kill() {
	r.run(r.options.Interval)
	before := r.change
	r.change = func(l *cluster.Look) {
		l.Dead = []string{a}
		if before != nil {
			before(l)
		}
	}
	r.now = r.now.Add(time.Second)
	r.step(engine.Tick{BrokerDied: true})
	r.observe()
}

func TestOrphansAreReassignedAtOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		prepare func(*rig)
		want    string // the destinations of the moves that begin
	}{
		"by load": {func(r *rig) { r.shop.load[names[0]] = 30 }, b + c + c},
		"despite an overload": {func(r *rig) {
			r.shop.load = map[string]float64{names[0]: 3000, names[1]: 1000, names[2]: 1000}
		}, b + c + c},
		"around a drain":     {func(r *rig) { r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: b}) }, c + c + c},
		"within a set limit": {func(r *rig) { r.options.Limits.EvacuateAtOnce = 0 }, b},
		"not under review":   {func(r *rig) { r.options.Review = true }, ""},
		"not in an outage":   {func(r *rig) { r.failing(checkWorks, b, c) }, ""},
		"not in a pause": {func(r *rig) {
			k := engine.NewCommand(engine.CommandPause, "operator", r.now, time.Minute)
			k.Reason = "maintenance"
			r.step(engine.Asked{Command: k, Received: r.now})
		}, ""},
	} {
		r := newRig(t, script{})
		r.options.Limits = guard.Limits{MovesAtOnce: 1, EvacuateAtOnce: 1, BundlesPerCycle: 1}
		tc.prepare(r)
		r.failover()
		r.kill()
		got := ""
		for _, m := range r.begun {
			got += m.Decision.Destination
		}
		if got != tc.want || !slices.Contains(codes(r.cycle.Plan.Advice), outcome.Dead.ID) {
			t.Errorf("%s: moves to %q, want %q; advice: %v", name, got, tc.want, r.cycle.Plan.Advice)
		}
		r.now = r.now.Add(time.Second)
		r.observe()
		r.run(time.Minute)
		if tc.want != "" && r.attempts() != len(names) {
			t.Errorf("%s: %d moves of %d orphans", name, r.attempts(), len(names))
		}
	}
}

func TestAnOrphanStaysOnItsNewOwnerAcrossAFailover(t *testing.T) {
	r := newRig(t, script{plans: [][]plan.Decision{{transfer(names[0], b, c)}}})
	r.options.Limits.BundleCoolDown = (10 * time.Minute).Milliseconds()
	r.failover()
	r.kill()
	r.run(10 * time.Second)
	r.change = nil
	r.failover()
	if r.run(4 * time.Minute); r.shop.owner[names[0]] != b {
		t.Fatalf("the owners are %v during the cooldown", r.shop.owner)
	}
	if r.run(2 * time.Minute); r.shop.owner[names[0]] != c {
		t.Errorf("the owners are %v after the cooldown: %v", r.shop.owner, r.cycle.Verdict.Refused)
	}
}

// BenchmarkOrphans is one whole step of a leader. It places 5,000 orphans on 99 brokers that have 200 bundles each, and
// begins the first thousand moves.
func BenchmarkOrphans(b *testing.B) {
	const brokers, orphans, others = 100, 5000, 200
	snap, rnd := &balance.Snapshot{Now: t0.UnixMilli(), Settings: settings.Defaults()}, rand.New(rand.NewPCG(1, 1))
	for i := range brokers {
		load, bundles := event.NewBrokerLoadData(), others
		broker := balance.Broker{ID: fmt.Sprintf("broker-%03d:8080", i), PersistentTopics: true, Load: &load,
			LoadHeard: snap.Now}
		if i == 0 {
			bundles = orphans
		}
		for range bundles {
			n, rate := len(snap.Bundles), 1e5*rnd.ExpFloat64()
			namespace := fmt.Sprint("shop/n", rnd.IntN(1000))
			broker.Bundles = append(broker.Bundles, n)
			load.MsgThroughputIn += rate
			snap.Bundles = append(snap.Bundles, balance.Bundle{Name: fmt.Sprintf("%s/0x%08x_0x%08x", namespace, n, n+1),
				Namespace: namespace, Owner: broker.ID, State: event.Owned, Known: true,
				Stats: event.NamespaceBundleStats{MsgThroughputIn: rate, MsgRateIn: rate / 1000, Topics: 4}})
		}
		load.BandwidthIn = event.ResourceUsage{Usage: load.MsgThroughputIn / 125, Limit: 1e7}
		snap.Brokers = append(snap.Brokers, broker)
	}
	look := &cluster.Look{Snapshot: loadmodel.Reconciled(snap.Index()), Dead: snap.BrokerIDs()[:1]}
	for b.Loop() {
		e := engine.New(engine.Options{Mode: engine.Govern, Manager: script{},
			Limits: guard.Limits{MovesAtOnce: 4, EvacuateAtOnce: 32}})
		out := e.Step(t0, engine.Looked{Began: t0, Look: look})
		if planned := len(out.Planned[0].Plan.Decisions); planned != orphans || len(out.Begin) == 0 {
			b.Fatalf("%d orphans are planned, and %d moves begin", planned, len(out.Begin))
		}
	}
}
