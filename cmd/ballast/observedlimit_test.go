package main

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestCommandsAdoptTheLeadersObservedLimits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, environment := memoryCluster(t, withoutNames(simulate.DemoCluster(1)), simulate.EmbeddedOptions{SelfDriven: true})
		read := func(into any, command string) {
			t.Helper()
			stdout, stderr, code := ballast(t, environment, command, "-o", "json")
			if err := json.Unmarshal([]byte(stdout), into); err != nil {
				t.Fatalf("%s: exit code %d: %v: %s%s", command, code, err, stdout, stderr)
			}
		}
		var brokers brokersDocument
		var before, after whatif.Projection
		read(&brokers, "brokers")
		read(&before, "whatif")
		gate := []string{"restart-gate", "--brokers", strconv.Itoa(len(brokers.Brokers)), "--calm", "0s"}
		if stdout, stderr, code := ballast(t, environment, gate...); code != exitOK {
			t.Fatalf("the gate is closed without limits: %s%s", stdout, stderr)
		}

		now := time.Now().UnixMilli()
		model := &loadstate.History{At: now, Brokers: map[string]loadstate.BrokerHistory{},
			Limits: map[string]loadstate.ObservedLimit{}}
		for _, b := range brokers.Brokers {
			model.Brokers[b.ID] = loadstate.BrokerHistory{}
			model.Limits[b.ID] = loadstate.ObservedLimit{Kind: loadstate.LimitMeasured, Resource: loadmodel.BandwidthOut,
				Value: 1000,
				At:    now, Until: now + time.Hour.Milliseconds(), Verified: true}
		}
		publishRecord(t, c, engine.Record{Version: engine.RecordVersion, At: now, Instance: "i", Epoch: 1, Seq: 1,
			Kind: engine.KindLeader, Leader: &engine.Leadership{},
			State: &engine.State{Planned: now, Strategy: "any", Model: model}})

		brokers = brokersDocument{}
		read(&brokers, "brokers")
		for _, b := range brokers.Brokers {
			if b.ObservedLimit == nil || b.ObservedLimit.Kind != loadstate.LimitMeasured || b.ObservedLimit.Value < 1e6 {
				t.Errorf("brokers has %s", mustJSON(b))
			}
		}
		read(&after, "whatif")
		if after.Now.Average <= after.Now.Limit || before.Recommended == nil || after.Recommended == nil ||
			after.Recommended.Brokers <= before.Recommended.Brokers {
			t.Errorf("whatif has %+v and %+v, and had %+v", after.Now, after.Recommended, before.Recommended)
		}
		if stdout, stderr, code := ballast(t, environment, gate...); code == exitOK {
			t.Errorf("the gate is open although every broker is at its limit: %s%s", stdout, stderr)
		}
		for want, args := range map[string][]string{"Overloaded": {"plan"},
			"CAPACITY_OVERSTATED": {"doctor", "--watch", "100ms"}} {
			if stdout, stderr, _ := ballast(t, environment, args...); !strings.Contains(stdout, want) {
				t.Errorf("%s lacks %s: %s%s", args[0], want, stdout, stderr)
			}
		}
	})
}
