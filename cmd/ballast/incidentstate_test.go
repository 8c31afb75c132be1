package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
)

// limit records that a leader, a day ago, found every broker to be far smaller than it says.
func (in *incident) limit(t *testing.T, left time.Duration) {
	now := time.Now()
	then := now.Add(-24 * time.Hour).UnixMilli()
	model := &loadstate.History{At: then, Brokers: map[string]loadstate.BrokerHistory{},
		Limits: map[string]loadstate.ObservedLimit{}}
	for _, id := range in.brokers {
		model.Brokers[id] = loadstate.BrokerHistory{}
		model.Limits[id] = loadstate.ObservedLimit{Kind: loadstate.LimitMeasured, Resource: loadmodel.BandwidthOut,
			Value: 1000,
			At:    then, Until: now.Add(left).UnixMilli(), Verified: true}
	}
	in.record(t, engine.State{Planned: then, Strategy: "any", Model: model})
}

func (in *incident) gate(t *testing.T, args ...string) (output string, code int) {
	stdout, stderr, code, _ := in.run(t.Context(),
		append([]string{"restart-gate", "-o", "json", "--brokers", strconv.Itoa(len(in.brokers))}, args...)...)
	return stdout + stderr, code
}

func TestObservedLimitsOutlastTheirLeader(t *testing.T) {
	t.Parallel()
	for left, want := range map[time.Duration]int{time.Hour: exitPlanned, -time.Hour: exitOK} {
		synctest.Test(t, func(t *testing.T) {
			in := newIncident(t, simulate.Extensible)
			in.limit(t, left)
			if output, code := in.gate(t); code != want {
				t.Errorf("the limits expire in %v, and the gate exits with %d: %s", left, code, output)
			}
			stdout, _, _, _ := in.run(t.Context(), "brokers", "-o", "json")
			if strings.Contains(stdout, `"observedLimit"`) != (left > 0) {
				t.Errorf("the limits expire in %v, and brokers prints %s", left, stdout)
			}
		})
	}
}

// Every broker answers, but the decision log does so only after the gate has begun without the leader's model.
func TestTheGateDoesNotOpenForLackOfTheLeadersModel(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{7 * time.Second, frozen} {
		synctest.Test(t, func(t *testing.T) {
			in := newIncident(t, simulate.Extensible)
			in.limit(t, time.Hour)
			in.owns = []string{topics.Decisions}
			in.delay.Store(int64(delay))
			output, code := in.gate(t)
			if code != exitPlanned || strings.Contains(output, "GATE_UNREADABLE") != (delay == frozen) {
				t.Errorf("the log takes %v, and the gate exits with %d: %s", delay, code, output)
			}
		})
	}
}

func TestPauseTakesEffectOrSaysThatItFailed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		owns   []string
		delay  time.Duration
		code   int
		says   string
		paused bool
	}{
		{nil, frozen, exitOK, "paused", true},
		{[]string{topics.Leader}, frozen, exitOK, "paused", true},
		{[]string{topics.Commands}, 5 * time.Second, exitOK, "paused", true},
		{[]string{topics.Decisions}, 40 * time.Second, exitError, "is stored", true},
		{ballastTopics, frozen, exitError, "has failed, so moves may continue", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			in := newIncident(t, simulate.Modular)
			// The leader has its connections already, and is not affected.
			leader := &incident{Log: in.Log, admin: in.admin, brokers: in.brokers}
			stop := leader.govern(t)
			time.Sleep(5 * time.Second)
			in.victim, in.owns = in.brokers[0], c.owns
			in.delay.Store(int64(c.delay))
			stdout, stderr, code, took := in.run(t.Context(), "pause")
			time.Sleep(time.Second)
			findings, _, _, _ := leader.run(t.Context(), "doctor")
			paused := strings.Contains(findings, "moves are paused")
			log := stop()
			if code != c.code || took > 29*time.Second || !strings.Contains(stdout+stderr, c.says) || paused != c.paused {
				t.Errorf("%s: exit code %d after %v, paused %t: %s%s\n%.1000s", fmt.Sprint(c.owns, c.delay), code, took, paused,
					stdout, stderr, log)
			}
		})
	}
}

func TestAnInstanceStartsBesideAFrozenBroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in := newIncident(t, simulate.Modular)
		in.victim = in.brokers[0]
		in.owns = []string{topics.LocalBrokerData, topics.BundleData, topics.BrokerAverages, topics.History,
			topics.Reporter, topics.Reported, topics.TrafficSamples, topics.CPUReadings, topics.DelayProbes}
		in.delay.Store(int64(frozen))
		stop := in.govern(t)
		time.Sleep(10 * time.Second)
		stdout, stderr, code, _ := in.run(t.Context(), "pause", "--wait", "5s")
		if log := stop(); code != exitOK || !strings.Contains(log, "degraded: cannot read the stored averages") {
			t.Errorf("pause exits with %d: %s%s\n%s", code, stdout, stderr, log)
		}
	})
}

// govern starts an instance. stop returns its log.
func (in *incident) govern(t *testing.T) (stop func() string) {
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan string)
	go func() {
		_, stderr, _, _ := in.run(ctx, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=",
			"--set", "ballastCycleInterval=1m")
		stopped <- stderr
	}()
	return func() string {
		cancel()
		return <-stopped
	}
}
