package engine_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// showOnce has one observation carry findings.
func (r *rig) showOnce(costs ...balance.MoveCost) {
	r.change = func(l *cluster.Look) { l.Snapshot = l.Snapshot.WithCosts(costs...) }
	r.run(r.options.Interval)
	r.change = nil
}

// moveLoading moves a bundle on an operator's order, and reports how long its destination took to load it.
func (r *rig) moveLoading(bundle, to string, took time.Duration) {
	d := transfer(bundle, r.shop.owner[bundle], to)
	r.ask(true, engine.CommandMove, engine.MoveArgs{Decisions: []plan.Decision{d}})
	m := r.begun[0]
	r.begun, r.shop.owner[bundle] = nil, to
	r.step(engine.Ended{Key: m.Key, Outcome: engine.Outcome{Decision: m.Decision, Result: engine.Done, Owner: to,
		Loads: []engine.Load{{Broker: to, Millis: took.Milliseconds()}}}})
}

func TestCostsSurviveFailoverUntilTheyExpire(t *testing.T) {
	r := newRig(t, script{})
	r.run(time.Minute) // cycles are unchanged by now, and write no checkpoint
	r.showOnce(balance.MoveCost{Kind: balance.CostTransactions, Scope: ns, Until: r.now.Add(time.Minute).UnixMilli()})
	r.moveLoading(names[0], b, 45*time.Second)
	r.store(engine.Record{Version: engine.RecordVersion, Kind: engine.KindPlan, Epoch: r.replay.Epoch + 1, Seq: 1,
		Plan: &plan.Plan{}, State: &engine.State{Planned: r.now.UnixMilli()}}) // by a release without the account
	r.failover()
	r.run(10 * time.Second)
	orders := r.replay.State.Orders(r.now.UnixMilli())
	if snap := r.cycle.Snapshot; len(snap.CostsOf(names[0])) != 2 || len(orders.Costs.Of(names[0])) != 2 {
		t.Fatalf("the next leader knows %+v, and commands know %+v", snap.Costs, orders.Costs)
	}
	if r.run(time.Minute); r.cycle.Snapshot.Costs.Transactional(ns) || len(r.cycle.Snapshot.CostsOf(names[0])) != 1 {
		t.Errorf("after the first has expired: %+v", r.cycle.Snapshot.Costs)
	}
}

func TestBundleThatWasSlowOnTwoBrokersIsNotMovedForBalance(t *testing.T) {
	r := newRig(t, script{})
	verdict := func(why string) guard.Verdict {
		d := transfer(names[0], r.shop.owner[names[0]], a)
		d.Why.Code = why
		look, _ := r.shop.Look(t.Context(), r.now.Add(time.Hour)) // it never fails
		cy, _ := engine.Preview(engine.Options{Manager: script{plans: [][]plan.Decision{{d}}}},
			engine.Looked{Began: r.now, Look: look}, r.replay.State.Orders(r.now.UnixMilli()))
		return cy.Verdict
	}
	r.moveLoading(names[0], b, 45*time.Second)
	if v := verdict("RELIEVES"); len(v.Run) != 1 || len(v.Run[0].Warnings) != 1 ||
		v.Run[0].Warnings[0].Code != "SLOW_BUNDLE_MOVES" {
		t.Fatalf("slow on one broker: %+v", v)
	}
	r.moveLoading(names[0], c, 50*time.Second)
	if v := verdict("RELIEVES"); len(v.Refused) != 1 || v.Refused[0].Why.Code != "SLOW_BUNDLE_STAYS" {
		t.Errorf("slow on two brokers: %+v", v)
	}
	if v := verdict("PREVENTS_OVERLOAD"); len(v.Run) != 1 {
		t.Errorf("to relieve an overload: %+v", v)
	}
	r.moveLoading(names[0], b, time.Second)
	if v := verdict("RELIEVES"); len(v.Run) != 1 || len(v.Run[0].Warnings) > 0 {
		t.Errorf("after a fast load: %+v", v)
	}
}

func TestReliefMovesUncheckedBundlesLast(t *testing.T) {
	r := newRig(t, script{})
	var relief []plan.Decision
	for _, name := range names[:2] {
		d := transfer(name, r.shop.owner[name], c)
		d.Intent = plan.Intent{Kind: plan.Relief, Urgency: plan.Urgent}
		relief = append(relief, d)
	}
	look, _ := r.shop.Look(t.Context(), r.now) // it never fails
	look.Snapshot = look.Snapshot.WithCosts(balance.MoveCost{Kind: balance.CostUnverified, Scope: names[0]})
	cy, _ := engine.Preview(engine.Options{Manager: script{plans: [][]plan.Decision{relief}}},
		engine.Looked{Began: r.now, Look: look}, engine.State{})
	if run := cy.Verdict.Run; len(run) != 2 || run[0].Bundle != names[1] {
		t.Errorf("the verdict is %+v", cy.Verdict)
	}
}

