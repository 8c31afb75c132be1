package loadtable

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
)

func TestBrokersShowDelayAndObservedLimit(t *testing.T) {
	list := []loadreport.Broker{{ID: "a", Delay: &loadreport.Delay{Probe: 3}},
		{ID: "b", Delay: &loadreport.Delay{State: balance.DelayWaiting, Probe: 300, Wait: 4200},
			ObservedLimit: &loadreport.ObservedLimit{Kind: loadstate.LimitMeasured, Value: 480e6}}}
	var short, wide, calm strings.Builder
	if ShortBrokers(&short, list) != nil || WriteBrokers(&wide, list) != nil ||
		ShortBrokers(&calm, list[:1]) != nil {
		t.Fatal("cannot write the tables")
	}
	for _, want := range []string{"DELAY", "probe 3ms", "4.2s waiting", "480 Mbit/s (measured)"} {
		if !strings.Contains(short.String(), want) || !strings.Contains(wide.String(), want) ||
			strings.Contains(calm.String(), want) {
			t.Errorf("%q:\n%s%s%s", want, &short, &wide, &calm)
		}
	}
}
