package drive_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
)

// TestBallast runs Ballast's loop, with TransferShedder on derived load, on the reported cases and on clusters with
// faults. Commands:
//
//	cases                all reported cases: the scoreboards
//	modular [FAULT] [manager=modular]
//	                     the hot start on a Modular cluster, with TransferShedder or the cluster's own strategies, with a
//	                     fault: what every cycle did, where unloaded bundles ended
//	demo [FAULT]         the demonstration for ten minutes, with a fault from a minute before the first cycle on: what
//	                     every cycle did
func TestBallast(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string {
			switch td.Cmd {
			case "cases":
				return reported(t)
			case "demo":
				return demo(t, td)
			case "modular":
				return onModular(t, td)
			}
			td.Fatalf(t, "no such command")
			return ""
		})
	})
}

// repaired is TransferShedder without Pulsar's known faults, on Ballast's own averages.
var repaired = []string{transfer, "ballastLoadSource=derived",
	"ballastRepairs=countSwapGain,rankFreshLiveOnly,checkSwapCandidates,targetWithoutLoad,skipInFlight"}

func reported(t *testing.T) string {
	var rows []scenario.Row
	for _, s := range scenario.Cases() {
		set := *s.Config.Settings
		set.LoadBalancerBrokerLoadTargetStd = 0.05
		set.LoadBalanceSheddingDelayInSeconds = 120
		set.LoadBalancerReportUpdateMaxIntervalMinutes = 1
		s.Config.Settings = &set
		r, err := pulsarStrategies(t, s, engine.Govern, repaired...)
		if err != nil {
			t.Fatal(err)
		}
		rested(t, r)
		rows = append(rows, scenario.Row{Name: s.Name, Score: r.Scoreboard()})
	}
	return scenario.Table(rows)
}

// rested checks that bundles that moved have rested: for half an hour, or a sixth of it where their broker carried
// twice as much as others.
func rested(t *testing.T, r *result) {
	last := map[string]int64{}
	for _, m := range r.Cluster.Moves() {
		if m.Cause != simulate.Asked {
			continue
		}
		if before, again := last[m.Bundle]; again && m.At-before < halfHour/6 {
			t.Errorf("%s: %s moved again after %d ms", r.Scenario.Name, m.Bundle, m.At-before)
		}
		last[m.Bundle] = m.At
	}
}

// faults are what goes wrong, by name.
var faults = map[string]func(*simulate.Cluster) error{
	"killed": func(c *simulate.Cluster) error { return c.Kill("pulsar-broker-3:8080") },
	"frozen": func(c *simulate.Cluster) error { return c.Freeze("pulsar-broker-3:8080") },
	"leader": func(c *simulate.Cluster) error { return c.Kill("pulsar-broker-0:8080") },
	"mute":   func(c *simulate.Cluster) error { return c.Mute("pulsar-broker-5:8080", true) },
	"clock":  func(c *simulate.Cluster) error { return c.Skew("pulsar-broker-5:8080", -time.Hour) },
	"garbage": func(c *simulate.Cluster) error {
		return c.Corrupt("pulsar-broker-5:8080", topics.BrokerLoadData, []byte("{garbage"))
	},
	"nan": func(c *simulate.Cluster) error {
		return c.Corrupt("pulsar-broker-5:8080", topics.BrokerLoadData,
			[]byte(`{"cpu":{"usage":"NaN","limit":400.0},"weightedMaxEMA":"NaN"}`))
	},
	"huge": func(c *simulate.Cluster) error {
		return c.Corrupt("pulsar-broker-5:8080", topics.BrokerLoadData, []byte(`{"pad":"`+strings.Repeat("x", 4<<20)+`"}`))
	},
	"silent":  func(c *simulate.Cluster) error { c.Silence(topics.BrokerLoadData, time.Hour); return nil },
	"channel": func(c *simulate.Cluster) error { c.Silence(topics.ServiceUnitState, 3*time.Minute); return nil },
	"ignored": func(c *simulate.Cluster) error { c.SetAdminFaults(simulate.AdminFaults{Ignore: 0.5}); return nil },
	"failing": func(c *simulate.Cluster) error { c.SetAdminFaults(simulate.AdminFaults{Fail: 0.5}); return nil },
	"hanging": func(c *simulate.Cluster) error { c.SetAdminFaults(simulate.AdminFaults{Hang: 0.2}); return nil },
	"down":    func(c *simulate.Cluster) error { c.SetAdminFaults(simulate.AdminFaults{Down: true}); return nil },
}

func demo(t *testing.T, td *datadriven.TestData) string {
	cfg := simulate.DemoCluster(1)
	set := *cfg.Settings
	cfg.Settings = &set
	s := scenario.Scenario{Name: "demo", Config: cfg, Settle: 3 * time.Minute, Duration: 10 * time.Minute}
	for _, a := range td.CmdArgs {
		fault, ok := faults[a.Key]
		if !ok {
			td.Fatalf(t, "no such fault: %s", a.Key)
		}
		s.Changes = append(s.Changes, scenario.Change{After: -time.Minute, What: a.Key, Do: fault})
	}
	r, err := pulsarStrategies(t, s, engine.Govern, repaired...)
	out := r.Log() + r.Scoreboard().String()
	if err != nil {
		out += fmt.Sprintf("ended with: %v\n", err)
	}
	return out
}

func onModular(t *testing.T, td *datadriven.TestData) string {
	s := simtest.HotStart(1, simulate.Messages(1000, 5000), 0.8, simtest.HotTuned)
	s.Config.Kind = simulate.Modular
	s.Config.Settings.MinUnloadMessage = 10
	set := repaired
	for _, a := range td.CmdArgs {
		switch fault, ok := modularFaults[a.Key]; {
		case a.Key == "manager":
			set = []string{"loadBalancerLoadSheddingStrategy=UniformLoadShedder", "ballastRepairs=countPlanned",
				"loadBalancerLoadPlacementStrategy=LeastResourceUsageWithWeight"}
		case ok:
			s.Changes = append(s.Changes, scenario.Change{After: -30 * time.Second, What: a.Key, Do: fault})
		default:
			td.Fatalf(t, "no such fault: %s", a.Key)
		}
	}
	r, err := pulsarStrategies(t, s, engine.Govern, set...)
	out := r.Log() + r.Scoreboard().String()
	asked, moved := 0, 0
	for _, cy := range r.Cycles {
		for _, x := range cy.Outcomes {
			asked += x.Attempts
			if x.Result == engine.Done {
				moved++
			}
		}
	}
	out += fmt.Sprintf("%d bundles where they should be after %d requests\n", moved, asked)
	if err != nil {
		out += fmt.Sprintf("ended with: %v\n", err)
	}
	return out
}

// modularFaults are what goes wrong on a Modular cluster, by name.
var modularFaults = map[string]func(*simulate.Cluster) error{
	"stray":  func(c *simulate.Cluster) error { c.SetAdminFaults(simulate.AdminFaults{Stray: 0.5}); return nil },
	"frozen": func(c *simulate.Cluster) error { return c.Freeze("broker-3:8080") },
	"killed": func(c *simulate.Cluster) error { return c.Kill("broker-3:8080") },
}
