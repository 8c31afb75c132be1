package connect_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
)

// patrols is the number of health checks in a minute that watch for an outage, whatever the size of the cluster.
const patrols = 2

func (m *mockCluster) owned(broker int) (n int) {
	m.with(func() {
		for _, ns := range m.namespaces {
			if ns.owner == broker {
				n++
			}
		}
	})
	return n
}

func TestFaultyBrokersReceiveNothingUntilTheyRecover(t *testing.T) {
	for name, faults := range map[string]map[string]int{
		"unhealthy": {"health": 500}, "slow": {"latency": 2500}, "hanging check": {"health": -1}} {
		for _, drain := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				m := newMock(4, 60, 60)
				for i, ns := range m.namespaces { // the last broker has a few, or with a drain its fair share
					if !drain && i > 8 {
						ns.owner, ns.reportedBy = i%3, i%3
					}
				}
				m.faults = map[int]map[string]int{3: faults}
				had, p := m.owned(3), m.govern(t, "leader")
				if time.Sleep(20 * time.Second); drain {
					p.command(t, engine.CommandDrain, m.brokers[0])
				}
				if time.Sleep(2 * time.Minute); m.owned(3) != had || drain && m.owned(0) > 0 {
					t.Fatalf("%s, drain %v: it owns %d bundles, up from %d; the first broker owns %d", name, drain,
						m.owned(3), had, m.owned(0))
				}
				m.with(func() { m.faults = nil })
				if time.Sleep(10 * time.Minute); !drain && m.owned(3) < 13 {
					t.Errorf("%s: it owns %d bundles after it has recovered", name, m.owned(3))
				}
				p.take()
				if time.Sleep(5 * time.Minute); p.take()["health"] != 5*patrols {
					t.Errorf("%s: health checks continue beyond those that watch for an outage", name)
				}
			})
		}
	}
}

func TestAFaultOfAllBrokersStopsNothing(t *testing.T) {
	for _, faults := range []map[string]int{{"health": 500}, {"health": 403}, {"latency": 2500}} {
		synctest.Test(t, func(t *testing.T) {
			m := fanOut()
			m.faults = map[int]map[string]int{0: faults, 1: faults, 2: faults}
			m.govern(t, "leader", "ballastMaxPublishLatency=10s")
			if time.Sleep(30 * time.Second); m.imbalance() > 1.1 {
				t.Errorf("%v: imbalance %.2f", faults, m.imbalance())
			}
		})
	}
}

func TestOnlyAJoiningBrokerGetsAnExtraCheckInABalancedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(4, 3, 3)
		all := slices.Clone(m.brokers)
		m.brokers = all[:3]
		p := m.govern(t, "leader")
		time.Sleep(time.Minute)
		before := p.take()["health"]
		m.with(func() { m.brokers = all })
		time.Sleep(time.Minute)
		if after := p.take()["health"]; before != patrols || after != patrols+1 {
			t.Errorf("%d health checks in the minute before a broker joined, and %d in the next", before, after)
		}
	})
}

func TestDryRunsSeeAFaultyBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(4, 8, 8)
		m.faults = map[int]map[string]int{3: {"health": 500}}
		p, err := m.connect(t.Context())
		must(t, err)
		l, err := operate.On(p.conn).Live(t.Context())
		must(t, err)
		defer l.End()
		snap := l.Vetted(t.Context())
		if len(l.Warnings) != 1 || l.Warnings[0].Broker != m.brokers[3] {
			t.Errorf("warnings: %v", l.Warnings)
		}
		if healthy, faulty := l.Doubt(snap, m.brokers[0]), l.Doubt(snap, m.brokers[3]); healthy != nil || faulty == nil {
			t.Errorf("doubts about a healthy broker: %v; about the unhealthy one: %v", healthy, faulty)
		}
	})
}
