package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestDelayAndCapacityFindings(t *testing.T) {
	limit := func(kind loadstate.LimitKind) map[string]*loadreport.ObservedLimit {
		return map[string]*loadreport.ObservedLimit{"b:1": {Kind: kind, Resource: loadreport.LimitOfNetwork,
			Value: 480e6, Reported: 10e9}}
	}
	for name, c := range map[string]struct {
		nic   float64
		facts Facts
		codes []string
		worst Severity
		says  string
	}{
		"credible": {25e6, Facts{}, []string{"OK"}, OK, ""},
		"virtual":  {10e6, Facts{}, []string{NICUnverified.ID, "OK"}, Info, "exactly 10 Gbit/s"},
		"unknown":  {-1, Facts{}, []string{NICUnverified.ID, "OK"}, Info, "is unknown"},
		"carried": {10e6, Facts{Carried: map[string]float64{"b:1": 480e6}}, []string{NICUnverified.ID, "OK"}, Info,
			"has carried at least 480 Mbit/s"},
		"zone only": {10e6, Facts{Capacities: map[string]load.Capacity{"*": {}}}, []string{NICUnverified.ID, "OK"}, Info, ""},
		"file":      {10e6, Facts{Capacities: map[string]load.Capacity{"*": {BandwidthOut: 10e6}}}, []string{"OK"}, OK, ""},
		"setting": {10e6, Facts{Configs: map[string]map[string]string{"b:1": {nicSpeedKey: "Optional[10.0]"}}},
			[]string{"OK"}, OK, ""},
		"degraded": {25e6, Facts{Limits: limit(loadstate.LimitDegraded)}, []string{CapacityOverstated.ID}, Warning,
			"ballast resume --forget-limit b:1"},
		"presumed": {25e6, Facts{Limits: limit(loadstate.LimitPresumed)}, []string{"OK"}, OK, ""},
		"measured": {10e6, Facts{Limits: limit(loadstate.LimitMeasured)}, []string{CapacityOverstated.ID}, Warning,
			`{"b:1": {"bandwidthIn": 480000, "bandwidthOut": 480000}}, or set ` + nicSpeedKey + "=0.48 on"},
		"wrong": {10e6, Facts{Limits: limit(loadstate.LimitMeasured)}, []string{CapacityOverstated.ID}, Warning,
			"ballast resume --forget-limit b:1"},
		"waiting": {25e6, Facts{Delays: []status.Delayed{{Broker: "b:1",
			Why: delay.Shared.Because(plan.S("broker", "b:1"), plan.N("wait", 4000),
				plan.S("why", "check BookKeeper"))}}},
			[]string{delay.Shared.ID}, Warning, "BookKeeper"},
	} {
		c.facts.Brokers = []balance.Broker{{ID: "b:1",
			Load: &event.BrokerLoadData{BandwidthOut: event.ResourceUsage{Limit: c.nic}}}}
		checker := &checker{Facts: c.facts}
		checker.load()
		var codes []string
		text := ""
		for _, f := range checker.out {
			codes, text = append(codes, f.Why.Code), text+f.Why.Readable()+" "+f.Advice
		}
		if !slices.Equal(codes, c.codes) || Worst(checker.out) != c.worst || !strings.Contains(text, c.says) {
			t.Errorf("%s: %v: %s", name, codes, text)
		}
	}
}
