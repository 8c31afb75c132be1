package connect_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/topics"
)

// failHealth gives the health checks of all brokers a status; -1 makes them hang, and 0 pass.
func (m *mockCluster) failHealth(status int) {
	m.with(func() {
		m.faults = map[int]map[string]int{}
		for i := range m.brokers {
			m.faults[i] = map[string]int{"health": status}
		}
	})
}

func (m *mockCluster) multiplyTraffic(broker int, factor float64) {
	m.with(func() {
		for _, ns := range m.namespaces {
			if ns.owner == broker {
				ns.rate *= factor
			}
		}
	})
}

func TestCatchUpIsNoImbalanceButOverloadIsRelieved(t *testing.T) {
	for _, status := range []int{500, -1} {
		for factor, moves := range map[float64]bool{3: false, 7: true} {
			synctest.Test(t, func(t *testing.T) {
				m := newMock(3, 30, 30)
				p := m.govern(t, "leader")
				time.Sleep(2 * time.Minute)
				m.failHealth(status)
				time.Sleep(45 * time.Second)
				m.multiplyTraffic(0, factor)
				if time.Sleep(70 * time.Second); p.take()["unload"] > 0 {
					t.Fatalf("status %d, %vx: bundles moved in the outage", status, factor)
				}
				m.failHealth(0)
				if time.Sleep(25 * time.Second); (p.take()["unload"] > 0) != moves {
					t.Fatalf("status %d, %vx: want moves %v, imbalance %.2f", status, factor, moves, m.imbalance())
				}
				if moves {
					return
				}
				if time.Sleep(10 * time.Minute); p.take()["unload"] > 0 {
					t.Errorf("status %d: bundles moved while clients were catching up", status)
				}
				if time.Sleep(25 * time.Minute); m.imbalance() > 1.2 {
					t.Errorf("status %d: traffic that lasts is not balanced: %.2f", status, m.imbalance())
				}
			})
		}
	}
}

// On real brokers, an instance enabled Pulsar's shedder 14s into a storage outage, before a routine check had failed.
func TestTheCheckBeforeAHandBackSeesANewOutage(t *testing.T) {
	for name, tc := range map[string]struct {
		hanging []int
		outage  bool
	}{
		"healthy":          {},
		"a starved broker": {hanging: []int{1}},
		"frozen storage":   {hanging: []int{0, 1, 2}, outage: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMock(3, 9, 9)
			m.govern(t, "leader")
			time.Sleep(time.Minute)
			standby := m.govern(t, "standby")
			time.Sleep(time.Minute)
			_, err := standby.views.Look(t.Context(), time.Now()) // as its dashboard does in every cycle
			must(t, err)
			time.Sleep(5 * time.Second)
			m.with(func() {
				m.faults = map[int]map[string]int{}
				for _, i := range tc.hanging {
					m.faults[i] = map[string]int{"health": -1}
				}
			})
			begun := time.Now()
			at := standby.outageAt(t.Context())
			if took := time.Since(begun); at >= begun.UnixMilli() != tc.outage || took > brokerwatch.HealthLimit {
				t.Errorf("%s: the last outage is at %d, found after %v", name, at, took)
			}
		})
	}
}

func TestDrainCommandWaitsForTheEndOfAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 9, 9)
		m.govern(t, "leader")
		time.Sleep(time.Minute)
		m.failHealth(500)
		time.AfterFunc(2*time.Minute, func() { m.failHealth(0) })
		p, err := m.connect(t.Context())
		must(t, err)
		_, err = operate.On(p.conn).Drain(t.Context(),
			operate.Drain{Broker: m.brokers[0], Reason: "test", Wait: 15 * time.Second, Follow: 5 * time.Minute})
		if err != nil || m.owned(0) > 0 || !strings.Contains(p.logged(), "codes=ALL_BROKERS_UNHEALTHY") {
			t.Errorf("%v with %d bundles left, after this log:\n%s", err, m.owned(0), p.logged())
		}
	})
}

// hangingLog stands for topics on storage that does not answer.
type hangingLog struct{ topics.Log }

func (hangingLog) Subscribe(ctx context.Context, _ string, _ topics.SubscribeOptions) (topics.Subscription, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestGateAnswersNoPromptly(t *testing.T) {
	for name, tc := range map[string]struct {
		health   int
		logHangs bool
		set      []string
		want     string // "" = it opens
	}{
		"healthy":             {},
		"failing checks":      {health: 500, want: "ALL_BROKERS_UNHEALTHY"},
		"frozen storage":      {health: -1, logHangs: true, want: "ALL_BROKERS_UNHEALTHY"},
		"unreadable log":      {logHangs: true, want: drain.GateUnread.ID},
		"refused checks":      {health: 403, want: drain.GateUnread.ID},
		"checks are disabled": {health: 500, set: []string{"ballastHealthChecks=false"}},
	} {
		for _, brokers := range []int{0, 3} {
			synctest.Test(t, func(t *testing.T) {
				m := newMock(3, 9, 9)
				p, err := m.connect(t.Context(), tc.set...)
				must(t, err)
				l, err := operate.On(p.conn).Live(t.Context())
				must(t, err)
				defer l.End()
				if m.failHealth(tc.health); tc.logHangs {
					p.Log = hangingLog{p.Log}
				}
				begun := time.Now()
				g, err := inspect.NewGatekeeper(l.Cluster, l.Views).Judge(t.Context(),
					func() (*cluster.Look, error) { return l.Look, nil }, inspect.Question{Want: brokers})
				must(t, err)
				if g.Open != (tc.want == "") || !g.Open && g.Why[0].Why.Code != tc.want || time.Since(begun) > 16*time.Second {
					t.Errorf("%s, --brokers %d: %v %v after %v", name, brokers, g, g.Why, time.Since(begun))
				}
				early := inspect.ClosedByOutage(t.Context(), p.conn, brokers)
				if (early != nil) != strings.HasSuffix(tc.want, "UNHEALTHY") {
					t.Errorf("%s: the health checks alone give %+v", name, early)
				}
			})
		}
	}
}
