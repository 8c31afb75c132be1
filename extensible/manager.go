package extensible

import (
	"fmt"
	"maps"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// Manager is the Extensible load manager: the rules around a shedding and a placement strategy. It implements
// balance.Manager; its states are *State. Pulsar: ExtensibleLoadManagerImpl, UnloadScheduler, SplitScheduler.
type Manager struct {
	Shedder balance.Shedder
	Placer  balance.Placer
	Options Options
}

// New makes a manager. A nil shedder is TransferShedder, a nil placer LeastResourceUsageWithWeight, as in Pulsar.
func New(shedder balance.Shedder, placer balance.Placer, o Options) *Manager {
	if shedder == nil {
		shedder = &TransferShedder{Options: o}
	}
	if placer == nil {
		placer = LeastResourceUsageWithWeight{Options: o}
	}
	return &Manager{Shedder: shedder, Placer: placer, Options: o}
}

// NewState implements balance.Manager: it returns a *State.
func (m *Manager) NewState() balance.State { return NewState() }

// Why a shedding cycle or a round of splits was not run.
var (
	// sheddingOff: shedding is switched off.
	sheddingOff = plan.Code{ID: "SHEDDING_OFF", Template: "{key} is false"}
	// singleBroker: there is no other broker to move anything to.
	singleBroker = plan.Code{ID: "SINGLE_BROKER", Template: "{brokers} registered brokers: nothing can move"}
	// splittingOff: automatic splitting is switched off.
	splittingOff = plan.Code{ID: "SPLITTING_OFF", Template: "{key} is false"}
)

// Shed implements balance.Manager: one run of the leader's unload scheduler.
func (m *Manager) Shed(snap *balance.Snapshot, state balance.State, _ balance.Rand, trace *plan.Trace) (plan.Plan,
	balance.State) {
	balance.CheckState[*State](state, trace)
	st := stateOf(state).next()
	st.CycleSources = nil
	p := plan.Plan{Strategy: "UnloadScheduler", At: snap.Now}
	if key := off(snap.Settings.LoadBalancerEnabled, "loadBalancerEnabled", snap.Settings.LoadBalancerSheddingEnabled,
		"loadBalancerSheddingEnabled"); key != "" {
		p.Outcome = sheddingOff.Because(plan.S("key", key))
		return p, st
	}
	st.forgetUnloaded(snap)
	if n := len(snap.Brokers); n <= 1 {
		p.Outcome = singleBroker.Because(plan.N("brokers", n))
		return p, st
	}
	return m.Shedder.Shed(snap, st, trace)
}

// off is the first key that is not set, "" if both are.
func off(a bool, keyA string, b bool, keyB string) string {
	switch {
	case !a:
		return keyA
	case !b:
		return keyB
	}
	return ""
}

// forgetUnloaded forgets bundles whose grace period is over, and what was placed on brokers that are gone.
func (st *State) forgetUnloaded(snap *balance.Snapshot) {
	grace, cloned := snap.Settings.LoadBalancerSheddingGracePeriodMinutes*60_000, false
	for bundle, at := range st.UnloadedBundles {
		if snap.Now-at > grace {
			forget(&st.UnloadedBundles, &cloned, bundle)
		}
	}
	maps.DeleteFunc(st.Pending, func(id string, _ pending) bool { return snap.BrokerIndex(id) < 0 })
}

// Record implements balance.Manager: a decision was carried out, or failed if its label says so. Of one that was
// carried out the bundle and its broker count as unloaded at now. Pulsar counts a decision when it is complete, too.
func (m *Manager) Record(state balance.State, done plan.Decision, now int64) balance.State {
	st := stateOf(state).next()
	failed := done.Label == Failure
	switch done.Action {
	case plan.Transfer, plan.Unload:
		if failed {
			st.Counters.Unload.add(Failure, Unknown)
			break
		}
		st.Counters.Unload.add(Success, done.PulsarReason)
		st.Counters.UnloadBundles++
		if st.addSource(done.Source) {
			st.Counters.UnloadBrokers++
		}
		// the grace period is that of the scheduler's own unloads (Pulsar: UnloadScheduler)
		if done.PulsarReason != plan.Admin {
			st.UnloadedBundles = with(st.UnloadedBundles, done.Bundle, now)
		}
		st.UnloadedBrokers = with(st.UnloadedBrokers, done.Source, now)
	case plan.Split:
		if failed {
			st.Counters.Split.add(Failure, Unknown)
			break
		}
		st.Counters.Split.add(Success, done.PulsarReason)
		st.Counters.SplitBundles++
	case plan.Place: // counted when the broker was chosen
	default:
	}
	return st
}

// String names the manager and its strategies.
func (m *Manager) String() string {
	return fmt.Sprintf("%s(%T, %T)", Name, m.Shedder, m.Placer)
}
