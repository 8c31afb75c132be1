package source

import (
	"testing"

	"github.com/ballast-lb/ballast/topics/event"
)

func TestEstimatedBrokersKeepTheirRelativeSize(t *testing.T) {
	report := func(id string, limit float64, estimated bool) Heard[event.BrokerLoadData] {
		return Heard[event.BrokerLoadData]{Key: id, Estimated: estimated,
			Value: event.BrokerLoadData{BandwidthOut: event.ResourceUsage{Usage: limit / 2, Limit: limit}}}
	}
	var configured map[string]limits
	for _, step := range []struct {
		name  string
		large Heard[event.BrokerLoadData]
		want  [2]float64
	}{
		{"all estimated", report("large", 4e6, true), [2]float64{1e6, 4e6}},
		{"one has published that it has two interfaces", report("large", 8e6, false), [2]float64{2e6, 8e6}},
	} {
		all := []Heard[event.BrokerLoadData]{report("small", 1e6, true), report("unknown", 100, true), step.large}
		configured = calibrate(all, configured)
		for i, limit := range step.want {
			if got := all[i].Value.BandwidthOut; got != (event.ResourceUsage{Usage: limit / 2, Limit: limit}) {
				t.Errorf("%s: %s has %+v, want half of %v", step.name, all[i].Key, got, limit)
			}
		}
	}
}
