package connect_test

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/topics"
)

// These tests run in synthetic time: durations are the program's own waits, whatever the machine's speed.

// observe observes the cluster every five seconds, as a standby's dashboard does.
func (p *process) observe(t testing.TB, d time.Duration) {
	t.Helper()
	for range d / (5 * time.Second) {
		time.Sleep(5 * time.Second)
		_, err := p.views.Look(t.Context(), time.Now())
		must(t, err)
	}
}

// steadyMinute returns what a leader and a standby ask for and publish in one minute after their start.
func steadyMinute(t testing.TB, m *mockCluster) (lead *process, leader, standby map[string]int) {
	t.Helper()
	lead = m.govern(t, "leader")
	time.Sleep(time.Second)
	second := m.govern(t, "standby")
	second.observe(t, 40*time.Second)
	lead.take()
	second.take()
	second.observe(t, time.Minute)
	look, err := second.views.Look(t.Context(), time.Now())
	if must(t, err); len(look.Frozen)+len(look.Blind) > 0 || len(look.Snapshot.Load) != len(m.brokers) {
		t.Errorf("the standby knows %d brokers; frozen: %v, blind: %v", len(look.Snapshot.Load), look.Frozen, look.Blind)
	}
	return lead, lead.take(), second.take()
}

// probing checks the requests with which a leader measures delay in a steady minute, and returns their number.
func probing(t *testing.T, leader map[string]int, brokers int) int {
	t.Helper()
	probes, queues := 12*brokers, leader["queues"] // one probe in each cycle
	if leader["version"] < probes || leader[topics.DelayProbes] != probes {
		t.Errorf("%d probes and %d readings, want %d", leader["version"], leader[topics.DelayProbes], probes)
	}
	if queues < brokers || queues > 300 {
		t.Errorf("%d reads of a topic's queues, want %d to 300", queues, brokers)
	}
	return probes + queues
}

func TestSteadyFootprint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		lead, leader, standby := steadyMinute(t, newMock(30, 5000, 5000))
		t.Logf("leader: %v\nstandby: %v", leader, standby)
		if n := leader["requests"] + standby["requests"] - probing(t, leader, 30); n > 800 {
			t.Errorf("%d requests a minute besides probing, want at most 800", n)
		}
		if n := leader[topics.LocalBrokerData]; n > 4*30 || leader["metrics"] > 0 {
			t.Errorf("%d unchanged reports and %d scrapes, want only heartbeats", n, leader["metrics"])
		}
		for _, kind := range []string{"messages", "load-report", "metrics", "version", "stats", "runtime", "antiAffinity"} {
			if standby[kind] > 0 {
				t.Errorf("the standby: %d times %s", standby[kind], kind)
			}
		}
		if cycles := lead.cycleTimes(); len(cycles) < 18 || cycles[0].Sub(began) > 3*time.Second {
			t.Errorf("started at %v, cycles at %v", began, cycles)
		}
	})
}

func TestRequestsToAHundredBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, leader, standby := steadyMinute(t, newMock(100, 1000, 1000))
		t.Logf("leader: %v\nstandby: %v", leader, standby)
		all := leader["requests"] + standby["requests"] // samples take the place of signals
		others, watching := all-probing(t, leader, 100), leader["stats"]-leader["queues"]
		if all > 3500 || others > 2000 {
			t.Errorf("%d requests a minute, %d besides probing; want at most 3,500 and 2,000", all, others)
		}
		if watching < 100 {
			t.Errorf("%d requests watch a topic for surges, want at least 100", watching)
		}
	})
}

// BenchmarkFootprint runs a leader and a standby for two minutes against 30 brokers and 5,000 namespaces with traffic.
// The memory is that of both processes, the mock and its topics together.
func BenchmarkFootprint(b *testing.B) {
	for b.Loop() {
		m, began := newMock(30, 5000, 5000), time.Now()
		m.latency = 2 * time.Millisecond
		lead, leader, standby := steadyMinute(b, m)
		b.ReportMetric(float64(leader["requests"]+standby["requests"]), "requests/min")
		b.ReportMetric(lead.cycleTimes()[0].Sub(began).Seconds(), "s-to-first-cycle")
		b.ReportMetric(slowestCommand(b, lead, m.brokers[0], m.brokers[29]).Seconds(), "s-to-acknowledge")
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		b.ReportMetric(float64(memory.Sys)/1e6, "peak-MB")
	}
}

