package engine

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// OnReports makes a load manager plan for a cluster without the Extensible one: its plans name the brokers that are
// stale.
func OnReports(m balance.Manager) balance.Manager { return &onReports{m} }

type onReports struct{ balance.Manager }

// preparer is a manager that adjusts its input before it sheds.
type preparer interface {
	PrepareShed(*balance.Snapshot, balance.State, *plan.Trace) (*balance.Snapshot, balance.State)
}

// brokerMemory is a strategy's state that must be told which brokers remain.
type brokerMemory interface{ BrokersChanged(registered []string) }

// Shed implements balance.Manager.
func (m *onReports) Shed(snap *balance.Snapshot, state balance.State, rnd balance.Rand, trace *plan.Trace) (plan.Plan,
	balance.State) {
	seen := snap
	if own, ok := m.Manager.(preparer); ok {
		seen, state = own.PrepareShed(snap, state, trace)
	}
	p, next := m.Manager.Shed(seen, state, rnd, trace)
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; !b.Stale.IsZero() {
			trace.Skip("", b.ID, "", b.Stale)
		}
	}
	// As its Update does, which runs in the views: what is remembered of brokers that are gone is forgotten.
	if st, ok := next.(brokerMemory); ok && next != state {
		st.BrokersChanged(snap.BrokerIDs())
	}
	return p, next
}
