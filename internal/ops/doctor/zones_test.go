package doctor_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
)

func TestZones(t *testing.T) {
	type sources = placement.ZoneSources
	both := map[string]string{"a:8080": "x", "b:8080": "y"}
	domain := []policy.Domain{{Name: "x", Brokers: []string{"a:8080", "b:8080"}}}
	for want, facts := range map[string][]doctor.ZoneFacts{
		"": {{}, {ZoneSources: sources{Overrides: both, Nodes: both}, Needed: true, NodesError: "forbidden"}},
		"warning: 1 of 2 brokers have no zone: b:8080": {{ZoneSources: sources{Nodes: map[string]string{"a:8080": "x"}}}},
		"warning: 2 of 2 brokers have no zone: a:8080, b:8080": {{Needed: true},
			{ZoneSources: sources{Domains: []policy.Domain{{Name: "x", Brokers: []string{"a", "b"}}}}}},
		`warning: the zone of b:8080 is "y" in ballastCapacityOverridesFile, but "x" in Pulsar's failure domains; ` +
			"Ballast uses the first": {{ZoneSources: sources{Overrides: both, Domains: domain}}},
		"info: all brokers are in zone x, so the cluster cannot survive its loss": {{ZoneSources: sources{Domains: domain}}},
		"info: the zones of Kubernetes' nodes are unknown: forbidden":             {{NodesError: "forbidden"}},
	} {
		for _, zones := range facts {
			f, got := healthy(), ""
			f.Zones = &zones
			for _, x := range slices.DeleteFunc(doctor.Check(f), func(x doctor.Finding) bool { return x.About != "zones" }) {
				got += string(x.Severity) + ": " + x.Why.Text
			}
			if got != want {
				t.Errorf("%+v: %q, want %q", zones, got, want)
			}
		}
	}
}