// slowestCommand makes one broker hang, then drains and undrains one repeatedly.
func slowestCommand(t testing.TB, p *process, hanging, drained string) (slowest time.Duration) {
	t.Helper()
	p.cluster.with(func() { p.cluster.hanging = hanging })
	for range 6 {
		slowest = max(slowest, p.command(t, engine.CommandDrain, drained), p.command(t, engine.CommandUndrain, drained))
		time.Sleep(3 * time.Second)
	}
	return slowest
}

func TestCommandsWhileABrokerHangs(t *testing.T) {
	for name, hanging := range map[string]int{"the configured address": 0, "another broker": 2, "the drained broker": 5} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMock(6, 5, 5) // the last broker is empty
				p := m.govern(t, "leader")
				time.Sleep(12 * time.Second)
				if took := slowestCommand(t, p, m.brokers[hanging], m.brokers[5]); took > 2*time.Second {
					t.Errorf("a command took %v", took)
				}
				p.observe(t, time.Minute)
				look, err := p.views.Look(t.Context(), time.Now())
				if must(t, err); !slices.Equal(loadtest.BlindBrokers(look.Blind), m.brokers[hanging:hanging+1]) ||
					!look.CannotBalance().IsZero() {
					t.Errorf("blind: %v, want only the hanging broker", look.Blind)
				}
			})
		})
	}
}

func TestRateLimitedBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 4000, 600)
		for range m.brokers {
			m.limiters = append(m.limiters, rate.NewLimiter(100, 100))
		}
		p := m.govern(t, "leader")
		time.Sleep(3 * time.Second)
		look, err := p.views.Look(t.Context(), time.Now())
		if must(t, err); len(look.Snapshot.Policies.Frozen()) == 0 {
			t.Error("namespaces whose policies are still being read are not frozen")
		}
		time.Sleep(22 * time.Second)
		look, err = p.views.Look(t.Context(), time.Now())
		if must(t, err); len(look.Snapshot.Policies.Frozen()) > 0 {
			t.Errorf("still frozen: %v", look.Snapshot.Policies.Frozen())
		}
		if got := p.take(); got["429"] > 0 || got["antiAffinity"] != 600 {
			t.Errorf("got %v, want no 429 and one read per served namespace", got)
		}
	})
}

func TestOneShotWaitsForAllPolicies(t *testing.T) {
	for unserved, bundles := range map[bool]int{false: 1500, true: 2000} {
		synctest.Test(t, func(t *testing.T) {
			m := newMock(2, 2000, 1500)
			m.namespaces[1499].group = "apart"
			p, err := m.connect(t.Context())
			must(t, err)
			views, stop, err := p.conn.Follow(t.Context(), connect.Following{Unserved: unserved})
			must(t, err)
			defer stop()
			look, err := connect.Read(t.Context(), views, time.Minute)
			must(t, err)
			if s := look.Snapshot; len(s.Policies.Frozen()) > 0 || s.Policies.Group(m.namespaces[1499].name) != "apart" ||
				len(s.Bundles) != bundles {
				t.Errorf("%d bundles, want %d; frozen: %v", len(s.Bundles), bundles, s.Policies.Frozen())
			}
		})
	}
}

// fanOut has equal publish rates, and nine subscriptions on the first broker's topics.
func fanOut() *mockCluster {
	m := newMock(3, 60, 60)
	for i := 0; i < len(m.namespaces); i += 3 {
		m.namespaces[i].subscriptions = 9
	}
	return m
}

func TestMetricsAreScrapedOnlyAroundMoves(t *testing.T) {
	for name, tc := range map[string]struct {
		interval, failing string
		scrapes, warns    bool
	}{
		"on":      {interval: "30s", scrapes: true},
		"off":     {interval: "0s"},
		"failing": {interval: "30s", failing: "metrics", scrapes: true, warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := fanOut()
				m.failing = tc.failing
				p := m.govern(t, "leader", "ballastClientMetricsInterval="+tc.interval)
				if time.Sleep(10 * time.Second); m.imbalance() > 1.1 {
					t.Errorf("imbalance %.2f after 10 s", m.imbalance())
				}
				for range 40 {
					time.Sleep(5 * time.Second)
					look, err := p.views.Look(t.Context(), time.Now())
					if must(t, err); len(look.Blind) > 0 {
						t.Fatalf("blind after moves: %v", look.Blind)
					}
				}
				if n := p.take()["metrics"]; n > 0 != tc.scrapes || n > 5*len(m.brokers) {
					t.Errorf("%d scrapes around the moves", n)
				}
				if time.Sleep(time.Minute); p.take()["metrics"] > 0 {
					t.Error("scraping continues after the moves")
				}
				if warned := strings.Contains(p.logged(), "cannot read a broker's metrics"); warned != tc.warns {
					t.Errorf("warned: %v", warned)
				}
			})
		})
	}
}