func TestAnUncheckedBundleHoldsUpOnlyTheDrainOfAHealthyBroker(t *testing.T) {
	for unhealthy, want := range map[string]bool{"": false, "its health check has failed": true} {
		r := newRig(t, script{})
		source := r.shop.owner[names[0]]
		look, _ := r.shop.Look(t.Context(), r.now) // it never fails
		look.Snapshot.Brokers[look.Snapshot.BrokerIndex(source)].Unhealthy = unhealthy
		look.Snapshot = look.Snapshot.WithCosts(balance.MoveCost{Kind: balance.CostUnverified, Scope: names[0],
			At: r.now.UnixMilli()})
		cy, _ := engine.Preview(engine.Options{Manager: script{}}, engine.Looked{Began: r.now, Look: look},
			engine.State{Drains: map[string]engine.DrainOrder{source: {}}})
		moves := slices.ContainsFunc(cy.Verdict.Run, func(d plan.Decision) bool { return d.Bundle == names[0] })
		if moves != want {
			t.Errorf("%q: the verdict is %+v", unhealthy, cy.Verdict)
		}
	}
}

func TestFastPartDoesNotClearItsSibling(t *testing.T) {
	r := newRig(t, script{})
	r.showOnce(balance.MoveCost{Kind: balance.CostSlowLoad, Scope: ns + "/0x00000000_0xc0000000", Broker: a})
	r.moveLoading(names[1], b, time.Second)
	r.run(10 * time.Second)
	for i, want := range []int{1, 0, 1} {
		if got := r.cycle.Snapshot.CostsOf(names[i]); len(got) != want {
			t.Errorf("%s: %+v", names[i], got)
		}
	}
}

func TestCheckpointKeepsTransactionsOfALargeAccount(t *testing.T) {
	r := newRig(t, script{})
	costs := []balance.MoveCost{{Kind: balance.CostTransactions, Scope: ns}}
	for i := range 6000 {
		costs = append(costs, balance.MoveCost{Kind: balance.CostAckHoles, At: 1, Topic: fmt.Sprint("persistent://t/n/", i),
			Scope: fmt.Sprintf("t/n%d/0x00000000_0xffffffff", i)})
	}
	r.showOnce(costs...)
	stored := r.replay.State.Costs
	if size := len(encode(t, stored)); size > 512<<10 || !stored.Transactional(ns) || len(stored) < 2000 {
		t.Errorf("%d namespaces in %d bytes; transactions: %v", len(stored), size, stored.Transactional(ns))
	}
}

// unloadingSplitter splits every bundle and unloads the parts.
type unloadingSplitter struct{ script }

func (unloadingSplitter) Split(snap *balance.Snapshot, st balance.State, _ *plan.Trace) (p plan.Plan, _ balance.State) {
	for _, x := range snap.Bundles {
		p.Decisions = append(p.Decisions, plan.Decision{Action: plan.Split, Bundle: x.Name, Source: a, UnloadAfter: true})
	}
	return p, st
}

func TestSplitDoesNotUnloadACostlyBundle(t *testing.T) {
	look := shopOf(names)
	look.Snapshot = look.Snapshot.WithCosts(balance.MoveCost{Kind: balance.CostAckHoles, Scope: names[1]})
	cy, _ := engine.Preview(engine.Options{Manager: unloadingSplitter{}, Split: engine.SplitOn}, engine.Looked{Began: t0,
		Look: look, Config: map[string]string{"loadBalancerAutoBundleSplitEnabled": "false"}}, engine.State{})
	wrong := func(d plan.Decision) bool { return d.UnloadAfter == (d.Bundle == names[1]) }
	if len(cy.Plan.Decisions) != len(names) || slices.ContainsFunc(cy.Plan.Decisions, wrong) {
		t.Errorf("decisions: %+v", cy.Plan.Decisions)
	}
}

func TestWarningsAreToldOnce(t *testing.T) {
	ds := []plan.Decision{transfer(names[0], a, b), transfer(names[1], a, b)}
	engine.Warn(shopOf(names).Snapshot.WithCosts(balance.MoveCost{Kind: balance.CostTransactions, Scope: ns},
		balance.MoveCost{Kind: balance.CostSlowLoad, Scope: ns + "/0x00000000_0xffffffff"}), ds)
	all := engine.Warnings(ds, nil)
	if want := []string{"TRANSACTIONS_MOVE", "SLOW_BUNDLE_MOVES", "SLOW_BUNDLE_MOVES"}; !slices.Equal(codes(all), want) ||
		len(engine.Warnings(ds, all)) > 0 {
		t.Errorf("first %v, then %v", codes(all), codes(engine.Warnings(ds, all)))
	}
}