// Right after the first leader's moves, the load reports still show the old owners.
func TestFailoverSeesRecentMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := fanOut()
		first := m.govern(t, "first")
		time.Sleep(time.Second)
		second := m.govern(t, "second")
		second.observe(t, 20*time.Second)
		must(t, first.stop())
		time.Sleep(6 * time.Second)
		look, err := second.views.Look(t.Context(), time.Now())
		if must(t, err); len(second.cycleTimes()) == 0 || len(look.Frozen)+len(look.Blind) > 0 {
			t.Fatalf("the standby has not taken over: %v %v", look.Frozen, look.Blind)
		}
		m.with(func() {
			for _, b := range look.Snapshot.Bundles {
				if want := m.brokers[m.byName[b.Namespace].owner]; b.Owner != want {
					t.Errorf("%s is on %s, not on %s", b.Name, want, b.Owner)
				}
			}
		})
		time.Sleep(3 * time.Minute)
		if got := second.take(); got["unload"] > 0 || got[topics.LocalBrokerData] == 0 || got[topics.BundleData] == 0 {
			t.Errorf("got %v, want reports and averages but no move", got)
		}
	})
}

func TestMovesConfirmCachedFacts(t *testing.T) {
	for why, change := range map[string]func(*mockCluster){
		"":                            func(*mockCluster) {},
		`has just changed to "apart"`: func(m *mockCluster) { m.namespaces[0].group = "apart" },
		"cannot confirm the policies": func(m *mockCluster) { m.failing = "antiAffinity" },
		"does not answer":             func(m *mockCluster) { m.hanging = m.brokers[2] },
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMock(3, 30, 30)
			p := m.govern(t, "leader")
			time.Sleep(18 * time.Second)
			m.with(func() { change(m) })
			out := p.mover.Run(t.Context(), plan.Decision{Action: plan.Transfer, Bundle: m.namespaces[0].name + wholeRange,
				Source: m.brokers[0], Destination: m.brokers[2]})
			if moved := p.take()["unload"] > 0; moved != (why == "") || !strings.Contains(out.Why, why) {
				t.Errorf("moved: %v, outcome %+v, want %q", moved, out, why)
			}
		})
	}
}

func TestPolicyChangesArePickedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 300, 300)
		p := m.govern(t, "leader")
		time.Sleep(10 * time.Second)
		m.with(func() { m.namespaces[0].group, m.namespaces[299].group = "apart", "apart" })
		time.Sleep(40 * time.Second) // the routine refresh reaches only the first of the two
		look, err := p.views.Look(t.Context(), time.Now())
		if must(t, err); look.Snapshot.Policies.Group(m.namespaces[299].name) != "apart" {
			t.Error("the second member of a new group is unknown")
		}
	})
}

func TestUnreadableInputCannotBeBalanced(t *testing.T) {
	for _, kind := range []string{"load-report", "namespaceIsolationPolicies"} {
		synctest.Test(t, func(t *testing.T) {
			m := newMock(3, 30, 30)
			p := m.govern(t, "leader")
			for _, failing := range []string{"", kind, ""} {
				m.with(func() { m.failing = failing })
				time.Sleep(100 * time.Second)
				look, err := p.views.Look(t.Context(), time.Now())
				if must(t, err); look.CannotBalance().IsZero() != (failing == "") {
					t.Errorf("while %q fails: blind: %v", failing, look.Blind)
				}
			}
		})
	}
}

func TestPulsar2IsRefusedByVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 3, 3)
		m.version, m.failing = "2.10.6", "brokers"
		if _, err := m.connect(t.Context()); err == nil || !strings.Contains(err.Error(), "2.10.6") ||
			!strings.Contains(err.Error(), "3.0 or later") {
			t.Errorf("got %v, want the version found and the minimum", err)
		}
	})
}

func TestConnectingWhileABrokerHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := newMock(3, 3, 3), time.Now()
		m.hanging = m.brokers[1] // Pulsar's leader
		p, err := m.connect(t.Context())
		must(t, err)
		if p.conn.Version != m.version || time.Since(began) > 2*time.Second {
			t.Errorf("found version %q after %v", p.conn.Version, time.Since(began))
		}
	})
}
